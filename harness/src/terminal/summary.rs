//! Prints a verdict for people at a terminal: counts and checkers first, then anomalies, and the
//! conclusion last.

use crate::checking::share::{certain_faults, during_and_after_faults};
use crate::checking::{headline, statements};
use crate::outln;
use crate::plan::nemesis::windows::by_kind;
use crate::plan::{Plan, command};
use crate::run::results::file;
use crate::terminal::out::Style;
use crate::terminal::timeline;
use crate::text;
use quorate_checkers::checker;
use quorate_checkers::evidence::Saga;
use quorate_checkers::figures::{Availability, Figures, OrderCounts};
use quorate_checkers::final_phase::NODE_DIED;
use quorate_checkers::history::{History, OpIndex, Process};
use quorate_checkers::models::Boundary;
use quorate_checkers::orders::events::EventKind;
use quorate_checkers::stats;
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use std::path::Path;

/// The maximum number of events that are shown of an order.
const EVENTS_MAX: usize = 40;
/// Shorter histories, in seconds, have no meaningful rate.
const MEASURED_MIN_S: f64 = 0.05;
/// The maximum length of an operation, in characters: a read may return thousands of values.
const LINE_MAX: usize = 160;

/// Prints the verdict on a history. `run` is the plan and the folder of the run, if there is one;
/// `requested` are the checks that the user named instead of the run's. At most `shown` anomalies
/// appear in full. The conclusion comes last, where it stays on the screen.
pub fn print(
    verdict: &Verdict,
    history: &History,
    run: Option<(&Plan, &Path)>,
    requested: &[String],
    shown: usize,
) {
    let style = Style::stdout();
    if let Some((plan, _)) = run {
        outln!("{}", title(plan, style));
        outln!();
    }
    print_counts(history, run.map(|(plan, _)| plan), style);
    print_checkers(verdict, style);
    // The files of a run, and the commands that read them, are about its own checks.
    let own = run.filter(|_| requested.is_empty());
    let place = own.map_or("--format json".into(), |(_, it)| command::about("show", it));
    print_anomalies(verdict, history, run.map(|(plan, _)| plan), shown, &place);
    for note in &verdict.notes {
        outln!();
        outln!("{}", wrap(note, 2));
    }
    outln!();
    if let Some((plan, _)) = run {
        outln!("  {}  {}", style.dim("rerun "), plan.command);
        if let Some((_, folder)) = own {
            outln!("  {}  {}", style.dim("report"), folder.join(file::REPORT).display());
            if plan.is_simulated() && !plan.is_exercise() && verdict.valid == Valid::False {
                outln!("  {}  {}", style.dim("causes"), command::about("why", folder));
            }
        }
        outln!();
    }
    print_conclusion(verdict, run.map(|(plan, _)| plan), requested);
}

/// Names a run by its target, bugs, workload and seed.
pub fn title(plan: &Plan, style: Style) -> String {
    let bugs = match &headline::bugs(plan)[..] {
        [] => String::new(),
        bugs => format!(" with the bug {}", text::list(bugs)),
    };
    format!("{}{bugs}, workload {}, seed {}", style.bold(&plan.target), plan.workload, plan.seed.0)
}

/// Prints the verdict: for a violation, first what it violates, and last what was found.
pub fn print_conclusion(verdict: &Verdict, plan: Option<&Plan>, requested: &[String]) {
    // Other checks say nothing about what the target promises.
    let plan = plan.filter(|_| requested.is_empty());
    if let Some(missed) = plan.and_then(|plan| headline::missed_bugs(verdict, plan)) {
        outln!("{}", wrap(&missed, 0));
    }
    let plain = word(verdict.valid, Style::default());
    let colored = word(verdict.valid, Style::stdout());
    // Colors are invisible, so they must not count as columns.
    let conclusion =
        |text: &str| wrap(&format!("{plain}: {text}"), 0).replacen(&plain, &colored, 1);
    let why = headline::answer(verdict, requested).unwrap_or_else(|| reason(verdict, plan));
    match headline::finding(verdict) {
        Some(finding) => outln!("{}\n{}", wrap(&why, 0), conclusion(&finding)),
        // Scripts show only the last line of a run that went wrong, so it has the whole reason.
        None if verdict.valid == Valid::Unknown => {
            let mut lines = why.lines();
            let first = lines.next().unwrap_or_default();
            lines.for_each(|detail| outln!("{}", text::visible(detail)));
            outln!("{colored}: {}", text::visible(first));
        }
        None => outln!("{}", conclusion(&why)),
    }
}

/// Returns the word for a verdict.
pub fn word(valid: Valid, style: Style) -> String {
    style.verdict(valid, &text::verdict(valid).to_uppercase())
}

/// Returns why the result is unknown, or else the sentence about the target.
pub fn reason(verdict: &Verdict, plan: Option<&Plan>) -> String {
    let unknown = verdict.why.clone().filter(|_| verdict.valid == Valid::Unknown);
    unknown.unwrap_or_else(|| headline::sentence(verdict, plan))
}

fn print_counts(history: &History, plan: Option<&Plan>, style: Style) {
    let total = history.operations().len();
    // Count from the first operation on: before it, the database starts.
    let mut clients = history.events().iter().filter(|event| event.process() != Process::Nemesis);
    let first = clients.next().map_or(0, |event| event.time().0);
    let seconds = clients.next_back().map_or(0, |event| event.time().0 - first) as f64 / 1e9;
    let rate = match seconds {
        MEASURED_MIN_S.. if history.has_times() => {
            format!(" in {seconds:.1} s, {:.0} per second", total as f64 / seconds)
        }
        _ => String::new(),
    };
    let (counts, _) = stats::count(history);
    let share = |count: u64, name: &str| {
        format!("{count} {name} ({:.1} %)", 100.0 * count as f64 / total.max(1) as f64)
    };
    let operations = text::count_plain(total, "operation");
    let shares = [share(counts.ok, "ok"), share(counts.fail, "fail"), share(counts.info, "info")];
    outln!("  {}  {operations}{rate}: {}", style.dim("load   "), shares.join(", "));
    let windows = certain_faults(history);
    if !windows.is_empty() {
        // One fault is enough for a verdict, so show which of the planned kinds never happened.
        let faults = by_kind(&windows, plan);
        let counts: Vec<String> = faults.iter().map(|(f, n)| format!("{f} ×{n}")).collect();
        let shares = during_and_after_faults(history).map(|share| share.answered_share());
        let shares = ["during faults", "later"].iter().zip(shares).filter_map(|(when, share)| {
            Some(format!("; sent {when}: {:.1} % eventually answered", 100.0 * share?))
        });
        outln!("  {}  {}{}", style.dim("faults "), counts.join(", "), shares.collect::<String>());
    }
}

/// What the list of checks says instead of "valid" if [`is_overruled`].
pub const OVERRULED: &str = "found nothing by itself";

/// Checks whether a checker of transactions passed, but another one found a violation in them.
pub fn is_overruled(verdict: &Verdict, name: &str) -> bool {
    let group = [checker::TRANSACTIONS.name, checker::ISOLATION.name, checker::TIMESTAMPS.name];
    let is = |name: &str, valid| verdict.checkers.get(name).is_some_and(|it| it.valid == valid);
    group.contains(&name) && is(name, Valid::True) && group.iter().any(|it| is(it, Valid::False))
}

fn print_checkers(verdict: &Verdict, style: Style) {
    let width = verdict.checkers.keys().map(String::len).max().unwrap_or(0);
    for (name, report) in &verdict.checkers {
        let word = match (report.valid, &report.why) {
            // The checker did not apply to this history. The text says why.
            (Valid::True, Some(why)) => style.dim(why),
            _ if is_overruled(verdict, name) => style.dim(OVERRULED),
            (valid, _) => style.verdict(valid, &format!("{:7}", text::verdict(valid))),
        };
        let by = if report.figures.algorithms.is_empty() { "" } else { "  by " };
        outln!("  {name:width$}  {word}{by}{}", algorithms(&report.figures));
        let row =
            |name: &str, words: String| outln!("  {:width$}  {} {words}", "", style.dim(name));
        print_figures(&report.figures, &row);
        if let Some(service) = &report.figures.availability {
            print_service(verdict, service, &|name, words| row(&format!("{name:9}"), words));
        }
    }
}

/// Prints the assumed number of clients, the models that are ruled out, and the ends of orders.
fn print_figures(figures: &Figures, row: &dyn Fn(&str, String)) {
    match figures.clients {
        Some((Some(count), by)) => row("clients", format!("{count} ({by})")),
        Some((None, by)) => row("clients", format!("unknown number ({by}; set it with --clients)")),
        None => {}
    }
    let Boundary { weakest_violated, other_violated, strongest } = &figures.boundary;
    if !weakest_violated.is_empty() {
        let more = match other_violated.len() {
            0 => String::new(),
            more => format!(", or {}", text::count(more, "stronger model")),
        };
        row("not", text::join(weakest_violated, ", ") + &more);
    }
    if !strongest.is_empty() {
        row("strongest not ruled out:", text::join(strongest, ", "));
    }
    if let Some(orders @ OrderCounts { ended, compensated, .. }) = &figures.orders {
        let ended: Vec<_> = ended.iter().map(|(end, count)| format!("{count} {end}")).collect();
        let were = if *compensated == 1 { "was" } else { "were" };
        row("ended", format!("{}; {compensated} {were} compensated", ended.join(", ")));
        row("isolation", interference(orders));
    }
}

/// Prints the availability, the latency and the number of messages of a service.
fn print_service(verdict: &Verdict, service: &Availability, row: &dyn Fn(&str, String)) {
    let ms = |ms: Option<f64>| ms.map_or_else(|| "—".into(), |ms| text::span((ms * 1e6) as u64));
    let operations = text::count(service.operations, "operation");
    // Rounded down as in the verdict. The small addition makes up for the error of the division.
    let percent = (1e4 * service.share + 1e-9).floor() / 100.0;
    row("available", format!("{percent:.2} % of {operations} succeeded"));
    for (f, latency) in &service.latencies {
        let [median, late, most] = [latency.p50, latency.p99, latency.max].map(ms);
        row("latency", format!("{f} {median} (median), {late} (p99), {most} (max)"));
    }
    if let Some(spread) = verdict.figures().find_map(|figures| figures.spread) {
        let [median, most] = [spread.p50, spread.max].map(ms);
        row("spread", format!("on every node after {median} (median), {most} (max)"));
    }
    if let Some((all, each)) = service.messages {
        let all = text::thousands(all);
        row("messages", format!("{each:.1} between nodes per operation ({all} in total)"));
    }
}

/// Describes how often a saga saw another's intermediate state, and the consequences.
pub fn interference(orders: &OrderCounts) -> String {
    let dirty = text::count_plain(orders.dirty_reads, "dirty read");
    let refused = text::count_plain(orders.dirty_refusals, "order");
    let lost = text::count_plain(orders.lost_updates, "lost update");
    format!("{dirty} out of {}, {refused} refused because of one, {lost}", orders.reads)
}

/// Lists the algorithms that decided the keys: `search (12 keys)`.
pub fn algorithms(figures: &Figures) -> String {
    let each = figures.algorithms.iter().map(|(name, keys)| {
        format!("{} ({})", describe_algorithm(name), text::count(*keys as usize, "key"))
    });
    each.collect::<Vec<String>>().join(", ")
}

/// Describes an algorithm in a few words.
fn describe_algorithm(algorithm: &str) -> &str {
    match algorithm {
        "zones" => "intervals of values",
        "renaming" => "intervals of values, with repeated values distinguished",
        "segments" => "segments between known values",
        "levels" => "the order of reads",
        "intervals" => "intervals of items",
        "bounds" => "bounds on the sum",
        "segment search" => "search, segment by segment",
        other => other,
    }
}

/// Prints the first anomalies, and names the `place` that has the others.
fn print_anomalies(
    verdict: &Verdict,
    history: &History,
    plan: Option<&Plan>,
    shown: usize,
    place: &str,
) {
    let (first, others) = verdict.anomalies.split_at(shown.min(verdict.anomalies.len()));
    let is_death = |anomaly: &&Anomaly| anomaly.kind == NODE_DIED;
    // A crashed node often explains everything else.
    let death = others.iter().find(is_death).filter(|_| !first.iter().any(|a| is_death(&a)));
    let shown: Vec<&Anomaly> = first.iter().chain(death).collect();
    for anomaly in &shown {
        outln!("\n{}", describe_anomaly(anomaly, history, plan, Style::stdout()).join("\n"));
    }
    let crashes = others.iter().filter(is_death).count() - death.iter().count();
    let crashes = (crashes > 0)
        .then(|| format!("{crashes} other crash{}", if crashes > 1 { "es" } else { "" }));
    let others = [headline::count_more(verdict, &shown, "other violation"), crashes];
    if let others @ [_, ..] = &others.into_iter().flatten().collect::<Vec<_>>()[..] {
        let has_more = shown.len() < verdict.anomalies.len();
        let hint = if has_more { format!("; see `{place}`") } else { String::new() };
        outln!("\n  and {}{hint}", text::list(others));
    }
}

/// Returns the text of an anomaly: its explanation, a timeline, and the operations that show it.
pub fn describe_anomaly(
    anomaly: &Anomaly,
    history: &History,
    plan: Option<&Plan>,
    style: Style,
) -> Vec<String> {
    let doubt = if anomaly.evidence.doubted { " (in doubt)" } else { "" };
    let mut lines = vec![format!("  {}{doubt}", style.bold(&anomaly.kind))];
    // Keep the lines of quoted logs.
    let explain =
        |line: &str| if line.starts_with(' ') { format!("    {line}") } else { wrap(line, 4) };
    lines.extend(anomaly.explanation.lines().map(explain));
    lines.extend(draw_timeline(history, &anomaly.ops, style));
    let sql = statements::of(plan, history, anomaly);
    let operations = if sql.is_empty() { operation_lines(history, anomaly) } else { sql };
    lines.extend(operations.iter().map(|line| format!("    {}", text::cut(line, LINE_MAX))));
    lines.extend(events(anomaly));
    lines
}

/// Returns a line for each of the first events of an anomaly, and counts the others.
pub fn operation_lines(history: &History, anomaly: &Anomaly) -> Vec<String> {
    const SHOWN_MAX: usize = 60;
    let (shown, rest) = anomaly.ops.split_at(anomaly.ops.len().min(SHOWN_MAX));
    let known = shown.iter().filter(|op| (op.0 as usize) < history.events().len());
    let more = rest.first().map(|_| format!("and {} more; see `--format json`", rest.len()));
    known.map(|op| operation_line(history, *op)).chain(more).collect()
}

/// Returns the events of the order that an anomaly is about, if any.
fn events(anomaly: &Anomaly) -> Vec<String> {
    let Some(Saga { events, .. }) = &anomaly.evidence.order else { return Vec::new() };
    let mut lines = vec!["    events of the order:".to_owned()];
    lines.extend(events.iter().take(EVENTS_MAX).map(|line| {
        let node = line.node.as_deref().unwrap_or("a node");
        let verb = match line.how {
            EventKind::Request => format!("sends to {node}: "),
            EventKind::Response => format!("receives from {node}: "),
            EventKind::Step => String::new(),
        };
        let time = text::moment(line.at.try_into().unwrap_or_default());
        format!("    {time:>10}  {:<10} {verb}{}", line.who, line.what)
    }));
    if let Some(more @ 1..) = events.len().checked_sub(EVENTS_MAX) {
        lines.push(format!("    and {} more in verdict.json", text::count_plain(more, "line")));
    }
    lines
}

/// Draws some operations as a timeline.
pub fn draw_timeline(history: &History, events: &[OpIndex], style: Style) -> Vec<String> {
    let lines = timeline::draw(history, events);
    lines.iter().map(|line| format!("    {}", style.dim(line))).collect()
}

/// Formats the operation that an event belongs to as one line.
pub fn operation_line(history: &History, index: OpIndex) -> String {
    let event = history.event(index);
    let node = event.node().map_or_default(|node| format!(" at {node}"));
    let key = event.key().filter(|key| !key.is_null());
    let key = key.map_or_default(|key| format!(" {key}"));
    let error = event.error().map_or_default(|error| format!("  {error}"));
    let client = match event.process() {
        Process::Client(number) => format!("client {number}"),
        Process::Nemesis => "nemesis".to_owned(),
    };
    let time = history.has_times().then(|| format!("{:>9}  ", text::moment(event.time().0)));
    let (index, time) = (event.index.0, time.unwrap_or_default());
    let (kind, f, value) = (event.kind(), event.f(), event.value());
    let line = format!("{index:>7}  {time}{client:<11} {kind:<6} {f}{key} {value}{node}{error}");
    line.replace('\n', "\\n")
}

/// Breaks a text into lines of at most 80 columns, indented by `indent`.
pub fn wrap(text: &str, indent: usize) -> String {
    const COLUMNS: usize = 80;
    let margin = " ".repeat(indent);
    let mut lines = vec![margin.clone()];
    // Values may differ only in their spaces.
    for word in text.lines().flat_map(|line| line.trim().split_terminator(' ')) {
        match lines.last_mut() {
            Some(line) if line.len() == indent => line.push_str(word),
            Some(line) if line.chars().count() + word.chars().count() < COLUMNS => {
                line.extend([" ", word]);
            }
            _ => lines.push(margin.clone() + word),
        }
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn availability_is_rounded_down() {
        let verdict = crate::checking::undecided(String::new());
        for (share, shown) in [(0.999_99, "99.99 %"), (0.57, "57.00 %"), (1.0, "100.00 %")] {
            let latencies = std::collections::BTreeMap::new();
            let service = Availability { operations: 100_000, share, latencies, messages: None };
            print_service(&verdict, &service, &|_, row| assert!(row.starts_with(shown), "{row}"));
        }
    }
}
