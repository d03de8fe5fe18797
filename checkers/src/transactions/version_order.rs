//! Decides whether a model can hold for some order of versions.
//!
//! Reads do not show everything. Nobody may have read the last versions of a list. Reads of
//! registers and rows never show which of two writes came first. A row that a read by predicate
//! did not return may have been at any version that does not match. A model holds if *some* order
//! of each key's versions, with *some* version for each read, has none of the cycles that the
//! model forbids ([`rule`]).
//!
//! The search starts with the order that a replay finds ([`facts`]) and looks for forbidden
//! cycles ([`cycle`]). Each cycle depends on choices that cannot be combined. The solver changes
//! one of them, until no cycle or no choice is left ([`search`]). For most valid histories, the
//! first order has no forbidden cycle. For an invalid one, the search ends with the cycles that
//! rule out every choice ([`explain`]). The order of registers must also follow the rules for keys
//! ([`assumed`]).

mod assumed;
mod cycle;
mod explain;
mod facts;
mod rule;
mod search;

pub(super) use assumed::{AssumedOrder, VersionSpan};
pub(super) use facts::{NO_WRITER, ObservationKind, VersionFacts};
pub(super) use rule::needs_order;

use super::solver::Solution;
use super::stop::Stop;
use super::table::Table;
use super::weak::Conclusion;
use crate::models::Model;
use facts::order_of_time;
use rule::{Interpretations, Rule, rules};
use search::{ARCS_MAX, search};
use std::cell::OnceCell;

/// Decides whether models hold, based on what the reads of a history leave open.
pub(super) struct VersionOrderSearch<'a> {
    pub(super) table: &'a Table,
    pub(super) facts: &'a VersionFacts,
    /// The same facts, arranged for models in which a transaction may write later than it reads.
    pub(super) snapshots: OnceCell<VersionFacts>,
    pub(super) stop: &'a Stop<'a>,
}

impl VersionOrderSearch<'_> {
    /// Decides whether a model holds; returns `None` if the model has no rule. `steps` is the
    /// number of edges that may be visited.
    ///
    /// If a definition has two possible readings, the history must satisfy the stricter one for a
    /// yes, and violate the weaker one for a no.
    pub(super) fn holds(&self, model: Model, steps: u64) -> Option<Conclusion> {
        let Interpretations { strong, weak, doubt } = rules(model)?;
        let gave_up = || Conclusion::unknown(format!("The search for a {model} order gave up."));
        let Some(time) = order_of_time(self.table, strong.kept, steps.min(ARCS_MAX) as usize)
        else {
            return Some(gave_up());
        };
        let facts = if strong.is_serial() {
            self.facts
        } else {
            self.snapshots.get_or_init(|| self.facts.with_snapshots(self.table))
        };
        let search_order = |rule: Rule| search(facts, &time, rule, steps, self.stop);
        let no = |proof: &[_]| Conclusion::of(vec![explain::impossible(self.table, model, proof)]);
        let inserts = self.facts.inserted_over
            || self.facts.observations.iter().any(|it| it.kind == ObservationKind::Insert);
        if !self.facts.inserted_over {
            match search_order(strong) {
                Solution::Possible => return Some(Conclusion::default()),
                Solution::Open => return Some(gave_up()),
                Solution::Impossible(proof) if !inserts && strong == weak => {
                    return Some(no(&proof));
                }
                Solution::Impossible(_) => {}
            }
        }
        Some(match search_order(Rule { inserts: false, ..weak }) {
            Solution::Possible => {
                let inserts = inserts.then_some("an insertion may replace an existing row");
                let doubts: Vec<&str> = inserts.into_iter().chain(doubt).collect();
                let doubts = doubts.join(", or on whether ");
                let why = format!("Whether the history is {model} depends on whether {doubts}.");
                Conclusion::unknown(why)
            }
            Solution::Open => gave_up(),
            Solution::Impossible(proof) => no(&proof),
        })
    }
}
