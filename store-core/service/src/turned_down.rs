//! The requests that a member turns down before their commands run. Without this, only their clients would know.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use proposer::internal::lock;
use store_core::ProblemReporter;
use tokio::time::{Instant, sleep_until};

use crate::log_limit::LogLimit;

/// Misfits are a problem while this many have come within [`WINDOW`]. One agent's heartbeats are enough, but a typing error is not.
const MISFITS_MIN: usize = 10;
const WINDOW: Duration = Duration::from_mins(1);

/// Why a request is turned down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// It is JSON, but no command of this release.
    Misfit,
    /// It is malformed, or too large.
    Other,
}

pub(crate) struct TurnedDown {
    reporter: ProblemReporter,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    count: u64,
    lines: LogLimit,
    /// The times of the latest misfits, up to [`MISFITS_MIN`].
    misfits: VecDeque<Instant>,
    /// Whether a task waits for the end of the problem.
    is_watched: bool,
}

impl State {
    /// Returns when the problem ends if no further misfit comes, or `None` if there is no problem.
    fn problem_end(&self) -> Option<Instant> {
        let end = *self.misfits.front()? + WINDOW;
        (self.misfits.len() == MISFITS_MIN && Instant::now() < end).then_some(end)
    }
}

impl TurnedDown {
    pub(crate) fn new(reporter: ProblemReporter) -> Self {
        let state = Mutex::default();
        Self { reporter, state }
    }

    pub(crate) fn count(&self) -> u64 {
        lock(&self.state).count
    }

    /// Counts and logs a request. `why` must have none of its values.
    pub(crate) fn note(self: &Arc<Self>, flaw: Flaw, why: &str) {
        self.log(why);
        let mut state = lock(&self.state);
        state.count += 1;
        if flaw != Flaw::Misfit {
            return;
        }
        if state.misfits.len() == MISFITS_MIN {
            state.misfits.pop_front();
        }
        state.misfits.push_back(Instant::now());
        let Some(end) = state.problem_end() else {
            return;
        };
        self.reporter.report(format!(
            "clients keep sending commands that this release does not know (the latest: {why})"
        ));
        if !state.is_watched {
            state.is_watched = true;
            tokio::spawn(Self::end_problem(Arc::downgrade(self), end));
        }
    }

    /// Only logs a request, if it counts elsewhere.
    pub(crate) fn log(&self, why: &str) {
        if lock(&self.state).lines.admits(Instant::now()) {
            tracing::warn!("a request is turned down: {why}");
        }
    }

    async fn end_problem(this: Weak<Self>, mut end: Instant) {
        loop {
            sleep_until(end).await;
            let Some(this) = this.upgrade() else { return };
            let mut state = lock(&this.state);
            let Some(later) = state.problem_end() else {
                state.is_watched = false;
                return this.reporter.clear();
            };
            end = later;
        }
    }
}
