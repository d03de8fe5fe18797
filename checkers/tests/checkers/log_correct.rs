//! Checks that random histories of logs that work are never invalid.

use quorate_checkers::history::jsonl;
use quorate_checkers::invariants;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write;

const ROUNDS: u64 = 5_000;

/// A client of a log that works: the logs that it reads, with the position in each, and whether the
/// database chooses them.
#[derive(Clone, Default)]
struct Client {
    process: u64,
    positions: BTreeMap<usize, usize>,
    subscribed: bool,
    /// A value that it sends again, because it does not know whether it was stored.
    retries: Option<(usize, u32)>,
    open: Option<Request>,
}

/// An operation in progress: its name, its argument, and its sends.
#[derive(Clone)]
struct Request {
    f: &'static str,
    argument: serde_json::Value,
    sends: Vec<(usize, u32)>,
    polls: bool,
}

/// Two logs with gaps between their offsets, and the positions of the group of consumers.
#[derive(Default)]
struct Logs {
    entries: [Vec<(i64, u32)>; 2],
    group: [usize; 2],
    next: u32,
}

impl Logs {
    fn request(&mut self, client: &mut Client, groups: bool, rng: &mut ChaCha8Rng) -> Request {
        let keys: Vec<usize> = (0..2).filter(|_| rng.random_bool(0.7)).collect();
        let (mut sends, mut polls, mut steps) = (Vec::new(), false, Vec::new());
        let f = match rng.random_range(0..10) {
            0 if groups => "subscribe",
            0 | 1 => "assign",
            2..5 => "send",
            5 => "txn",
            _ => "poll",
        };
        if f == "subscribe" {
            return Request { f, argument: json!(["0", "1"]), sends, polls };
        }
        if f == "assign" {
            // Processes begin at the first message, or at a given one.
            let from = keys.iter().map(|key| {
                let offsets: Vec<i64> =
                    self.entries[*key].iter().map(|(offset, _)| *offset).collect();
                let from = rng.random_range(0..=offsets.len());
                let end = offsets.last().map_or(0, |last| last + 1);
                (key.to_string(), json!(offsets.get(from).copied().unwrap_or(end)))
            });
            return Request { f, argument: from.collect(), sends, polls };
        }
        if f != "poll" {
            for _ in 0..rng.random_range(1..=2) {
                self.next += 1;
                let new = (rng.random_range(0..2), self.next);
                let (key, value) = client.retries.take().unwrap_or(new);
                sends.push((key, value));
                steps.push(json!(["send", key, value]));
            }
        }
        if f != "send" {
            polls = true;
            steps.push(json!(["poll"]));
        }
        Request { f, argument: json!(steps), sends, polls }
    }

    /// Carries out an operation and returns its result.
    fn answer(
        &mut self,
        client: &mut Client,
        rng: &mut ChaCha8Rng,
        request: &Request,
    ) -> serde_json::Value {
        match request.f {
            "subscribe" => {
                (client.subscribed, client.positions) = (true, BTreeMap::new());
                return request.argument.clone();
            }
            "assign" => {
                client.subscribed = false;
                let from = request.argument.as_object().unwrap().iter().map(|(key, from)| {
                    let key: usize = key.parse().unwrap();
                    let before = |(offset, _): &&(i64, u32)| *offset < from.as_i64().unwrap();
                    (key, self.entries[key].iter().take_while(before).count())
                });
                client.positions = from.collect();
                return request.argument.clone();
            }
            _ => {}
        }
        let mut polled = serde_json::Map::new();
        let keys: Vec<usize> =
            if client.subscribed { vec![0, 1] } else { client.positions.keys().copied().collect() };
        for key in keys {
            if !request.polls {
                continue;
            }
            let log = &self.entries[key];
            let position = if client.subscribed {
                &mut self.group[key]
            } else {
                client.positions.get_mut(&key).unwrap()
            };
            let from = (*position).min(log.len());
            let to = log.len().min(from + rng.random_range(1..3));
            if to > from {
                polled.insert(key.to_string(), json!(log[from..to]));
                *position = to;
            }
        }
        let mut steps: Vec<serde_json::Value> = Vec::new();
        for (key, value) in &request.sends {
            let offset =
                self.entries[*key].last().map_or(0, |(last, _)| last + rng.random_range(1..3));
            self.entries[*key].push((offset, *value));
            steps.push(json!(["send", key, [offset, value]]));
        }
        steps.extend(request.polls.then(|| json!(["poll", polled])));
        json!(steps)
    }
}

/// Returns a history of clients that crash, retry, start late and read in groups. The logs work.
fn correct(rng: &mut ChaCha8Rng) -> String {
    let (mut logs, mut text) = (Logs::default(), String::new());
    let (groups, count) = (rng.random_bool(0.3), rng.random_range(1..=3));
    let mut clients: Vec<Client> =
        (0..count).map(|process| Client { process, ..Client::default() }).collect();
    for time in 0..rng.random_range(2..40) {
        let at = rng.random_range(0..clients.len());
        let client = &mut clients[at];
        let (process, request) = (client.process, client.open.take());
        let (kind, f, value) = if let Some(request) = request {
            let outcome = ["ok", "ok", "ok", "ok", "fail", "info"][rng.random_range(0..6)];
            let mut value = request.argument.clone();
            if outcome == "ok" || outcome == "info" && rng.random_bool(0.5) {
                let answer = logs.answer(client, rng, &request);
                value = if outcome == "ok" { answer } else { value };
            }
            let retries = request.sends.first().copied();
            client.retries = retries.filter(|_| outcome != "ok" && rng.random_bool(0.5));
            if outcome == "info" {
                let (process, retries) = (client.process + count, client.retries);
                *client = Client { process, retries, ..Client::default() };
            }
            (outcome, request.f, value)
        } else {
            let request = logs.request(client, groups, rng);
            client.open = Some(request.clone());
            ("invoke", request.f, request.argument)
        };
        let event = json!({"time": time, "process": process, "type": kind, "f": f, "value": value});
        writeln!(text, "{event}").unwrap();
    }
    text
}

#[test]
fn logs_that_work_are_never_invalid() {
    let rounds = crate::rounds(ROUNDS, 1_000_000);
    let mut valid = 0;
    for seed in 0..rounds {
        let text = correct(&mut ChaCha8Rng::seed_from_u64(seed));
        let report = invariants::log(&jsonl::read(text.as_bytes(), "random").unwrap());
        assert_ne!(report.valid, Valid::False, "seed {seed}: {:?}\n{text}", report.why);
        valid += u64::from(report.valid == Valid::True);
    }
    assert!(valid > rounds / 20, "only {valid} histories are valid");
}
