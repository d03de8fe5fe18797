//! Draws a few operations as a text timeline to scale: one lane per client, with the active
//! faults above. If the history has no times, the axis counts its events.
//!
//! A bar runs from invocation to completion, `|---|`. It ends in `?` if the outcome is unknown,
//! `|---?`, and in `x` if the operation failed. The operation is written inside the bar, or next
//! to it if the bar is too short; a lane has as many rows as that needs.

use crate::plan::nemesis::windows;
use crate::text;
use quorate_checkers::history::{EventType, EventView, History, OpIndex, OpView, Process};
use std::collections::BTreeMap;

/// Columns for the names of lanes.
const NAME: usize = 11;
/// Columns for the time axis.
const TIME: usize = 64;
/// Minimum number of columns between two bars of a row.
const GAP: usize = 2;
/// The maximum number of operations in a timeline.
pub const SHOWN_MAX: usize = 40;
/// The maximum length of an operation's text.
const LABEL_MAX: usize = 40;

/// Draws the operations that `events` belong to, as lines of at most 76 columns. Returns no lines
/// if there are no operations, or more than [`SHOWN_MAX`].
pub fn draw(history: &History, events: &[OpIndex]) -> Vec<String> {
    let ops = history.ops_at(events);
    let Some(scene) = Scene::of(history, &ops) else { return Vec::new() };
    let mut lines = vec![scene.ruler()];
    for (kind, cells) in scene.faults(history) {
        // A long name would move the fault to a later time.
        if kind.chars().count() > NAME {
            lines.extend([kind, line("", &cells)]);
        } else {
            lines.push(line(&kind, &cells));
        }
    }
    let mut lanes: BTreeMap<u64, Vec<Vec<char>>> = BTreeMap::new();
    for op in &ops {
        let Process::Client(process) = op.process() else { continue };
        scene.add_bar(op, lanes.entry(process).or_default());
    }
    for (process, rows) in &lanes {
        for (at, row) in rows.iter().enumerate() {
            let name = if at == 0 { lane_name(*process) } else { String::new() };
            lines.push(line(&name, row));
        }
    }
    lines
}

/// Returns the name of a lane. Long numbers stand alone, because they must not be cut.
fn lane_name(process: u64) -> String {
    let name = format!("client {process}");
    if name.len() <= NAME { name } else { process.to_string() }
}

fn line(name: &str, cells: &[char]) -> String {
    let cells: String = cells.iter().collect();
    format!("{name:<NAME$} {cells}").trim_end().to_owned()
}

/// Returns the place of an event on the axis.
fn place(event: EventView<'_>, has_times: bool) -> u64 {
    if has_times { event.time().0 } else { event.index.0.into() }
}

struct Scene {
    has_times: bool,
    from: u64,
    to: u64,
    /// Whether all operations have the same key, which then is not shown.
    one_key: bool,
}

impl Scene {
    fn of(history: &History, ops: &[OpView<'_>]) -> Option<Scene> {
        if ops.len() > SHOWN_MAX {
            return None;
        }
        let has_times = history.has_times();
        let from = ops.iter().map(|op| place(op.invoke, has_times)).min()?;
        let ends = ops.iter().map(|op| place(op.complete.unwrap_or(op.invoke), has_times));
        let to = ends.max()?.max(from.saturating_add(1));
        let one_key = ops.iter().all(|op| op.key() == ops[0].key());
        Some(Scene { has_times, from, to, one_key })
    }

    /// Draws an operation in the first row that is free at its bar and its text, and next to them.
    fn add_bar(&self, op: &OpView<'_>, rows: &mut Vec<Vec<char>>) {
        let known = op.complete.filter(|_| op.outcome != EventType::Info);
        let from = self.column(place(op.invoke, self.has_times));
        let to = known.map_or(TIME - 1, |end| self.column(place(end, self.has_times)));
        let end = match op.outcome {
            EventType::Ok => '|',
            EventType::Fail => 'x',
            _ => '?',
        };
        let length = label(op, !self.one_key, LABEL_MAX).len();
        // The free columns inside the bar, to the right of it, and to the left.
        let places = [
            (from + 2, (to - from).saturating_sub(3)),
            (to + 2, TIME.saturating_sub(to + 2)),
            (from.saturating_sub(length + 1), from.saturating_sub(1)),
        ];
        let fits = places.iter().find(|(_, room)| *room >= length);
        let widest = places.iter().max_by_key(|(_, room)| *room);
        let (label_at, room) = *fits.or(widest).unwrap_or(&places[0]);
        let label = label(op, !self.one_key, room.min(LABEL_MAX));
        let left = from.min(label_at).saturating_sub(GAP);
        let right = ((to + 1).max(label_at + label.len()) + GAP).min(TIME);
        let free = rows.iter().position(|row| row[left..right].iter().all(|cell| *cell == ' '));
        let free = free.unwrap_or(rows.len());
        rows.resize(rows.len().max(free + 1), vec![' '; TIME]);
        let row = &mut rows[free];
        row[from..=to].fill('-');
        row[from] = '|';
        row[to] = end;
        row[label_at.min(TIME)..][..label.len()].copy_from_slice(&label);
    }

    fn column(&self, time: u64) -> usize {
        let share =
            (time.clamp(self.from, self.to) - self.from) as f64 / (self.to - self.from) as f64;
        (share * (TIME - 1) as f64).round() as usize
    }

    /// Returns the line with the time at the left end, and how much later the right end is.
    fn ruler(&self) -> String {
        let [from, to] = if self.has_times {
            [text::moment(self.from), format!("{} later", text::span(self.to - self.from))]
        } else {
            [self.from, self.to].map(|index| format!("event {index}"))
        };
        let gap = TIME.saturating_sub(from.chars().count());
        format!("{:<NAME$} {from}{to:>gap$}", "")
    }

    /// Returns a row for each kind of fault that was active.
    fn faults(&self, history: &History) -> BTreeMap<String, Vec<char>> {
        let mut rows: BTreeMap<String, Vec<char>> = BTreeMap::new();
        let all = if self.has_times { windows::windows(history) } else { Vec::new() };
        for window in windows::during(&all, self.from, self.to) {
            let row = rows.entry(window.kind.clone()).or_insert_with(|| vec![' '; TIME]);
            let cells = &mut row[self.column(window.begin)..=self.column(window.end)];
            cells.fill(if window.certain { '=' } else { '~' });
        }
        rows
    }
}

/// Describes an operation and its result in at most `most` characters.
fn label(op: &OpView<'_>, with_key: bool, most: usize) -> Vec<char> {
    let value = match op.output() {
        Some(seen) if op.short_result().is_some() => format!(" {} → {seen}", op.input()),
        None if op.shown().is_null() => String::new(),
        _ => format!(" {}", op.shown()),
    };
    let key = op.key().filter(|_| with_key).map_or_default(|key| format!(" {key}"));
    let text = format!("{}{key}{value}", op.f().as_str());
    text::cut_operation(op.f(), &text.replace(char::is_control, "?"), most).chars().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::history::jsonl;

    fn lines(text: &[&str], events: &[u32]) -> String {
        let text: String = text.iter().flat_map(|line| ["{", line, "}\n"]).collect();
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        let events: Vec<OpIndex> = events.iter().map(|index| OpIndex(*index)).collect();
        let mut lines = draw(&history, &events);
        assert!(lines.iter().all(|line| line.chars().count() <= NAME + 1 + TIME));
        lines.push(String::new());
        lines.join("\n")
    }

    #[test]
    fn a_stale_read_during_a_partition_is_drawn() {
        let drawn = lines(
            &[
                r#""time":0,"process":"nemesis","type":"info","f":"start-partition","value":null"#,
                r#""time":1000000,"process":1,"type":"invoke","f":"write","key":"x","value":1"#,
                r#""time":2000000,"process":"nemesis","type":"info","f":"start-partition","value":null,"outcome":"installed""#,
                r#""time":9000000,"process":1,"type":"ok","f":"write","key":"x","value":1"#,
                r#""time":9100000,"process":2,"type":"invoke","f":"cas","key":"x","value":[1,2]"#,
                r#""time":9500000,"process":3,"type":"invoke","f":"read","key":"x","value":null"#,
                r#""time":9600000,"process":3,"type":"ok","f":"read","key":"x","value":null"#,
                r#""time":9700000,"process":3,"type":"invoke","f":"cas","key":"x","value":[1,3]"#,
                r#""time":10000000,"process":3,"type":"fail","f":"cas","key":"x","value":[1,3]"#,
            ],
            &[1, 3, 4, 5, 7],
        );
        let expected = r"
            0.001 s                                               9 ms later
partition   ================================================================
client 1    |-write 1-----------------------------------------------|
client 2                                                   cas [1,2] |-----?
client 3                                                      read null |
                                                               cas [1,3] |-x
";
        assert_eq!(drawn, expected.trim_start_matches('\n'));
    }

    #[test]
    fn long_labels_and_numbers_hide_nothing() {
        let drawn = lines(
            &[
                r#""time":0,"process":10001,"type":"invoke","f":"write","value":"a value that is longer than its bar""#,
                r#""time":55,"process":10001,"type":"ok","f":"write","value":"a value that is longer than its bar""#,
                r#""time":60,"process":10002,"type":"invoke","f":"read","value":null"#,
                r#""time":100,"process":10002,"type":"ok","f":"read","value":null"#,
            ],
            &[0, 2],
        );
        let expected = r#"
            0.000 s                                             100 ns later
10001       |-write "a value t…r than its bar"-|
10002                                             |-read null--------------|
"#;
        assert_eq!(drawn, expected.trim_start_matches('\n'));
    }

    #[test]
    fn nothing_is_drawn_without_known_events() {
        let line = r#""time":1,"process":1,"type":"invoke","f":"read","value":null"#;
        assert_eq!(lines(&[line], &[]), "");
        assert_eq!(lines(&[line], &[7]), "", "there is no such event");
        assert_eq!(lines(&[line], &[0]).lines().count(), 2);
    }
}
