//! Tasks whose deletion the store has refused, for example because an object of the program's own tables refers to them.
//!
//! The loops observe no such table, so no event says when the obstacle is gone. The reaper therefore checks these tasks again by time.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::time::{Duration, Instant};

use crate::control_loop::{ControlLoop as _, View};
use crate::plan::Plan;
use crate::reaper::Reaper;

/// Minimum pause before a retry.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Pause for each kept task, so that retries take a small share of the loops' time however many tasks there are.
const RETRY_AFTER_PER_TASK: Duration = Duration::from_millis(1);

/// The reason for each task that a plan could not delete, by the task's id.
pub(crate) type Refusals = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(crate) struct KeptTasks {
    ids: BTreeSet<String>,
    /// The tasks that the current plan tries again. They have been reported already.
    retried: BTreeSet<String>,
    retry_at: Option<Instant>,
}

impl KeptTasks {
    /// Whether it is time for a retry.
    pub(crate) fn is_due(&self) -> bool {
        self.retry_at.is_some_and(|time| time <= Instant::now())
    }

    /// Adds the deletions to a plan, if a retry is due and the reaper still wants them.
    pub(crate) fn plan(&mut self, view: &View, plan: &mut Plan) {
        if self.is_due() {
            self.begin_retry();
            Reaper::checking(view, &self.retried).plan(view, plan);
        }
    }

    fn begin_retry(&mut self) {
        (self.retried, self.retry_at) = (take(&mut self.ids), None);
    }

    /// Records the outcome of a plan. If it has kept further tasks, logs a warning. Returns their number.
    pub(crate) fn record(&mut self, refusals: Refusals) -> usize {
        let retried = take(&mut self.retried);
        let is_new = |id: &String| !self.ids.contains(id) && !retried.contains(id);
        let mut new = refusals.iter().filter(|(id, _)| is_new(id));
        let tasks = new.clone().count();
        if let Some((id, reason)) = new.next() {
            tracing::warn!(tasks, "cannot delete task {id}, retrying: {reason}");
        }
        self.ids.extend(refusals.into_keys());
        if self.retry_at.is_none() && !self.ids.is_empty() {
            let count = u32::try_from(self.ids.len()).unwrap_or(u32::MAX);
            self.retry_at = Some(Instant::now() + RETRY_AFTER.max(RETRY_AFTER_PER_TASK * count));
        }
        tasks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusals(ids: &[&str]) -> Refusals {
        let refusal = |id: &&str| ((*id).to_owned(), "in use".to_owned());
        ids.iter().map(refusal).collect()
    }

    #[test]
    fn a_task_is_reported_once_and_forgotten_when_a_retry_no_longer_refuses_it() {
        let mut kept = KeptTasks::default();
        assert_eq!(kept.record(refusals(&["a", "b"])), 2);
        assert_eq!(kept.record(refusals(&["b", "c"])), 1);
        assert!(kept.retry_at.is_some());
        kept.begin_retry();
        assert_eq!(kept.record(refusals(&["a"])), 0);
        assert_eq!(Vec::from_iter(&kept.ids), ["a"]);
        kept.begin_retry();
        kept.record(refusals(&[]));
        assert_eq!(kept.retry_at, None);
    }
}
