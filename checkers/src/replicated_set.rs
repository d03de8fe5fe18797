//! Replicated sets: checks element by element, and node by node, whether added elements are kept
//! and removed elements are gone.
//!
//! `add` puts an element into the set of its key (or `broadcast`, if nodes pass it on), `remove`
//! takes it out, and `read` returns the whole set. Adds and removes are called changes. A change
//! takes effect at one moment between its invocation and its completion. If it crashed, it takes
//! effect at any later time or never, and if it failed, never. If it returned `false`, it takes
//! effect before its completion or never. Replicas may lag behind, so during a run a read may miss
//! any change. Two things must hold:
//!
//! 1. A read returns each element at most once, and only elements of which an add had begun
//!    before the read ended.
//! 2. In the end, all nodes reach the result of the changes: an element is present if its last
//!    change was an add. It *may stay* if some add can be the last change: no acknowledged remove
//!    began after this add had ended, nor after a read that only this add explains. It *may go*
//!    if some remove can be the last change, or if nothing shows that it was ever present,
//!    because no add was acknowledged and no read returned it.
//!
//! The elements of the initial value count as added before the history began.
//!
//! The final state of a node is its last read in the final phase that began after the last change
//! of the key had ended. If such reads overlap, some choice among the last ones must be valid
//! (see `final_phase`). A node without one is ignored, unless it was behind after the last change;
//! then the verdict is "unknown". Each element is one of these:
//!
//! * `stable`: present on every node that was read;
//! * `recovered`: the same, although no add of it was acknowledged;
//! * `removed`: gone, as allowed;
//! * `missing`: present on some nodes but not on others, an anomaly;
//! * `lost`: gone from all nodes although it may not go, an anomaly;
//! * `resurrected`: present although it may not stay, an anomaly;
//! * `unexpected`: returned by a read that ended before any add of it began, an anomaly;
//! * `refused`: never returned by a read, and no add of it can have taken effect;
//! * `never-read`: no read shows its state, or it was never present;
//! * `undecided`: missing, lost or resurrected according to the last reads, but an eventually
//!   consistent store may still correct this, or a crashed change may have taken effect after a
//!   last read, because no read had shown its result before that one began, or because crashed
//!   adds and removes are enough to explain each time that it came and went.
//!
//! A stable or recovered element that was never removed also counts as `stale` if a read missed
//! it after it had been acknowledged or read. The report shows how long that lasted.
//!
//! The final phase rules out such later corrections. A history without a final phase and without
//! node names is treated like one of Jepsen's `set` or `set-full` test if the last operations on
//! a key are reads that began after all changes had ended. These are the final reads. An element
//! that all of them miss although it may not go is lost, and one that all of them contain
//! although it may not stay is resurrected. In any other history such elements are undecided, and
//! the verdict is "unknown".
//!
//! The idea is that of Jepsen's `set-full`, with two differences. Nodes are examined one by one,
//! because an element on one of five nodes must not count as kept just because this node happened
//! to be read last. And removes are checked. Cost: O(n log n) for reads that return n elements in
//! total.

mod element;
mod fate;

use crate::FxMap;
use crate::figures::Quantiles;
use crate::final_phase::{self, KeyPhase};
use crate::findings::{Findings, changes_or_shows, results};
use crate::grouped::distinct;
use crate::history::{EventType, EventView, History, KeyGroup, OpIndex, OpView};
use crate::value::Value;
use crate::verdict::CheckerReport;
use element::Element;
use fate::{ElementFate, Fate};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The number of stale elements that are listed.
const LISTED_MAX: usize = 8;

/// The reads and elements of one key.
struct Set<'a> {
    history: &'a History,
    key: Option<&'a Value>,
    /// The successful reads, in the order of their invocations.
    reads: Vec<Read<'a>>,
    elements: Vec<Element<'a>>,
    /// The indices of the elements by value.
    numbers: FxMap<&'a Value, usize>,
    /// Reads, each with an element that it returned more than once.
    twice: BTreeSet<(usize, usize)>,
    finality: Finality,
    /// The reason why nothing is final, if that is so.
    doubt: &'a str,
    /// The index of the first read that may show the final state of a node.
    finals: usize,
    phase: KeyPhase,
}

/// The reason why the last reads are final.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finality {
    /// The history has a final phase.
    Phase,
    /// The final reads agree, as in Jepsen's tests.
    Agreement,
    /// There is none: later corrections are possible.
    None,
}

/// A successful read.
struct Read<'a> {
    op: OpView<'a>,
    elements: &'a [Value],
    /// Whether it is a final read, if it follows the last change.
    counts: bool,
}

/// The numbers for all keys.
#[derive(Default)]
struct Tally {
    fates: BTreeMap<&'static str, u64>,
    attempts: u64,
    /// The number of elements and reads whose state is known.
    observed: usize,
    stable_latencies: Vec<u64>,
    worst: Vec<(u64, String)>,
    missing_at: BTreeMap<String, u64>,
}

/// Checks every set of a history.
pub fn check(history: &History) -> CheckerReport {
    let begin = final_phase::begin_of_reads(history);
    let unfinished = final_phase::unfinished(history);
    let mut findings = Findings::new("set").only(history, &["add", "broadcast", "remove", "read"]);
    findings.need_real_time(history);
    findings.need_keys(&history.ops().filter(changes_or_shows), &["add", "broadcast"]);
    let numbers = || history.ops().filter_map(|op| Some((op, op.output()?.as_int()?)));
    // A remove that returns 0 or 1 may have returned its element or a count.
    let echo = numbers().all(|(op, it)| op.input().as_int() == Some(it))
        && numbers().any(|(op, it)| op.verb() != "remove" || !matches!(it, 0 | 1));
    let mut tally = Tally::default();
    for group in history.by_key().groups() {
        let mut set = Set::new(history, &group, begin, echo, &mut findings);
        if set.phase.is_left_out(&group, set.reads.iter().map(|read| read.op)) {
            (set.finality, set.doubt) = (Finality::None, final_phase::LEFT_OUT);
        }
        if let Some(why) = &unfinished {
            (set.finality, set.doubt) = (Finality::None, why);
        }
        // Other tools do not record that a final read was left out.
        if set.finals == set.reads.len()
            && (begin.is_none() || !history.is_run())
            && set.elements.iter().any(Element::may_exist)
        {
            let key = final_phase::of_key(set.key);
            findings.undecided(|| format!("no final read{key} shows whether elements were kept"));
        }
        if let Some(why) = set.phase.unanswered(&group, begin.is_some())
            && set.elements.iter().any(Element::may_exist)
        {
            findings.undecided(|| why);
        }
        set.check_elements(&group, &mut tally, &mut findings);
    }
    tally.report(findings)
}

impl<'a> Set<'a> {
    fn new(
        history: &'a History,
        group: &KeyGroup<'a>,
        begin: Option<EventView<'_>>,
        echo: bool,
        findings: &mut Findings,
    ) -> Set<'a> {
        let mut set = Set {
            history,
            key: group.key,
            reads: Vec::new(),
            elements: Vec::new(),
            numbers: FxMap::default(),
            twice: BTreeSet::new(),
            finality: Finality::Phase,
            doubt: "the history has no final phase; mark the last reads with the field `final?`",
            finals: 0,
            phase: KeyPhase::of(group, begin),
        };
        for value in findings.initial_items(history, group.key) {
            set.element(value).is_initial = true;
        }
        for op in group.ops() {
            match op.f().as_str() {
                "add" | "broadcast" => set.element(op.input()).added(op),
                "remove" if op.input().is_null() && op.outcome != EventType::Fail => {
                    findings.give_up(format!(
                        "the remove at event {} names no element; record it in the invocation",
                        op.invoke.index
                    ));
                }
                "remove" => set.element(op.input()).removed(op, echo),
                _ => {}
            }
        }
        let counts = set.phase.counts(group);
        for (op, value) in results(group.ops(), "read") {
            match value.as_items().or(value.is_null().then_some(&[])) {
                Some(elements) => set.read(Read { op, elements, counts: counts(&op) }),
                None => findings.give_up(format!(
                    "the read at event {} returned {value}, not a list",
                    op.invoke.index
                )),
            }
        }
        set.finish(group, begin.is_some());
        set
    }

    fn element(&mut self, value: &'a Value) -> &mut Element<'a> {
        let (next, elements) = (self.elements.len(), &mut self.elements);
        let number = *self.numbers.entry(value).or_insert_with(|| {
            elements.push(Element { value, ..Element::default() });
            next
        });
        &mut self.elements[number]
    }

    fn read(&mut self, read: Read<'a>) {
        let place = self.reads.len();
        for value in read.elements {
            let element = self.element(value);
            if element.read_by.last() == Some(&place) {
                self.twice.insert((place, self.numbers[value]));
            } else {
                element.seen(place, read.op);
            }
        }
        self.reads.push(read);
    }

    /// Finds the reads that may show the final states of nodes.
    fn finish(&mut self, group: &KeyGroup<'_>, has_phase: bool) {
        let over = self.phase.over;
        self.finals = self.reads.partition_point(|read| Some(read.op.invoke.index) <= over);
        if !has_phase {
            let named = group.ops().any(|op| !final_phase::node(&op).is_empty());
            let agreement = self.finals < self.reads.len() && !named;
            let none = (Finality::None, 0);
            (self.finality, self.finals) =
                if agreement { (Finality::Agreement, self.finals) } else { none };
        }
    }

    /// Returns the last read of each node. If it is unknown which to choose, nothing is final.
    fn last(&mut self, group: &KeyGroup<'_>) -> Vec<(&'a str, usize)> {
        let finals = self.reads.iter().map(|read| read.op).enumerate().skip(self.finals);
        let elements = |read: usize| {
            let numbers = self.reads[read].elements.iter().map(|value| self.numbers[value]);
            distinct::<usize>(numbers.collect())
        };
        let possible = |read| fate::is_possible(&self.elements, &self.reads, read);
        let last = final_phase::last_reads(finals, group, self.phase);
        let chosen = final_phase::final_reads(&last, elements, possible);
        let overlap = self.finality != Finality::None && last.values().any(|it| it.len() > 1);
        let differs = |read: &usize| self.reads[*read].elements != self.reads[chosen[0].1].elements;
        if !overlap || !last.values().flatten().any(differs) || self.is_excused(&chosen) {
            return chosen;
        }
        let choice = final_phase::find_choice(&last, elements, |some| self.is_excused(some));
        if let Err(why) = choice {
            (self.finality, self.doubt) = (Finality::None, why);
        }
        choice.ok().flatten().unwrap_or(chosen)
    }

    /// Returns whether these last reads prove no anomaly of any element. If they prove one, so do
    /// one or two of them.
    fn is_excused(&self, last: &[(&str, usize)]) -> bool {
        self.elements.iter().all(|element| {
            let fate = fate::of_element(element, &self.reads, last);
            !matches!(fate.fate, Fate::Missing | Fate::Lost | Fate::Resurrected)
                || !self.is_final(element, &fate)
                || self.late_change(element, fate.fate, last).is_some()
        })
    }

    fn check_elements(&mut self, group: &KeyGroup<'_>, tally: &mut Tally, findings: &mut Findings) {
        let last = self.last(group);
        tally.observed += usize::from(!last.is_empty() && self.elements.is_empty());
        for element in &self.elements {
            let mut fate = fate::of_element(element, &self.reads, &last);
            tally.observed += usize::from(!fate.present.is_empty() || !fate.absent.is_empty());
            if !self.is_final(element, &fate) {
                fate.fate = Fate::Undecided;
                findings.undecided(|| fate::explain_undecided(self, element));
            } else if let Some(change) = self.late_change(element, fate.fate, &last) {
                fate.fate = Fate::Undecided;
                findings.undecided(|| final_phase::late_change(self.key, change));
            } else if let Some(index) = element.removes.last
                && matches!(fate.fate, Fate::Stable | Fate::Recovered)
                && !element.may_stay()
            {
                fate.fate = Fate::Undecided;
                findings.undecided(|| format!(
                    "the remove at event {index} returned 0; if it found nothing, record `false`"
                ));
            } else if let Some(kind) = fate.fate.anomaly() {
                let ops = fate::evidence(self, element, &fate);
                let explain = || fate::explain(self, element, &fate);
                findings.add_about(kind, (self.key, element.value), ops, explain);
            }
            tally.count(self, element, &fate);
        }
        for (read, number) in &self.twice {
            let (element, op) = (&self.elements[*number], self.reads[*read].op);
            findings.add("duplicated-element", [op], || {
                format!(
                    "A read{}{} returned {} more than once.",
                    final_phase::of_key(self.key),
                    final_phase::at(final_phase::node(&op)),
                    element.value
                )
            });
        }
    }

    /// Returns a crashed change of a missing or lost element that may have taken effect after all
    /// `last` reads that do not show its result.
    fn late_change(
        &self,
        element: &Element<'_>,
        fate: Fate,
        last: &[(&str, usize)],
    ) -> Option<OpIndex> {
        if !matches!(fate, Fate::Missing | Fate::Lost) {
            return None;
        }
        let last_begin = |there: bool| {
            let reads = last.iter().filter(|(_, read)| element.is_in(*read) == there);
            reads.map(|(_, read)| self.reads[*read].op.invoke.index).max()
        };
        let finals = || (self.finals..self.reads.len()).filter(|read| self.reads[*read].counts);
        let may_become = |there: bool| {
            let begin = last_begin(!there);
            let mut shown = finals().filter(|read| element.is_in(*read) == there);
            shown.all(|read| self.reads[read].op.end() > begin)
        };
        let known = element.known.filter(|_| !element.is_initial).map(|event| event.index);
        let may_be_absent = element.may_go() || known > last_begin(false);
        let (adds, removes) = (&element.adds.crashed, &element.removes.crashed);
        let may_alternate = || {
            let states = finals().map(|read| (self.reads[read].op, element.is_in(read)));
            !adds.is_empty() && final_phase::alternations(states) <= adds.len() + removes.len()
        };
        let add = adds.last().filter(|_| may_be_absent && may_become(true));
        add.or_else(|| removes.last().filter(|_| may_become(false) || may_alternate())).copied()
    }

    /// Returns whether the fate of an element can no longer be corrected.
    fn is_final(&self, element: &Element<'_>, fate: &ElementFate<'_>) -> bool {
        let there = !fate.present.is_empty();
        match (fate.fate, self.finality) {
            (Fate::Missing | Fate::Lost | Fate::Resurrected, Finality::None) => false,
            (Fate::Missing | Fate::Lost | Fate::Resurrected, Finality::Agreement) => {
                (self.finals..self.reads.len()).all(|read| element.is_in(read) == there)
            }
            _ => true,
        }
    }
}

impl Tally {
    fn count(&mut self, set: &Set<'_>, element: &Element<'_>, result: &ElementFate<'_>) {
        let fate = result.fate;
        self.attempts += element.adds.count;
        *self.fates.entry(fate.name()).or_default() += 1;
        if let Some(latency) = result.latency {
            self.stable_latencies.push(latency);
            if latency > 0 {
                *self.fates.entry("stale").or_default() += 1;
                let key = set.key.map_or_default(|key| final_phase::key_text(key) + " ");
                self.worst.push((latency, format!("{key}{}", element.value)));
            }
        }
        for node in &result.absent {
            if matches!(fate, Fate::Missing | Fate::Lost) {
                *self.missing_at.entry((*node).to_owned()).or_default() += 1;
            }
        }
    }

    fn report(mut self, mut findings: Findings) -> CheckerReport {
        self.stable_latencies.sort_unstable();
        self.worst.sort_unstable_by(|a, b| b.cmp(a));
        self.worst.truncate(LISTED_MAX);
        findings.detail("attempts", self.attempts);
        for name in Fate::ALL.iter().map(|fate| fate.name()).chain(["stale"]) {
            findings.detail(name, self.fates.get(name).copied().unwrap_or(0));
        }
        let duplicated = findings.figures.found.get("duplicated-element").copied();
        findings.detail("duplicated", duplicated.unwrap_or(0));
        findings.figures.spread = Some(Quantiles::of(&self.stable_latencies));
        findings.detail("stable_latency_ms", serde_json::json!(findings.figures.spread));
        let worst = |(latency, what): &(u64, String)| json!([what, *latency as f64 / 1e6]);
        findings.detail("worst_stale_ms", self.worst.iter().map(worst).collect::<Vec<_>>());
        findings.detail("missing_at", json!(self.missing_at));
        findings.report(self.observed, "no read shows whether elements were kept")
    }
}
