//! One manager with a remote port: its memory, and the rate of one writer. The services have no replicas.

use std::time::{Duration, Instant};

use store_objects::wire::{ListServicesRequest, RemoveServiceRequest};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::report::{Report, Row, float, megabytes};
use crate::services::{create, spec};
use crate::swarm::{Control, DOCKER, Site, Swarm};

/// One client creates the first services, and several together the rest.
const BY_ONE: usize = 2_500;
const CLIENTS: usize = 56;
const BY_EACH: usize = 250;
/// Time for a manager to finish its work, and to return memory. `stated` packs its history first, and needs about 10 s.
const REST: Duration = Duration::from_secs(20);

const ROWS: [(&str, &str); 6] = [
    ("peak memory of an idle manager", "MB"),
    ("one manager, one writer", "writes/s"),
    ("one manager, 56 writers", "writes/s"),
    ("memory with 16 500 services", "MB"),
    (
        "peak memory with 16 500 services, which are listed three times",
        "MB",
    ),
    ("memory after they are removed", "MB"),
];

pub(crate) async fn run(site: &Site, report: &mut Report) {
    let own = measure(site.ours(1).await).await;
    let peer = match site.docker(1).await {
        Some(swarm) => Some(measure(swarm).await),
        None => None,
    };
    for (index, (case, unit)) in ROWS.into_iter().enumerate() {
        report.add(
            Row::new(case, unit, Some(own[index])).beside(DOCKER, peer.map(|peer| peer[index])),
        );
    }
}

async fn measure<M>(swarm: Swarm<M>) -> [f64; ROWS.len()] {
    sleep(REST / 6).await;
    let idle = megabytes(swarm.first.memory_peak());
    let mut control = swarm.access.control(0).await;

    let one = create_many(&control, 0, 1, BY_ONE).await;
    let many = create_many(&control, 0, CLIENTS, BY_EACH).await;
    let full = megabytes(swarm.first.memory_now());

    let mut services = Vec::new();
    for _ in 0..3 {
        services = control
            .list_services(ListServicesRequest::default())
            .await
            .unwrap()
            .into_inner()
            .services;
    }
    let peak = megabytes(swarm.first.memory_peak());

    let mut clients = JoinSet::new();
    for share in services.chunks(BY_EACH) {
        let (mut control, share) = (control.clone(), share.to_vec());
        clients.spawn(async move {
            for service in share {
                control
                    .remove_service(RemoveServiceRequest {
                        service_id: service.id,
                    })
                    .await
                    .unwrap();
            }
        });
    }
    clients.join_all().await;
    sleep(REST).await;
    [
        idle,
        one,
        many,
        full,
        peak,
        megabytes(swarm.first.memory_now()),
    ]
}

/// Lets some clients create services at the same time, and returns the rate of all together. The names contain `round`.
pub(crate) async fn create_many(
    control: &Control,
    round: usize,
    clients: usize,
    each: usize,
) -> f64 {
    let (began, mut creating) = (Instant::now(), JoinSet::new());
    for client in 0..clients {
        let mut control = control.clone();
        creating.spawn(async move {
            for number in 0..each {
                create(
                    &mut control,
                    spec(&format!("s{round}-{clients}-{client}-{number}"), 0),
                )
                .await;
            }
        });
    }
    creating.join_all().await;
    float(clients * each) / began.elapsed().as_secs_f64()
}
