//! What control loops want to change.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use store_core::WriteTx;
use store_objects::Orchestration;
use store_objects::internal::notes::Note;
use store_objects::wire::{
    Driver, Endpoint, GenericResource, IpamOptions, NetworkAttachment, Service, Shared, Task,
    TaskSpec, TaskState, UpdateStatus, Version,
};

use crate::update_note::UpdateNote;

/// Reason for a service whose tasks cannot be created or replaced.
pub(crate) const TOO_LARGE: &str = "the tasks are too large for the log; make the service's spec smaller, for example with configs";

/// Changes that are due now, and when to plan again.
#[derive(Debug)]
pub struct Plan {
    now: SystemTime,
    /// When the pause began that ends with this plan.
    pub(crate) paused_at: Option<SystemTime>,
    pub(crate) reports: Reports,
    pub(crate) grants: Vec<Grant>,
    steps: Vec<Step>,
    wake_at: Option<SystemTime>,
}

/// Tells whether the store has all that a task's node can know of it. By default, it has.
#[derive(Clone, Default)]
pub(crate) struct Reports(Option<Arc<Mutex<IsReported>>>);

/// The mutex around it only keeps a [`Plan`] `Sync`.
type IsReported = dyn Fn(&Task) -> bool + Send;

impl Reports {
    pub(crate) fn new(is_reported: impl Fn(&Task) -> bool + Send + 'static) -> Self {
        Self(Some(Arc::new(Mutex::new(is_reported))))
    }

    pub(crate) fn are_stored(&self, task: &Task) -> bool {
        let ask = |it: &Mutex<IsReported>| it.lock().is_ok_and(|is_reported| is_reported(task));
        self.0.as_deref().is_none_or(ask)
    }
}

impl fmt::Debug for Reports {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Reports").finish_non_exhaustive()
    }
}

/// Changes that are made together or not at all.
pub type Step = Vec<Change>;

/// One change of a task, service or network, with the condition under which it is still valid.
///
/// The conditions are checked in the transaction. A change whose condition no longer holds has lost a race: the loop receives the
/// event of the other change, and plans again.
#[derive(Clone, Debug)]
pub enum Change {
    /// Creates a task, if its service exists.
    Create(Box<Task>),
    /// Deletes a task.
    Delete {
        /// The task's id.
        task: String,
    },
    /// Changes a task, if the change is still valid.
    Task {
        /// The task's id.
        task: String,
        /// What to change.
        change: TaskChange,
    },
    /// Changes a service. Fails if it has another spec by now.
    Service {
        /// The service's id.
        service: String,
        /// The version of its spec.
        spec_version: Option<Version>,
        /// What to change.
        change: ServiceChange,
    },
    /// Sets the driver of a network. Fails if it has one.
    AllocateNetwork {
        /// The network's id.
        network: String,
        /// The driver.
        driver: Driver,
    },
}

/// A change of a task.
#[derive(Clone, Debug)]
pub enum TaskChange {
    /// Raises the desired state. Fails if it is as high already.
    Desire(TaskState),
    /// Ends a task that is not assigned, or whose node is removed. Fails for any other, because only its node can tell that it has ended.
    End {
        /// The state in which it ends.
        state: TaskState,
        /// The status message.
        message: &'static str,
        /// The reason, if it is an error.
        err: &'static str,
    },
    /// Gives a new task its networks and ports, so that it can be placed. Fails if it has them.
    Allocate {
        /// Its networks.
        networks: Vec<NetworkAttachment>,
        /// Its ports.
        endpoint: Option<Shared<Endpoint>>,
    },
    /// Assigns a pending task to a node. Fails if the task is no longer wanted, or the node no longer accepts tasks.
    Assign {
        /// The node's id.
        node: String,
        /// The generic resources that the task gets there.
        resources: Vec<GenericResource>,
        /// The status message.
        message: &'static str,
    },
    /// Says why the task waits. Fails if it waits no longer.
    Explain(String),
}

/// A change of a service.
#[derive(Clone, Debug)]
pub enum ServiceChange {
    /// Sets the state of its update.
    UpdateStatus(UpdateStatus),
    /// Restores the previous spec and its version. Sets the state of the rollback.
    RollBack(UpdateStatus),
    /// Sets its ports.
    Endpoint(Option<Endpoint>),
    /// Says why it has not the tasks that its spec asks for. Keeps the state of its update.
    Explain(String),
}

/// Addresses for a network or a node, or what a task gets beside its states. Not part of [`Change`], because programs match on all of its
/// variants.
#[derive(Debug)]
pub(crate) enum Grant {
    /// Fails if the network has a driver, or another network has taken one of the subnets.
    Network {
        id: String,
        driver: Driver,
        ipam: IpamOptions,
    },
    /// Replaces the attachments of a node.
    Node {
        id: String,
        attachments: Vec<NetworkAttachment>,
    },
    /// Gives a task the constraints of its service, which its node meets.
    Constraints { task: String, of: Shared<TaskSpec> },
    /// Fails unless the task still runs, or is still overdue.
    Note {
        task: String,
        note: Note,
        value: Duration,
    },
    /// Tells a task to stop, and notes that its node no longer suits it. Fails if it has ended, or was told to stop.
    Eviction { task: String },
    /// Replaces the note of any earlier update.
    UpdateNote { task: String, note: UpdateNote },
}

impl Change {
    pub(crate) fn task(task: &Task, change: TaskChange) -> Self {
        Self::Task {
            task: task.id.clone(),
            change,
        }
    }
}

impl Plan {
    /// Returns an empty plan.
    #[must_use]
    pub const fn new(now: SystemTime) -> Self {
        Self {
            now,
            paused_at: None,
            reports: Reports(None),
            grants: Vec::new(),
            steps: Vec::new(),
            wake_at: None,
        }
    }

    /// Tells the loops that the time from `start` until now does not count: the clock has jumped over it, or the process stood still.
    /// Restart delays, update delays and monitor periods then end that much later. [`start`](crate::start) notices such pauses.
    #[must_use]
    pub const fn after_pause(mut self, start: SystemTime) -> Self {
        self.paused_at = Some(start);
        self
    }

    /// Returns the time for which the plan is made.
    #[must_use]
    pub const fn now(&self) -> SystemTime {
        self.now
    }

    /// Adds a step.
    pub fn push(&mut self, step: Step) {
        self.steps.push(step);
    }

    /// Exchanges the ids of the tasks that the steps from `first` on create, so that they ascend.
    ///
    /// Indexes order equal keys by id. So a transaction with consecutive tasks copies a few pages, and not several for each task.
    pub(crate) fn sort_new_ids(&mut self, first: usize) {
        let changes = self.steps[first..].iter_mut().flatten();
        let places = changes.filter_map(|change| match change {
            Change::Create(task) => Some(&mut task.id),
            _ => None,
        });
        let mut places: Vec<_> = places.collect();
        let mut ids: Vec<_> = places.iter_mut().map(|id| std::mem::take(*id)).collect();
        ids.sort_unstable();
        places
            .into_iter()
            .zip(ids)
            .for_each(|(place, id)| *place = id);
    }

    /// Sets the reason why a task waits, unless it is set already.
    pub(crate) fn explain(&mut self, task: &Task, reason: &str) {
        if task
            .status
            .as_ref()
            .is_none_or(|status| status.err != reason)
        {
            let change = TaskChange::Explain(reason.to_owned());
            self.push(vec![Change::task(task, change)]);
        }
    }

    /// Sets the reason why a service has not the tasks that its spec asks for, unless it is set already. [`TOO_LARGE`] stays, or two
    /// reasons would replace each other forever.
    pub(crate) fn explain_service(&mut self, service: &Service, reason: &str) {
        let status = service.update_status.as_ref();
        if status.is_none_or(|status| ![reason, TOO_LARGE].contains(&&*status.message)) {
            self.push(vec![Change::Service {
                service: service.id.clone(),
                spec_version: service.spec_version,
                change: ServiceChange::Explain(reason.to_owned()),
            }]);
        }
    }

    /// Asks for another plan at this time, or earlier.
    pub fn wake_at(&mut self, time: SystemTime) {
        self.wake_at = Some(self.wake_at.map_or(time, |earlier| earlier.min(time)));
    }

    /// Returns when to plan again even if nothing happens.
    #[must_use]
    pub const fn next_wake(&self) -> Option<SystemTime> {
        self.wake_at
    }

    /// Whether the plan changes nothing.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.grants.is_empty() && self.steps.is_empty()
    }

    /// Keeps only the first writes, as if the leader had failed after them.
    pub fn truncate(&mut self, writes: usize) {
        self.grants.truncate(writes);
        self.steps.truncate(writes - self.grants.len());
    }

    /// Returns the steps, in order. Notes on tasks, and addresses of networks and nodes, are written before them, and are not listed.
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Applies a step, unless one of its conditions no longer holds.
    ///
    /// # Errors
    /// If a condition no longer holds, or the store rejects a change. The caller must then undo the changes of the step, as
    /// [`WriteTx::step`] does.
    pub(crate) fn apply(
        &self,
        step: &Step,
        tx: &mut WriteTx<'_, Orchestration>,
    ) -> Result<(), Dropped> {
        step.iter()
            .try_for_each(|change| change.apply(tx, self.now))
    }
}

/// Why a change was not made.
#[derive(Debug)]
pub(crate) enum Dropped {
    /// The state has changed since the plan, so that the change is no longer valid.
    Superseded,
    /// The deletion of a task is still valid, but a reference or a rule of another table prevents it.
    Kept { task: String, reason: String },
    /// It leaves an object too little room for its later changes.
    TooLarge,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_ids_ascend_and_earlier_steps_keep_theirs() {
        let mut plan = Plan::new(SystemTime::UNIX_EPOCH);
        for (slot, id) in (0..).zip(["z", "c", "a", "b"]) {
            let id = id.to_owned();
            plan.push(vec![Change::Create(Box::new(Task {
                id,
                slot,
                ..Task::default()
            }))]);
        }
        plan.sort_new_ids(1);
        let tasks = plan
            .steps()
            .iter()
            .flatten()
            .filter_map(|change| match change {
                Change::Create(task) => Some((task.slot, &*task.id)),
                _ => None,
            });
        assert_eq!(
            tasks.collect::<Vec<_>>(),
            [(0, "z"), (1, "a"), (2, "b"), (3, "c")]
        );
    }
}
