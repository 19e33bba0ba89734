//! The names and the statistics of a service's tasks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::reconciler::status::{ReconcilerStats, ReconcilerStatus};

/// Statistics of a task that is no reconciler.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskStats {
    /// Whether it works on this member now.
    pub is_active: bool,
    /// Total number of errors after which it has begun again.
    pub failures: u64,
}

#[derive(Debug)]
pub(super) enum Entry {
    Reconciler(ReconcilerStatus),
    /// With its last error, while it keeps failing.
    Task(TaskStats, Option<String>),
}

/// A handle to observe the tasks of a [`Service`](crate::Service), including those that are added later. Clones are cheap.
#[derive(Clone, Debug, Default)]
pub struct ServiceStatus(Arc<Mutex<BTreeMap<String, Entry>>>);

/// Shows a task as active until it is dropped.
pub(super) struct Active(ServiceStatus, String);

impl ServiceStatus {
    /// Returns the statistics of each reconciler, by its name.
    #[must_use]
    pub fn reconcilers(&self) -> BTreeMap<String, ReconcilerStats> {
        self.select(|entry| match entry {
            Entry::Reconciler(status) => Some(status.stats()),
            Entry::Task(..) => None,
        })
    }

    /// Returns the statistics of each other task, by its name.
    #[must_use]
    pub fn tasks(&self) -> BTreeMap<String, TaskStats> {
        self.select(|entry| match entry {
            Entry::Reconciler(_) => None,
            Entry::Task(stats, _) => Some(*stats),
        })
    }

    /// Returns the last error of each such task that has failed within its last minute of work, by its name.
    #[must_use]
    pub fn task_errors(&self) -> BTreeMap<String, String> {
        self.select(|entry| match entry {
            Entry::Reconciler(_) => None,
            Entry::Task(_, error) => error.clone(),
        })
    }

    fn select<T>(&self, read: fn(&Entry) -> Option<T>) -> BTreeMap<String, T> {
        let entries = self.entries();
        entries
            .iter()
            .filter_map(|(name, entry)| Some((name.clone(), read(entry)?)))
            .collect()
    }

    /// Returns false, and changes nothing, if the name is taken.
    pub(super) fn add(&self, name: &str, entry: Entry) -> bool {
        let mut entries = self.entries();
        !entries.contains_key(name) && entries.insert(name.to_owned(), entry).is_none()
    }

    pub(super) fn activate(&self, name: &str) -> Active {
        let active = Active(self.clone(), name.to_owned());
        active.change(|stats, _| stats.is_active = true);
        active
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Active {
    pub(super) fn fail(&self, error: String) {
        self.change(|stats, last| (stats.failures, *last) = (stats.failures + 1, Some(error)));
    }

    pub(super) fn recover(&self) {
        self.change(|_, last| *last = None);
    }

    fn change(&self, change: impl FnOnce(&mut TaskStats, &mut Option<String>)) {
        if let Some(Entry::Task(stats, error)) = self.0.entries().get_mut(&self.1) {
            change(stats, error);
        }
    }
}

impl Drop for Active {
    fn drop(&mut self) {
        self.change(|stats, error| (stats.is_active, *error) = (false, None));
    }
}
