//! Tests guessing the type of object from the operations: whatever the type was, the verdict must
//! not be wrong.

use crate::linearizable_support::objects::{Visitor, visit};
use crate::linearizable_support::{RecordedCall, oracle, record, rng, rounds, show};
use quorate_checkers::linearizable::{Call, ModelKind, Options, check_each, guess};
use quorate_checkers::model::Model;
use quorate_checkers::verdict::Valid;

/// The numbers of decided and undecided verdicts.
#[derive(Default)]
struct Compare {
    seed: u64,
    given: u32,
    open: u32,
}

impl Visitor for Compare {
    fn visit<M: Model>(
        &mut self,
        kind: ModelKind,
        model: &M,
        calls: &[Call<M::Input, M::Output>],
        show_call: impl Fn(&M::Input, Option<&M::Output>) -> RecordedCall,
    ) {
        if calls.is_empty() {
            return;
        }
        let history = record(calls, |_| None, show_call);
        let kinds = guess(&history);
        // Where others than the holder release a lock, it is taken for a mutex, which allows this.
        if kind == ModelKind::OwnedLock && !kinds.contains(&kind) {
            return;
        }
        let report = check_each(&history, &kinds, &Options { threads: 1, ..Options::default() });
        let expected = if oracle(model, calls) { Valid::True } else { Valid::False };
        if report.valid == Valid::Unknown {
            self.open += 1;
            assert!(kinds.len() > 1, "seed {}, {kind}: {:?}{}", self.seed, report.why, show(calls));
        } else {
            self.given += 1;
            let why = &report.why;
            let message =
                || format!("seed {}, {kind} as {kinds:?}: {why:?}{}", self.seed, show(calls));
            assert_eq!(report.valid, expected, "{}", message());
        }
    }
}

#[test]
fn guessing_the_object_never_causes_a_wrong_verdict() {
    // The operations of a queue without an order have the names of those of a queue, so it has to
    // be named: it is never guessed.
    let guessed = |kind: &ModelKind| *kind != ModelKind::UnorderedQueue;
    for kind in ModelKind::ALL.into_iter().filter(guessed) {
        let mut compare = Compare::default();
        for seed in 0..rounds(4_000) {
            compare.seed = seed;
            visit(kind, &mut rng(seed), &mut compare);
        }
        // Most runs of a lock fit both types of lock, so more verdicts are undecided.
        let locks = matches!(kind, ModelKind::Mutex | ModelKind::OwnedLock);
        let most = compare.given / if locks { 1 } else { 5 };
        assert!(compare.open < most, "{kind}: {} are open", compare.open);
    }
}
