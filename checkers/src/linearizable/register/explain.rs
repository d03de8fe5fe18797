//! Explains a conflict in a sentence about the operations involved, which are at most four.

use super::calls::{Action, INITIAL, OPEN, RegisterCalls, ValueId};
use super::versions::{installs, leaves, observes};
use super::zones::{Conflict, NONE, Zone};
use crate::final_phase::key_text;
use crate::history::{EventType, Nanos, OpView};
use crate::linearizable::describe::{describe, had_ended, short_duration};
use crate::linearizable::key::{KeyContext, Violation};
use crate::value::Value;
use crate::verdict::Anomaly;
use std::collections::BTreeSet;
use std::fmt::Write;

/// Explains conflicts of one key.
pub(super) struct Explainer<'a, 'b, 'c> {
    pub(super) context: &'c KeyContext<'a, 'b>,
    pub(super) register: &'c RegisterCalls<'a>,
}

/// Returns a function of a position: the greatest second item of the pairs whose first precedes it.
pub(super) fn latest_before(
    pairs: impl Iterator<Item = (u32, u32)>,
) -> impl Fn(u32) -> Option<u32> {
    let mut pairs: Vec<_> = pairs.collect();
    pairs.sort_unstable();
    (1..pairs.len()).for_each(|at| pairs[at].1 = pairs[at].1.max(pairs[at - 1].1));
    move |position| Some(pairs[..pairs.partition_point(|it| it.0 < position)].last()?.1)
}

impl<'a> Explainer<'a, '_, '_> {
    /// Turns a conflict into an anomaly.
    pub(super) fn explain(&self, conflict: &Conflict) -> Anomaly {
        let (mut kind, mut calls, mut explanation) = match *conflict {
            Conflict::ThinAir(call) => self.thin_air(call),
            Conflict::Contradiction(call) => {
                let text = " failed, although it reports that it found the expected value.";
                ("contradictory-cas", vec![call], self.words(call) + text)
            }
            Conflict::ReplacedTwice(first, second) => {
                let (one, other) = (self.words(first), self.words(second));
                let text = format!(
                    "{one} and {other} both replaced {}, which was not written again: the second \
                     must have ignored the first.",
                    self.observed(first),
                );
                ("lost-update", vec![first, second], text)
            }
            Conflict::Cycle(call) => {
                let (cas, value) = (self.words(call), self.observed(call));
                let text = format!(
                    "{cas} expects a value that was only written after it: the compare-and-sets \
                     that lead to {value} form a cycle."
                );
                ("circular-cas", vec![call], text)
            }
            Conflict::Refusal(call, before, after) => self.refusal(call, before, after),
            Conflict::Inside { before, after } => self.inside(before, after),
            Conflict::Overwritten { observer, installer, seen, between } => {
                self.overwritten(observer, installer, seen, between)
            }
            Conflict::Between { first, second } => self.between(&first, &second),
        };
        calls.retain(|call| *call != NONE);
        let swaps = calls.iter().filter(|call| matches!(self.action(**call), Action::Cas(..)));
        let witness = |call: &u32| self.witness(*call, true).or_else(|| self.witness(*call, false));
        let seen = swaps.filter_map(witness).filter(|it| !calls.contains(&it.0));
        for (call, has_others) in seen.collect::<BTreeSet<_>>() {
            let words = self.words(call);
            if has_others {
                let value = self.observed(call);
                explanation = format!(
                    "{words} began after {value} had been replaced, unless a cas of unknown \
                     outcome restored it; but then {explanation}"
                );
                if kind == "thin-air-read" || matches!(self.action(call), Action::Read(_)) {
                    kind = "stale-read";
                }
            } else {
                let proof = "shows that a cas of unknown outcome took effect";
                let _ = write!(explanation, " The {} {proof}.", words.trim_start_matches("the "));
            }
            calls.push(call);
        }
        self.anomaly(kind, &calls, &(explanation + &self.deadlines(&calls)))
    }

    /// Returns a call that ended, and found a value which only this crashed one can have written,
    /// and whether the register had that value before. Renamed values may count `as_equal`.
    fn witness(&self, crashed: u32, as_equal: bool) -> Option<(u32, bool)> {
        let RegisterCalls { calls, values } = self.register;
        let is_open = calls[crashed as usize].complete == OPEN;
        let value = installs(self.action(crashed)).filter(|_| is_open)?;
        let is_same =
            |id: ValueId| id == value || as_equal && values[id as usize] == values[value as usize];
        let others = || (0..).zip(calls).filter(|(at, _)| *at != crashed);
        let writes = others().filter(|(_, call)| installs(call.action).is_some_and(is_same));
        let written = latest_before(writes.map(|(_, call)| (call.invoke, call.complete)));
        let changes = others().filter(|(at, call)| {
            let left = leaves(call.action);
            self.op(*at).outcome == EventType::Ok && left.is_some_and(|left| !is_same(left))
        });
        let replaced = latest_before(changes.map(|(_, call)| (call.complete, call.invoke)));
        let finders = others()
            .filter(|(_, call)| call.complete != OPEN && observes(call.action) == Some(value));
        let proofs = finders.filter_map(|(at, call)| {
            let has_others = is_same(INITIAL) || written(call.complete).is_some();
            let is_proof = !has_others || replaced(call.invoke) > written(call.complete);
            is_proof.then_some((call.complete, (at, has_others)))
        });
        proofs.min().map(|(_, witness)| witness)
    }

    /// Explains why those of these calls that crashed count as ended.
    fn deadlines(&self, calls: &[u32]) -> String {
        let mut text = String::new();
        for call in calls.iter().collect::<BTreeSet<_>>() {
            let has_end = self.register.calls[*call as usize].complete != OPEN;
            if has_end && self.op(*call).outcome == EventType::Info {
                let reason = "crashed but was seen, so it took effect by its deadline";
                let _ = write!(text, " The {} {reason}.", self.words(*call));
            }
        }
        text
    }

    fn anomaly(&self, kind: &str, calls: &[u32], text: &str) -> Anomaly {
        let ops: Vec<OpView<'a>> = calls.iter().map(|call| self.op(*call)).collect();
        self.context.anomaly(kind, &ops, text)
    }

    /// Explains a stale read: `A read of k0 returned 126, but 134 had been written 10 ms earlier.`
    pub(super) fn stale_read(&self, read: u32, write: u32) -> Anomaly {
        let (reader, writer) = (self.op(read), self.op(write));
        let written = writer.complete.unwrap_or(writer.invoke).time();
        let earlier = Nanos(reader.invoke.time().0.saturating_sub(written.0));
        // A crashed write with a deadline has no time at which it finished.
        let is_timed =
            reader.invoke.is_timed() && earlier >= Nanos(1000) && writer.outcome == EventType::Ok;
        let (old, new) = (self.observed(read), self.subject(write));
        let fact = match writer.outcome {
            EventType::Info => format!("the crashed write of {new} had reached its deadline"),
            _ if is_timed => format!("{new} had been written {} earlier", short_duration(earlier)),
            _ => format!("{new} had been written before"),
        };
        let mut text = format!("{} returned {old}, but {fact}.", self.a_read());
        if is_timed {
            let seconds = |time: Nanos| time.0 as f64 / 1e9;
            let _ = write!(
                text,
                " Client {} had finished writing at {:.3} s; client {} began to read at {:.3} s.",
                writer.process(),
                seconds(written),
                reader.process(),
                seconds(reader.invoke.time()),
            );
        }
        // If the write of the value crashed, only its deadline makes the value older.
        let crashed = (0..self.register.calls.len() as u32).find(|call| {
            installs(self.action(*call)) == Some(self.id(read))
                && self.op(*call).outcome == EventType::Info
        });
        let calls: Vec<u32> = crashed.into_iter().chain([write, read]).collect();
        text.push_str(&self.deadlines(&calls));
        if reader.outcome == EventType::Fail {
            text.push_str(" The read is a cas that failed and reported the value that it found.");
        }
        let mut anomaly = self.anomaly("stale-read", &calls, "");
        anomaly.explanation = text; // It names the key already.
        anomaly.evidence.operation = Some((&reader).into());
        anomaly
    }

    fn a_read(&self) -> String {
        let key = self.context.group.key;
        key.map_or_else(|| "A read".to_owned(), |key| format!("A read of {}", key_text(key)))
    }

    fn thin_air(&self, call: u32) -> Violation {
        let value = self.observed(call);
        let observed = match self.action(call) {
            Action::Read(_) if self.op(call).outcome == EventType::Ok => {
                format!("{} returned {value}", self.a_read())
            }
            _ => format!("{} found {value}", describe(&self.op(call))),
        };
        let changes = self.context.group.ops().filter(|op| matches!(op.verb(), "write" | "cas"));
        let keeps = |op: &OpView<'_>| {
            op.verb() == "cas" && matches!(op.input().as_list(), Some([old, new]) if old == new)
        };
        let mut writes = changes.filter(|op| *op.written() == value && !keeps(op)).peekable();
        let first = writes.peek().map(describe);
        // The register may have had the value in another segment.
        if writes.any(|op| op.outcome != EventType::Fail)
            || *self.context.history.initial() == value
        {
            let needs = " must have taken effect, but cannot have found the value that it needs.";
            ("nonlinearizable", vec![call], self.words(call) + needs)
        } else if let Some(failed) = first {
            let text =
                format!("{observed}, but every attempt to write it failed, such as {failed}.");
            ("aborted-read", vec![call], text)
        } else {
            let alike = self.register.values.iter().find(|other| is_alike(other, &value));
            let alike = alike.map_or_default(|other| {
                format!(" {other} is {}, {value} is {}.", other.kind(), value.kind())
            });
            let text = format!("{observed}, which was never written.{alike}");
            ("thin-air-read", vec![call], text)
        }
    }

    fn refusal(&self, call: u32, before: u32, after: u32) -> Violation {
        let value = self.observed(call);
        let since = if before == NONE {
            format!("{value} was the initial value")
        } else {
            format!("{} before", self.had(before, "ended"))
        };
        let text = format!(
            "{} failed, although the value was {value} the whole time: {since}, and {} began \
             afterwards.",
            self.words(call),
            self.words(after),
        );
        ("contradictory-cas", vec![before, call, after], text)
    }

    /// `observer` saw a value although `between` shows that it had been replaced. The write of
    /// that value had taken effect when `seen` ended.
    fn overwritten(&self, observer: u32, installer: u32, seen: u32, between: u32) -> Violation {
        let value = self.observed(observer);
        let last = if installer == NONE {
            format!("{value} was only the initial value")
        } else if seen == installer {
            format!("it was last written by {}", self.words(installer))
        } else {
            let (write, read) = (self.words(installer), self.words(seen));
            format!("it was last written by {write}, before {read} ended")
        };
        let text = format!(
            "{} began after {value} had been replaced: {last}, and {} happened in between.",
            self.words(observer),
            self.words(between),
        );
        let mut calls = vec![installer, seen, between, observer];
        calls.dedup();
        ("stale-read", calls, text)
    }

    /// By its value, `before` must come before `after`, but it began after `after` had ended.
    fn inside(&self, before: u32, after: u32) -> Violation {
        let (early, late) = (self.had(after, "completed"), self.words(before));
        let value = self.subject(before);
        let (kind, text) = if installs(self.action(before)).is_none() {
            (
                "stale-read",
                format!("{late} began after {early}, and by then {value} had been replaced."),
            )
        } else {
            let text = format!(
                "{early} before {late} began, but it depends on the value {value}, which \
                 nobody else can have written by then."
            );
            ("future-read", text)
        };
        (kind, vec![before, after], text)
    }

    /// Each of the two zones has a call that ended before a call of the other began.
    fn between(&self, first: &Zone, second: &Zone) -> Violation {
        let stale = |zone: &Zone| {
            zone.begins != NONE && matches!(self.action(zone.begins), Action::Read(_))
        };
        let old_is_second = match (stale(first), stale(second)) {
            _ if first.ends == NONE => false,
            _ if second.ends == NONE => true,
            (false, true) => true,
            (true, true) => second.last_begin > first.last_begin,
            _ => false,
        };
        let (old, new) = if old_is_second { (second, first) } else { (first, second) };
        let mut calls = vec![old.ends, new.begins, new.ends, old.begins];
        calls.retain(|call| *call != NONE);
        calls.dedup();
        let late = self.words(old.begins);
        let (value, other) = (self.subject(old.begins), self.subject(new.ends));
        let has_cas = calls.iter().any(|call| matches!(self.action(*call), Action::Cas(..)));
        let has_one_value = |zone: &Zone| self.id(zone.begins) == self.id(zone.ends);
        let text = if old.ends == NONE {
            let uses = match (stale(old), self.id(old.begins)) {
                (true, INITIAL) => "returned",
                (true, _) => "returned a value derived from",
                (false, _) => "depends on",
            };
            let early = self.had(new.ends, "completed");
            format!("{late} {uses} the initial value, although {early} before it began.")
        } else if new.begins == new.ends && has_one_value(old) && !has_cas {
            format!(
                "{} began after {}, and ended before {late} began: {value} was the value both \
                 before and after {other}, although it was not written again.",
                self.words(new.ends),
                self.had(old.ends, "ended"),
            )
        } else {
            format!(
                "{} before {} began, and {} before {late} began. So the write that led to {value} \
                 took effect both before and after the one that led to {other}.",
                self.had(old.ends, "ended"),
                self.words(new.begins),
                self.had(new.ends, "ended"),
            )
        };
        let kind = if stale(old) { "stale-read" } else { "nonlinearizable" };
        (kind, calls, text)
    }

    fn action(&self, call: u32) -> Action {
        self.register.calls[call as usize].action
    }

    fn op(&self, call: u32) -> OpView<'a> {
        self.context.op(self.register.calls[call as usize].op as usize)
    }

    fn words(&self, call: u32) -> String {
        self.as_read(call) + &describe(&self.op(call))
    }

    fn had(&self, call: u32, verb: &str) -> String {
        self.as_read(call) + &had_ended(&self.op(call), verb)
    }

    /// Returns the words before a failed operation that counts as a read.
    fn as_read(&self, call: u32) -> String {
        match (self.op(call).outcome, self.action(call)) {
            (EventType::Fail, Action::Read(_)) => {
                format!("the read of {} by the failed ", self.observed(call))
            }
            _ => String::new(),
        }
    }

    /// Returns the value that a call found, or the value that a write wrote.
    fn observed(&self, call: u32) -> Value {
        self.register.values[observes(self.action(call)).unwrap_or(self.id(call)) as usize].clone()
    }

    /// Returns the value of the register after a call.
    fn subject(&self, call: u32) -> Value {
        self.register.values[self.id(call) as usize].clone()
    }

    fn id(&self, call: u32) -> ValueId {
        match self.action(call) {
            Action::Read(value)
            | Action::Write(value)
            | Action::Cas(_, value)
            | Action::Refused(value)
            | Action::Contradiction(value) => value,
        }
    }
}

/// Returns whether two different values look alike, such as `1` and `"1"`.
fn is_alike(one: &Value, other: &Value) -> bool {
    one != other && one.to_string().trim_matches('"') == other.to_string().trim_matches('"')
}
