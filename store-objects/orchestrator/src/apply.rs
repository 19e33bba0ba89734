//! Applies planned changes, after checking that they are still valid.

use std::time::{Duration, SystemTime};

use store_core::{CreateError, DeleteError, Read, UpdateError, WriteTx};
use store_objects::internal::notes::Note;
use store_objects::wire::{
    Driver, IpamOptions, Network, Node, Service, Task, TaskState, TaskStatus,
};
use store_objects::{Id, Orchestration, Subnet, network};
use store_specs::internal::constraints;

use crate::completion::modify_service;
use crate::nodes::accepts_tasks;
use crate::plan::Dropped::{self, Superseded};
use crate::plan::{Change, Grant, ServiceChange, TaskChange};
use crate::tasks::{PENDING, RUNNING, has_ended, is_wanted, may_run, observed};

impl Change {
    /// Makes the change.
    ///
    /// # Errors
    /// If its condition does not hold, or the store refuses a deletion.
    pub(crate) fn apply(
        &self,
        tx: &mut WriteTx<'_, Orchestration>,
        now: SystemTime,
    ) -> Result<(), Dropped> {
        match self {
            Self::Create(task) => {
                if tx.get::<Service>(Id::new(&task.service_id)).is_none() {
                    return Err(Superseded);
                }
                tx.create(Task::clone(task))?;
                Ok(())
            }
            Self::Delete { task } => match tx.delete::<Task>(Id::new(task)) {
                Ok(_) => Ok(()),
                Err(DeleteError::NotFound { .. }) => Err(Superseded),
                Err(error) => Err(Dropped::Kept {
                    task: task.clone(),
                    reason: error.to_string(),
                }),
            },
            Self::Task { task, change } => {
                let id = Id::new(task);
                let stored = tx.get::<Task>(id);
                if !stored.is_some_and(|task| change.is_valid(tx, task)) {
                    return Err(Superseded);
                }
                tx.modify(id, |task| change.apply(task, now))?;
                Ok(())
            }
            Self::Service {
                service,
                spec_version,
                change,
            } => {
                let stored = tx.get::<Service>(Id::new(service));
                if !stored.is_some_and(|service| service.spec_version == *spec_version) {
                    return Err(Superseded);
                }
                modify_service(tx, service, now, |service| change.apply(service))?;
                Ok(())
            }
            Self::AllocateNetwork { network, driver } => {
                // Old workers need the driver, even if it is empty.
                let ipam = IpamOptions {
                    driver: Some(Driver::default()),
                    ..IpamOptions::default()
                };
                allocate_network(tx, network, driver, &ipam)
            }
        }
    }
}

impl Grant {
    /// Makes the change, like [`Change::apply`].
    pub(crate) fn apply(&self, tx: &mut WriteTx<'_, Orchestration>) -> Result<(), Dropped> {
        match self {
            Self::Network { id, driver, ipam } => allocate_network(tx, id, driver, ipam),
            Self::Node { id, attachments } => {
                tx.modify::<Node>(Id::new(id), |node| node.attachments.clone_from(attachments))?;
                Ok(())
            }
            Self::Constraints { task, of } => {
                tx.modify::<Task>(Id::new(task), |task| {
                    let spec = task.spec.get_or_insert_default();
                    spec.placement.get_or_insert_default().constraints =
                        constraints(Some(of)).to_vec();
                    if spec == of {
                        // The tasks share it in memory.
                        spec.clone_from(of);
                    }
                })?;
                Ok(())
            }
            Self::Note { task, note, value } => {
                let state = observed(tx.get::<Task>(Id::new(task)).ok_or(Superseded)?);
                if state > RUNNING || (state == RUNNING) != (*note == Note::Ran) {
                    return Err(Superseded);
                }
                tx.modify::<Task>(Id::new(task), |task| note.raise(task, *value))?;
                Ok(())
            }
            Self::Eviction { task } => {
                let stored = tx.get::<Task>(Id::new(task));
                if !stored.is_some_and(|task| is_wanted(task) && may_run(task)) {
                    return Err(Superseded);
                }
                tx.modify::<Task>(Id::new(task), |task| {
                    task.set_desired_state(TaskState::Shutdown);
                    Note::Evicted.raise(task, Duration::ZERO);
                })?;
                Ok(())
            }
            Self::UpdateNote { task, note } => {
                tx.modify::<Task>(Id::new(task), |task| note.write(task))?;
                Ok(())
            }
        }
    }
}

fn allocate_network(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    driver: &Driver,
    ipam: &IpamOptions,
) -> Result<(), Dropped> {
    let mut subnets = ipam
        .configs
        .iter()
        .filter_map(|config| Subnet::parse(&config.subnet));
    if tx
        .get::<Network>(Id::new(id))
        .is_none_or(|network| network.driver_state.is_some())
        || subnets.any(|subnet| network::overlapping(tx, &subnet, id).is_some())
    {
        return Err(Superseded);
    }
    tx.modify::<Network>(Id::new(id), |network| {
        network.driver_state = Some(driver.clone());
        network.ipam = Some(ipam.clone());
    })?;
    Ok(())
}

impl TaskChange {
    fn is_valid(&self, state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
        match self {
            Self::Desire(state) => task.desired_state < i32::from(*state),
            Self::End { .. } if may_run(task) => {
                state.get::<Node>(Id::new(&task.node_id)).is_none()
            }
            Self::End { .. } => !has_ended(task),
            Self::Allocate { .. } => observed(task) < PENDING,
            Self::Assign { node, .. } => {
                let node = state.get::<Node>(Id::new(node));
                observed(task) == PENDING
                    && is_wanted(task)
                    && node.is_some_and(|node| accepts_tasks(node))
            }
            Self::Explain(_) => observed(task) <= PENDING,
        }
    }

    fn apply(&self, task: &mut Task, now: SystemTime) {
        match self {
            Self::Desire(state) => task.desired_state = (*state).into(),
            Self::End {
                state,
                message,
                err,
            } => task.status = Some(status(*state, message, err, now)),
            Self::Allocate { networks, endpoint } => {
                task.networks.clone_from(networks);
                task.endpoint.clone_from(endpoint);
                let message = "pending task scheduling";
                task.status = Some(status(TaskState::Pending, message, "", now));
            }
            Self::Assign {
                node,
                resources,
                message,
            } => {
                task.node_id.clone_from(node);
                task.assigned_generic_resources.clone_from(resources);
                task.status = Some(status(TaskState::Assigned, message, "", now));
            }
            Self::Explain(err) => {
                let status = task.status.get_or_insert_default();
                status.err.clone_from(err);
                status.timestamp = Some(now.into());
            }
        }
    }
}

impl ServiceChange {
    fn apply(&self, service: &mut Service) {
        match self {
            Self::UpdateStatus(status) => service.update_status = Some(status.clone()),
            Self::RollBack(status) => {
                service.spec = service.previous_spec.take();
                service.spec_version = service.previous_spec_version.take();
                service.update_status = Some(status.clone());
            }
            Self::Endpoint(endpoint) => service.endpoint.clone_from(endpoint),
            Self::Explain(reason) => {
                let status = service.update_status.get_or_insert_default();
                status.message.clone_from(reason);
            }
        }
    }
}

/// Returns the status of a task that reaches a state now.
pub(crate) fn status(state: TaskState, message: &str, err: &str, now: SystemTime) -> TaskStatus {
    TaskStatus {
        state: state.into(),
        message: message.to_owned(),
        err: err.to_owned(),
        timestamp: Some(now.into()),
        ..TaskStatus::default()
    }
}

macro_rules! superseded_by {
    ($($error:ty),+) => {$(
        /// The loops write valid objects, so the store rejects one only if the state has changed.
        impl From<$error> for Dropped {
            fn from(_: $error) -> Self {
                Superseded
            }
        }
    )+};
}

superseded_by!(CreateError, UpdateError);
