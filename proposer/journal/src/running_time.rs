//! A clock that stands still while the process does, for example after SIGSTOP or during a snapshot of its virtual machine.
//!
//! The logs time their flushes with it, so that they do not blame the disk for such a pause.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use proposer::internal::lock;

/// How long the process has been running. It advances only while something calls [`tick`](Self::tick).
#[derive(Debug)]
pub struct RunningTime {
    now: fn() -> Instant,
    /// The time of the last tick, and the running time then.
    last_tick: Mutex<(Instant, Duration)>,
}

/// The thread that advances a [`RunningTime`]. It ends when this is dropped.
#[derive(Debug)]
#[must_use = "the clock stops when this is dropped"]
pub struct Ticker {
    _stop: Sender<()>,
}

impl RunningTime {
    /// Interval between two ticks.
    pub const TICK: Duration = Duration::from_millis(100);
    /// The most that the time between two ticks counts for. A busy machine delays a tick a little.
    const GAP_MAX: Duration = Duration::from_millis(200);

    /// Returns a clock at zero, which follows the clock `now`.
    pub fn new(now: fn() -> Instant) -> Self {
        let last_tick = Mutex::new((now(), Duration::ZERO));
        Self { now, last_tick }
    }

    /// Returns the running time. It never goes back.
    pub fn elapsed(&self) -> Duration {
        Self::advance(*lock(&self.last_tick), (self.now)())
    }

    /// Records that the process is running.
    pub fn tick(&self) {
        let mut last_tick = lock(&self.last_tick);
        let now = (self.now)();
        *last_tick = (now, Self::advance(*last_tick, now));
    }

    /// Ticks on a thread of its own, because any other thread may wait for the disk.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn keep_ticking(self: &Arc<Self>) -> io::Result<Ticker> {
        let (clock, (stop, stopped)) = (Arc::clone(self), channel());
        let run = move || {
            while stopped.recv_timeout(Self::TICK) == Err(RecvTimeoutError::Timeout) {
                clock.tick();
            }
        };
        proposer::internal::threads::builder("running-time")
            .spawn(run)
            .map_err(proposer::internal::threads::not_started)?;
        Ok(Ticker { _stop: stop })
    }

    fn advance((tick, elapsed): (Instant, Duration), now: Instant) -> Duration {
        elapsed + now.duration_since(tick).min(Self::GAP_MAX)
    }
}
