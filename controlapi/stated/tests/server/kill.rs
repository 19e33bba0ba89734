//! Killing the server loses no acknowledged change.

use std::collections::{BTreeMap, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer::testing::{Random, for_each_seed};
use stated_testing::{Stated, create};
use store_objects::Annotated as _;
use store_objects::wire::{ListServicesRequest, Service};
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;
use tonic::Code;

const CLIENTS: usize = 16;
const SERVICES: usize = 1_000;

/// The acknowledged services by name.
type Acknowledged = BTreeMap<String, Service>;

/// Creates the services that are not in `done`, with many concurrent clients, until all exist or the server is gone. Adds a
/// permit to `acknowledgements` for each.
async fn create_all(
    server: &Stated,
    done: &Acknowledged,
    acknowledgements: Arc<Semaphore>,
) -> Acknowledged {
    let names: Vec<String> = (0..SERVICES)
        .map(|number| format!("service-{number}"))
        .filter(|name| !done.contains_key(name))
        .collect();
    let names = Arc::new(names);
    let next = Arc::new(AtomicUsize::new(0));
    // All connect before the first one writes, because the first acknowledgement may trigger the kill.
    let mut connected = Vec::new();
    for _ in 0..CLIENTS {
        connected.push(server.control().await);
    }
    let mut clients = Vec::new();
    for mut client in connected {
        let (names, next, acknowledgements) = (
            Arc::clone(&names),
            Arc::clone(&next),
            Arc::clone(&acknowledgements),
        );
        clients.push(tokio::spawn(async move {
            let mut acknowledged = Acknowledged::new();
            while let Some(name) = names.get(next.fetch_add(1, Ordering::Relaxed)) {
                match client.create_service(create(name)).await {
                    Ok(response) => {
                        let service = response
                            .into_inner()
                            .service
                            .expect("a response holds the service");
                        acknowledged.insert(name.clone(), service);
                        acknowledgements.add_permits(1);
                    }
                    // The server was killed before the client got the response, so the service already exists.
                    Err(status) if status.code() == Code::AlreadyExists => {}
                    Err(_) => break,
                }
            }
            acknowledged
        }));
    }
    let mut all = Acknowledged::new();
    for client in clients {
        all.extend(client.await.expect("a client does not panic"));
    }
    all
}

async fn stored(server: &Stated) -> Acknowledged {
    let mut client = server.control().await;
    let services = client
        .list_services(ListServicesRequest::default())
        .await
        .expect("listing succeeds")
        .into_inner()
        .services;
    services
        .into_iter()
        .map(|service| (service.name().to_owned(), service))
        .collect()
}

fn check(acknowledged: &Acknowledged, stored: &Acknowledged) {
    for (name, service) in acknowledged {
        assert_eq!(stored.get(name), Some(service), "{name} was acknowledged");
    }
    let versions: HashSet<u64> = stored
        .values()
        .map(|service| service.meta.unwrap().version.unwrap().index)
        .collect();
    assert_eq!(
        versions.len(),
        stored.len(),
        "each service was created by its own transaction"
    );
}

async fn kill_after(directory: &Path, acknowledgements: usize) {
    let server = Stated::start(directory);
    let arrived = Arc::new(Semaphore::new(0));
    let nothing = Acknowledged::new();
    let (acknowledged, ()) = {
        let creating = create_all(&server, &nothing, Arc::clone(&arrived));
        let killing = async {
            let enough = u32::try_from(acknowledgements).expect("it is a small number");
            let _ = arrived
                .acquire_many(enough)
                .await
                .expect("the semaphore stays open");
            server.kill();
        };
        tokio::join!(creating, killing)
    };
    drop(server);
    assert!(
        (acknowledgements..SERVICES).contains(&acknowledged.len()),
        "the server was killed before all services existed"
    );

    let server = Stated::start(directory);
    let mut found = stored(&server).await;
    check(&acknowledged, &found);
    println!("{} acknowledged, {} there", acknowledged.len(), found.len());

    // The server continues normally after a restart.
    let later = create_all(&server, &found, Arc::new(Semaphore::new(0))).await;
    found.extend(later);
    assert_eq!(found.len(), SERVICES);
    server.kill();
    drop(server);
    let server = Stated::start(directory);
    assert_eq!(stored(&server).await, found);
}

#[test]
fn acknowledged_changes_survive_a_kill() {
    kill_at_random(1);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn acknowledged_changes_survive_kills_at_further_moments() {
    kill_at_random(3);
}

fn kill_at_random(rounds: u64) {
    let runtime = Runtime::new().unwrap();
    for_each_seed(
        "cargo test --workspace --test server kill::",
        rounds,
        |seed| {
            let acknowledgements = 1 + Random::new(seed).below(900);
            let directory = tempfile::tempdir().unwrap();
            runtime.block_on(kill_after(directory.path(), acknowledgements));
        },
    );
}
