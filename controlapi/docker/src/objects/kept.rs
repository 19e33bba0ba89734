//! What an update keeps of the stored spec, because Docker's JSON cannot express it.
//!
//! Clients send back the whole spec that they have read. Without this, scaling a service that was created over gRPC could replace its
//! tasks.

use std::collections::HashMap;

use store_objects::wire::{
    Annotations, ContainerSpec, NetworkAttachmentConfig, NodeSpec, ResourceRequirements,
    ServiceSpec, TaskSpec,
};

use super::task_spec::{container, container_mut};
use crate::json::ToJson;

/// A spec, or a part of one, with fields that Docker's clients do not send.
pub(crate) trait PreserveFields {
    /// Copies these fields from the stored value.
    fn preserve_fields(&mut self, stored: &Self);
}

impl<T: PreserveFields> PreserveFields for Option<T> {
    fn preserve_fields(&mut self, stored: &Self) {
        if let (Some(new), Some(stored)) = (self, stored) {
            new.preserve_fields(stored);
        }
    }
}

impl PreserveFields for Annotations {
    fn preserve_fields(&mut self, stored: &Self) {
        self.indices.clone_from(&stored.indices);
    }
}

impl PreserveFields for NodeSpec {
    fn preserve_fields(&mut self, stored: &Self) {
        self.annotations.preserve_fields(&stored.annotations);
        self.membership = stored.membership;
    }
}

impl PreserveFields for ServiceSpec {
    fn preserve_fields(&mut self, stored: &Self) {
        self.annotations.preserve_fields(&stored.annotations);
        self.networks.preserve_fields(&stored.networks);
        if let (Some(task), Some(stored)) = (&mut self.task, &stored.task) {
            task.preserve_fields(stored);
        }
        keep_if_shown_alike(&mut self.task, &stored.task);
        keep_if_shown_alike(&mut self.update, &stored.update);
        keep_if_shown_alike(&mut self.rollback, &stored.rollback);
    }
}

impl PreserveFields for TaskSpec {
    fn preserve_fields(&mut self, stored: &Self) {
        self.resource_references
            .clone_from(&stored.resource_references);
        self.resources.preserve_fields(&stored.resources);
        self.networks.preserve_fields(&stored.networks);
        if let (Some(new), Some(stored)) = (container_mut(self), container(stored)) {
            new.preserve_fields(stored);
        }
    }
}

impl PreserveFields for ContainerSpec {
    fn preserve_fields(&mut self, stored: &Self) {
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

impl PreserveFields for ResourceRequirements {
    fn preserve_fields(&mut self, stored: &Self) {
        if let (Some(limits), Some(stored)) = (&mut self.limits, &stored.limits) {
            limits.generic.clone_from(&stored.generic);
        }
    }
}

impl PreserveFields for Vec<NetworkAttachmentConfig> {
    fn preserve_fields(&mut self, stored: &Self) {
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

/// Keeps the limits on swap, for a client whose version of the API has none. Call it before [`PreserveFields::preserve_fields`].
pub(crate) fn keep_swap(spec: &mut ServiceSpec, stored: &ServiceSpec) {
    let new = spec
        .task
        .as_deref_mut()
        .and_then(|task| task.resources.as_mut());
    let stored = stored
        .task
        .as_deref()
        .and_then(|task| task.resources.as_ref());
    if let (Some(new), Some(stored)) = (new, stored) {
        new.swap_bytes = new.swap_bytes.or(stored.swap_bytes);
        new.memory_swappiness = new.memory_swappiness.or(stored.memory_swappiness);
    }
}

/// Keeps differences that JSON hides, such as that between a missing duration and one of zero.
fn keep_if_shown_alike<T: ToJson + Clone>(new: &mut T, stored: &T) {
    if new.to_json() == stored.to_json() {
        new.clone_from(stored);
    }
}
