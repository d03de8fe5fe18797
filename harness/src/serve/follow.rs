//! Follows a run while its history grows, and derives counts, rate, latencies, active faults, the
//! leader and a preliminary verdict from the new lines.

use super::stored;
use crate::checking::Request;
use crate::checking::live_check::LiveCheck;
use crate::plan::Plan;
use crate::plan::nemesis::windows::ActiveFaults;
use crate::report::StatusLine;
use crate::run::describe_leader;
use crate::run::results::{StoredVerdict, file};
use crate::text;
use quorate_checkers::history::{Event, EventType, Process, jsonl};
use quorate_checkers::verdict::Valid;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The time between two updates.
pub(super) const UPDATE_INTERVAL: Duration = Duration::from_millis(250);
/// The maximum number of bytes of a history to read at once. Longer lines are skipped.
const READ_MAX: u64 = 8 << 20;
/// The period over which rate and latency are measured, in nanoseconds.
const RECENT: u64 = 1_000_000_000;
/// The maximum number of points in the chart. If there are more, they are merged in pairs.
const POINTS_MAX: usize = 480;
/// The initial length of a point's interval, in nanoseconds.
const POINT: u64 = 250_000_000;

/// The activity over the whole run, in equal intervals.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Chart {
    /// The length of an interval in nanoseconds.
    every: u64,
    points: Vec<Point>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
struct Point {
    /// The number of completed operations.
    done: u64,
    /// The number of successful operations, and the sum of their latencies in nanoseconds.
    ok: u64,
    took: u64,
    fault: bool,
}

impl Default for Chart {
    fn default() -> Chart {
        Chart { every: POINT, points: Vec::new() }
    }
}

impl Chart {
    /// Returns the point for a time. Creates it if necessary, and all missing points before it.
    fn at(&mut self, time: u64, fault: bool) -> &mut Point {
        while time / self.every >= POINTS_MAX as u64 {
            self.points = self.points.chunks(2).map(Point::merged).collect();
            self.every *= 2;
        }
        let at = (time / self.every) as usize;
        if self.points.len() <= at {
            self.points.resize(at + 1, Point { fault, ..Point::default() });
        }
        &mut self.points[at]
    }
}

impl Point {
    fn merged(points: &[Point]) -> Point {
        points.iter().fold(Point::default(), |sum, point| Point {
            done: sum.done + point.done,
            ok: sum.ok + point.ok,
            took: sum.took.saturating_add(point.took),
            fault: sum.fault || point.fault,
        })
    }
}

/// The current state of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(super) struct RunState {
    /// The path of the run in the results folder.
    pub(super) run: String,
    pub(super) target: String,
    pub(super) workload: String,
    /// Whether there is no verdict yet.
    pub(super) going: bool,
    /// Whether everything that was written so far has been read.
    pub(super) caught_up: bool,
    pub(super) seconds: f64,
    pub(super) invoked: u64,
    pub(super) ok: u64,
    pub(super) fail: u64,
    pub(super) info: u64,
    /// The number of completions in the last second.
    pub(super) rate: usize,
    /// The median and the maximum latency in the last second, in milliseconds; `None` if no
    /// operation succeeded.
    pub(super) median_ms: Option<f64>,
    pub(super) worst_ms: Option<f64>,
    pub(super) faults: Vec<String>,
    pub(super) leader: String,
    /// The verdict, or what is known of it so far.
    pub(super) verdict: String,
    pub(super) chart: Chart,
}

/// Follows the history of one run.
#[derive(Default)]
pub(super) struct Follower {
    pub(super) folder: PathBuf,
    /// The number of bytes read from the history, up to the last complete line.
    read: u64,
    watch: Option<LiveCheck>,
    open: BTreeMap<Process, u64>,
    /// The time of the last event, plus that of the updates since then, in nanoseconds.
    now: u64,
    /// When recent operations completed, and the latency of successful ones.
    recent: Vec<(u64, Option<u64>)>,
    faults: ActiveFaults,
    state: RunState,
}

impl Follower {
    /// Starts at the beginning of a run's history.
    pub(super) fn new(root: &Path, folder: PathBuf) -> Follower {
        let run = folder.strip_prefix(root).unwrap_or(&folder).to_string_lossy().into_owned();
        let plan: Option<Plan> = stored::json(&folder, file::PLAN);
        let request = plan.as_ref().and_then(|plan| Request::of_plan(plan).ok());
        let object = request.and_then(|request| request.claims.objects.first().copied());
        let (target, workload) = plan.map_or_default(|plan| (plan.target, plan.workload));
        let state = RunState { run, target, workload, going: true, ..RunState::default() };
        Follower { folder, watch: object.map(LiveCheck::new), state, ..Follower::default() }
    }

    /// Reads the new events and returns the current state of the run.
    pub(super) fn advance(&mut self) -> RunState {
        // Look for the verdict first. It is written after the last event, so if it exists, the
        // history is complete.
        let verdict = conclusion(&self.folder);
        let lines = self.new_lines();
        self.state.caught_up = (lines.len() as u64) < READ_MAX / 2;
        // Time also passes while all clients wait. A run that has ended keeps its last figures.
        self.now += if verdict.is_none() { UPDATE_INTERVAL.as_nanos() as u64 } else { 0 };
        for event in lines.lines().filter_map(jsonl::event) {
            self.take(&event);
        }
        self.state.going = verdict.is_none();
        let verdict = verdict.or_else(|| self.watch.as_ref().map(LiveCheck::describe));
        self.state.verdict = verdict.unwrap_or_else(|| "known at the end of the run".into());
        let last: Option<StatusLine> = stored::last_line(&self.folder, file::STATUS);
        self.state.leader = last.and_then(|it| describe_leader(&it.nodes)).unwrap_or_default();
        self.state.faults = self.faults.kinds();
        self.update_recent();
        self.state.clone()
    }

    fn new_lines(&mut self) -> String {
        let bytes = stored::bytes(&self.folder, file::HISTORY, self.read, READ_MAX);
        let mut bytes = bytes.unwrap_or_default();
        // The parts of a line that is too long are no events, so they are ignored.
        let skipped = if bytes.len() as u64 == READ_MAX { bytes.len() } else { 0 };
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(skipped, |at| at + 1);
        bytes.truncate(whole);
        self.read += whole as u64;
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn take(&mut self, event: &Event) {
        let time = event.time.0;
        self.now = time;
        let state = &mut self.state;
        state.seconds = time as f64 / 1e9;
        let before = self.faults.any();
        if event.process == Process::Nemesis {
            self.faults.update(event);
            let fault = before || self.faults.any();
            state.chart.at(time, before).fault |= fault;
            return;
        }
        if let Some(latest) = &mut self.watch {
            latest.push(event);
        }
        if event.kind == EventType::Invoke {
            state.invoked += 1;
            self.open.insert(event.process, time);
            return;
        }
        match event.kind {
            EventType::Ok => state.ok += 1,
            EventType::Fail => state.fail += 1,
            _ => state.info += 1,
        }
        let began = self.open.remove(&event.process).filter(|_| event.kind == EventType::Ok);
        let took = began.map(|began| time.saturating_sub(began));
        let point = state.chart.at(time, before);
        point.done += 1;
        point.ok += u64::from(took.is_some());
        point.took = point.took.saturating_add(took.unwrap_or(0));
        self.recent.push((time, took));
    }

    /// Updates the rate and the latencies of the last second.
    fn update_recent(&mut self) {
        self.recent.retain(|(time, _)| *time >= self.now.saturating_sub(RECENT));
        let mut spans: Vec<u64> = self.recent.iter().filter_map(|(_, took)| *took).collect();
        spans.sort_unstable();
        let ms = |ns: &u64| *ns as f64 / 1e6;
        self.state.rate = self.recent.len();
        self.state.median_ms = spans.get(spans.len() / 2).map(ms);
        self.state.worst_ms = spans.last().map(ms);
    }
}

/// Returns the verdict in a few words, if there is one.
fn conclusion(folder: &Path) -> Option<String> {
    let verdict = StoredVerdict::read(folder)?;
    Some(match verdict.valid() {
        Valid::False => format!("INVALID: {}", verdict.anomaly_types.join(", ")),
        other => text::verdict(other).to_uppercase(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, File};
    use std::io::Write;

    #[test]
    fn the_chart_covers_the_whole_run() {
        let mut chart = Chart::default();
        for second in 0..1_000 {
            chart.at(second * 1_000_000_000, second == 3).done += 1;
        }
        assert!(chart.points.len() <= POINTS_MAX);
        assert_eq!(chart.every, POINT * 16);
        assert_eq!(chart.points.iter().map(|point| point.done).sum::<u64>(), 1_000);
        assert!(chart.points[0].fault && !chart.points[1].fault);
    }

    #[test]
    fn a_growing_history_is_read_line_by_line() {
        let folder = tempfile::tempdir().unwrap();
        let mut history = File::create(folder.path().join(file::HISTORY)).unwrap();
        let mut follower = Follower::new(folder.path(), folder.path().to_path_buf());
        assert_eq!(follower.advance().invoked, 0);
        write!(history, r#"{{"index":0,"time":1000000,"process":0,"type":"invoke","f":"read","value":null}}
{{"index":1,"time":3000000,"process":0,"type":"ok","f":"read","value":1}}
{{"index":2,"time":4000000,"process":"nemesis","type":"info","f":"kill","value":["n1"],"outcome":"installed"}}
{{"index":3,"time":5000000,"process":1,"ty"#).unwrap();
        let state = follower.advance();
        assert_eq!((state.invoked, state.ok, state.rate), (1, 1, 1));
        assert_eq!(state.median_ms, Some(2.0));
        assert_eq!(state.faults, ["kill"]);
        assert!(state.going);
        assert_eq!([(); 4].map(|()| follower.advance().rate), [1, 1, 1, 0], "nothing completes");
        writeln!(history, r#"pe":"invoke","f":"read","value":null}}"#).unwrap();
        fs::write(folder.path().join(file::VERDICT), r#"{"valid":false,"anomaly_types":["x"]}"#)
            .unwrap();
        let state = follower.advance();
        assert_eq!((state.invoked, state.going), (2, false));
        assert_eq!(state.verdict, "INVALID: x");
    }
}
