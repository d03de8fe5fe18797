//! The timers of a node, simulated or hosted.
//!
//! Deadlines are stored as counts of the node's own oscillator, so drift affects them, and a
//! change of drift also applies to running timers. Most timers are restarted long before they
//! expire (an election timer at each heartbeat). That only moves the deadline: the event that is
//! already in the queue finds that it is too early and is rescheduled. So a timer has one event
//! in the queue, not one per restart.

use super::time::Nanos;
use std::collections::BTreeMap;

/// A timer that is running, or that still has an event in the queue.
#[derive(Debug)]
struct Entry {
    /// The oscillator count at which it expires; absent if it was cancelled.
    deadline: Option<Nanos>,
    /// The time of its earliest valid event.
    planned: Nanos,
    /// The ID of that event; events with other tickets are ignored.
    ticket: u64,
}

/// The result of checking a timer event.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TimerCheck {
    /// The timer expires.
    Fire,
    /// The timer was restarted: reschedule the event for this virtual time, with its ticket.
    Later(Nanos),
    /// The timer was cancelled, or has another event.
    Stale,
}

/// The timers of a node.
#[derive(Debug)]
pub(crate) struct Timers<T> {
    entries: BTreeMap<T, Entry>,
    tickets: u64,
}

impl<T: Ord + Clone> Timers<T> {
    pub(crate) fn new() -> Self {
        Timers { entries: BTreeMap::new(), tickets: 0 }
    }

    /// Starts `timer` with a `deadline` (an oscillator count) that is reached at the time `when`.
    /// Returns a ticket if an event must be scheduled for `when`.
    pub(crate) fn set(&mut self, timer: &T, deadline: Nanos, when: Nanos) -> Option<u64> {
        if let Some(entry) = self.entries.get_mut(timer).filter(|entry| entry.planned <= when) {
            entry.deadline = Some(deadline);
            return None;
        }
        self.tickets += 1;
        let entry = Entry { deadline: Some(deadline), planned: when, ticket: self.tickets };
        self.entries.insert(timer.clone(), entry);
        Some(self.tickets)
    }

    /// Cancels `timer`; its event will be ignored.
    pub(crate) fn cancel(&mut self, timer: &T) {
        if let Some(entry) = self.entries.get_mut(timer) {
            entry.deadline = None;
        }
    }

    /// Checks an event of `timer` at the oscillator count `count`. `when` converts a count to the
    /// time at which it is reached.
    pub(crate) fn check(
        &mut self,
        timer: &T,
        ticket: u64,
        count: Nanos,
        when: impl Fn(Nanos) -> Nanos,
    ) -> TimerCheck {
        let entry = self.entries.get_mut(timer).filter(|entry| entry.ticket == ticket);
        let Some(entry) = entry else { return TimerCheck::Stale };
        match entry.deadline {
            Some(deadline) if deadline > count => {
                entry.planned = when(deadline);
                TimerCheck::Later(entry.planned)
            }
            deadline => {
                self.entries.remove(timer);
                if deadline.is_some() { TimerCheck::Fire } else { TimerCheck::Stale }
            }
        }
    }

    /// Reschedules all running timers after a change of the clock rate. Returns the new events
    /// with their times and tickets; those in the queue become invalid.
    pub(crate) fn reschedule(&mut self, when: impl Fn(Nanos) -> Nanos) -> Vec<(T, Nanos, u64)> {
        self.entries.retain(|_, entry| entry.deadline.is_some());
        let mut plans = Vec::with_capacity(self.entries.len());
        for (timer, entry) in &mut self.entries {
            self.tickets += 1;
            entry.planned = entry.deadline.map_or(Nanos::NEVER, &when);
            entry.ticket = self.tickets;
            plans.push((timer.clone(), entry.planned, entry.ticket));
        }
        plans
    }

    /// Removes all timers after a crash. Tickets continue, so that old events stay invalid.
    pub(crate) fn clear(&mut self) {
        self.entries.clear();
    }

    /// Returns the running timers.
    pub(crate) fn running(&self) -> impl Iterator<Item = &T> {
        self.entries.iter().filter(|(_, entry)| entry.deadline.is_some()).map(|(timer, _)| timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::identity;

    #[test]
    fn a_later_deadline_needs_no_new_event() {
        let mut timers = Timers::new();
        let ticket = timers.set(&'a', Nanos(10), Nanos(10)).unwrap();
        assert_eq!(timers.set(&'a', Nanos(15), Nanos(15)), None);
        assert_eq!(timers.check(&'a', ticket, Nanos(10), identity), TimerCheck::Later(Nanos(15)));
        assert_eq!(timers.check(&'a', ticket, Nanos(15), identity), TimerCheck::Fire);
        assert_eq!(timers.check(&'a', ticket, Nanos(15), identity), TimerCheck::Stale);
    }

    #[test]
    fn an_earlier_deadline_replaces_the_event() {
        let mut timers = Timers::new();
        let late = timers.set(&'a', Nanos(10), Nanos(10)).unwrap();
        let early = timers.set(&'a', Nanos(5), Nanos(5)).unwrap();
        assert_eq!(timers.check(&'a', early, Nanos(5), identity), TimerCheck::Fire);
        let again = timers.set(&'a', Nanos(20), Nanos(20)).unwrap();
        assert_eq!(timers.check(&'a', late, Nanos(10), identity), TimerCheck::Stale);
        assert_eq!(timers.check(&'a', again, Nanos(20), identity), TimerCheck::Fire);
    }

    #[test]
    fn a_cancelled_timer_does_not_fire_and_can_be_set_again() {
        let mut timers = Timers::new();
        let ticket = timers.set(&'a', Nanos(10), Nanos(10)).unwrap();
        timers.cancel(&'a');
        assert_eq!(timers.running().count(), 0);
        assert_eq!(timers.set(&'a', Nanos(12), Nanos(12)), None);
        assert_eq!(timers.check(&'a', ticket, Nanos(10), identity), TimerCheck::Later(Nanos(12)));
        timers.cancel(&'a');
        assert_eq!(timers.check(&'a', ticket, Nanos(12), identity), TimerCheck::Stale);
    }
}
