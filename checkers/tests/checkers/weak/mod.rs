//! Tests the checkers of sets, counters, convergence, session guarantees and invariants, with
//! fixed cases and by comparison with naive checkers on small random histories.

mod applications;
mod cases;
mod deliveries;
mod invariants;
mod notation;
mod oracles;
mod overlap;
mod sagas;
mod session_oracle;
