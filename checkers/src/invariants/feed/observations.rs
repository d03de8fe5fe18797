//! Reads the operations on a feed: where clients saw each event, and how far they read.

use crate::FxMap;
use crate::history::{EventType, Nanos, OpIndex, OpView};
use crate::value::Value;
use std::collections::BTreeMap;

/// What clients observed of one feed.
#[derive(Debug, Default)]
pub struct Feed<'a> {
    /// The name of the feed.
    pub key: Option<&'a Value>,
    /// All sightings, ordered by position, event and operation.
    pub sightings: Vec<Sighting<'a>>,
    /// The successful polls, in the order of their invocations.
    pub polls: Vec<Poll<'a>>,
    /// The successful reads of the view, in the same order.
    pub views: Vec<View<'a>>,
    /// The appends that did not fail, in the same order.
    pub(crate) appends: Vec<Append<'a>>,
    /// An append that failed, for each event that has one.
    pub(super) failed: FxMap<i64, OpView<'a>>,
    /// The index in `appends` of each event.
    numbers: FxMap<i64, usize>,
}

/// An event at a position, according to its acknowledgement or to a poll.
#[derive(Clone, Copy, Debug)]
pub struct Sighting<'a> {
    /// The operation that returned it.
    pub op: OpView<'a>,
    /// Whether that operation is a poll.
    pub is_polled: bool,
    /// The position in the feed.
    pub position: i64,
    /// The event.
    pub event: i64,
    pub(super) version: Option<i64>,
}

/// A successful poll.
#[derive(Clone, Copy, Debug)]
pub struct Poll<'a> {
    /// The operation.
    pub op: OpView<'a>,
    /// The position after which it read.
    pub after: i64,
    /// The last position that it passed; `after` if there was nothing new.
    pub last: i64,
}

/// A successful read of the view.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The operation.
    pub op: OpView<'a>,
    /// The position that the view had reached.
    pub position: i64,
    /// The position that the reader required.
    pub(super) token: i64,
    pub(crate) sum: i64,
}

/// An append that took effect, or may have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Append<'a> {
    pub(crate) op: OpView<'a>,
    pub(super) event: i64,
    pub(super) stream: &'a Value,
    /// The version that the stream had to have.
    pub(super) expected: Option<i64>,
    /// The version of the event, if it was acknowledged.
    pub(super) version: Option<i64>,
    /// The beginning of the last poll that returned the event.
    pub(super) last_poll: Option<OpIndex>,
}

/// A value that does not have the expected form.
struct Malformed;

fn number(value: &Value) -> Result<i64, Malformed> {
    value.as_int().ok_or(Malformed)
}

fn optional(value: Option<&Value>) -> Result<Option<i64>, Malformed> {
    value.filter(|value| !value.is_null()).map(number).transpose()
}

impl<'a> Feed<'a> {
    pub(super) fn of(ops: impl Iterator<Item = OpView<'a>>) -> Result<Feed<'a>, String> {
        let mut feed = Feed::default();
        for op in ops {
            if op.outcome == EventType::Fail {
                let event = op.input().get("event").and_then(Value::as_int);
                feed.failed.extend(event.map(|event| (event, op)));
                continue;
            }
            feed.key = op.key();
            let (added, form) = match (op.f().as_str(), op.output()) {
                ("append", _) if op.returned_error() => {
                    (Err(Malformed), "be recorded as `fail` or `info` if it returned an error")
                }
                ("append", _) => (
                    feed.add_append(op),
                    r#"take {"event":N} with a new number N, and return {"position":P} with P > 0"#,
                ),
                ("poll", Some(result)) => (
                    feed.add_poll(op, result),
                    "take a position, and return [[position,event],...] with positions above 0",
                ),
                ("view", Some(result)) => {
                    (feed.add_view(op, result), "take a position, and return [position,sum]")
                }
                ("poll" | "view", None) => continue,
                _ => (Err(Malformed), "be `append`, `poll` or `view`"),
            };
            added.map_err(|_| {
                format!("the `{}` at index {} must {form}", op.f(), op.invoke.index)
            })?;
        }
        feed.sightings.sort_by_key(|seen| (seen.position, seen.event));
        for seen in feed.sightings.iter().filter(|seen| seen.is_polled) {
            if let Some(number) = feed.numbers.get(&seen.event) {
                let append = &mut feed.appends[*number];
                append.last_poll = append.last_poll.max(Some(seen.op.invoke.index));
            }
        }
        Ok(feed)
    }

    /// Returns the last position at which an acknowledged event was seen in a way that `counts`.
    pub(super) fn newest(&self, counts: impl Fn(&Sighting<'_>) -> bool) -> Option<i64> {
        let is_acknowledged = |event| self.append(event).is_some_and(|it| it.op.output().is_some());
        Some(self.sightings.iter().rfind(|it| counts(it) && is_acknowledged(it.event))?.position)
    }

    fn add_append(&mut self, op: OpView<'a>) -> Result<(), Malformed> {
        let event = number(op.input().get("event").ok_or(Malformed)?)?;
        let stream = op.input().get("stream").unwrap_or(&Value::Null);
        let expected = optional(op.input().get("expected"))?;
        let result = op.output().unwrap_or(&Value::Null);
        let is_new = self.numbers.insert(event, self.appends.len()).is_none();
        if !is_new || !result.is_null() && result.as_map().is_none() {
            return Err(Malformed);
        }
        let implied = op.output().and(expected).map(|expected| expected.saturating_add(1));
        let version = optional(result.get("version"))?.or(implied);
        self.appends.push(Append { op, event, stream, expected, version, last_poll: None });
        let Some(position) = optional(result.get("position"))? else { return Ok(()) };
        self.add_sighting(Sighting { op, is_polled: false, position, event, version })
    }

    fn add_poll(&mut self, op: OpView<'a>, result: &Value) -> Result<(), Malformed> {
        let after = optional(Some(op.input()))?.unwrap_or(0);
        let mut last = after;
        // Go writes an empty slice as `null`. Without a position, it may repeat the argument.
        let is_empty = result.is_null() && !op.input().is_null();
        for entry in result.as_list().or(is_empty.then_some(&[])).ok_or(Malformed)? {
            let Some([position, event, rest @ ..]) = entry.as_list() else { return Err(Malformed) };
            let (position, event) = (number(position)?, number(event)?);
            let version = optional(rest.first())?;
            self.add_sighting(Sighting { op, is_polled: true, position, event, version })?;
            last = last.max(position);
        }
        self.polls.push(Poll { op, after, last });
        Ok(())
    }

    fn add_view(&mut self, op: OpView<'a>, result: &Value) -> Result<(), Malformed> {
        let Some([position, sum]) = result.as_list() else { return Err(Malformed) };
        let token = optional(Some(op.input()))?.unwrap_or(0);
        self.views.push(View { op, position: number(position)?, token, sum: number(sum)? });
        Ok(())
    }

    fn add_sighting(&mut self, seen: Sighting<'a>) -> Result<(), Malformed> {
        (seen.position > 0).then(|| self.sightings.push(seen)).ok_or(Malformed)
    }

    /// Returns the append of an event, unless it failed.
    pub(super) fn append(&self, event: i64) -> Option<&Append<'a>> {
        self.numbers.get(&event).map(|number| &self.appends[*number])
    }

    /// Returns the entries of the feed in order: the sightings of one event at one position.
    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = &[Sighting<'a>]> {
        self.sightings.chunk_by(|a, b| (a.position, a.event) == (b.position, b.event))
    }

    /// Returns whether a poll without a position may have continued where an earlier one ended.
    pub(super) fn may_have_cursor(&self) -> bool {
        // A client that continues its first batch with a position meant the beginning by `null`.
        let (mut ends, mut continues) = (BTreeMap::new(), BTreeMap::new());
        for Poll { op, after, last } in &self.polls {
            if let Some(end) = ends.get(&op.process()) {
                continues.entry(op.process()).or_insert(after == end);
            } else if last > after && op.input().is_null() && !op.lacks_invocation() {
                ends.insert(op.process(), *last);
            }
        }
        let first = self.entries().next().unwrap_or_default();
        let lacks_first = |at| first.binary_search_by_key(&at, |it| it.op.position).is_err();
        let mut later = self.polls.iter().skip_while(|poll| poll.last == poll.after);
        let is_usual = continues.values().any(|it| *it);
        let is_bare = |op: OpView<'_>| {
            op.lacks_invocation()
                || op.input().is_null() && !*continues.get(&op.process()).unwrap_or(&is_usual)
        };
        self.polls.len() > 1 && later.any(|it| is_bare(it.op) && lacks_first(it.op.position))
    }

    /// Returns the lag of each of [`Feed::views`]: for how long the oldest event after its position
    /// had been acknowledged when the read began.
    pub fn lags(&self) -> Vec<Nanos> {
        // By descending position: the earliest acknowledgement from there on.
        let mut earliest: Vec<(i64, Nanos)> = Vec::new();
        for entry in self.entries().rev() {
            let op = self.append(entry[0].event).map(|append| append.op);
            let Some(end) = op.and_then(|op| op.output().and(op.complete)) else { continue };
            let later = earliest.last().map_or(end.time(), |(_, time)| *time);
            earliest.push((entry[0].position, later.min(end.time())));
        }
        let lag = |view: &View<'_>| {
            let missing = earliest.partition_point(|(position, _)| *position > view.position);
            let since = earliest[..missing].last().map_or(u64::MAX, |(_, time)| time.0);
            Nanos(view.op.invoke.time().0.saturating_sub(since))
        };
        self.views.iter().map(lag).collect()
    }
}
