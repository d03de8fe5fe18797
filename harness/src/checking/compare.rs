//! Compares histories: one row for each consistency model, one column for each history.
//!
//! Single operations on registers are checked against the models of
//! [`quorate_checkers::consistency`], transactions against the models of isolation, and other
//! objects only for linearizability. For runs of targets, a column also shows how available the
//! target was during faults ([`service`]).

pub mod cell;
pub mod column;
pub mod goodput;
pub mod page;
pub mod service;
pub mod text;
mod transactions;

use column::Column;
use goodput::Goodput;
use quorate_checkers::models::{Family, Model};
use quorate_checkers::verdict::Valid;
use serde_json::{Map, Value, json};
use service::Service;
use std::collections::BTreeSet;
use text::LONGEST_IN_DOUBT_LOCK;

/// The columns of a comparison and the rows that they need.
#[derive(Debug)]
pub struct Comparison {
    /// The models, stronger ones above weaker ones.
    pub rows: Vec<Model>,
    /// The histories, in the order of the command line.
    pub columns: Vec<Column>,
}

/// A row of the table.
struct TableRow {
    name: &'static str,
    /// An explanation of the name, or an empty text.
    about: &'static str,
    /// A cell for each column.
    cells: Vec<TableCell>,
}

impl TableRow {
    /// Checks whether the columns differ. For models, only the verdicts count.
    fn differs(&self) -> bool {
        let first = &self.cells[0];
        self.cells.iter().any(|cell| {
            cell.valid != first.valid || cell.valid.is_none() && cell.text != first.text
        })
    }
}

/// A cell, with its verdict and the reason for it if it is about a model.
struct TableCell {
    text: String,
    valid: Option<Valid>,
    why: Option<String>,
}

impl Comparison {
    /// Combines columns. Numbers distinguish columns of the same name.
    pub fn of(mut columns: Vec<Column>) -> Comparison {
        let mut used: BTreeSet<String> = BTreeSet::new();
        for column in &mut columns {
            let numbered = (2..).map(|number| format!("{} ({number})", column.name));
            let names = [column.name.clone()].into_iter().chain(numbered);
            column.name = { names }.find(|name| used.insert(name.clone())).unwrap_or_default();
        }
        let all = Family::Transactions.models().chain(Family::Registers.models());
        let rows = all.filter(|row| columns.iter().any(|column| column.cells.contains_key(row)));
        Comparison { rows: rows.collect(), columns }
    }

    /// Returns the rows of the table: the models, the strongest of them, and the figures.
    fn table(&self) -> Vec<TableRow> {
        let plain = |text: &str| TableCell { text: text.to_owned(), valid: None, why: None };
        let row = |name, about, cell: &dyn Fn(&Column) -> Option<TableCell>| {
            let cells = self.columns.iter().map(|column| cell(column).unwrap_or(plain("·")));
            TableRow { name, about, cells: cells.collect() }
        };
        let models = self.rows.iter().map(|model| {
            row(model.name(), model.about(), &|column| {
                let cell = column.cells.get(model)?;
                let why = cell.why.clone();
                Some(TableCell { text: cell.describe(), valid: Some(cell.valid), why })
            })
        });
        let mut rows: Vec<TableRow> = models.collect();
        let has_models = !rows.is_empty();
        let mut add = |name, about, text: &dyn Fn(&Column) -> Option<String>| {
            let cell = |text: String| plain(if text.is_empty() { "none" } else { &text });
            rows.push(row(name, about, &|column| text(column).map(cell)));
        };
        if has_models {
            let about = "the strongest models that are satisfied";
            add("strongest", about, &Column::describe_strongest);
        }
        if self.columns.iter().any(|column| column.staleness.is_some()) {
            let about = "every read sees one of the k latest writes";
            add("versions behind (k)", about, &|column| Some(column.describe_staleness()?.0));
            let about = "how old the values were that reads returned";
            add("time behind", about, &|column| Some(column.describe_staleness()?.1));
        }
        if self.goodputs().next().is_some() {
            let mut add = |name, about, text: fn(&Goodput) -> Option<String>| {
                add(name, about, &|column| text(column.goodput.as_ref()?));
            };
            add("after the faults", "", |it| Some(it.describe().to_owned()));
            let about = "per second, before the first fault and in the last 10 s";
            add("offered load", about, |it| it.offered.map(goodput::describe_rates));
            add("goodput", about, |it| it.answered.map(goodput::describe_rates));
            let about = "the share of the work in the last 10 s whose clients had gone";
            add("wasted work", about, |it| Some(format!("{:.0} %", 100.0 * it.wasted?)));
        }
        if self.services().next().is_none() {
            return rows;
        }
        let mut add = |name, about, text: fn(&Service) -> Option<String>| {
            add(name, about, &|column| text(column.service.as_ref()?));
        };
        add("anomalies", "", |run| Some(run.describe_anomalies()));
        if self.has_in_doubt_locks() {
            add("longest in-doubt lock", LONGEST_IN_DOUBT_LOCK, |run| {
                let longest = run.longest_in_doubt_lock_ms;
                Some(longest.map_or_default(|ms| format!("{:.1} s", ms / 1e3)))
            });
        }
        add("median latency", "", |run| Some(format!("{:.1} ms", run.outside_faults.p50_ms?)));
        if self.services().any(|(_, run)| run.views.is_some()) {
            add("latency of the view", "the median", |run| {
                Some(format!("{:.1} ms", run.views.as_ref()?.latency_p50_ms))
            });
            add("lag of the view", "the median and the maximum", |run| {
                let views = run.views.as_ref()?;
                Some(format!("{:.0} ms, up to {:.0} ms", views.lag_p50_ms, views.lag_max_ms))
            });
        }
        add("messages per operation", "", |run| {
            Some(format!("{:.1}", run.messages_per_operation?))
        });
        rows
    }

    /// Returns the names of the columns that are runs of targets, with their service.
    fn services(&self) -> impl Iterator<Item = (&str, &Service)> {
        self.columns.iter().filter_map(|column| Some((&*column.name, column.service.as_ref()?)))
    }

    /// Returns the names of the columns whose goodput was measured, with the results.
    fn goodputs(&self) -> impl Iterator<Item = (&str, &Goodput)> {
        self.columns.iter().filter_map(|column| Some((&*column.name, column.goodput.as_ref()?)))
    }

    /// Returns the names of the runs that had partitions, with their PACELC letters.
    fn letters(&self) -> Vec<(&str, &String)> {
        self.services().filter_map(|(name, run)| Some((name, run.pacelc.as_ref()?))).collect()
    }

    /// Checks whether any target left a key locked. Most never do, so the row would only distract.
    fn has_in_doubt_locks(&self) -> bool {
        self.services().any(|(_, run)| run.longest_in_doubt_lock_ms.is_some())
    }

    /// Returns the content of the table as JSON.
    pub fn to_json(&self) -> Value {
        let model = |row: &Model| {
            let cell = |it: &Column| Some((it.name.clone(), json!(it.cells.get(row)?)));
            let cells: Map<String, Value> = self.columns.iter().filter_map(cell).collect();
            let weaker = row.next().filter(|weaker| self.rows.contains(weaker));
            let weaker: Vec<&str> = weaker.map(Model::name).collect();
            json!({"model": row.name(), "about": row.about(), "weaker": weaker, "columns": cells})
        };
        let models: Vec<Value> = self.rows.iter().map(model).collect();
        let columns: Vec<Value> = self.columns.iter().map(Column::to_json).collect();
        json!({"models": models, "columns": columns})
    }
}
