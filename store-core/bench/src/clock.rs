//! Measures time. `go/main.go` does the same for the Go libraries.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The option that selects [`Clock::Processor`].
pub(crate) const PROCESSOR_OPTION: &str = "--processor-time";

/// How long a worker measures before it is the next one's turn: long enough to outweigh that the others have emptied its caches.
pub(crate) const TURN: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clock {
    Wall,
    /// The processor time of all threads of the process. Other programs disturb it less, but it does not show waiting.
    Processor,
}

impl Clock {
    /// Returns the result of `work`, and how long it took.
    pub(crate) fn time<T>(self, work: impl FnOnce() -> T) -> (T, Duration) {
        let begin = self.now();
        let result = work();
        (result, self.now().saturating_sub(begin))
    }

    /// Repeats `work` for one turn, and returns the microseconds for each unit. `work` returns its number of units; `prepare` is not timed.
    pub(crate) fn turn<T>(
        self,
        mut prepare: impl FnMut() -> T,
        mut work: impl FnMut(&mut T) -> usize,
    ) -> f64 {
        let (mut units, mut took) = (0, Duration::ZERO);
        while took < TURN {
            let mut input = prepare();
            let (more, time) = self.time(|| work(&mut input));
            units += more;
            took += time;
        }
        microseconds(took) / float(units)
    }

    fn now(self) -> Duration {
        let now = clock_gettime(match self {
            Self::Wall => ClockId::Monotonic,
            Self::Processor => ClockId::ProcessCPUTime,
        });
        now.try_into().expect("these clocks are not negative")
    }
}

pub(crate) fn microseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) const fn float(count: usize) -> f64 {
    count as f64
}
