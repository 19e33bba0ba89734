//! Reservations: what the tasks on a node have taken of its resources.

use std::collections::BTreeMap;

use store_objects::wire::generic_resource::Resource;
use store_objects::wire::{
    DiscreteGenericResource, GenericResource, NamedGenericResource, Node, Resources, Task,
};

/// What the tasks on a node reserve.
#[derive(Debug, Default)]
pub(crate) struct Reserved {
    nano_cpus: i64,
    memory_bytes: i64,
    /// Units by kind.
    counts: BTreeMap<String, i64>,
    /// Named items by kind.
    names: BTreeMap<String, Vec<String>>,
}

/// Returns what a task reserves.
pub(crate) fn reservations(task: &Task) -> Option<&Resources> {
    let requirements = task.spec.as_ref()?.resources.as_ref()?;
    requirements.reservations.as_ref()
}

/// Returns what a node offers. A node that has not described itself offers nothing.
pub(crate) fn offered(node: &Node) -> Option<&Resources> {
    node.description.as_ref()?.resources.as_ref()
}

impl Reserved {
    /// Adds the reservations of a task on the node.
    pub(crate) fn add(&mut self, task: &Task) {
        self.count(task, 1);
        for resource in assigned(task) {
            match resource {
                Resource::NamedResourceSpec(item) => {
                    let names = self.names.entry(item.kind.clone()).or_default();
                    names.push(item.value.clone());
                }
                Resource::DiscreteResourceSpec(some) => {
                    *self.counts.entry(some.kind.clone()).or_default() += some.value;
                }
            }
        }
    }

    /// Removes the reservations of a task that was added.
    pub(crate) fn remove(&mut self, task: &Task) {
        self.count(task, -1);
        for resource in assigned(task) {
            match resource {
                Resource::NamedResourceSpec(item) => {
                    if let Some(names) = self.names.get_mut(&item.kind)
                        && let Some(at) = names.iter().position(|name| *name == item.value)
                    {
                        names.swap_remove(at);
                    }
                }
                Resource::DiscreteResourceSpec(some) => {
                    *self.counts.entry(some.kind.clone()).or_default() -= some.value;
                }
            }
        }
    }

    /// Returns the generic resources that a new task gets. `None` if the node lacks any resource that the
    /// task reserves.
    pub(crate) fn claim(&self, node: &Node, wanted: &Resources) -> Option<Vec<GenericResource>> {
        let nothing = Resources::default();
        let offered = offered(node).unwrap_or(&nothing);
        if !self.has_room(offered, wanted) {
            return None;
        }
        let mut claimed = Vec::new();
        for resource in wanted
            .generic
            .iter()
            .filter_map(|wanted| wanted.resource.as_ref())
        {
            let Resource::DiscreteResourceSpec(wanted) = resource else {
                // Requests with names are invalid.
                return None;
            };
            claimed.extend(self.claim_kind(offered, wanted)?);
        }
        Some(claimed)
    }

    /// Returns the processors and the memory that a node has left.
    pub(crate) fn left(&self, node: &Node) -> (i64, i64) {
        let (cpus, memory) = offered(node).map_or((0, 0), |it| (it.nano_cpus, it.memory_bytes));
        (cpus - self.nano_cpus, memory - self.memory_bytes)
    }

    /// Whether the node still offers what a task on it has, besides the tasks counted here.
    pub(crate) fn can_keep(&self, node: &Node, task: &Task) -> bool {
        let nothing = Resources::default();
        let offered = offered(node).unwrap_or(&nothing);
        reservations(task).is_none_or(|wanted| self.has_room(offered, wanted))
            && assigned(task).all(|resource| match resource {
                Resource::NamedResourceSpec(item) => {
                    names(offered, &item.kind).any(|name| name == item.value)
                }
                Resource::DiscreteResourceSpec(some) => {
                    self.units_left(offered, &some.kind) >= some.value
                }
            })
    }

    fn count(&mut self, task: &Task, sign: i64) {
        if let Some(reserved) = reservations(task) {
            self.nano_cpus += sign * reserved.nano_cpus;
            self.memory_bytes += sign * reserved.memory_bytes;
        }
    }

    const fn has_room(&self, offered: &Resources, wanted: &Resources) -> bool {
        wanted.nano_cpus <= offered.nano_cpus - self.nano_cpus
            && wanted.memory_bytes <= offered.memory_bytes - self.memory_bytes
    }

    fn claim_kind(
        &self,
        offered: &Resources,
        wanted: &DiscreteGenericResource,
    ) -> Option<Vec<GenericResource>> {
        let DiscreteGenericResource { kind, value } = wanted;
        // A negative number would give the node more units than it has.
        let count = usize::try_from(*value).ok()?;
        if self.units_left(offered, kind) >= *value {
            let resource = Resource::DiscreteResourceSpec(wanted.clone());
            return Some(vec![GenericResource {
                resource: Some(resource),
            }]);
        }
        let taken = self.names.get(kind).map_or(&[][..], Vec::as_slice);
        let free = names(offered, kind).filter(|name| !taken.iter().any(|taken| taken == name));
        let claimed = free.take(count).map(|name| GenericResource {
            resource: Some(Resource::NamedResourceSpec(NamedGenericResource {
                kind: kind.clone(),
                value: name.to_owned(),
            })),
        });
        let claimed: Vec<_> = claimed.collect();
        (claimed.len() == count).then_some(claimed)
    }

    fn units_left(&self, offered: &Resources, kind: &str) -> i64 {
        let units = generic(offered).filter_map(|resource| match resource {
            Resource::DiscreteResourceSpec(some) if some.kind == kind => Some(some.value),
            _ => None,
        });
        units.sum::<i64>() - self.counts.get(kind).copied().unwrap_or_default()
    }
}

fn assigned(task: &Task) -> impl Iterator<Item = &Resource> {
    let assigned = task.assigned_generic_resources.iter();
    assigned.filter_map(|assigned| assigned.resource.as_ref())
}

fn generic(offered: &Resources) -> impl Iterator<Item = &Resource> {
    offered
        .generic
        .iter()
        .filter_map(|offered| offered.resource.as_ref())
}

fn names<'a>(offered: &'a Resources, kind: &'a str) -> impl Iterator<Item = &'a str> {
    generic(offered).filter_map(move |resource| match resource {
        Resource::NamedResourceSpec(item) if item.kind == kind => Some(&*item.value),
        _ => None,
    })
}
