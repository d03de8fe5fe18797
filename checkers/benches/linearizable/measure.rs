//! Measures the cost of a run: user CPU time and peak memory.

use nix::sys::resource::{UsageWho, getrusage};
use peak_alloc::PeakAlloc;
use std::time::Duration;

/// Counts every allocated byte.
#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// The number of batches of runs. The cheapest counts, because other work on the machine only
/// adds time.
const BATCHES: u32 = 3;
/// The duration of a batch. Short runs are repeated to fill it, because the clock is coarse.
const BATCH: Duration = Duration::from_millis(200);

/// The cost of one run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cost {
    /// The user CPU time of all threads.
    pub(crate) cpu: Duration,
    /// The peak of allocated memory, without what was allocated before.
    pub(crate) bytes: usize,
    /// The memory still allocated at the end, which is the result.
    #[allow(dead_code, reason = "not every bench asks")]
    pub(crate) kept: usize,
}

/// Runs `work` repeatedly. Returns its result and the cost of one run.
pub(crate) fn measure<T>(work: impl Fn() -> T) -> (T, Cost) {
    let (result, first) = once(&work);
    if first.cpu > 10 * BATCH {
        return (result, first);
    }
    let batch = || {
        let (start, mut runs) = (user(), 0);
        while user().saturating_sub(start) < BATCH {
            std::hint::black_box(work());
            runs += 1;
        }
        user().saturating_sub(start) / runs
    };
    let cpu = (0..BATCHES).map(|_| batch()).min().unwrap_or(first.cpu);
    (result, Cost { cpu, ..first })
}

/// Runs `work` once.
pub(crate) fn once<T>(work: impl FnOnce() -> T) -> (T, Cost) {
    let before = ALLOCATOR.current_usage();
    ALLOCATOR.reset_peak_usage();
    let start = user();
    let result = work();
    let cpu = user().saturating_sub(start);
    let beyond = |bytes: usize| bytes.saturating_sub(before);
    let (bytes, kept) = (beyond(ALLOCATOR.peak_usage()), beyond(ALLOCATOR.current_usage()));
    (result, Cost { cpu, bytes, kept })
}

fn user() -> Duration {
    let used = getrusage(UsageWho::RUSAGE_SELF).expect("the system counts").user_time();
    Duration::new(used.tv_sec() as u64, used.tv_usec() as u32 * 1000)
}
