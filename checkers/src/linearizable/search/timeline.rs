//! The events of a history in order, and its calls grouped into classes of equal calls.

use crate::FxMap;
use crate::linearizable::call::Call;
use crate::model::{Effect, Model};

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventKind {
    Invoke,
    Return,
    /// The deadline of a crashed call: after this event it cannot take effect.
    Expire,
}

/// A history prepared for the search.
pub(super) struct Timeline {
    /// All events in order. At the same position, invocations come before completions, and
    /// deadlines come last.
    pub(super) events: Vec<(EventKind, u32)>,
    /// The class of each call, by index. Calls of one class have the same input and output, so
    /// they are interchangeable while both are open.
    pub(super) class_of: Vec<u32>,
    /// The effect of the calls of each class.
    pub(super) effects: Vec<Effect>,
    /// For each class of crashed calls, a class that can do everything they can, if the model
    /// names one.
    pub(super) replacements: Vec<Option<u32>>,
    /// The last position at which each call may take effect. Calls without one need no slot.
    pub(super) last: Vec<Option<u64>>,
    /// The maximum number of calls with a completion or a deadline that are open at once.
    pub(super) most_open: usize,
}

impl Timeline {
    /// Prepares a history. `deadlines` has the deadlines of crashed calls, by index, and may be
    /// shorter than `calls`.
    pub(super) fn new<M: Model>(
        model: &M,
        calls: &[Call<M::Input, M::Output>],
        deadlines: &[Option<u64>],
    ) -> Timeline {
        let mut by_content = FxMap::default();
        let mut effects: Vec<Effect> = Vec::new();
        let mut crashed: Vec<(u32, &M::Input)> = Vec::new();
        let mut class_of = Vec::with_capacity(calls.len());
        let mut last: Vec<Option<u64>> = Vec::with_capacity(calls.len());
        let mut ends: Vec<(u64, EventKind, u32)> = Vec::with_capacity(calls.len() * 2);
        for (index, call) in calls.iter().enumerate() {
            let index = index as u32;
            let content = (&call.input, call.output.as_ref(), call.is_crashed());
            let class = *by_content.entry(content).or_insert_with(|| {
                let class = effects.len() as u32;
                effects.push(model.effect(&call.input, call.output.as_ref()));
                if call.is_crashed() && call.output.is_none() {
                    crashed.push((class, &call.input));
                }
                class
            });
            class_of.push(class);
            last.push(call.complete.or(deadlines.get(index as usize).copied().flatten()));
            // A crashed observer observed nothing and changes nothing.
            if !call.is_crashed() || effects[class as usize] != Effect::Observes {
                let end = if call.is_crashed() { EventKind::Expire } else { EventKind::Return };
                ends.push((call.invoke, EventKind::Invoke, index));
                ends.extend(last[index as usize].map(|at| (at, end, index)));
            }
        }
        let mut replacements = vec![None; effects.len()];
        for (class, input) in crashed {
            let stand_in = model.stronger_input(input);
            let found = stand_in.and_then(|input| by_content.get(&(&input, None, true)).copied());
            replacements[class as usize] = found.filter(|found| *found != class);
        }
        ends.sort_unstable_by_key(|(position, end, index)| (*position, *end as u8, *index));
        let events: Vec<(EventKind, u32)> =
            ends.into_iter().map(|(_, end, call)| (end, call)).collect();
        let most_open = most_open(&events, &last);
        Timeline { events, class_of, effects, replacements, last, most_open }
    }
}

fn most_open(events: &[(EventKind, u32)], last: &[Option<u64>]) -> usize {
    let (mut open, mut most) = (0usize, 0usize);
    for (end, call) in events {
        match end {
            EventKind::Invoke if last[*call as usize].is_none() => {}
            EventKind::Invoke => open += 1,
            EventKind::Return | EventKind::Expire => open -= 1,
        }
        most = most.max(open);
    }
    most
}
