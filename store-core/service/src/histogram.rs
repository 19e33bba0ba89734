//! Histograms of durations, as the statistics of commands and reconcilers have them.

use std::time::Duration;

/// The upper bounds of the buckets in microseconds: from a commit in memory to the default timeout of a command.
const BOUNDS: [u64; 15] = [
    250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000,
];

pub(crate) fn empty() -> Vec<(Duration, u64)> {
    let bounds = BOUNDS.map(Duration::from_micros).into_iter();
    bounds
        .chain([Duration::MAX])
        .map(|bound| (bound, 0))
        .collect()
}

/// Counts a duration in buckets from [`empty`], and adds it to their sum.
pub(crate) fn add(buckets: &mut [(Duration, u64)], sum: &mut Duration, duration: Duration) {
    buckets[buckets.partition_point(|(bound, _)| *bound < duration)].1 += 1;
    *sum = sum.saturating_add(duration);
}
