//! Fields of the first event that concern the whole history, and that its parts inherit.

use super::{Event, EventType, EventView, History, Nanos, OpIndex, OpView, Process};
use crate::value::{Name, Value};
use std::collections::BTreeMap;

/// The field that shows whether the order of events is that of real time.
pub(crate) const REAL_TIME: &str = "real-time";
/// The value of that field in a part of a history that [hides its order](History::hides_order).
pub(super) const HIDDEN: &str = "unknown";
/// The field with the value that each object had at first.
pub(crate) const INITIAL: &str = "initial";
/// The field that shows that some events with equal times are in an arbitrary order.
pub(crate) const TIES: &str = "arbitrary-ties";
/// The field that shows that one of the files that were merged begins late or has gaps.
pub(crate) const EXCERPT: &str = "excerpt";
/// The field that shows that a history is complete, although its indices begin late or have gaps.
/// It holds the number of events, so that it does not apply to a part that `grep` leaves.
pub(crate) const FROM_START: &str = "from-start";
/// The field of any event that had another index in its file, or in a longer history.
pub(crate) const ORIGINAL_INDEX: &str = "original-index";
/// The field with the process that an invocation had in its file, if the reader gave it another.
pub(crate) const ORIGINAL_PROCESS: &str = "original-process";
/// The field of any event whose recorded time did not fit its place in the file. It is `null` if
/// a timeout or a fault had none, or any event of a file that may need sorting.
pub(crate) const ORIGINAL_TIME: &str = "original-time";
/// The fields that parts of a history inherit.
pub(crate) const INHERITED: [&str; 4] = [REAL_TIME, INITIAL, TIES, EXCERPT];

/// Sets or removes one of the extra fields of an event.
pub(crate) fn set_field(extra: &mut Vec<(Name, Value)>, field: &str, value: Option<Value>) {
    extra.retain(|(name, _)| name.as_str() != field);
    extra.extend(value.map(|value| (field.into(), value)));
}

impl History {
    /// Returns a history of only these operations and events of the nemesis. What the first event
    /// says about the whole history also holds for its parts.
    #[must_use]
    pub fn part(
        &self,
        keep: impl Fn(&OpView<'_>) -> bool,
        keep_nemesis: impl Fn(EventView<'_>) -> bool,
    ) -> History {
        let mut kept = vec![false; self.rows.len()];
        for op in self.ops().filter(keep) {
            kept[op.invoke.index.0 as usize] = true;
            kept[op.complete.unwrap_or(op.invoke).index.0 as usize] = true;
        }
        for event in self.nemesis() {
            kept[event.index.0 as usize] = keep_nemesis(event);
        }
        let events = self.events().iter().filter(|event| kept[event.index.0 as usize]);
        self.with_events(events.map(EventView::to_event))
    }

    /// Returns a history of other events, which are renumbered, with the declarations of this one.
    /// It is empty if they are malformed: a violation then remains in no reading, and is unknown.
    pub(super) fn with_events(&self, events: impl Iterator<Item = Event>) -> History {
        let events = events.zip(0..).map(|(event, at)| Event { index: OpIndex(at), ..event });
        let mut history = History::collect(events).unwrap_or_default();
        for field in INHERITED {
            history.declare(field, self.declared(field).cloned());
        }
        history
    }

    /// Returns the first of the selected events, with the declarations that hold for the selection.
    /// Only a `whole_key` keeps its beginning, and only if each operation has a key.
    pub fn first_of_selection(&self, events: &[EventView<'_>], whole_key: bool) -> Option<Event> {
        let (first, last) = (events.first()?, events.last()?);
        let (count, yes) = (Value::from(events.len()), Value::Bool(true));
        let is_part = events.len() < self.rows.len();
        // Without a certain order, the first events may have read what the last ones wrote.
        let is_open = is_part && (!self.has_real_time() || self.declared(TIES) == Some(&yes));
        let is_prefix = !is_open && last.index.0 as usize + 1 == events.len();
        // The indices of a prefix do not show that anything is missing.
        let lacks_end = is_open || is_part && first.index.0 <= 1;
        let is_whole = whole_key && !self.is_excerpt();
        let from_start = is_whole && self.ops().all(|op| op.key().is_some());
        // The selection may lack the line that shows why it is not sorted.
        let hidden = (self.has_real_time() && self.hides_order()).then(|| Value::str(HIDDEN));
        let declarations = [
            (REAL_TIME, hidden.as_ref().or(self.declared(REAL_TIME))),
            (TIES, self.declared(TIES)),
            (EXCERPT, if lacks_end && !from_start { Some(&yes) } else { self.declared(EXCERPT) }),
            (INITIAL, self.declared(INITIAL).filter(|_| from_start)),
            (FROM_START, from_start.then_some(&count)),
        ];
        let mut extra = first.extra().to_vec();
        // An initial value states that no write is missing.
        extra.retain(|(name, _)| {
            name.as_str() != FROM_START && (is_prefix || name.as_str() != INITIAL)
        });
        for (field, value) in declarations {
            let value = value.filter(|_| extra.iter().all(|(name, _)| name.as_str() != field));
            extra.extend(value.map(|value| (Name::from(field), value.clone())));
        }
        Some(Event { extra: Some(extra.into()), ..first.to_event() })
    }

    /// Returns whether the indices show that events are missing, such as those of other clients,
    /// and nothing says that the objects of the history are complete.
    pub fn has_gaps(&self) -> bool {
        self.skips_events() && !self.is_marked_complete()
    }

    /// Returns whether events may be missing between the first one and the last.
    pub(crate) fn skips_events(&self) -> bool {
        if self.declared(EXCERPT) == Some(&Value::Bool(true)) {
            return true;
        }
        let events = self.events();
        let index = |event: Option<EventView<'_>>| event?.original_index();
        let Some(last) = index(events.last()) else { return false };
        let added = events.iter().take_while(|event| event.is_synthetic()).count();
        let first = index(events.get(added));
        // A history that begins with a completion at index 1 had its invocation at index 0.
        let first = first.filter(|first| *first > 1 || index(events.first()).is_some());
        // Invocations that were added before the first index cannot fill a gap after it.
        let count = events.len() - first.map_or(0, |_| added);
        let span = usize::try_from(last.saturating_sub(first.unwrap_or(0)));
        span.is_ok_and(|span| span >= count)
    }

    /// Returns whether the history has the field `from-start`, and all events that it counts.
    pub(crate) fn is_marked_complete(&self) -> bool {
        let holds = |mark: &Value| match mark {
            Value::Int(count) => usize::try_from(*count).is_ok_and(|it| it <= self.rows.len()),
            other => *other == Value::Bool(true),
        };
        self.events().iter().filter_map(|event| event.field(FROM_START)).any(holds)
    }

    /// Declares that the history is complete, although its indices begin late or have gaps.
    pub fn set_from_start(&mut self) {
        self.declare(FROM_START, Some(Value::from(self.rows.len())));
    }

    /// Declares that events are missing, although the indices may not show it.
    pub fn set_excerpt(&mut self) {
        self.declare(FROM_START, None);
        self.declare(EXCERPT, Some(Value::Bool(true)));
    }

    /// Returns the value of a field that concerns the whole history.
    pub(crate) fn declared(&self, field: &str) -> Option<&Value> {
        self.events().first()?.field(field)
    }

    /// Sets or removes such a field.
    pub(super) fn declare(&mut self, field: &str, value: Option<Value>) {
        let Some(first) = self.rows.first_mut() else { return };
        let mut extra = self.tables.extra(first.body).to_vec();
        set_field(&mut extra, field, value);
        first.body = self.tables.with_extra(first.body, extra);
    }

    /// Returns whether the order of events is a real-time order. Histories of tools that record
    /// only sessions have the field `"real-time": false` in their first event. In these, only the
    /// order within each process counts.
    pub fn has_real_time(&self) -> bool {
        self.declared(REAL_TIME) != Some(&Value::Bool(false))
    }

    /// Returns whether the times were measured. Otherwise they are missing, or only an order.
    pub fn has_times(&self) -> bool {
        self.events().last().is_none_or(EventView::is_timed)
    }

    /// Returns this history with other times, in nanoseconds. They must keep their order.
    #[must_use]
    pub fn with_times(&self, time: impl Fn(&Event) -> u64) -> History {
        let timed = |event: Event| Event { time: Nanos(time(&event)), ..event };
        self.with_events(self.events().iter().map(Event::from).map(timed))
    }

    /// Warns if a client begins an operation at the time at which another has ended one. Without
    /// indices, nothing shows whether a coarse clock has sorted these lines.
    pub fn note_on_ties(&self) -> Option<String> {
        let mut ends: Vec<EventView<'_>> = Vec::new();
        let events = self.events().iter().take_while(|_| self.lacks_indices);
        events.filter(|it| it.kind() != EventType::Info && it.time() > Nanos(0)).find(|event| {
            ends.retain(|end| end.time() == event.time());
            let is_other = |end: &EventView<'_>| end.process() != event.process();
            if event.kind() != EventType::Invoke && ends.len() < 2 && ends.iter().all(is_other) {
                ends.push(*event);
            }
            event.kind() == EventType::Invoke && ends.iter().any(is_other)
        })?;
        self.declared(TIES).is_none().then(|| {
            format!(
                "events of several clients have the same time, so the order of their lines \
                 decides; if you sorted or concatenated them, add \"{TIES}\": true to the first line"
            )
        })
    }

    /// Returns a history in which operations that touch in time overlap, each with its own process,
    /// or `None` unless some events with equal times are in an arbitrary order.
    pub fn with_ties_overlapping(&self) -> Option<History> {
        self.declared(TIES).filter(|ties| **ties != Value::Bool(false)).map(|_| self.overlapping())
    }

    /// Returns a history in which the nemesis comes first at equal times, or `None` unless this is
    /// another order that arbitrary ties allow. It decides which requests are in the final phase.
    pub fn with_faults_first(&self) -> Option<History> {
        self.declared(TIES).filter(|ties| **ties != Value::Bool(false))?;
        let place = |event: &Event| (event.time, event.process != Process::Nemesis);
        let mut events = Some(self.events().to_vec()).filter(|it| !it.is_sorted_by_key(place))?;
        events.sort_by_key(place);
        Some(self.with_events(events.into_iter()))
    }

    /// Returns whether an operation may have begun before the end of the `init` that gave the
    /// initial value or set up a bank.
    pub fn has_late_init(&self) -> bool {
        let inits = self.events().iter().take_while(|event| event.process() == Process::Nemesis);
        let inits = inits.filter(|event| event.f().as_str() == "init");
        let may_be_bank =
            || self.verbs().contains("transfer") || self.ops().all(|op| op.verb() == "read");
        let matters = |_: &_| self.declared(INITIAL).is_some() || may_be_bank();
        inits.max_by_key(|it| it.recorded_time()).filter(matters).is_some_and(|end| {
            self.ops().any(|op| self.may_end_after(end, op.invoke.recorded_time()))
        })
    }

    /// Returns whether the times allow that a completion came after an event with this `time`.
    pub(crate) fn may_end_after(&self, end: EventView<'_>, time: i128) -> bool {
        time - i128::from(self.declared(TIES) == Some(&Value::Bool(true))) < end.recorded_time()
    }

    /// Returns such a history. It is empty for locks, whose holders are the processes.
    fn overlapping(&self) -> History {
        if self.ops().any(|op| op.verb() == "acquire") {
            return History::default();
        }
        let mut events = self.events().to_vec();
        for event in &mut events {
            if let Some(op) = self.op_at(event.index) {
                event.process = Process::Client(op.position as u64);
            }
        }
        events.sort_by_key(|event| (event.time, event.kind != EventType::Invoke));
        self.with_events(events.into_iter())
    }

    /// Returns a history in which a failure without a reason shows nothing, or `None` unless the
    /// reader has assumed that such a `cas` found another value.
    pub fn without_assumed_refusals(&self) -> Option<History> {
        let refused = Value::list([Value::str("precondition-failed")]);
        let events = self.events().iter().map(|event| {
            let error = event.error().filter(|error| **error != refused).cloned();
            Event { error, ..event.to_event() }
        });
        self.assumes_refusals.then(|| self.with_events(events))
    }

    /// Returns the history without its last event, or `None` unless that may have been cut off. It
    /// is empty if only that event shows the argument of its operation.
    pub fn without_cut_line(&self) -> Option<History> {
        let last = self.events().last().filter(|_| self.may_be_cut)?;
        let op = self.op_at(last.index)?;
        let lacks_argument = op.lacks_invocation() && !op.input().is_null();
        let count = if lacks_argument { 0 } else { self.rows.len() - 1 };
        let rest = self.with_events(self.events().iter().take(count).map(Event::from));
        Some(History { assumes_refusals: self.assumes_refusals, ..rest })
    }

    /// Returns whether the file may need sorting, but an invocation or an answer had no time. The
    /// order of its lines may then hide a violation, or fake one.
    pub fn hides_order(&self) -> bool {
        let is_untimed = |event: EventView<'_>| {
            event.kind() != EventType::Info && event.field(ORIGINAL_TIME) == Some(&Value::Null)
        };
        self.declared(REAL_TIME).and_then(Value::as_str) == Some(HIDDEN)
            || self.may_have_fields() && self.events().iter().any(is_untimed)
    }

    /// Returns the history in the order of its recorded times, or `None` if the file had this
    /// order. A client that begins an operation before its last one ended counts as a new client.
    /// At equal times, an operation begins first, unless its client has just ended one. If it then
    /// follows the end of another client's operation, all operations that touch in time overlap.
    pub fn in_order_of_times(&self) -> Option<History> {
        if self.hides_order() || self.has_late_init() {
            // Nothing shows where such an event belongs, and a late `init` is no initial value.
            return Some(History::default());
        }
        self.events()
            .iter()
            .find_map(|event| event.field(ORIGINAL_TIME).filter(|it| !it.is_null()))?;
        let mut unused = self.unused_processes();
        let mut latest: BTreeMap<Process, (i128, Process)> = BTreeMap::new();
        let mut timed: Vec<((i128, bool), Event)> = Vec::new();
        for event in self.events() {
            let own = event.recorded_time();
            let (time, process) =
                latest.entry(event.process()).or_insert((i128::MIN, event.process()));
            let is_early = event.kind() == EventType::Invoke && own != *time;
            let is_recorded = !event.is_synthetic();
            // An invocation that the reader added stays as early as possible.
            if is_recorded && own >= *time {
                *time = own;
            } else if is_recorded && event.kind() == EventType::Invoke {
                (*time, *process) = (own, unused.next()?);
            } else if is_recorded && self.op_at(event.index).is_some_and(|op| op.lacks_invocation())
            {
                // Nothing shows which of the client's operations came first.
                return Some(History::default());
            }
            let shown = Nanos(u64::try_from(*time).unwrap_or(0));
            let place = (*time, !(is_early && is_recorded));
            timed.push((place, Event { time: shown, process: *process, ..event.to_event() }));
        }
        timed.sort_by_key(|(place, _)| *place);
        let has_ties = timed.chunk_by(|a, b| a.0 == b.0).any(|tied| {
            let events = tied.iter().map(|(_, event)| (event.process, event.kind));
            let first = tied[0].1.process;
            events
                .skip_while(|(process, kind)| *process == first || *kind == EventType::Invoke)
                .any(|(_, kind)| kind == EventType::Invoke)
        });
        let history = self.with_events(timed.into_iter().map(|(_, event)| event));
        Some(if has_ties { history.overlapping() } else { history })
    }

    /// Returns the value that each object had at first, unless it was written: `null`, or the field
    /// `initial` of the first event.
    pub fn initial(&self) -> &Value {
        self.declared(INITIAL).unwrap_or(&Value::Null)
    }

    /// Returns whether `null` was declared as the initial value, so no write is missing.
    pub(crate) fn is_declared_empty(&self) -> bool {
        self.declared(INITIAL).is_some_and(Value::is_null)
    }

    /// Returns whether it is known what the objects held at first. Those of a run were empty.
    pub(crate) fn has_known_start(&self) -> bool {
        self.declared(INITIAL).is_some() || self.is_run()
    }

    /// Declares the value that each object had at first, and that the history is complete.
    pub fn set_initial(&mut self, value: Value) {
        self.declare(INITIAL, Some(value));
        self.set_from_start();
    }
}

#[cfg(test)]
mod tests {
    use crate::format::{Format, Options, read};

    #[test]
    fn a_selection_without_some_writes_declares_no_initial_value() {
        let text = "0 :invoke :read nil\n1 :invoke :write 1\n0 :ok :read 1";
        let loaded = read(text.as_bytes(), "test", Format::JepsenLog, Options::default());
        let mut history = loaded.unwrap().history;
        history.set_initial(0_i64.into());
        let declares = |events: [usize; 2]| {
            let events = events.map(|at| history.events().iter().nth(at).unwrap());
            let first = history.first_of_selection(&events, false).unwrap();
            first.extra.iter().flatten().any(|(name, _)| name.as_str() == "initial")
        };
        assert_eq!([[0, 1], [0, 2]].map(declares), [true, false]);
    }

    #[test]
    fn in_the_order_of_times_an_end_does_not_precede_a_beginning_at_the_same_time() {
        for (end, precedes) in [(4, true), (5, false)] {
            let line = |(index, (process, kind, time)): (usize, (u32, &str, u32))| {
                format!("{{:index {index} :process {process} :type :{kind} :time {time} :f :f}}")
            };
            let first = [(0, "invoke", 0), (0, "ok", end)];
            let second = [(1, "invoke", 1), (1, "ok", 5), (1, "invoke", 5), (1, "ok", 6)];
            let text: String = first.into_iter().chain(second).enumerate().map(line).collect();
            let loaded = read(text.as_bytes(), "test", Format::Edn, Options::default()).unwrap();
            let reading = loaded.history.in_order_of_times().unwrap();
            assert_eq!(reading.op(0).precedes(&reading.op(2)), precedes);
        }
    }
}
