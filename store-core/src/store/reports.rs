//! The problems that the users of a store report to it, so that they show wherever its own problems do.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use proposer::internal::lock;

use crate::store::problem::{Problem, ProblemKind};

/// The reported problems of one store. Clones are cheap, and do not keep the store open.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reports {
    problems: Arc<Mutex<BTreeMap<u64, Problem>>>,
    /// The number of connections that the listeners had no place for.
    pub(super) turned_away: Arc<AtomicU64>,
}

impl Reports {
    pub(crate) fn all(&self) -> Vec<Problem> {
        lock(&self.problems).values().cloned().collect()
    }

    pub(crate) fn reporter(&self, kind: ProblemKind) -> ProblemReporter {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        ProblemReporter {
            reports: self.clone(),
            id: COUNT.fetch_add(1, Ordering::Relaxed),
            kind,
        }
    }
}

/// Adds one problem to [`Store::health`](crate::Store::health) of this member. Dropping it ends that problem.
#[derive(Debug)]
#[must_use = "dropping it ends its problem"]
pub struct ProblemReporter {
    reports: Reports,
    id: u64,
    kind: ProblemKind,
}

impl ProblemReporter {
    /// Begins the problem, or replaces its details. Say what is wrong, and what to do. The text may name objects and hosts.
    pub fn report(&self, details: impl Into<String>) {
        let (kind, details) = (self.kind, details.into());
        lock(&self.reports.problems).insert(self.id, Problem { kind, details });
    }

    /// Ends the problem, if there is one.
    pub fn clear(&self) {
        lock(&self.reports.problems).remove(&self.id);
    }

    /// Counts a connection that a listener has no place for.
    #[doc(hidden)]
    pub fn count_turned_away(&self) {
        self.reports.turned_away.fetch_add(1, Ordering::Relaxed);
    }
}

impl Drop for ProblemReporter {
    fn drop(&mut self) {
        self.clear();
    }
}
