//! What users do: create, change and remove services and nodes.

use proposer::testing::Random;
use store_core::{Query, Read as _};
use store_objects::Id;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::{Node, RestartPolicy, Service, ServiceSpec, UpdateConfig};

use crate::simulation::workers::Workers;
use crate::support::*;

pub(crate) fn change_service(cluster: &Cluster, random: &mut Random) {
    let view = cluster.view();
    let services: Vec<_> = view
        .find(Query::<Service>::all())
        .map(|service| &*service.id)
        .collect();
    let Some(id) = random
        .pick(&services)
        .filter(|_| services.len() > 3 || !random.one_in(3))
    else {
        let id = format!("s{}", random.number());
        cluster.create(new_service(&id, random));
        return;
    };
    match random.below(6) {
        5 => cluster.update(id, connect(random)),
        0 => cluster.delete::<Service>(id),
        1 | 2 => {
            let replicas = random.below(7) as u64;
            cluster.update(id, |spec| scale(spec, replicas));
        }
        _ => {
            let image = format!("v{}", random.below(4));
            cluster.update(id, set_image(&image));
        }
    }
}

/// Chooses the networks and ports of a service.
fn connect(random: &mut Random) -> impl Fn(&mut ServiceSpec) + use<> {
    let (networks, ports) = (random.below(3), random.below(3));
    move |spec| {
        set_networks(&["back", "front"][..networks])(spec);
        set_ports(&[(0, 80), (0, 443)][..ports])(spec);
    }
}

fn scale(spec: &mut ServiceSpec, count: u64) {
    match &mut spec.mode {
        Some(Mode::Replicated(replicated)) => replicated.replicas = count,
        Some(Mode::ReplicatedJob(job)) => job.total_completions = count,
        _ => {}
    }
}

fn new_service(id: &str, random: &mut Random) -> Service {
    let service = match random.below(6) {
        0 => global(id),
        1 => job(id, 1 + random.below(3) as u64, random.below(6) as u64),
        2 => global_job(id),
        _ => replicated(id, random.below(6) as u64),
    };
    let conditions = [
        RestartCondition::Any,
        RestartCondition::Any,
        RestartCondition::OnFailure,
        RestartCondition::None,
    ];
    let policy = RestartPolicy {
        condition: random.pick(&conditions).unwrap().into(),
        delay: Some(
            (SECOND * u32::try_from(random.below(10)).unwrap())
                .try_into()
                .unwrap(),
        ),
        max_attempts: if random.one_in(3) { 2 } else { 0 },
        window: random.one_in(3).then(|| (20 * SECOND).try_into().unwrap()),
    };
    let actions = [
        FailureAction::Pause,
        FailureAction::Continue,
        FailureAction::Rollback,
    ];
    let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
    let update = UpdateConfig {
        parallelism: random.below(3) as u64,
        failure_action: random.pick(&actions).unwrap().into(),
        max_failure_ratio: 0.3,
        order: random.pick(&orders).unwrap().into(),
        ..UpdateConfig::default()
    };
    let service = with_spec(with_restart(service, policy), connect(random));
    with_spec(service, |spec| {
        (spec.update, spec.rollback) = (Some(update), Some(update));
    })
}

pub(crate) fn change_node(cluster: &Cluster, workers: &mut Workers, random: &mut Random) {
    let view = cluster.view();
    let nodes: Vec<_> = view
        .find(Query::<Node>::all())
        .map(|node| &*node.id)
        .collect();
    let Some(id) = random.pick(&nodes).filter(|_| nodes.len() > 1) else {
        let node = format!("n{}", random.number());
        cluster.create(ready(&node));
        return;
    };
    match random.below(8) {
        0 => cluster.create(ready(&format!("n{}", random.number()))),
        1 => workers.remove(cluster, id),
        2 | 3 => workers.disconnect(cluster, id),
        4 | 5 => workers.connect(cluster, id),
        _ => {
            let all = [
                Availability::Active,
                Availability::Active,
                Availability::Pause,
                Availability::Drain,
            ];
            let availability = random.pick(&all).unwrap();
            if view.get::<Node>(Id::new(id)).is_some() {
                cluster.node(id, set_availability(availability));
            }
        }
    }
}
