//! Compares the checker of orders with a model of a shop that processes many orders at once.
//! Random runs of a correct shop are valid. If a fault is injected, the checker finds this fault
//! and nothing else.

use crate::orders_support::{InjectedFault, Shop};
use quorate_checkers::evidence::Saga;
use quorate_checkers::orders::{Options, check};
use quorate_checkers::verdict::{Anomaly, Valid};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// The number of runs without a fault, and the number for each fault.
const ROUNDS: u64 = 500;
const ROUNDS_EACH: u64 = 90;

fn story(seed: u64, plant: Option<InjectedFault>) -> Shop {
    Shop::draw(ChaCha8Rng::seed_from_u64(seed), plant)
}

#[test]
fn correct_runs_have_no_violations() {
    let (mut dirty, mut ends) = (0, [0; 3]);
    for seed in 0..crate::rounds(ROUNDS, 100_000) {
        let shop = story(seed, None);
        let report = check(&shop.history(), &Options::default());
        assert_eq!(report.valid, Valid::True, "seed {seed}: {:?}", report.anomalies);
        let reads = report.details["isolation"]["dirty_reads"].as_u64().unwrap();
        assert_eq!(reads, shop.dirty_reads() as u64, "seed {seed}");
        dirty += reads;
        for order in &shop.orders {
            let names = ["confirmed", "cancelled", "refused"];
            let end = names.iter().position(|name| *name == order.stage);
            if let Some(end) = end {
                ends[end] += 1;
            }
        }
    }
    assert!(dirty > ROUNDS, "only {dirty} dirty reads: the stories are too tame");
    assert!(ends.iter().all(|count| *count > ROUNDS), "{ends:?}: the stories are too tame");
}

#[test]
fn each_injected_fault_is_found_and_nothing_else() {
    for plant in InjectedFault::ALL {
        let mut planted = 0;
        for seed in 0..crate::rounds(ROUNDS_EACH, 10_000) {
            let shop = story(seed, Some(plant));
            let Some(place) = &shop.injected else { continue };
            planted += 1;
            let report = check(&shop.history(), &Options::default());
            assert_eq!(report.valid, Valid::False, "seed {seed}, {plant:?}");
            let kinds: Vec<&str> =
                report.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
            assert!(kinds.contains(&plant.kind()), "seed {seed}, {plant:?}: {kinds:?}");
            for anomaly in &report.anomalies {
                assert!(is_about(anomaly, place, &shop), "seed {seed}, {plant:?}: {anomaly:?}");
                assert!(!anomaly.ops.is_empty() || plant == InjectedFault::Orphan, "{anomaly:?}");
            }
        }
        assert!(planted > ROUNDS_EACH / 4, "{plant:?} was planted {planted} times");
    }
}

/// Checks whether an anomaly is about the injected fault: it shows the events of the affected
/// order, or it mentions the affected account or an account of the order.
fn is_about(anomaly: &Anomaly, place: &str, shop: &Shop) -> bool {
    let accounts = shop.accounts_of(place);
    let in_words = |name: &str| anomaly.explanation.split(' ').any(|word| word == name);
    match &anomaly.evidence.order {
        Some(Saga { order, events: story }) => {
            let account = accounts.iter().any(|name| in_words(name)) && place != order;
            (order == place && !story.is_empty()) || account
        }
        None => accounts.iter().any(|name| in_words(name)),
    }
}

#[test]
fn dirty_reads_are_violations_only_if_isolation_is_claimed() {
    let claims = Options { isolated: true };
    for seed in 0..ROUNDS_EACH {
        let shop = story(seed, None);
        let report = check(&shop.history(), &claims);
        let expected = if shop.dirty_reads() == 0 { Valid::True } else { Valid::False };
        assert_eq!(report.valid, expected, "seed {seed}");
        let kinds = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
        assert!(kinds.into_iter().all(|kind| kind == "dirty-read"), "seed {seed}");
    }
}

#[test]
fn missing_final_reads_make_the_verdict_unknown() {
    let shop = story(1, None);
    let report = check(&shop.without("book"), &Options::default());
    assert_eq!(report.valid, Valid::Unknown);
    let report = check(&shop.without("audit"), &Options::default());
    assert_eq!(report.valid, Valid::Unknown);
}
