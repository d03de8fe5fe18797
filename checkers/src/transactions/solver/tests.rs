//! Compares the solver and its proofs with all assignments of a few variables.

use super::*;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const VARIABLES: u32 = 8;

/// Clauses that the solver hears of only when it violates them.
impl Theory for Vec<Vec<Literal>> {
    fn propose(&mut self, solver: &mut Solver) -> Proposal {
        let all: Vec<Literal> = (1..=VARIABLES).map(|other| solver.before(0, other)).collect();
        let open = all.into_iter().find(|literal| solver.value(*literal).is_none());
        let is_false = |literal: &Literal| solver.value(*literal) == Some(false);
        let violated = (0..).zip(self.clone()).filter(|(_, clause)| clause.iter().all(is_false));
        let clauses: Vec<_> =
            violated.map(|(at, literals)| Clause { literals, proof: vec![at] }).collect();
        let last = if clauses.is_empty() { Proposal::Accept } else { Proposal::Require(clauses) };
        open.map_or(last, Proposal::Try)
    }

    fn retract(&mut self, _level: usize) {}
}

#[test]
fn the_clauses_of_a_proof_contradict_each_other() {
    let (mut rng, mut proofs) = (ChaCha8Rng::seed_from_u64(1), 0);
    for _ in 0..500 {
        let clause = |_| distinct((0..3).map(|_| rng.random_range(0..2 * VARIABLES)).collect());
        let mut clauses: Vec<_> = (0..40).map(clause).collect();
        let Solution::Impossible(proof) = Solver::default().solve(&mut clauses) else { continue };
        for values in 0..1 << VARIABLES {
            let is_false = |literal: &Literal| (values >> (literal / 2)) % 2 == literal % 2;
            let is_violated = |at: &u32| clauses[*at as usize].iter().all(is_false);
            assert!(proof.iter().any(is_violated), "{clauses:?}");
        }
        proofs += 1;
    }
    assert!((100..400).contains(&proofs), "{proofs}");
}
