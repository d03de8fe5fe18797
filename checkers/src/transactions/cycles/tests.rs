//! Compares the search with all simple cycles of small random graphs.

use super::shape::classify;
use super::*;
use DependencyKind::{Process, Realtime};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Returns the kinds of all simple cycles, found by brute force. Two edges with different reasons
/// between the same transactions make different cycles.
fn all_kinds(pairs: &[(u32, u32, DependencyKind)], count: u32) -> KindSet {
    fn extend(
        pairs: &[(u32, u32, DependencyKind)],
        first: u32,
        path: &mut Vec<(u32, DependencyKind)>,
        at: u32,
        kinds: &mut KindSet,
    ) {
        for (from, to, why) in pairs.iter().filter(|pair| pair.0 == at) {
            if *to == first {
                let whys: Vec<DependencyKind> =
                    path.iter().map(|step| step.1).chain([*why]).collect();
                let mixed = whys.contains(&Process) && whys.contains(&Realtime);
                if !mixed {
                    *kinds = kinds.with(classify(std::slice::from_ref(&whys)));
                }
            } else if *to > first && path.iter().all(|step| step.0 != *to) {
                path.push((*to, *why));
                extend(pairs, first, path, *to, kinds);
                path.pop();
            }
            assert_eq!(*from, at);
        }
    }
    let mut kinds = KindSet::EMPTY;
    for first in 0..count {
        extend(pairs, first, &mut Vec::new(), first, &mut kinds);
    }
    kinds
}

#[test]
fn agrees_with_exhaustive_search() {
    let mut rng = ChaCha8Rng::seed_from_u64(3);
    let mut seen = KindSet::EMPTY;
    for _ in 0..4000 {
        let count = rng.random_range(2..7_u32);
        // The transactions begin one after the other in real time; some overlap the next one.
        let begin: Vec<u32> = (0..count).map(|at| 10 * at).collect();
        let end: Vec<u32> = begin.iter().map(|at| at + rng.random_range(5..25)).collect();
        let intervals = Intervals { begin, end };
        let predicates = rng.random::<bool>();
        let mut pairs: Vec<(u32, u32, DependencyKind)> = (0..rng.random_range(1..9))
            .map(|_| {
                let whys = [Ww, Wr, Rw, Rw, Wrp, Rwp];
                let why = whys[rng.random_range(0..if predicates { 6 } else { 4 })];
                (rng.random_range(0..count), rng.random_range(0..count), why)
            })
            .filter(|(from, to, _)| from != to)
            .collect();
        let edges: Vec<(u32, Arc)> =
            pairs.iter().map(|(from, to, why)| (*from, Arc::new(*to, *why))).collect();
        let timed = rng.random::<bool>();
        let levels = if timed { vec![Level::Plain, Level::Realtime] } else { vec![Level::Plain] };
        if timed {
            for a in 0..count {
                for b in (0..count).filter(|b| intervals.precedes(a, *b)) {
                    pairs.push((a, b, Realtime));
                }
            }
        }
        let graph = Graph::new(count as usize, &edges);
        let found = search(&graph, &intervals, &levels, u64::MAX, &Stop::when(&|| false));
        let all = all_kinds(&pairs, count);
        let ours: KindSet = found.cycles.iter().map(|cycle| cycle.kind).collect();
        assert_eq!(ours.and(all), ours, "{pairs:?}: found what is not there");
        let closed =
            |kinds: KindSet| kinds.iter().flat_map(|it| it.implies().iter()).collect::<KindSet>();
        assert_eq!(closed(all), closed(ours), "{pairs:?}: {all:?} {ours:?}");
        for cycle in &found.cycles {
            for (at, why) in cycle.dependencies.iter().enumerate() {
                let next = cycle.txns[(at + 1) % cycle.txns.len()];
                assert!(pairs.contains(&(cycle.txns[at], next, *why)), "{cycle:?} in {pairs:?}");
            }
        }
        seen = seen.or(ours);
    }
    // Nearly all kinds at both levels must occur. One or two cannot: in such short histories,
    // cycles with nonadjacent read-write edges always come with a cycle that has a single one.
    assert!(seen.iter().count() >= 13, "only {seen:?}");
}
