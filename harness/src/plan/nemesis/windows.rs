//! Finds in a history when faults were active, from the events of the nemesis.
//!
//! The window of a fault begins when the nemesis announces it and ends when its healing is done.
//! The fault was certainly not active outside of its window.

use crate::plan::Plan;
use crate::plan::nemesis::{FaultKind, Inactivity};
use crate::text;
pub(crate) use quorate_checkers::final_phase::outcome_of as outcome;
use quorate_checkers::history::{Event, EventView, History};
use quorate_checkers::value::Value;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A fault and the time in which it was active.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Window {
    /// Its kind: `partition`, `kill`, `pause`, ...
    pub(crate) kind: String,
    /// The index of its colour, which depends on the kind.
    pub(crate) hue: usize,
    /// Its beginning, in nanoseconds.
    pub(crate) begin: u64,
    /// Its end, in nanoseconds; the end of the history if it was never healed.
    pub(crate) end: u64,
    /// The affected nodes, as text.
    pub(crate) label: String,
    /// Whether the fault is known to have taken effect.
    pub(crate) certain: bool,
    /// The event that announced it.
    pub(crate) event: u32,
}

impl Window {
    /// Returns the event with the outcome of the action that began it.
    pub(crate) fn outcome<'a>(&self, history: &'a History) -> Option<EventView<'a>> {
        history.nemesis().find(|event| event.index.0 >= self.event && outcome(*event).is_some())
    }
}

/// The number of colours for faults.
pub(crate) const HUES: usize = 6;

/// The role of a nemesis event: it begins or ends a kind of fault, or does neither.
pub(crate) enum FaultEvent {
    Begins(String),
    Ends(String),
    Other,
}

/// Returns the role of a nemesis event called `f`.
pub(crate) fn fault_event(f: &str) -> FaultEvent {
    if let Some((kind, begins)) = FaultKind::of_event(f) {
        let kind = kind.name().into();
        return if begins { FaultEvent::Begins(kind) } else { FaultEvent::Ends(kind) };
    }
    // In histories of other tools, any other `start-X` and `stop-X` count as a fault `X`.
    if let Some(kind) = f.strip_prefix("start-") {
        return FaultEvent::Begins(text::label(kind));
    }
    f.strip_prefix("stop-").map_or(FaultEvent::Other, |kind| FaultEvent::Ends(text::label(kind)))
}

/// Returns how nodes are inactive during a fault of this kind, if they are.
pub(crate) fn inactivity(kind: &str) -> Option<Inactivity> {
    FaultKind::ALL.iter().find(|known| known.name() == kind)?.inactivity()
}

/// Checks whether, in a run, the end of a fault also ends an `other` one. A restart concerns all
/// nodes that are down, whichever fault stopped them.
fn ends_too(kind: &str, other: &str) -> bool {
    let stops = |kind| inactivity(kind).is_some_and(|it| !it.stays_alive);
    kind == other || stops(kind) && stops(other)
}

/// The field with the number of messages that a network fault lost, delayed, duplicated or
/// changed. It is in the event that ends the fault.
pub(crate) const MESSAGES: &str = "messages";
/// The same for IP packets, where messages cannot be distinguished.
pub(crate) const PACKETS: &str = "packets";

/// Checks whether any fault of a history took effect: it stopped a process, moved a clock, or
/// affected messages. A network fault counts unless it is known to have affected none.
pub(crate) fn any_took_effect(history: &History) -> bool {
    let count = |end: EventView<'_>, unit| end.value().get(unit).and_then(Value::as_int);
    let is_idle =
        |end: EventView<'_>| [MESSAGES, PACKETS].iter().any(|unit| count(end, unit) == Some(0));
    let mut open: BTreeSet<String> = BTreeSet::new();
    for event in history.nemesis() {
        match (fault_event(event.f()), outcome(event)) {
            (FaultEvent::Begins(kind), Some("installed" | "indeterminate")) => {
                open.insert(kind);
            }
            (FaultEvent::Ends(kind), Some("installed"))
                if open.remove(&kind) && !is_idle(event) =>
            {
                return true;
            }
            _ => {}
        }
    }
    !open.is_empty()
}

/// Returns each action of the nemesis: its announcement, its last event, and its outcome.
pub(crate) fn actions(
    history: &History,
) -> impl Iterator<Item = (Option<EventView<'_>>, EventView<'_>, &str)> {
    let previous = std::iter::once(None).chain(history.nemesis().map(Some));
    previous.zip(history.nemesis()).filter_map(|(previous, event)| {
        let announced = previous.filter(|it| it.f() == event.f() && outcome(*it).is_none());
        Some((announced, event, outcome(event)?))
    })
}

/// Returns all faults that were, or may have been, active, ordered by their beginning.
pub(crate) fn windows(history: &History) -> Vec<Window> {
    let is_run = history.is_run();
    if !is_run && history.nemesis().all(|event| outcome(event).is_none()) {
        return without_outcomes(history);
    }
    let last = end_of(history);
    let (mut windows, mut open) = (Vec::<Window>::new(), Open::default());
    for (announced, event, outcome) in actions(history) {
        let first = announced.unwrap_or(event);
        let nodes = if event.value().is_null() { first.value() } else { event.value() };
        match fault_event(event.f()) {
            FaultEvent::Begins(kind) if outcome != "skipped" => {
                let window = Window {
                    hue: hue(&kind),
                    label: affected_nodes(nodes),
                    kind,
                    begin: first.time().0,
                    end: last,
                    certain: outcome == "installed",
                    event: first.index.0,
                };
                open.push(&mut windows, window, if is_run { &Value::Null } else { nodes });
            }
            FaultEvent::Ends(_) if outcome == "indeterminate" => {}
            // Healing is skipped if another action has ended the fault, such as the kill of a
            // paused node.
            FaultEvent::Ends(kind) if is_run => {
                open.repair(&mut windows, |other| ends_too(&kind, other), None, event.time().0);
            }
            FaultEvent::Ends(kind) => open.end(&mut windows, &kind, nodes, event.time().0),
            _ => {}
        }
    }
    windows
}

/// The windows that have not ended.
#[derive(Default)]
struct Open {
    /// Their positions, each with the nodes that it still affects.
    left: Vec<(usize, BTreeSet<String>)>,
    /// The nodes that faults of each kind have ever named.
    known: BTreeMap<String, BTreeSet<String>>,
}

impl Open {
    /// Adds a window to `all`. Nobody needs to resume the nodes that it kills.
    fn push(&mut self, all: &mut Vec<Window>, window: Window, nodes: &Value) {
        let nodes = named(nodes);
        if inactivity(&window.kind).is_some_and(|it| !it.stays_alive) {
            self.repair(all, |it| it == FaultKind::Pause.name(), Some(&nodes), window.begin);
        }
        self.known.entry(window.kind.clone()).or_default().extend(nodes.clone());
        self.left.push((all.len(), nodes));
        all.push(window);
    }

    /// Checks whether a fault begins at a node that no fault of its kind affects yet.
    fn is_new(&self, all: &[Window], kind: &str, nodes: &Value) -> bool {
        let own = self.left.iter().filter(|it| all[it.0].kind == kind).map(|it| it.1.clone());
        own.reduce(|one, other| &one | &other).is_none_or(|it| !named(nodes).is_subset(&it))
    }

    /// Ends the faults of a kind. If such faults have named all the `nodes`, it ends only theirs.
    fn end(&mut self, all: &mut [Window], kind: &str, nodes: &Value, at: u64) {
        let is_known = |nodes: &_| self.known.get(kind).is_some_and(|it| it.is_superset(nodes));
        let nodes = Some(named(nodes)).filter(|it| !it.is_empty() && is_known(it));
        // A fault that names no node ends with any repair.
        let has_names = self.left.iter().all(|it| all[it.0].kind != kind || !it.1.is_empty());
        self.repair(all, |it| it == kind, nodes.as_ref().filter(|_| has_names), at);
    }

    /// Takes some nodes, or all, out of the windows of some kinds, which end with their last one.
    fn repair(
        &mut self,
        all: &mut [Window],
        kinds: impl Fn(&str) -> bool,
        nodes: Option<&BTreeSet<String>>,
        at: u64,
    ) {
        self.left.retain_mut(|(position, left)| {
            let window = &mut all[*position];
            let has_ended = kinds(&window.kind)
                && nodes.is_none_or(|nodes| {
                    let had_nodes = !left.is_empty();
                    *left = &*left - nodes;
                    had_nodes && left.is_empty()
                });
            window.end = if has_ended { at } else { window.end };
            !has_ended
        });
    }
}

/// Returns the nodes that a value lists, or has as keys. A word without digits may be a choice or a
/// status, and a number with a unit or beside a text may be a duration.
fn named(value: &Value) -> BTreeSet<String> {
    // A map of lists is a partition, which ends as a whole.
    let keys = value.as_map().unwrap_or_default().iter();
    let keys = keys.filter(|it| it.1.as_items().is_none()).map(|it| &it.0);
    let items = value.as_items().unwrap_or(std::slice::from_ref(value));
    let is_name = |it: &&Value| it.as_str().is_some() || items.iter().all(Value::is_number);
    let names = items.iter().chain(keys).filter(is_name).map(text::plain);
    // Names may look like `8e9d`, `1-east` or `1.db`.
    let has_unit = |it: &str| {
        let is_name = it.chars().all(|it| it.is_ascii_hexdigit())
            || it.contains(['-', ':'])
            || it.split('.').skip(1).any(|it| it.starts_with(char::is_alphabetic));
        it.starts_with(char::is_numeric) && it.ends_with(char::is_alphabetic) && !is_name
    };
    names.filter(|it| it.contains(char::is_numeric) && !it.contains(' ') && !has_unit(it)).collect()
}

/// Returns the faults of a tool that records no outcomes. Like Jepsen, it may record each action
/// twice, and name its only fault `start` and `stop`.
fn without_outcomes(history: &History) -> Vec<Window> {
    let events: Vec<_> = history.nemesis().collect();
    let firsts: BTreeMap<_, _> =
        events.iter().rev().map(|it| (it.f().as_str(), it.index)).collect();
    let (mut windows, mut open) = (Vec::<Window>::new(), Open::default());
    let agree = |[a, b]: [BTreeSet<_>; 2]| a.is_empty() || b.is_empty() || !a.is_disjoint(&b);
    for action in
        events.chunk_by(|a, b| a.f() == b.f() && agree([a, b].map(|it| named(it.value()))))
    {
        let (first, done) = (action[0], action.get(1).unwrap_or(&action[0]));
        let f = first.f().as_str();
        let (verb, rest) = f.split_at(f.find('-').unwrap_or(f.len()));
        let [kill, stop, start, restart] =
            ["kill", "stop", "start", "restart"].map(|it| firsts.get(&*format!("{it}{rest}")));
        let down = text::label(&format!("kill{rest}"));
        let role = match verb {
            "kill" | "stop" if kill.is_some() && f != "stop" => FaultEvent::Begins(down),
            "restart" | "recover" if kill.is_some() => FaultEvent::Ends(down),
            // Beside `restart`, a plain `start` and `stop` are a fault of their own.
            "start" if kill.is_some() && (f != verb || restart.and(stop).is_none()) => {
                FaultEvent::Ends(down)
            }
            // A `start` may be the repair of what was stopped before.
            "start" if stop < start && !FaultKind::ALL.iter().any(|it| it.events()[0] == f) => {
                FaultEvent::Other
            }
            "start" | "stop" if rest.is_empty() => fault_event(&format!("{verb}-fault")),
            "heal" => fault_event("stop-partition"),
            _ => fault_event(f),
        };
        let nodes = if first.value().is_null() { done.value() } else { first.value() };
        match role {
            FaultEvent::Begins(kind) if open.is_new(&windows, &kind, nodes) => {
                let (begin, end, event) = (first.time().0, end_of(history), first.index.0);
                let (hue, label) = (hue(&kind), affected_nodes(nodes));
                let window = Window { kind, hue, begin, end, label, certain: false, event };
                open.push(&mut windows, window, nodes);
            }
            FaultEvent::Ends(kind) => open.end(&mut windows, &kind, nodes, done.time().0),
            _ => {}
        }
    }
    windows
}

/// The kinds of faults that are active while a history is being written.
#[derive(Debug, Default)]
pub(crate) struct ActiveFaults(BTreeSet<String>);

impl ActiveFaults {
    /// Processes the next event of the nemesis.
    pub(crate) fn update(&mut self, event: &Event) {
        match (fault_event(&event.f), event.field("outcome").and_then(Value::as_str)) {
            (FaultEvent::Begins(kind), Some(outcome)) if outcome != "skipped" => {
                self.0.insert(kind);
            }
            (FaultEvent::Ends(kind), Some("installed" | "skipped")) => {
                self.0.retain(|it| !ends_too(&kind, it));
            }
            _ => {}
        }
    }

    pub(crate) fn any(&self) -> bool {
        !self.0.is_empty()
    }

    /// Returns their names.
    pub(crate) fn kinds(&self) -> Vec<String> {
        self.0.iter().cloned().collect()
    }
}

/// Returns the index of a kind's colour. Colours of built-in kinds never change; those of other
/// kinds are derived from their names.
pub(crate) fn hue(kind: &str) -> usize {
    let own = FaultKind::ALL.iter().position(|known| known.name() == kind);
    let sum = kind.bytes().fold(0usize, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    own.unwrap_or(sum) % HUES
}

/// Returns the time of the last event in nanoseconds, but at least 1.
pub(crate) fn end_of(history: &History) -> u64 {
    history.events().last().map_or(1, |event| event.time().0.max(1))
}

/// Describes the nodes that a fault affects, from the value of its event.
pub(crate) fn affected_nodes(value: &Value) -> String {
    let names = |value: &Value| -> Vec<String> {
        value.as_items().unwrap_or_default().iter().map(text::plain).collect()
    };
    let text = match value {
        Value::Null => String::new(),
        Value::List(_) => names(value).join(" "),
        Value::Map(pairs) => {
            groups(pairs.iter().map(|(node, hidden)| (text::plain(node), names(hidden))))
        }
        other => text::plain(other),
    };
    text::label(&text)
}

/// Describes a partition. Nodes that cannot hear the same peers form a group. Two groups that
/// cannot hear each other are written `a b | c d e`; anything else reads `a cannot hear b`.
fn groups(grudge: impl Iterator<Item = (String, Vec<String>)>) -> String {
    let mut deaf: Vec<(Vec<String>, Vec<String>)> = Vec::new();
    for (node, mut hidden) in grudge.filter(|(_, hidden)| !hidden.is_empty()) {
        hidden.sort();
        match deaf.iter_mut().find(|(_, to)| *to == hidden) {
            Some((group, _)) => group.push(node),
            None => deaf.push((vec![node], hidden)),
        }
    }
    if let [(a, to_b), (b, to_a)] = deaf.as_slice()
        && a == to_a
        && b == to_b
    {
        return format!("{} | {}", a.join(" "), b.join(" "));
    }
    let cuts =
        deaf.iter().map(|(group, to)| format!("{} cannot hear {}", group.join(" "), to.join(" ")));
    text::join(cuts, "; ")
}

/// Returns the faults that were active at any time between `begin` and `end`.
pub(crate) fn during(windows: &[Window], begin: u64, end: u64) -> Vec<&Window> {
    windows.iter().filter(|window| window.begin <= end && window.end >= begin).collect()
}

/// Counts the faults by kind. A kind of the plan that is not known to have happened has a 0.
pub(crate) fn by_kind<'a>(windows: &'a [Window], plan: Option<&Plan>) -> BTreeMap<&'a str, usize> {
    let planned = plan.iter().flat_map(|plan| &plan.schedule);
    let mut counts: BTreeMap<_, _> = planned.map(|it| (it.action.kind().name(), 0)).collect();
    let counted = windows.iter().filter(|it| it.certain || plan.is_none());
    counted.for_each(|it| *counts.entry(&it.kind).or_default() += 1);
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::history::jsonl;

    fn history(events: &[(&str, &str, &str)]) -> History {
        let lines = events.iter().map(|(f, outcome, value)| {
            format!(
                r#"{{"time":0,"process":"nemesis","type":"info","f":"{f}","value":{value},"outcome":"{outcome}"}}"#
            )
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        jsonl::read(text.as_bytes(), "test").unwrap()
    }

    #[test]
    fn a_pause_ends_although_there_is_nothing_to_resume() {
        let history = history(&[("pause", "installed", "null"), ("resume", "skipped", "null")]);
        assert!(windows(&history)[0].end < end_of(&history));
    }

    #[test]
    fn the_restart_of_one_node_leaves_the_others_down() {
        let events = [("kill", "1"), ("kill", "2"), ("start", "1")];
        let all = windows(&history(&events.map(|(f, node)| (f, "installed", node))));
        assert!(all[0].end < all[1].end);
        let events = [("pause", "[1,2]"), ("kill", "1"), ("resume", "2")];
        let all = windows(&history(&events.map(|(f, node)| (f, "installed", node))));
        assert!(all[0].end < all[1].end, "the kill has ended the pause of its node");
        let events = [("pause", "[1,2]"), ("kill", "1"), ("resume", "1")];
        let all = windows(&history(&events.map(|(f, node)| (f, "installed", node))));
        assert_eq!(all[0].end, all[1].end, "the other node is still paused");
    }

    #[test]
    fn the_restart_after_a_kill_also_ends_a_power_cut() {
        let events = ["main-phase", "kill", "power-off", "pause", "start"];
        let history = history(&events.map(|f| (f, "installed", "null")));
        let ended = windows(&history).into_iter().filter(|it| it.end < end_of(&history));
        assert_eq!(ended.map(|it| it.kind).collect::<Vec<_>>(), ["kill", "power"]);
    }

    #[test]
    fn faults_of_other_tools_need_no_outcomes() {
        let spans = |names: &str| {
            let line = |(time, action): (_, &str)| {
                let (f, rest) = action.split_once(':').unwrap_or((action, "null"));
                format!(
                    r#"{{"time":{time},"process":"nemesis","type":"info","f":"{f}","value":{rest}}}"#
                )
            };
            let lines: Vec<_> = names.split(' ').enumerate().map(line).collect();
            let all = windows(&jsonl::read(lines.join("\n").as_bytes(), "test").unwrap());
            all.iter().map(|it| format!("{} {}-{}", it.kind, it.begin, it.end)).collect::<Vec<_>>()
        };
        assert_eq!(spans("start start stop stop start start"), ["fault 0-3", "fault 4-5"]);
        assert_eq!(spans("start kill pause kill start resume"), ["kill 1-4", "pause 2-5"]);
        assert_eq!(spans("kill-kv start-kv kill recover start"), ["kill-kv 0-1", "kill 2-3"]);
        assert_eq!(spans("stop-packet start-packet kill start stop"), ["packet 1-4", "kill 2-3"]);
        assert_eq!(spans("kill start restart stop"), ["kill 0-2", "fault 1-3"]);
        assert_eq!(spans("restart kill start kill start"), ["kill 1-2", "kill 3-4"]);
        assert_eq!(spans("kill-db restart-db stop-db start-db"), ["kill-db 0-1", "kill-db 2-3"]);
        assert_eq!(
            spans("kill:1 kill:2 start:1 start:2 kill:1"),
            ["kill 0-2", "kill 1-3", "kill 4-4"]
        );
        assert_eq!(spans("kill:[1,2] start:1 start:3 kill:1"), ["kill 0-2", "kill 3-3"]);
        assert_eq!(spans(r#"pause:["n1",500] resume:"n1" stop-db"#), ["pause 0-1"]);
        let twice =
            r#"kill:["n1","n2"] start:"n1" start:{"n1":1} start:"n2" start:{"n2":1} stop-db"#;
        assert_eq!(spans(twice), ["kill 0-4"]);
        assert_eq!(spans(r#"start-x:"1m0s" start-x:"1s" stop-x:"1s" stop-db"#), ["x 0-2"]);
        assert_eq!(
            spans(r#"kill:"8e9d" kill:"91b" start:"8e9d" stop-db"#),
            ["kill 0-2", "kill 1-3"]
        );
        assert_eq!(spans("pause:1 kill:1 start:1"), ["pause 0-1", "kill 1-2"]);
        assert_eq!(
            spans("kill:1 kill:2 start:1 stop-db start:1 start:2"),
            ["kill 0-2", "kill 1-5"]
        );
        std::assert_matches!(spans("stop-db start-db stop-db start-db start")[..], []);
    }

    #[test]
    fn a_partition_without_messages_has_no_effect() {
        let took_effect = |events: &[_]| any_took_effect(&history(events));
        let kill = ("kill", "installed", r#"["n1"]"#);
        let cut = ("start-partition", "installed", r#"{"n1":["n2"]}"#);
        let end = |value| ("stop-partition", "installed", value);
        let (busy, idle) = (end(r#"{"messages":7}"#), end(r#"{"messages":0}"#));
        assert!(took_effect(&[kill]));
        assert!(took_effect(&[cut, busy]));
        assert!(took_effect(&[cut]), "it was active until the end");
        assert!(took_effect(&[cut, idle, kill]));
        assert!(!took_effect(&[cut, idle]));
        assert!(!took_effect(&[("kill", "skipped", "null"), ("start", "skipped", "null")]));
        assert!(!took_effect(&[]));
    }
}
