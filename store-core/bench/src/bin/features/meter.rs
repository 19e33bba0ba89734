//! Clocks, the resident memory, and pseudo-random numbers.

use std::hint::black_box;
use std::ops::AddAssign;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// What a piece of work has cost, in microseconds. `cpu` counts all threads of the process, in the kernel too.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) wall: f64,
    pub(crate) cpu: f64,
    /// The growth of the resident memory in bytes, while the work's result is still alive.
    pub(crate) kept: f64,
}

impl Cost {
    /// Divides the cost among `count` objects or calls.
    pub(crate) fn each(self, count: usize) -> Self {
        let count = f64::from(u32::try_from(count.max(1)).unwrap());
        Self {
            wall: self.wall / count,
            cpu: self.cpu / count,
            kept: self.kept / count,
        }
    }
}

impl AddAssign for Cost {
    fn add_assign(&mut self, other: Self) {
        self.wall += other.wall;
        self.cpu += other.cpu;
        self.kept += other.kept;
    }
}

fn clocks() -> [f64; 2] {
    let micros = |id| Duration::try_from(clock_gettime(id)).unwrap().as_secs_f64() * 1e6;
    [ClockId::Monotonic, ClockId::ProcessCPUTime].map(micros)
}

fn resident_bytes() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:"));
    let kib: f64 = line.unwrap().trim_end_matches("kB").trim().parse().unwrap();
    kib * 1_024.0
}

/// Times `work`. Its result is dropped outside of that time.
pub(crate) fn time<T>(work: impl FnOnce() -> T) -> (Cost, T) {
    let (resident, before) = (resident_bytes(), clocks());
    let result = black_box(work());
    let [wall, cpu] = clocks();
    let cost = Cost {
        wall: wall - before[0],
        cpu: cpu - before[1],
        kept: resident_bytes() - resident,
    };
    (cost, result)
}

/// Calls `work` with the numbers below `count`, and returns the cost of one call.
pub(crate) fn time_each<T>(count: usize, mut work: impl FnMut(usize) -> T) -> Cost {
    let (cost, ()) = time(|| (0..count).for_each(|number| drop(black_box(work(number)))));
    cost.each(count)
}

/// Scrambles a number, like `SplitMix64`.
pub(crate) const fn mix(number: usize) -> usize {
    let mut value = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    value = (value ^ value >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    value = (value ^ value >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ value >> 31
}
