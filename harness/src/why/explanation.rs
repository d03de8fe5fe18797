//! The causes of a violation as data, which `why.json` stores, and their descriptions.
//!
//! All times are nanoseconds since the run began.

use crate::run::messages::Message;
use crate::text;
use serde::{Deserialize, Serialize};

/// The results of all experiments on a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    /// The type of the anomaly.
    pub violation: String,
    /// Its explanation by the checker.
    pub description: String,
    /// When it could first be observed.
    pub at_ns: u64,
    /// The number of continuations from each moment.
    pub seeds: u32,
    /// The number of simulations in all experiments.
    pub runs: u32,
    /// The likelihood of the violation, in order of time.
    pub points: Vec<Point>,
    /// The periods in which it rose, in order of time.
    pub jumps: Vec<Jump>,
    /// What happened without single faults and messages.
    pub omissions: Omissions,
}

/// The likelihood of the violation at a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The last time that the continuations share with the run.
    pub at_ns: u64,
    /// How many of them had the violation.
    pub violations: u32,
}

/// A rise of the likelihood.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Jump {
    /// The moment before the rise.
    pub from: Point,
    /// The moment after it.
    pub to: Point,
    /// Whether a second set of seeds showed the rise too.
    pub is_confirmed: bool,
    /// The most notable events in between, the most notable one first.
    pub events: Vec<Cause>,
    /// The number of further events in between.
    pub other_events: usize,
    /// The messages around the first of `events`.
    pub messages: Vec<Message>,
}

/// An event of the run that may have caused the violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// Its time.
    pub at_ns: u64,
    /// Its kind.
    #[serde(flatten)]
    pub kind: CauseKind,
    /// Its description.
    pub text: String,
}

/// The kinds of events, the most notable one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum CauseKind {
    /// A fault began.
    Fault {
        /// Its position in the plan's schedule.
        action: usize,
    },
    /// A fault ended.
    Healing,
    /// A node started.
    Start,
    /// A node changed its role or its term.
    Role,
    /// A client invoked an operation.
    Operation,
    /// A node received a message.
    Received {
        /// The number of the message.
        message: u64,
        /// When it was sent.
        sent_ns: u64,
    },
    /// A node sent a message.
    Sent {
        /// The number of the message.
        message: u64,
    },
    /// A timer expired, a request reached its node, or a disk completed a sync.
    Step,
}

/// The results of omitting one fault or message at a time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Omissions {
    /// The number of faults that were tried.
    pub faults: usize,
    /// The number of messages that were tried.
    pub messages: usize,
    /// Those without which the run has no such violation, in order of time.
    pub vanished: Vec<Omission>,
}

/// A fault or message without which the run has no such violation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Omission {
    /// The fault or message.
    pub cause: Cause,
    /// How many runs with other timing had the violation with it, and how many without it. Absent
    /// unless the difference is significant: the omission may only have changed the timing.
    pub with_and_without: Option<(u32, u32)>,
}

impl CauseKind {
    /// Returns the number of the message that was sent or received.
    pub fn message(self) -> Option<u64> {
        match self {
            CauseKind::Sent { message } | CauseKind::Received { message, .. } => Some(message),
            _ => None,
        }
    }
}

impl Explanation {
    /// Formats a number of continuations as their share.
    pub fn share(&self, violations: u32) -> String {
        format!("{:.0} %", 100.0 * f64::from(violations) / f64::from(self.seeds.max(1)))
    }

    /// Describes the change of the likelihood in a jump: `5 % → 100 %`.
    pub fn rise(&self, jump: &Jump) -> String {
        format!("{} → {}", self.share(jump.from.violations), self.share(jump.to.violations))
    }

    /// Returns the highest confirmed jump; among equals the first.
    pub fn main_jump(&self) -> Option<&Jump> {
        let confirmed = self.jumps.iter().filter(|jump| jump.is_confirmed).rev();
        confirmed.max_by_key(|jump| jump.to.violations.saturating_sub(jump.from.violations))
    }

    /// Checks whether at least half of the runs with other seeds have the violation too.
    pub fn is_common(&self) -> bool {
        let is_most = |point: &Point| point.violations >= self.seeds.div_ceil(2);
        self.seeds >= 8 && self.points.first().is_some_and(is_most)
    }

    /// Returns the conclusion in one or two sentences.
    pub fn conclusion(&self) -> String {
        let seeds = self.seeds;
        let at_first = self.share(self.points.first().map_or(0, |point| point.violations));
        match self.main_jump() {
            Some(jump) => format!(
                "The likelihood of the violation rises most {} ({}){}: {}.",
                jump.when(),
                self.rise(jump),
                if jump.is_spread() { ". The most notable event in that time" } else { "" },
                jump.lines().next().unwrap_or_default(),
            ),
            None if self.is_common() => format!(
                "No single event is clearly the cause: {at_first} of the runs with other seeds \
                 have it by then too."
            ),
            None => format!(
                "With {}, the likelihood shows no clear jump. Try --seeds {}.",
                text::count(seeds as usize, "seed"),
                seeds.saturating_mul(5).max(20)
            ),
        }
    }

    /// Describes how many faults and messages were omitted, and introduces those that are needed.
    pub fn describe_omissions(&self) -> String {
        let Omissions { faults, messages, vanished } = &self.omissions;
        let times = |count| if count == 1 { "once".into() } else { text::count(count, "time") };
        let (all, gone) = (times(faults + messages), times(vanished.len()));
        let tried = format!("The run was repeated {all}, with one fault or message omitted.");
        let gone = format!("{tried} The violation vanished {gone}");
        match (vanished.len(), self.needed().count()) {
            _ if faults + messages == 0 => "There was no fault or message to omit.".into(),
            (0, _) => format!("{tried} The violation always remained."),
            (_, 0) => format!("{gone}, but perhaps only because the timing changed."),
            _ => format!("{gone}. These omissions make it less likely with other timing too:"),
        }
    }

    /// Returns the faults and messages that the violation needs with other timing too, each with
    /// its likelihood with and without them.
    pub fn needed(&self) -> impl Iterator<Item = (&Cause, String)> {
        self.omissions.vanished.iter().filter_map(|omission| {
            let (with, without) = omission.with_and_without?;
            Some((&omission.cause, format!("{} → {}", self.share(with), self.share(without))))
        })
    }
}

impl Jump {
    /// Checks whether it contains events, and is longer than an instant.
    fn is_spread(&self) -> bool {
        !self.events.is_empty() && self.to.at_ns.saturating_sub(self.from.at_ns) > 1
    }

    /// Describes its time: `at 1.204 s`, or `from 1.204 s to 1.310 s`.
    pub fn when(&self) -> String {
        let (first, last) = (self.from.at_ns.saturating_add(1), self.to.at_ns);
        if text::moment(first) == text::moment(last) {
            return format!("at {}", text::moment(last));
        }
        format!("from {}", text::period(first, last))
    }

    /// Describes its events, one per line.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let others = (self.other_events > 0).then_some(self.other_events);
        let others = others.map(|count| format!("and {}", text::count(count, "other event")));
        let doubt =
            (!self.is_confirmed).then(|| "uncertain: other seeds did not confirm it".into());
        let is_idle = self.events.is_empty();
        let idle = is_idle.then(|| "time passes, and no operation or fault intervenes".into());
        self.events.iter().map(|event| event.text.clone()).chain(idle).chain(others).chain(doubt)
    }
}
