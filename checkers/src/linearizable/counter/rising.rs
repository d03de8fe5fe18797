//! Searches a counter whose steps differ in size but have the same sign.
//!
//! Such a counter has each value at most once, so it must stop at every value that is ever read,
//! and stay there until the last read of this value has begun. The ordinary model notices a
//! missed value only when its read completes, after it has tried all subsets of the open steps.
//! The model here knows these values in advance, and has the same linearizations.

use crate::linearizable::by_model::ModelCalls;
use crate::linearizable::describe::describe;
use crate::linearizable::key::{Algorithm, KeyContext, KeyReport};
use crate::linearizable::objects::counter_by_search;
use crate::linearizable::{Call, Outcome};
use crate::model::{Counter, CounterInput, Effect, Model};
use std::collections::BTreeMap;

/// The steps that the ordinary search may take to find better evidence for a violation.
const EVIDENCE_STEPS: u64 = 1 << 12;

/// A counter that never passes a value before it is read.
struct Rising {
    /// The values that are read, in ascending order.
    stops: Vec<i128>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
enum RisingInput {
    Add(i128),
    Read(i128),
    /// The read of this value that begins last.
    LastRead(i128),
}

impl Model for Rising {
    /// The value, and whether it waits for its last read.
    type State = (i128, bool);
    type Input = RisingInput;
    type Output = ();
    type Next = Option<(i128, bool)>;

    fn initial(&self) -> (i128, bool) {
        (0, self.stops.contains(&0))
    }

    fn step(&self, state: &(i128, bool), input: &RisingInput, _: Option<&()>) -> Self::Next {
        let (value, waits) = *state;
        match *input {
            RisingInput::Read(seen) => (seen == value).then_some(*state),
            RisingInput::LastRead(seen) => (seen == value).then_some((value, false)),
            RisingInput::Add(0) => Some(*state),
            RisingInput::Add(delta) => {
                let next = self.stops.get(self.stops.partition_point(|stop| *stop <= value));
                let (after, stop) = (value + delta, next.copied().unwrap_or(i128::MAX));
                (!waits && after <= stop).then_some((after, after == stop))
            }
        }
    }

    fn effect(&self, input: &RisingInput, _: Option<&()>) -> Effect {
        match input {
            RisingInput::Read(_) | RisingInput::Add(0) => Effect::Observes,
            RisingInput::LastRead(_) | RisingInput::Add(_) => Effect::Updates,
        }
    }
}

/// Checks calls whose steps have this sign and return nothing. The first call may set the `start`.
pub(super) fn check(
    context: &mut KeyContext<'_, '_>,
    calls: &ModelCalls<Counter>,
    sign: i128,
    start: Option<i64>,
) -> KeyReport {
    let signed = |number: i64| sign * i128::from(number);
    let progress = |seen: i64| signed(seen) - signed(start.unwrap_or(0));
    // Calls are in the order of their invocations, so the last read of each value remains.
    let seen = calls.calls.iter().map(|call| call.output.flatten().map(progress)).zip(0..);
    let mut last: BTreeMap<i128, usize> = BTreeMap::new();
    last.extend(seen.filter_map(|(seen, at)| Some((seen?, at))));
    let convert = |(at, call): (usize, &Call<CounterInput, Option<i64>>)| {
        let input = match (call.input, call.output.flatten().map(progress)) {
            _ if at == 0 && start.is_some() => RisingInput::Add(0),
            (CounterInput::Add(delta), _) => RisingInput::Add(signed(delta)),
            (CounterInput::Read, Some(seen)) if last[&seen] == at => RisingInput::LastRead(seen),
            (CounterInput::Read, Some(seen)) => RisingInput::Read(seen),
            (CounterInput::Read, None) => RisingInput::Add(0),
        };
        let Call { process, invoke, complete, .. } = *call;
        Call { process, input, output: None, invoke, complete }
    };
    let converted = calls.calls.iter().enumerate().map(convert).collect();
    let rising = ModelCalls::<Rising> { calls: converted, ops: calls.ops.clone() };
    let found = rising.explain(context, &Rising { stops: last.into_keys().collect() });
    let mut anomaly = None;
    if found.outcome == Outcome::Violation {
        context.meter.steps_max = context.meter.steps + EVIDENCE_STEPS;
        anomaly = counter_by_search(context, calls).anomaly.or_else(|| {
            let op = context.op(calls.ops[found.failure?.call] as usize);
            let text = format!(
                "No order of the additions produces all values that the reads returned: every \
                 attempt fails by the end of {}.",
                describe(&op)
            );
            Some(context.anomaly("nonlinearizable", &[op], &text))
        });
    }
    KeyReport { outcome: found.outcome, algorithm: Algorithm::Search, anomaly }
}
