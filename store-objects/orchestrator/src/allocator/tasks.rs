//! Gives new tasks their addresses and the endpoint of their service. A task holds its addresses until it has ended.

use std::collections::{BTreeMap, HashMap};
use std::mem::take;
use std::sync::Arc;

use store_core::{Change as Changed, Read as _};
use store_objects::Id;
use store_objects::wire::{
    Endpoint, NetworkAttachment, NetworkAttachmentConfig, Service, Shared, Task,
};
use store_specs::is_same_endpoint;

use super::endpoints::{Endpoints, networks};
use super::nodes::Nodes;
use super::pools::{Holder, Lease, Pools};
use super::waiting::{Lack, Wait, Waiting};
use crate::control_loop::View;
use crate::equal_tasks::EqualTasks;
use crate::plan::{Change, Plan, TaskChange};
use crate::tasks::{Group, PENDING, group, has_ended, is_attachment, is_wanted, may_run, observed};

#[derive(Debug, Default)]
pub(super) struct Tasks {
    /// The tasks that have changed since the last plan.
    touched: Vec<Arc<Task>>,
    /// The addresses that the last plan has given to tasks.
    planned: Vec<Lease>,
    /// The addresses that stored tasks hold, by the ID of the task.
    held: HashMap<String, Held>,
    /// The tasks in state NEW.
    new: BTreeMap<Group, EqualTasks>,
    /// The keys of `new`.
    waiting: Waiting<Group>,
}

#[derive(Debug)]
struct Held {
    /// The version of the task from which the leases were read.
    task: Arc<Task>,
    holder: Holder,
    leases: Vec<Lease>,
}

impl Tasks {
    pub(super) fn observe(&mut self, change: &Changed<'_, Task>) {
        let stage = |task: &Task| {
            (
                observed(task) < PENDING,
                may_run(task),
                has_ended(task),
                is_wanted(task),
            )
        };
        match change {
            Changed::Updated {
                old: Some(old),
                new,
            } => {
                let is_same = stage(old) == stage(new)
                    && old.node_id == new.node_id
                    && old.networks == new.networks
                    && old.endpoint == new.endpoint;
                if !is_same {
                    self.touch(if is_relevant(new) { new } else { old });
                }
            }
            Changed::Updated { old: None, new } => self.touched.push(Arc::clone(new)),
            Changed::Created(task) | Changed::Deleted(task) => self.touch(task),
        }
    }

    pub(super) fn touch(&mut self, task: &Arc<Task>) {
        if is_relevant(task) {
            self.touched.push(Arc::clone(task));
        }
    }

    pub(super) fn refresh(
        &mut self,
        view: &View,
        pools: &mut Pools,
        nodes: &mut Nodes,
        endpoints: &mut Endpoints,
    ) {
        for touched in take(&mut self.touched) {
            let stored = view.get::<Task>(Id::new(&touched.id));
            if let Some(task) = stored.filter(|task| is_new(task)) {
                self.new.entry(group(task)).or_default().insert(task);
                self.waiting.touch(group(task));
            } else if !self.new.is_empty()
                && let group = group(&touched)
                && let Some(new) = self.new.get_mut(&group)
                && new.remove(&touched.id)
            {
                self.new.remove(&group);
                self.waiting.remove(&group);
            }
            let before = match (
                stored.filter(|task| has_addresses(task)),
                self.held.get_mut(&touched.id),
            ) {
                (Some(task), Some(held))
                    if Arc::ptr_eq(task, &held.task) && held.holder == holder(task, nodes) =>
                {
                    None
                }
                (Some(task), Some(held)) => Some(std::mem::replace(
                    held,
                    Held::new(task, pools, nodes, endpoints),
                )),
                (Some(task), None) => self
                    .held
                    .insert(task.id.clone(), Held::new(task, pools, nodes, endpoints)),
                (None, _) => self.held.remove(&touched.id),
            };
            if let Some(before) = before {
                before.release(pools, nodes, endpoints);
            }
        }
        pools.release(take(&mut self.planned));
    }

    pub(super) fn allocate(
        &mut self,
        view: &View,
        pools: &mut Pools,
        endpoints: &Endpoints,
        plan: &mut Plan,
    ) {
        let mut waiting = take(&mut self.waiting);
        waiting.wake(&pools.released);
        waiting.retry(|group| {
            let mut new = self.new.remove(group).unwrap_or_default();
            let allocated = self.allocate_group(view, pools, endpoints, &mut new, plan);
            if let Err(Wait::Because(obstacle)) = &allocated {
                new.explain(view, &obstacle.reason, plan);
            }
            if allocated.is_err() {
                self.new.insert(group.clone(), new);
            }
            allocated
        });
        self.waiting = waiting;
    }

    /// Allocates as many equal tasks as possible, and removes them.
    fn allocate_group(
        &mut self,
        view: &View,
        pools: &mut Pools,
        endpoints: &Endpoints,
        tasks: &mut EqualTasks,
        plan: &mut Plan,
    ) -> Result<(), Wait> {
        let Some(first) = tasks.first().cloned() else {
            return Ok(());
        };
        let service = view
            .get::<Service>(Id::new(&first.service_id))
            .map(|service| &**service);
        let endpoint = endpoint(&first, service, endpoints)?;
        let asked = networks(
            view,
            endpoint
                .as_ref()
                .and_then(|endpoint| endpoint.spec.as_ref()),
            asked_networks(&first, service),
        )?;
        while let Some(task) = tasks.first().cloned() {
            let mut networks = Vec::with_capacity(asked.len());
            for (id, asked) in &asked {
                networks.push(attachment(pools, id, *asked)?);
            }
            self.planned
                .extend(pools.hold_all(&networks, Holder::Unplaced));
            tasks.pop_first();
            if !networks.is_empty() {
                self.touched.push(Arc::clone(&task));
            }
            plan.push(vec![Change::task(
                &task,
                TaskChange::Allocate {
                    networks,
                    endpoint: endpoint.clone(),
                },
            )]);
        }
        Ok(())
    }
}

impl Held {
    fn new(
        task: &Arc<Task>,
        pools: &mut Pools,
        nodes: &mut Nodes,
        endpoints: &mut Endpoints,
    ) -> Self {
        let holder = holder(task, nodes);
        let leases = pools.hold_all(&task.networks, holder);
        if needs_its_node(task) {
            nodes.add_task(&task.node_id, &leases);
        }
        if is_attachment(task) {
            // Engines wait for their own address before they start the task of a service, but not for an attachment.
            nodes.end_pause(&task.node_id);
        }
        if let Some(endpoint) = served(task) {
            endpoints.hold(pools, &task.service_id, endpoint);
        }
        Self {
            task: Arc::clone(task),
            holder,
            leases,
        }
    }

    fn release(self, pools: &mut Pools, nodes: &mut Nodes, endpoints: &mut Endpoints) {
        if needs_its_node(&self.task) {
            nodes.remove_task(&self.task.node_id, &self.leases);
        }
        if let Some(endpoint) = served(&self.task) {
            endpoints.release(pools, &self.task.service_id, endpoint);
        }
        pools.release(self.leases);
    }
}

fn holder(task: &Task, nodes: &Nodes) -> Holder {
    if !may_run(task) {
        Holder::Unplaced
    } else if nodes.is_lost(&task.node_id) {
        Holder::Lost
    } else {
        Holder::Other
    }
}

/// Whether the task's node needs addresses for it. For a container of `docker run`, the engine must have them before it gets the task.
fn needs_its_node(task: &Task) -> bool {
    may_run(task) || (task.service_id.is_empty() && !task.node_id.is_empty())
}

/// Returns the endpoint that a task holds. One that must stop holds none: on a lost node, it would block its ports for a day.
fn served(task: &Task) -> Option<&Shared<Endpoint>> {
    task.endpoint.as_ref().filter(|_| is_wanted(task))
}

/// Returns the endpoint for a new task.
fn endpoint(
    task: &Task,
    service: Option<&Service>,
    endpoints: &Endpoints,
) -> Result<Option<Shared<Endpoint>>, Wait> {
    let asked = task
        .endpoint
        .as_ref()
        .and_then(|endpoint| endpoint.spec.as_ref());
    let Some(service) = service else {
        let own = asked.map(|spec| Endpoint {
            spec: Some(spec.clone()),
            ports: spec.ports.clone(),
            virtual_ips: Vec::new(),
        });
        // Ingress ports belong to services. If the task has lost its service, it is about to be removed.
        return if task.service_id.is_empty() {
            Ok(own.map(Shared::new))
        } else {
            Err(Wait::NextPlan)
        };
    };
    match endpoints.of(service)? {
        Some(endpoint) if is_same_endpoint(endpoint.spec.as_ref(), asked) => Ok(Some(endpoint)),
        None if asked.is_none_or(|asked| asked.ports.is_empty()) => Ok(task.endpoint.clone()),
        _ => Err(Wait::because(
            Lack::Endpoint(service.id.clone()),
            "the service has other ports by now; its update replaces this task",
        )),
    }
}

/// Returns the networks of a task. If its spec names none, the deprecated list of its service counts.
fn asked_networks<'a>(
    task: &'a Task,
    service: Option<&'a Service>,
) -> &'a [NetworkAttachmentConfig] {
    match task.spec.as_ref().map_or(&[][..], |spec| &spec.networks) {
        [] => service
            .and_then(|service| service.spec.as_ref())
            .map_or(&[], |spec| &spec.networks),
        own => own,
    }
}

fn attachment(
    pools: &mut Pools,
    id: &str,
    asked: Option<&NetworkAttachmentConfig>,
) -> Result<NetworkAttachment, Wait> {
    let nothing = NetworkAttachmentConfig::default();
    let asked = asked.unwrap_or(&nothing);
    Ok(NetworkAttachment {
        network: Some(pools.network(id)?),
        addresses: pools.choose_for_task(id, &asked.addresses)?,
        aliases: asked.aliases.clone(),
        driver_attachment_opts: asked.driver_attachment_opts.clone(),
    })
}

fn is_new(task: &Task) -> bool {
    observed(task) < PENDING && is_wanted(task)
}

fn has_addresses(task: &Task) -> bool {
    !has_ended(task)
        && task
            .networks
            .iter()
            .any(|attachment| !attachment.addresses.is_empty())
}

fn is_relevant(task: &Task) -> bool {
    is_new(task) || has_addresses(task)
}
