//! What an update keeps of the stored spec, because Docker's JSON cannot express it.
//!
//! Clients send back the whole spec that they have read. Without this, scaling a service that was created over gRPC could replace its tasks.

use std::collections::HashMap;

use store_objects::wire::{
    Annotations, ContainerSpec, NetworkAttachmentConfig, NodeSpec, ResourceRequirements,
    ServiceSpec, TaskSpec,
};

use super::task_spec::{container, container_mut};
use crate::json::ToJson;

/// A spec, or a part of one, with fields that Docker's clients do not send.
pub(crate) trait Keep {
    /// Copies these fields from the stored value.
    fn keep(&mut self, stored: &Self);
}

impl<T: Keep> Keep for Option<T> {
    fn keep(&mut self, stored: &Self) {
        if let (Some(new), Some(stored)) = (self, stored) {
            new.keep(stored);
        }
    }
}

impl Keep for Annotations {
    fn keep(&mut self, stored: &Self) {
        self.indices.clone_from(&stored.indices);
    }
}

impl Keep for NodeSpec {
    fn keep(&mut self, stored: &Self) {
        self.annotations.keep(&stored.annotations);
        self.membership = stored.membership;
    }
}

impl Keep for ServiceSpec {
    fn keep(&mut self, stored: &Self) {
        self.annotations.keep(&stored.annotations);
        self.networks.keep(&stored.networks);
        if let (Some(task), Some(stored)) = (&mut self.task, &stored.task) {
            task.keep(stored);
        }
        keep_if_shown_alike(&mut self.task, &stored.task);
        keep_if_shown_alike(&mut self.update, &stored.update);
        keep_if_shown_alike(&mut self.rollback, &stored.rollback);
    }
}

impl Keep for TaskSpec {
    fn keep(&mut self, stored: &Self) {
        self.resource_references
            .clone_from(&stored.resource_references);
        self.resources.keep(&stored.resources);
        self.networks.keep(&stored.networks);
        if let (Some(new), Some(stored)) = (container_mut(self), container(stored)) {
            new.keep(stored);
        }
    }
}

impl Keep for ContainerSpec {
    fn keep(&mut self, stored: &Self) {
        self.pull_options.clone_from(&stored.pull_options);
        let by_target: HashMap<_, _> = stored
            .mounts
            .iter()
            .map(|mount| (&mount.target, mount))
            .collect();
        for mount in &mut self.mounts {
            if let Some(stored) = by_target.get(&mount.target) {
                mount.consistency = stored.consistency;
            }
        }
    }
}

impl Keep for ResourceRequirements {
    fn keep(&mut self, stored: &Self) {
        self.swap_bytes = self.swap_bytes.or(stored.swap_bytes);
        self.memory_swappiness = self.memory_swappiness.or(stored.memory_swappiness);
        if let (Some(limits), Some(stored)) = (&mut self.limits, &stored.limits) {
            limits.generic.clone_from(&stored.generic);
        }
    }
}

impl Keep for Vec<NetworkAttachmentConfig> {
    fn keep(&mut self, stored: &Self) {
        let by_target: HashMap<_, _> = stored
            .iter()
            .map(|network| (&network.target, network))
            .collect();
        for network in self {
            if let Some(stored) = by_target.get(&network.target) {
                network.addresses.clone_from(&stored.addresses);
            }
        }
    }
}

/// Keeps differences that JSON hides, such as that between a missing duration and one of zero.
fn keep_if_shown_alike<T: ToJson + Clone>(new: &mut T, stored: &T) {
    if new.to_json() == stored.to_json() {
        new.clone_from(stored);
    }
}
