//! Tests the delay line in virtual time.

use super::*;
use crate::plan::nemesis::Distribution;
use quorate_targets::seed::Seed;

const MS: u64 = 1_000_000;
const BYTES_MAX: usize = 16 << 20;

fn line() -> DelayLine {
    DelayLine::new(Seed(1).stream("test"), BYTES_MAX)
}

/// Returns a frame that contains a number. It has 100 bytes.
fn frame(number: u16) -> Bytes {
    let mut frame = vec![0, 0, 0, 96];
    frame.extend(number.to_be_bytes());
    frame.resize(100, 0);
    frame.into()
}

fn number(frame: &Bytes) -> u16 {
    u16::from_be_bytes([frame[4], frame[5]])
}

/// Admits numbered frames, one per millisecond. Returns when each was delivered, in milliseconds.
fn run(shaping: &Packet, count: u16) -> Vec<(u64, u16)> {
    let mut line = line();
    let mut out = Vec::new();
    for at_ms in 0..u64::from(count) + 1000 {
        let now = Nanos(at_ms * MS);
        if at_ms < u64::from(count) {
            let _ = line.admit(&frame(at_ms as u16), now, shaping);
        }
        while let Some(waiting) = line.pop_due(now) {
            out.push((at_ms, number(&waiting.frame)));
        }
    }
    assert!(line.is_empty());
    out
}

fn uniform(delay_ms: u64, jitter_ms: u64) -> Packet {
    Packet { delay_ms, jitter_ms, distribution: Distribution::Uniform, ..Packet::default() }
}

fn numbers(out: &[(u64, u16)]) -> Vec<u16> {
    out.iter().map(|(_, number)| *number).collect()
}

#[test]
fn delays_keep_the_order_and_their_distribution() {
    let out = run(&uniform(55, 5), 500);
    assert_eq!(numbers(&out), (0..500).collect::<Vec<_>>());
    let waits: Vec<u64> = out.iter().map(|(at, number)| at - u64::from(*number)).collect();
    assert!(waits.iter().all(|wait| (50..=61).contains(wait)), "{waits:?}");
    assert!(waits.iter().any(|wait| *wait >= 58), "jitter is drawn");

    let out = run(&Packet { delay_ms: 50, jitter_ms: 10, ..Packet::default() }, 2000);
    assert_eq!(numbers(&out), (0..2000).collect::<Vec<_>>());
    // A late frame delays those after it, so few are early.
    let waits: Vec<u64> = out.iter().map(|(at, number)| at - u64::from(*number)).collect();
    let late = waits.iter().filter(|wait| **wait > 70).count();
    assert!((100..1000).contains(&late), "some wait for two deviations: {late}");
    assert!(waits.iter().all(|wait| *wait < 110), "none for six: {waits:?}");
}

#[test]
fn correlated_delays_repeat() {
    let repeats = |delay_correlation_percent| {
        let shaping = Packet { delay_correlation_percent, ..uniform(500, 500) };
        let mut line = line();
        // The frames are so far apart that none waits for the previous one.
        let waits = (0..2000).map(|at| at * 2_000 * MS).map(|now| {
            line.admit(&frame(0), Nanos(now), &shaping).unwrap();
            let due = line.next_due().unwrap();
            line.pop_due(due);
            due.0 - now
        });
        waits.collect::<Vec<u64>>().windows(2).filter(|pair| pair[0] == pair[1]).count()
    };
    assert_eq!(repeats(0), 0);
    assert!((420..580).contains(&repeats(25)), "{}", repeats(25));
}

#[test]
fn corrupted_frames_differ_in_one_bit_of_their_bodies() {
    let shaping = Packet { corrupt_percent: 20, ..Packet::default() };
    let mut line = line();
    let mut damaged = 0;
    for at in 0..2000 {
        let sent = frame(at);
        line.admit(&sent, Nanos(0), &shaping).unwrap();
        let waiting = line.pop_due(Nanos(u64::MAX)).unwrap();
        let bits = sent.iter().zip(&waiting.frame).map(|(a, b)| (a ^ b).count_ones());
        assert_eq!(bits.sum::<u32>(), u32::from(waiting.corrupted));
        assert_eq!(sent[..HEAD], waiting.frame[..HEAD], "its length is left alone");
        damaged += u32::from(waiting.corrupted);
    }
    assert!((330..470).contains(&damaged), "{damaged}");
    let always = Packet { corrupt_percent: 100, ..Packet::default() };
    line.admit(&Bytes::from_static(&[0; HEAD]), Nanos(0), &always).unwrap();
    assert!(!line.pop_due(Nanos(u64::MAX)).unwrap().corrupted, "an empty frame has no bits");
}

#[test]
fn loss_duplication_and_reordering_occur_at_their_rates() {
    let lossy = run(&Packet { loss_percent: 20, ..Packet::default() }, 2000);
    assert!((1520..1680).contains(&lossy.len()), "{}", lossy.len());

    let twice = run(&Packet { duplicate_percent: 20, ..Packet::default() }, 2000);
    assert!((2320..2480).contains(&twice.len()), "{}", twice.len());
    let mut each = numbers(&twice);
    each.dedup();
    assert_eq!(each.len(), 2000, "none is lost, copies follow at once");

    let mut mixed = numbers(&run(&Packet { reorder_percent: 20, ..Packet::default() }, 2000));
    let overtaken = mixed.windows(2).filter(|pair| pair[0] > pair[1]).count();
    assert!((200..450).contains(&overtaken), "{overtaken}");
    mixed.sort_unstable();
    assert_eq!(mixed, (0..2000).collect::<Vec<_>>(), "none is lost or doubled");
}

#[test]
fn a_throttled_link_sends_at_its_rate() {
    let out = run(&Packet { rate_kbit: 400, ..Packet::default() }, 100);
    assert_eq!(out[99], (200, 99), "10,000 bytes at 50 bytes a millisecond");
}

#[test]
fn delayed_frames_are_released_in_order_and_memory_is_bounded() {
    let slow = Packet { delay_ms: 1000, ..Packet::default() };
    let mut line = line();
    for number in 0..10 {
        line.admit(&frame(number), Nanos(u64::from(number)), &slow).unwrap();
    }
    assert_eq!(line.next_due(), Some(Nanos(1000 * MS)));
    assert!(line.pop_due(Nanos(77)).is_none());
    line.release(Nanos(77));
    assert_eq!(line.next_due(), Some(Nanos(77)));
    let out: Vec<_> = std::iter::from_fn(|| line.pop_due(Nanos(77))).map(|w| w.arrived.0).collect();
    assert_eq!(out, (0..10).collect::<Vec<_>>());

    let huge = Bytes::from(vec![0; BYTES_MAX / 2 + 1]);
    assert_eq!(line.admit(&huge, Nanos(0), &slow), Ok(()));
    assert_eq!(line.admit(&huge, Nanos(0), &slow), Err(Fate::Overflow));
    assert_eq!(line.drain().count(), 1);
    assert_eq!(line.admit(&huge, Nanos(0), &slow), Ok(()), "what was drained no longer counts");
}

#[test]
fn the_random_stream_determines_the_disturbances() {
    let shaping = Packet {
        loss_percent: 50,
        reorder_percent: 50,
        duplicate_percent: 10,
        ..Packet::default()
    };
    assert_eq!(run(&shaping, 200), run(&shaping, 200));
}
