//! Encodes the events of every order for the scripts, which draw the selected order as a sequence
//! diagram.
//!
//! A diagram has a line for each service. It shows, in order of time, the requests of clients and
//! the responses, the actions of each service, and the messages about the order.
//!
//! The events come from the checker ([`quorate_checkers::orders::sagas`]); the messages are added
//! here. Both are stored as columns like the operations (`columns`): `orders` has a row for each
//! order, and `story` a row for each event, order by order. Texts are numbered from 1 and stored
//! only once. In a text, [`SELF`] replaces the name of the order.

use super::columns::{Table, packed, push_row, zigzag};
use super::inactivity::{self, Gap};
use super::{Sources, embed, text};
use crate::run::messages::{Fate, Message};
use maud::{Html, html};
use quorate_checkers::history::History;
use quorate_checkers::orders::{self, events::EventKind, events::OrderEvent, events::Saga};
use quorate_checkers::value::Value;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of orders without an anomaly. They are spread evenly over the run.
const ORDERS_MAX: usize = 10_000;
/// The maximum number of rows for an order, and how many of them may be messages.
const ROWS_MAX: usize = 160;
const MESSAGES_MAX: usize = 90;
/// The maximum number of messages for all orders: first those about orders with an anomaly, then
/// lost or repeated ones, then all others.
const MESSAGES_TOTAL_MAX: usize = 4_000;
/// How long before the first event of an order and after the last one its messages may be sent,
/// in nanoseconds.
const MARGIN: u64 = 50_000_000;
/// A microsecond in nanoseconds.
const MICRO: u64 = 1_000;
/// The maximum length of a text in characters.
const WORDS_MAX: usize = 200;
/// The placeholder for the name of the order that a text is about.
const SELF: &str = "\u{1}";
/// The kind of message that copies the saga log to the replica, which only repeats the log.
const COPIES: &str = "log";

/// The columns, with the names that the scripts use. Times are in microseconds.
const ORDER_COLUMNS: [&str; 10] = [
    "id",
    "customer",
    "item",
    "quantity",
    "amount",
    "address",
    "end",
    "compensated",
    "rows",
    "left",
];
const ROW_COLUMNS: [&str; 7] = ["at", "from", "to", "look", "words", "event", "took"];

/// The bits of the column `look`.
mod look {
    /// An arrow from one line to another. If the message was lost, it ends before the other line.
    pub(super) const ARROW: u64 = 0;
    pub(super) const LOST: u64 = 1;
    /// An action, which covers the lines from `from` to `to`.
    pub(super) const ACTION: u64 = 2;
    /// The message arrived twice.
    pub(super) const TWICE: u64 = 4;
}

/// The lines of the diagrams, from left to right.
struct Lifelines {
    names: Vec<String>,
    of_node: BTreeMap<String, usize>,
    /// The first and the last line of the orders service.
    orders: (usize, usize),
}

/// An event of an order.
struct Row {
    at: u64,
    from: usize,
    to: usize,
    look: u64,
    words: String,
    event: Option<u32>,
    took: Option<u64>,
}

/// The orders of a run, in the order in which they began.
pub(super) struct Sagas<'a> {
    shown: Vec<Saga<'a>>,
    numbers: BTreeMap<&'a str, usize>,
    /// The number of other orders, which are not in the page.
    pub(super) omitted: usize,
}

impl<'a> Sagas<'a> {
    /// Returns the orders of a history, or `None` if it contains none.
    pub(super) fn of(sources: &Sources<'a>) -> Option<Sagas<'a>> {
        if !orders::fits(sources.history) {
            return None;
        }
        let mut sagas = orders::sagas(sources.history).ok()?;
        sagas.retain(|saga| !saga.events.is_empty());
        sagas.sort_by_key(|saga| saga.events.first().map(|line| line.at));
        let anomalies = sources.verdict.anomalies.iter();
        let named = anomalies.filter_map(|it| Some(it.evidence.order.as_ref()?.order.as_str()));
        let (named, all): (BTreeSet<&str>, _) = (named.collect(), sagas.len());
        let mut turns = (0..all.div_ceil(ORDERS_MAX)).cycle();
        sagas.retain(|saga| turns.next() == Some(0) || named.contains(saga.id));
        let numbers = sagas.iter().enumerate().map(|(at, saga)| (saga.id, at)).collect();
        Some(Sagas { omitted: all - sagas.len(), shown: sagas, numbers })
    }

    /// Returns the number of an order.
    pub(super) fn number(&self, id: &str) -> Option<usize> {
        self.numbers.get(id).copied()
    }

    /// Returns the ways in which orders ended, without duplicates.
    pub(super) fn ends(&self) -> BTreeSet<&'static str> {
        self.shown.iter().map(|saga| saga.end).collect()
    }

    /// Renders the data blocks.
    pub(super) fn data(&self, sources: &Sources<'_>) -> Html {
        let lines = Lifelines::of(&self.shown);
        let about = |(at, anomaly): (usize, &quorate_checkers::verdict::Anomaly)| {
            Some((at + 1, self.number(&anomaly.evidence.order.as_ref()?.order)?))
        };
        // The anomalies about orders: the number of the anomaly, and that of the order.
        let findings: Vec<(usize, usize)> =
            sources.verdict.anomalies.iter().enumerate().filter_map(about).collect();
        let named = findings.iter().map(|(_, number)| *number).collect();
        let mut messages = choose_messages(&self.messages(sources), &named);
        let mut encoder = Encoder::default();
        for (at, saga) in self.shown.iter().enumerate() {
            let (kept, left) = messages.remove(&at).unwrap_or_default();
            encoder.push(saga, &lines.rows(saga, &kept), left);
        }
        // What the scripts need in addition to the columns.
        let data = json!({
            "orders": { "count": self.shown.len(), "columns": ORDER_COLUMNS },
            "story": { "count": encoder.count, "columns": ROW_COLUMNS },
            "lines": lines.names,
            "gaps": lines.gaps(sources),
            "findings": findings,
        });
        html! {
            (embed::json("sagas", &data))
            (embed::bytes("orders-columns", &packed(&encoder.orders, &[])))
            (embed::bytes("story-columns", &packed(&encoder.rows, &encoder.texts.texts)))
        }
    }

    /// Returns the messages about each order, by the number of the order.
    fn messages<'m>(&self, sources: &Sources<'m>) -> BTreeMap<usize, Vec<&'m Message>> {
        let mut about: BTreeMap<usize, Vec<&Message>> = BTreeMap::new();
        for message in sources.messages {
            let named: BTreeSet<usize> =
                words(&message.text).filter_map(|word| self.number(word)).collect();
            for number in named {
                about.entry(number).or_default().push(message);
            }
        }
        about
    }
}

/// Chooses the messages to keep for each order, and counts those that are omitted.
fn choose_messages<'m>(
    about: &BTreeMap<usize, Vec<&'m Message>>,
    named: &BTreeSet<usize>,
) -> BTreeMap<usize, (Vec<&'m Message>, usize)> {
    let mut chosen: BTreeMap<usize, (Vec<&Message>, usize)> = BTreeMap::new();
    let same = |a: &Message, b: &Message| {
        (&a.from, &a.to, &a.kind, &a.text) == (&b.from, &b.to, &b.kind, &b.text)
    };
    let mut ranked = Vec::new();
    for (number, all) in about {
        let (all, rest) = all.split_at(all.len().min(MESSAGES_MAX));
        chosen.entry(*number).or_default().1 = rest.len();
        for message in all {
            let again = || all.iter().filter(|other| same(message, other)).count() > 1;
            let is_informative =
                message.fate != Fate::Delivered || message.again.is_some() || again();
            let rank = if named.contains(number) { 0 } else { u8::from(!is_informative) + 1 };
            ranked.push((rank, *number, *message));
        }
    }
    ranked.sort_by_key(|(rank, ..)| *rank);
    for (at, (_, number, message)) in ranked.into_iter().enumerate() {
        let (kept, left) = chosen.entry(number).or_default();
        if at < MESSAGES_TOTAL_MAX { kept.push(message) } else { *left += 1 }
    }
    chosen
}

/// Splits a text into words, some of which may be names of orders.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !is_of_word(c)).filter(|word| !word.is_empty())
}

fn is_of_word(c: char) -> bool {
    c.is_alphanumeric() || "-_".contains(c)
}

/// Returns the names of a history's orders, or none if it is not about orders.
pub(super) fn ids(history: &History) -> BTreeSet<&str> {
    if !orders::fits(history) {
        return BTreeSet::new();
    }
    let placed = history.ops().filter(|op| op.f().as_str() == "place");
    placed.filter_map(|op| op.key()?.as_str()).collect()
}

/// Ranks how much a message matters for orders: 0 for a lost message that names an order, 1 for
/// others that name one, and 2 for the rest. `ids` are the names of the orders.
pub(super) fn rank(message: &Message, ids: &BTreeSet<&str>) -> u8 {
    let names_an_order = || words(&message.text).any(|word| ids.contains(word));
    if ids.is_empty() || message.kind == COPIES || !names_an_order() {
        return 2;
    }
    u8::from(message.fate == Fate::Delivered)
}

impl Lifelines {
    /// Returns the lines for the clients, the nodes that received their requests, and the other
    /// services.
    fn of(sagas: &[Saga<'_>]) -> Lifelines {
        let all = || sagas.iter().flat_map(|saga| &saga.events);
        let calls = all().filter(|line| line.how != EventKind::Step);
        let orchestrator: BTreeSet<&str> = calls.filter_map(|line| line.node.as_deref()).collect();
        let mut names = vec!["clients".to_owned()];
        let mut of_node = BTreeMap::new();
        for node in orchestrator {
            of_node.insert(node.to_owned(), names.len());
            names.push(format!("{} orders", text::label(node)));
        }
        if of_node.is_empty() {
            names.push("orders".to_owned());
        }
        let orders = (1, names.len() - 1);
        let steps = all().filter(|line| line.how == EventKind::Step && line.who != "orders");
        let others: BTreeSet<_> = steps.map(|it| (it.node.as_deref(), it.who.as_str())).collect();
        for (node, who) in others {
            let node = node.unwrap_or_default();
            let key = if node.is_empty() { who } else { node };
            if !of_node.contains_key(key) {
                of_node.insert(key.to_owned(), names.len());
                names.push(text::label(format!("{node} {who}").trim_start()));
            }
        }
        Lifelines { names, of_node, orders }
    }

    /// Returns the events of an order in order of time.
    fn rows(&self, saga: &Saga<'_>, messages: &[&Message]) -> Vec<Row> {
        let mut rows: Vec<Row> = saga.events.iter().map(|line| self.row_of(line)).collect();
        let times = || saga.events.iter().map(|line| u64::try_from(line.at).unwrap_or(0));
        let first = times().min().unwrap_or(0).saturating_sub(MARGIN);
        let last = times().max().unwrap_or(0).saturating_add(MARGIN);
        let about = messages.iter().filter(|message| (first..=last).contains(&message.sent));
        rows.extend(about.filter_map(|message| self.sent(message)));
        rows.sort_by_key(|row| row.at);
        rows.truncate(ROWS_MAX);
        for row in &mut rows {
            row.words = text::cut(&replace_own_id(&row.words, saga.id), WORDS_MAX);
        }
        rows
    }

    /// Converts an event from the checker to a row.
    fn row_of(&self, line: &OrderEvent) -> Row {
        let node = line.node.as_deref().unwrap_or_default();
        let service = self.of_node.get(node).or_else(|| self.of_node.get(&line.who)).copied();
        let orchestrator = service.unwrap_or(self.orders.0);
        let (from, to, look) = match line.how {
            EventKind::Request => (0, orchestrator, look::ARROW),
            EventKind::Response => (orchestrator, 0, look::ARROW),
            EventKind::Step => {
                let (first, last) = service.map_or(self.orders, |line| (line, line));
                (first, last, look::ACTION)
            }
        };
        let client = line.how != EventKind::Step;
        let words = if client { format!("{}: {}", line.who, line.what) } else { line.what.clone() };
        let at = u64::try_from(line.at).unwrap_or_default();
        Row { at, from, to, look, words, event: line.event, took: None }
    }

    /// Converts a message to a row. Returns `None` if its sender or receiver has no line.
    fn sent(&self, message: &Message) -> Option<Row> {
        let from = *self.of_node.get(&message.from)?;
        let to = *self.of_node.get(&message.to)?;
        let arrived = message.fate == Fate::Delivered;
        let fate = if arrived { String::new() } else { format!(" ({})", message.fate.describe()) };
        let look = if arrived { look::ARROW } else { look::LOST };
        let description =
            format!("{}: {}", message.kind.replace('-', " "), about_order(&message.text));
        let twice = if message.again.is_some() { look::TWICE } else { 0 };
        let (at, words) = (message.sent, format!("{}{fate}", description.trim_end_matches(": ")));
        let took = message.ended.filter(|_| arrived).map(|ended| ended.saturating_sub(at));
        Some(Row { at, from, to, look: look | twice, words, event: None, took })
    }

    /// Returns when the nodes with a line were down or paused.
    fn gaps(&self, sources: &Sources<'_>) -> Vec<Json> {
        let mut gaps = Vec::new();
        for (node, absences) in inactivity::of(sources.history) {
            let Some(line) = self.of_node.get(&node).copied() else { continue };
            for Gap { what, begin, end } in absences {
                let still = what.stays_alive;
                gaps.push(json!({ "line": line, "begin": begin, "end": end, "still": still }));
            }
        }
        gaps
    }
}

/// Returns the parts of a message that matter for its order: `step reserve, outcome done` becomes
/// `reserve, done`. The arrow and the page show the rest.
fn about_order(text: &str) -> String {
    let mut depth = 0;
    let outside = |c: &char| {
        depth += i32::from(*c == '(');
        let is_outside = depth == 0;
        depth -= i32::from(*c == ')');
        is_outside
    };
    let fields: String = text.chars().filter(outside).collect();
    let value = |field: &str| {
        let (name, value) = field.trim().split_once(' ')?;
        let is_known = ["order", "token", "tag"].contains(&name);
        (!is_known && value != "none").then(|| value.trim().to_owned())
    };
    fields.split(", ").filter_map(value).collect::<Vec<_>>().join(", ")
}

/// Replaces the order's name with [`SELF`] where it is a whole word.
fn replace_own_id(text: &str, id: &str) -> String {
    let parts = text.split_inclusive(|c| !is_of_word(c)).flat_map(|part| {
        let (word, gap) = part.split_at(part.trim_end_matches(|c| !is_of_word(c)).len());
        [if word == id && !id.is_empty() { SELF } else { word }, gap]
    });
    parts.collect()
}

#[derive(Default)]
struct Encoder {
    orders: [Vec<u8>; ORDER_COLUMNS.len()],
    rows: [Vec<u8>; ROW_COLUMNS.len()],
    texts: Table,
    /// The number of rows so far, and the time of the last one.
    count: usize,
    last: u64,
}

impl Encoder {
    fn push(&mut self, saga: &Saga<'_>, rows: &[Row], left: usize) {
        let field = |name: &str| saga.details.and_then(|details| details.get(name));
        let number = |name| zigzag(field(name).and_then(Value::as_int).unwrap_or(0));
        let named = |name| field(name).map(super::text::plain);
        let columns = [
            self.text(saga.id),
            named("customer").map_or(0, |text| self.text(&text)),
            named("item").map_or(0, |text| self.text(&text)),
            number("quantity"),
            number("amount"),
            named("address").map_or(0, |text| self.text(&text)),
            self.text(saga.end),
            u64::from(saga.compensated),
            rows.len() as u64,
            left as u64,
        ];
        push_row(&mut self.orders, columns);
        for row in rows {
            let at = row.at / MICRO;
            let columns = [
                zigzag(at as i64 - self.last as i64),
                row.from as u64,
                row.to as u64,
                row.look,
                self.text(&row.words),
                row.event.map_or(0, |event| 1 + u64::from(event)),
                row.took.map_or(0, |took| 1 + took / MICRO),
            ];
            push_row(&mut self.rows, columns);
            self.last = at;
        }
        self.count += rows.len();
    }

    fn text(&mut self, text: &str) -> u64 {
        1 + self.texts.number(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_an_order_is_replaced_only_as_a_whole_word() {
        let replaced = |text| replace_own_id(text, "o1").replace(SELF, "*");
        assert_eq!(replaced("o1"), "*");
        assert_eq!(replaced("place o1: o1 is here"), "place *: * is here");
        assert_eq!(replaced("o17, zo1, {id:o1}"), "o17, zo1, {id:*}");
        assert_eq!(replaced("o1o1 o1-o1 o1"), "o1o1 o1-o1 *");
        assert_eq!(replace_own_id("nothing", ""), "nothing");
    }

    #[test]
    fn only_the_news_of_a_message_are_shown() {
        let text = "token 1, step reserve, order (id o1, lines (a, b)), outcome done";
        assert_eq!(about_order(text), "reserve, done");
        assert_eq!(about_order("tag (boot 1, request 5), request place (id o1, cust"), "place");
        assert_eq!(about_order(""), "");
    }
}
