//! Three managers with 60 tasks at any time, while services and workers come and go. Their memory must level off.

use std::collections::VecDeque;

use store_objects::wire::{ListNodesRequest, NodeRole, RemoveNodeRequest, RemoveServiceRequest};

use crate::fleet::Fleet;
use crate::report::{Report, Row, megabytes};
use crate::services::{create, spec, until_running};
use crate::swarm::{Control, Site};

/// Services and workers at any time, and the tasks of each service.
const SERVICES: usize = 10;
const WORKERS: usize = 5;
const REPLICAS: usize = 6;
/// Number of new services after which all workers are replaced.
const WORKERS_LAST: usize = 100;
/// Number of new services for which the largest memory is reported, and the number of such periods.
const PERIOD: usize = 1_000;
const PERIODS: usize = 6;

pub(crate) async fn run(site: &Site, report: &mut Report) {
    let swarm = site.ours(3).await;
    let mut control = swarm.access.control(0).await;
    let (mut services, mut fleet, mut memory) = (VecDeque::new(), Fleet::new(&swarm.access), 0);
    for number in 0..PERIOD * PERIODS {
        if number % WORKERS_LAST == 0 {
            fleet = Fleet::new(&swarm.access);
            remove_workers(&mut control).await;
        }
        fleet.grow_to(WORKERS).await;
        let service = create(&mut control, spec(&format!("s{number}"), REPLICAS)).await;
        until_running(&mut control, std::slice::from_ref(&service), REPLICAS).await;
        services.push_back(service);
        if services.len() > SERVICES {
            let service_id = services.pop_front().unwrap();
            let removed = control.remove_service(RemoveServiceRequest { service_id });
            removed.await.unwrap();
        }
        let managers = swarm.managers.iter();
        let sizes = managers.map(|manager| manager.server.usage().memory_now());
        memory = sizes.fold(memory, usize::max);
        if (number + 1) % PERIOD == 0 {
            let title = "memory of the largest manager with 60 tasks";
            let largest = Some(megabytes(std::mem::take(&mut memory)));
            report.add(Row::point(title, number + 1, "services", "MB", largest));
        }
    }
}

async fn remove_workers(control: &mut Control) {
    let nodes = control.list_nodes(ListNodesRequest::default()).await;
    for node in nodes.unwrap().into_inner().nodes {
        if node.role() == NodeRole::Worker {
            let request = RemoveNodeRequest {
                node_id: node.id,
                force: true,
            };
            control.remove_node(request).await.unwrap();
        }
    }
}
