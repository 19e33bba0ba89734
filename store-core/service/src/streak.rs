//! The failures in a row of work that a service repeats. They are logged ever more rarely, and become a problem if they last.

use std::pin::pin;
use std::time::Duration;

use store_core::ProblemReporter;
use tokio::time::{Instant, timeout};

/// Work that has failed for this long is a problem. An election or a restart of a database takes less.
pub(crate) const PROBLEM_AFTER: Duration = Duration::from_mins(2);
/// Work that has not failed for this long has recovered.
const STEADY_AFTER: Duration = Duration::from_mins(1);

pub(crate) struct Streak {
    reporter: ProblemReporter,
    /// The time of the first failure.
    since: Option<Instant>,
    failures: u64,
}

impl Streak {
    pub(crate) const fn new(reporter: ProblemReporter) -> Self {
        Self {
            reporter,
            since: None,
            failures: 0,
        }
    }

    /// Counts a failure of the work with this name. Returns their number if this one is to be logged.
    pub(crate) fn fail(&mut self, name: &str, error: &str) -> Option<u64> {
        let lasted = self.since.get_or_insert_with(Instant::now).elapsed();
        if lasted >= PROBLEM_AFTER {
            let seconds = lasted.as_secs();
            let details = format!("the task `{name}` has failed for {seconds} s: {error}");
            self.reporter.report(details);
        }
        self.failures += 1;
        self.failures.is_power_of_two().then_some(self.failures)
    }

    pub(crate) fn end(&mut self) {
        if self.since.take().is_some() {
            self.reporter.clear();
            self.failures = 0;
        }
    }

    /// Awaits work that may run for ever if all is well. If it lasts, the streak ends, and `on_recovery` is called.
    pub(crate) async fn watch<T>(
        &mut self,
        work: impl Future<Output = T>,
        on_recovery: impl FnOnce(),
    ) -> T {
        let mut work = pin!(work);
        if self.since.is_some() {
            if let Ok(ended) = timeout(STEADY_AFTER, &mut work).await {
                return ended;
            }
            self.end();
            on_recovery();
        }
        work.await
    }
}
