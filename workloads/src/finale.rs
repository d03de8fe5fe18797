//! The final phase of a run, which is the same for all workloads: when all faults are healed, it
//! finds out what the database has kept.
//!
//! It consists of [`Task`]s, such as to read a key at a node, or to empty a queue. A task repeats
//! its operation until the answer is complete. A database may need time to elect a leader, to
//! repair replicas or to redeliver messages. So an answer that lacks something is final only if
//! no task gets anything new for the whole *recovery time*, during which the database answers.
//! A failure stops that clock until the same request is answered again.
//! Tasks without an answer are given up when no task has made progress for that long, and one more
//! attempt has failed.
//! [`FinalPhase::unfinished`] reports them, and then the verdict is "unknown" instead of "lost".
//!
//! Any free thread can run a task, so a thread that the main phase has left hanging delays none.

use crate::generator::source::RoundRobin;
use crate::generator::{Context, Generator, Invocation, Next, after, earlier};
use quorate_checkers::history::{Event, EventType, Events, Nanos, Process};
use quorate_checkers::value::Name;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The recovery time, unless the user sets another.
pub const RECOVERY: Duration = Duration::from_secs(30);
/// The pause after an attempt that shows nothing new. It grows to [`PAUSE_MAX`], in proportion to
/// the time since the last news.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The longest pause between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// What a completion means for its task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The task is complete.
    Complete,
    /// The answer shows something new.
    New,
    /// The database answered, but the answer still lacks something.
    Same,
    /// The database answered, but more operations must follow before that shows anything.
    Partial,
    /// The same, and the same client must run the next one at once.
    Again,
    /// The answer is complete, but such an answer was taken back before. Many more must confirm it.
    Unconfirmed,
    /// There was no answer.
    Failed,
}

/// Something that the final phase must find out.
pub trait Task: Send {
    /// Returns the next operation, for this client.
    fn next(&mut self, client: Process) -> Invocation;

    /// Processes the completion of the operation.
    fn update(&mut self, event: &Event) -> Progress;

    /// Returns the client that has the state of this task, such as a position in a log. No other
    /// task uses it. If the client no longer exists, the task gets another.
    fn client(&self) -> Option<Process> {
        None
    }

    /// Returns the node to which all its operations go.
    fn node(&self) -> Option<NodeId> {
        None
    }

    /// Returns how many answers it needs after the recovery time, so that none is outdated.
    fn last_answers(&self) -> usize {
        1
    }

    /// Returns whether all clients take turns at this task, because only one of them may have what
    /// is missing. No task of its stage may have a client of its own.
    fn asks_all_clients(&self) -> bool {
        false
    }
}

/// The task that [`repeated`] returns.
struct Repeated<F> {
    operation: Invocation,
    progress: F,
}

impl<F: FnMut(&Event) -> Progress + Send> Task for Repeated<F> {
    fn next(&mut self, _: Process) -> Invocation {
        self.operation.clone()
    }

    fn node(&self) -> Option<NodeId> {
        self.operation.node
    }

    fn update(&mut self, event: &Event) -> Progress {
        (self.progress)(event)
    }
}

/// The name of an operation, and its node if it names one.
type Request = (Name, Option<NodeId>);

/// A task in progress.
struct OpenTask {
    task: Box<dyn Task>,
    /// When the database began to answer without any news, plus the time of its failures since.
    quiet: Option<Nanos>,
    /// When its last attempt began.
    tried: Nanos,
    /// When an attempt last ended.
    ended: Nanos,
    /// The requests whose last attempt failed, and since when they have had no answer.
    failing: BTreeMap<Request, Nanos>,
    /// If it asks all clients: when each thread last tried it, unless that brought news.
    asked: BTreeMap<usize, Nanos>,
    has_answered: bool,
    /// The number of answers in the quiet time.
    answers: usize,
    /// The number of those after the recovery time.
    late: usize,
}

impl OpenTask {
    fn new(task: Box<dyn Task>, now: Nanos) -> OpenTask {
        let (quiet, failing, asked, has_answered, answers, late) = Default::default();
        let (tried, ended) = (now, now);
        OpenTask { task, quiet, tried, ended, failing, asked, has_answered, answers, late }
    }

    /// Processes the end of an attempt. The quiet time begins anew after news, and after a request
    /// has failed for the whole recovery time. Shorter failures only do not count for it.
    fn end(&mut self, request: Request, progress: Progress, now: Nanos, recovery: Duration) {
        if progress == Progress::Failed || !self.failing.is_empty() {
            let passed = now.0.saturating_sub(self.ended.0);
            self.quiet = self.quiet.map(|since| Nanos(since.0 + passed));
        }
        self.ended = now;
        let begins_anew = if progress == Progress::Failed {
            let since = *self.failing.entry(request).or_insert(self.tried);
            // A consumer that failed may have hidden a message until its next delivery.
            after(since, recovery) <= self.tried || self.task.asks_all_clients()
        } else {
            self.failing.remove(&request);
            progress == Progress::New
        };
        self.quiet = self.quiet.filter(|_| !begins_anew);
    }
}

/// The generator of the final phase.
#[derive(Default)]
pub struct FinalPhase {
    recovery: Duration,
    /// The tasks of each stage. A stage begins when the one before it is over.
    stages: VecDeque<Vec<Box<dyn Task>>>,
    open: BTreeMap<usize, OpenTask>,
    /// The tasks that have asked all clients in vain. They may be opened again.
    settled: BTreeMap<usize, OpenTask>,
    /// The tasks that wait for a thread or for the time of their next attempt, in this order.
    due: BTreeSet<(Nanos, usize)>,
    /// The clients that have the state of a task, or for which it waits.
    clients: BTreeMap<usize, Process>,
    /// The task that each thread runs, with its request and the client that was meant to get it.
    in_flight: BTreeMap<usize, (usize, Request, Process)>,
    /// The threads whose last operation succeeded, so that a task may wait for them.
    working: BTreeSet<usize>,
    /// The nodes whose tasks were moved behind the others.
    postponed: BTreeSet<NodeId>,
    turn: RoundRobin,
    /// When a task last made progress.
    progress: Nanos,
    /// When the newest attempt that failed began.
    failed: Nanos,
    /// When an attempt last failed.
    failure_ended: Nanos,
    /// The number of tasks that have begun, and of those that were given up.
    begun: usize,
    given_up: usize,
}

impl FinalPhase {
    /// Creates a phase that completes these tasks, stage by stage.
    pub fn new(stages: Vec<Vec<Box<dyn Task>>>) -> FinalPhase {
        FinalPhase { recovery: RECOVERY, stages: stages.into(), ..FinalPhase::default() }
    }

    /// Runs each operation on each node until it succeeds there.
    pub fn at_each(
        nodes: &[NodeId],
        operations: impl IntoIterator<Item = Invocation>,
    ) -> FinalPhase {
        let at_each = |operation: Invocation| {
            nodes.iter().map(move |node| until_ok(operation.clone().at(*node)))
        };
        FinalPhase::new(vec![operations.into_iter().flat_map(at_each).collect()])
    }

    /// Reads each key that the main phase used on each node.
    pub fn reads(nodes: &[NodeId], main: Events<'_>) -> FinalPhase {
        FinalPhase::at_each(nodes, read_keys(main))
    }

    /// Sets how long the database may take to recover.
    #[must_use]
    pub fn recovery(self, recovery: Duration) -> FinalPhase {
        FinalPhase { recovery, ..self }
    }

    /// Returns whether each task is complete or was given up.
    pub fn is_over(&self) -> bool {
        self.open.is_empty() && self.stages.is_empty()
    }

    /// Returns how many tasks did not end, as a sentence; `None` if all did.
    pub fn unfinished(&self) -> Option<String> {
        let rest: usize = self.stages.iter().map(Vec::len).sum();
        let (open, all) = (self.open.len() + self.given_up + rest, self.begun + rest);
        (open > 0).then(|| {
            format!(
                "the final phase is incomplete: {open} of its {all} requests were not answered, or \
                 failed while they waited for missing data"
            )
        })
    }

    fn begin(&mut self, stage: Vec<Box<dyn Task>>, now: Nanos) {
        self.progress = now;
        for task in stage {
            self.clients.extend(task.client().map(|client| (self.begun, client)));
            self.open.insert(self.begun, OpenTask::new(task, now));
            self.due.insert((now, self.begun));
            self.begun += 1;
        }
    }

    fn close(&mut self, number: usize) -> Option<(usize, OpenTask)> {
        self.clients.remove(&number);
        self.open.remove_entry(&number)
    }

    /// Begins the wait anew for all queues at all nodes. A consumer may hold messages of any queue,
    /// which may return at any node.
    fn wait_anew(&mut self, now: Nanos) {
        self.due.extend(self.settled.keys().map(|number| (now, *number)));
        self.open.append(&mut self.settled);
        for open in self.open.values_mut() {
            open.quiet = open.quiet.map(|_| now);
        }
    }

    /// Lets the tasks of other nodes go first, because a node that hangs would occupy all clients.
    fn postpone(&mut self, node: NodeId, now: Nanos) {
        let moved = |&(due, number): &(Nanos, usize)| {
            let is_there = self.open.get(&number).is_some_and(|it| it.task.node() == Some(node));
            (if is_there { due.max(now) } else { due }, number)
        };
        self.due = self.due.iter().map(moved).collect();
    }

    /// Gives up the tasks that have no answer.
    fn give_up(&mut self, now: Nanos) {
        // A single failure ends the quiet time of a queue, but does not show that it is down.
        let may_answer = |open: &OpenTask| {
            let is_recent = |since: &Nanos| now < after(*since, self.recovery);
            open.task.asks_all_clients()
                && open.has_answered
                && open.failing.values().all(is_recent)
        };
        let silent = |(_, number): &(Nanos, usize)| {
            self.open.get(number).is_none_or(|open| open.quiet.is_none() && !may_answer(open))
        };
        for (_, number) in self.due.extract_if(.., silent).collect::<Vec<_>>() {
            self.given_up += 1;
            self.close(number);
        }
    }

    /// Returns the threads among these whose clients no task has reserved.
    fn unreserved(&self, context: &Context<'_>, threads: &[usize]) -> Vec<usize> {
        let is_free = |it: &usize| self.clients.values().all(|own| *own != context.threads[*it]);
        threads.iter().copied().filter(is_free).collect()
    }

    /// Returns the next task that can run now, and a thread for it.
    fn choose(&self, context: &Context<'_>, free: &[usize]) -> Option<((Nanos, usize), usize)> {
        let exists = |client: &&Process| context.threads.contains(*client);
        let mut any = None;
        for entry in self.due.range(..=(context.time, usize::MAX)) {
            let thread = match self.clients.get(&entry.1).filter(exists) {
                Some(client) => free.iter().copied().find(|at| context.threads[*at] == *client),
                None => *any
                    .get_or_insert_with(|| self.turn.clone().take(&self.unreserved(context, free))),
            };
            if let Some(thread) = thread {
                return Some((*entry, thread));
            }
            if self.clients.is_empty() {
                return None;
            }
        }
        None
    }
}

impl Generator for FinalPhase {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let now = context.time;
        while self.open.is_empty() {
            let Some(stage) = self.stages.pop_front() else { return Next::Done };
            self.begin(stage, now);
        }
        // The database may have recovered since an earlier attempt began, so one must fail after
        // the recovery time. The wait for that is limited, because no client may be free.
        let end = after(self.progress, self.recovery);
        let has_failed = self.failed >= end;
        let late = after(end.max(self.failure_ended), self.recovery);
        if has_failed || now >= late && self.in_flight.is_empty() {
            self.give_up(now);
            if self.open.is_empty() {
                return self.next(context, allowed);
            }
        }
        if let Some((entry, mut thread)) = self.choose(context, allowed)
            && let others = self.unreserved(context, allowed)
            && let Some(open) = self.open.get_mut(&entry.1)
        {
            if open.task.asks_all_clients() {
                let rank = |other: &usize| (open.asked.get(other).copied(), *other != thread);
                thread = others.into_iter().chain([thread]).min_by_key(rank).unwrap_or(thread);
                open.asked.insert(thread, now);
            }
            self.due.remove(&entry);
            self.turn.take(&[thread]);
            open.tried = now;
            let invocation = open.task.next(context.threads[thread]);
            let request = (invocation.f.clone(), invocation.node);
            self.in_flight.insert(thread, (entry.1, request, context.threads[thread]));
            return Next::Op { thread, invocation };
        }
        let next = self.due.iter().map(|(due, _)| *due).find(|due| *due > now);
        Next::Pending(earlier(next, (now < late).then_some(late)))
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        let ended = (event.kind != EventType::Invoke).then(|| self.in_flight.remove(&thread));
        let Some((number, request, client)) = ended.flatten() else { return };
        let asks_all = self.open.get(&number).is_some_and(|open| open.task.asks_all_clients());
        // A consumer that was replaced, or that no task waited for, may have prefetched messages.
        let was_skipped = !self.working.remove(&thread) && !self.settled.is_empty();
        if asks_all && (event.process != client || was_skipped) {
            self.wait_anew(event.time);
        }
        self.working.extend((event.kind == EventType::Ok).then_some(thread));
        let Some(open) = self.open.get_mut(&number) else { return };
        let (now, progress, mut skipped) = (event.time, open.task.update(event), None);
        if matches!(progress, Progress::New | Progress::Complete) {
            self.progress = now;
            open.asked.remove(&thread);
        }
        open.end(request, progress, now, self.recovery);
        let pause = match progress {
            Progress::Complete => return drop(self.close(number)),
            Progress::New => Duration::ZERO,
            Progress::Failed => {
                self.failed = self.failed.max(open.tried);
                self.failure_ended = now;
                pause(self.progress, now)
            }
            Progress::Again => {
                open.asked.remove(&thread);
                (skipped, open.has_answered) = (Some(thread), true);
                Duration::ZERO
            }
            Progress::Same | Progress::Partial | Progress::Unconfirmed => {
                open.has_answered = true;
                open.answers = if open.quiet.is_some() { open.answers + 1 } else { 1 };
                let since = *open.quiet.get_or_insert(now);
                let is_answered = progress == Progress::Same && open.failing.is_empty();
                // A database that works off a backlog may reach the key of this task last.
                let end = after(since.max(self.progress), self.recovery);
                let is_over = is_answered && end <= now;
                open.late = if end <= now { open.late + 1 } else { 0 };
                // Two rounds. Any client may get a redelivery until the end, so each asks after it.
                let has_rounds = open.late >= open.task.last_answers()
                    && (!asks_all || open.answers >= 2 * context.threads.len());
                let is_skipped = |it: &&usize| asks_all && open.asked.get(it) < Some(&end);
                skipped = self.working.iter().find(is_skipped).filter(|_| is_over).copied();
                if is_over && has_rounds && skipped.is_none() {
                    let closed = self.close(number);
                    return self.settled.extend(closed.filter(|_| asks_all));
                }
                if is_over { Duration::ZERO } else { pause(since, now) }
            }
        };
        // While the clock is stopped, a few random failures must not add up to the recovery time.
        let is_stopped = open.quiet.is_some() && !open.failing.is_empty();
        let pause = if is_stopped || progress == Progress::Unconfirmed { PAUSE_MIN } else { pause };
        match open.task.client().or(skipped.map(|thread| context.threads[thread])) {
            Some(client) => self.clients.insert(number, client),
            None => self.clients.remove(&number),
        };
        let has_hung = progress == Progress::Failed && now > after(open.tried, PAUSE_MAX);
        if let Some(node) = open.task.node().filter(|it| has_hung && self.postponed.insert(*it)) {
            self.postpone(node, now);
        }
        self.due.insert((after(now, pause), number));
        let is_late = progress == Progress::New && !self.settled.is_empty();
        if asks_all && (progress == Progress::Failed || is_late) {
            self.wait_anew(now);
        }
    }
}

/// Returns a task that always runs the same operation. `progress` interprets each completion.
pub(crate) fn repeated(
    operation: Invocation,
    progress: impl FnMut(&Event) -> Progress + Send + 'static,
) -> Box<dyn Task> {
    Box::new(Repeated { operation, progress })
}

/// Returns a task that runs an operation until it succeeds.
pub(crate) fn until_ok(operation: Invocation) -> Box<dyn Task> {
    repeated(operation, |event| match event.kind {
        EventType::Ok => Progress::Complete,
        _ => Progress::Failed,
    })
}

/// Returns a read of each key that the main phase used.
pub(crate) fn read_keys(main: Events<'_>) -> Vec<Invocation> {
    main.keys().into_iter().map(|key| Invocation::new("read").key(key.clone())).collect()
}

/// Returns the pause after an attempt that ended now, if there has been no news since then.
fn pause(since: Nanos, now: Nanos) -> Duration {
    (Duration::from_nanos(now.0.saturating_sub(since.0)) / 8).clamp(PAUSE_MIN, PAUSE_MAX)
}
