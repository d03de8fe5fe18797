//! How soon a violation is known while a run goes on, after so many minutes at 5,000 operations a
//! second. The minutes pass twenty times faster than they would.
//!
//! `cargo bench -p quorate --bench watch`

#![expect(clippy::print_stdout, reason = "a bench prints")]

use quorate::checking::live_check::LiveCheck;
use quorate_checkers::history::{Event, EventType, Nanos, OpIndex, Process};
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::value::Value;
use std::thread::sleep;
use std::time::{Duration, Instant};

const PER_SECOND: u64 = 5_000;
const FASTER: u64 = 20;
/// As in the workload `register`: so many keys at a time, each for so many operations.
const KEYS: u64 = 10;
const PER_KEY: u64 = 200;

/// Asks for a write or a read of a key, and gets its answer.
fn ask(watch: &mut LiveCheck, key: u64, f: &str, value: u64) {
    for kind in [EventType::Invoke, EventType::Ok] {
        watch.push(&Event {
            index: OpIndex(0),
            time: Nanos(0),
            process: Process::Client(key),
            kind,
            f: f.into(),
            key: Some(Value::Int(key.cast_signed())),
            value: Value::Int(value.cast_signed()),
            error: None,
            node: None,
            extra: None,
        });
    }
}

fn main() {
    for minutes in [1, 10, 60] {
        let mut watch = LiveCheck::new(ModelKind::Register);
        let began = Instant::now();
        for operation in 0..minutes * 60 * PER_SECOND / 2 {
            let generation = operation / (KEYS * PER_KEY / 2);
            let key = generation * KEYS + operation % KEYS;
            ask(&mut watch, key, "write", operation);
            ask(&mut watch, key, "read", operation);
            if operation % 1_000 == 0 {
                let due =
                    Duration::from_secs_f64(2.0 * operation as f64 / (PER_SECOND * FASTER) as f64);
                sleep(due.saturating_sub(began.elapsed()));
            }
        }
        assert!(!watch.is_violated(), "nothing was wrong so far");
        let wrong = Instant::now();
        for (f, value) in [("write", 1), ("write", 2), ("read", 1)] {
            ask(&mut watch, u64::from(u32::MAX), f, value);
        }
        while !watch.is_violated() {
            sleep(Duration::from_millis(1));
        }
        println!("after {minutes:2} min a violation is known in {:?}", wrong.elapsed());
    }
}
