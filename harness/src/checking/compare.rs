//! Compares histories: one row for each consistency model, one column for each history.
//!
//! Single operations on registers are checked against the models of
//! [`quorate_checkers::consistency`], transactions against the models of isolation, and other
//! objects only for linearizability. For runs of targets, a column also shows how available the
//! target was during faults ([`service`]).

pub mod cell;
pub mod column;
pub mod page;
pub mod service;
pub mod text;
mod transactions;

use column::Column;
use quorate_checkers::models::{Family, Model};
use quorate_checkers::verdict::Valid;
use serde_json::{Map, Value, json};
use service::{Figures, IN_DOUBT_LOCK};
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

impl From<&str> for TableCell {
    fn from(text: &str) -> TableCell {
        TableCell { text: text.to_owned(), valid: None, why: None }
    }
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
        let row = |name, about, cell: &dyn Fn(&Column) -> Option<TableCell>| {
            let cells = self.columns.iter().map(|column| cell(column).unwrap_or("·".into()));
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
        if !rows.is_empty() {
            let none = |column: &Column| column.strongest.is_empty().then(|| "none".to_owned());
            rows.push(row("strongest", "the strongest models that are satisfied", &|column| {
                Some(none(column).unwrap_or_else(|| column.describe_strongest()).as_str().into())
            }));
        }
        if self.columns.iter().any(|column| column.staleness.is_some()) {
            let about = "every read sees one of the k latest writes";
            rows.push(row("versions behind (k)", about, &|column| {
                Some(column.describe_staleness()?.0.as_str().into())
            }));
            rows.push(row(
                "time behind",
                "how old the values were that reads returned",
                &|column| Some(column.describe_staleness()?.1.as_str().into()),
            ));
        }
        for (name, cells) in self.figures() {
            let about = if name == IN_DOUBT_LOCK { LONGEST_IN_DOUBT_LOCK } else { "" };
            let cells = cells.iter().map(|cell| cell.as_deref().unwrap_or("·").into()).collect();
            rows.push(TableRow { name, about, cells });
        }
        rows
    }

    /// Returns a row for each figure of the runs; a cell is `None` if the history is not the run
    /// of a target.
    fn figures(&self) -> Vec<(&'static str, Vec<Option<String>>)> {
        let figures = |column: &Column| Some(column.service.as_ref()?.figures());
        let all: Vec<Option<Figures>> = self.columns.iter().map(figures).collect();
        let Some(first) = all.iter().flatten().next() else { return Vec::new() };
        let row = |at: usize| all.iter().map(|own| Some(own.as_ref()?[at].1.clone())).collect();
        let rows = first.iter().enumerate().map(|(at, (name, _))| (*name, row(at)));
        let is_none = |cell: &Option<String>| cell.as_deref().is_none_or(|text| text == "none");
        // Most databases never leave a key locked, so this row would only distract.
        rows.filter(|(name, row): &(_, Vec<_>)| *name != IN_DOUBT_LOCK || !row.iter().all(is_none))
            .collect()
    }

    /// Returns the content of the table as JSON.
    pub fn to_json(&self) -> Value {
        let models: Vec<Value> = self
            .rows
            .iter()
            .map(|row| {
                let cells: Map<String, Value> = self
                    .columns
                    .iter()
                    .filter_map(|column| {
                        Some((column.name.clone(), column.cells.get(row)?.to_json()))
                    })
                    .collect();
                let weaker = row.next().filter(|weaker| self.rows.contains(weaker));
                let weaker: Vec<&str> = weaker.map(Model::name).collect();
                json!({
                    "model": row.name(),
                    "about": row.about(),
                    "weaker": weaker,
                    "columns": cells,
                })
            })
            .collect();
        let columns: Vec<Value> = self.columns.iter().map(Column::to_json).collect();
        json!({"models": models, "columns": columns})
    }
}
