//! Storage for open calls: recycled slots for those that complete, and classes for crashed ones.

use super::bits::Bits;
use super::timeline::{EventKind, Timeline};
use super::used::Replacements;
use crate::FxMap;
use crate::model::Effect;

#[derive(Clone, Copy)]
struct Slot {
    call: u32,
    class: u32,
    deadline: u64,
}

#[derive(Default)]
pub(super) struct Slots<const N: usize> {
    /// Slots in use.
    pub(super) all: Bits<N>,
    /// Slots of calls that never change the state.
    pub(super) observers: Bits<N>,
    /// Slots of calls that overwrite the state, whatever it was.
    pub(super) overwriters: Bits<N>,
    /// The crashed calls of each class, in the order of their invocations.
    pub(super) crashed: Vec<Vec<u32>>,
    /// For each class in `crashed`, the class that can replace it.
    pub(super) replacements: Replacements,
    crashed_at: FxMap<u32, usize>,
    list: Vec<Slot>,
    free: Vec<usize>,
    slot_of: Vec<u16>,
}

impl<const N: usize> Slots<N> {
    pub(super) fn new(calls: usize) -> Self {
        Slots { slot_of: vec![0; calls], ..Slots::default() }
    }

    /// Adds a call that was invoked.
    pub(super) fn invoke(&mut self, timeline: &Timeline, call: u32) {
        let class = timeline.class_of[call as usize];
        match timeline.last[call as usize] {
            None => self.crash(call, class, timeline.replacements[class as usize]),
            Some(deadline) => self.open(call, class, timeline.effects[class as usize], deadline),
        }
    }

    /// Takes back the last event. Free slots form a stack, so a call gets its old slot again.
    pub(super) fn undo(&mut self, timeline: &Timeline, (kind, call): (EventKind, u32)) {
        match (kind, timeline.last[call as usize]) {
            (EventKind::Invoke, None) => {
                self.crashed[self.crashed_at[&timeline.class_of[call as usize]]].pop();
            }
            (EventKind::Invoke, Some(_)) => self.close(call),
            (EventKind::Return | EventKind::Expire, _) => self.invoke(timeline, call),
        }
    }

    /// Returns the slots in use, from the first deadline to the last.
    pub(super) fn by_deadline(&self) -> Vec<usize> {
        let mut slots: Vec<usize> = self.all.iter().collect();
        slots.sort_by_key(|slot| self.list[*slot].deadline);
        slots
    }

    fn open(&mut self, call: u32, class: u32, effect: Effect, deadline: u64) {
        let slot = Slot { call, class, deadline };
        let at = self.free.pop().unwrap_or(self.list.len());
        if at == self.list.len() {
            self.list.push(slot);
        } else {
            self.list[at] = slot;
        }
        self.slot_of[call as usize] = at as u16;
        self.all.insert(at);
        match effect {
            Effect::Observes => self.observers.insert(at),
            Effect::Overwrites => self.overwriters.insert(at),
            Effect::Updates => {}
        }
    }

    pub(super) fn close(&mut self, call: u32) {
        let at = self.slot_of(call);
        self.all.remove(at);
        self.observers.remove(at);
        self.overwriters.remove(at);
        self.free.push(at);
    }

    pub(super) fn crash(&mut self, call: u32, class: u32, stand_in: Option<u32>) {
        let at = *self.crashed_at.entry(class).or_insert_with(|| {
            self.crashed.push(Vec::new());
            self.replacements.add(class, stand_in);
            self.crashed.len() - 1
        });
        self.crashed[at].push(call);
    }

    pub(super) fn slot_of(&self, call: u32) -> usize {
        self.slot_of[call as usize] as usize
    }

    pub(super) fn call_in(&self, slot: usize) -> u32 {
        self.list[slot].call
    }

    /// Returns whether an equal call, in the same condition, completes before the one in `slot`.
    /// The condition of a call follows from the sets `done` and `optional`.
    pub(super) fn has_earlier_twin(
        &self,
        (done, optional): (&Bits<N>, &Bits<N>),
        slot: usize,
    ) -> bool {
        let this = &self.list[slot];
        self.all.minus(done).iter().any(|at| {
            let other = &self.list[at];
            other.class == this.class
                && (other.deadline, at) < (this.deadline, slot)
                && optional.has(at) == optional.has(slot)
        })
    }
}
