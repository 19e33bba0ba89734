//! Clients write to three managers while these are killed, paused and cut off: nothing acknowledged is lost, and watches miss nothing.
//! Further clients record their calls on both sockets of each manager (`history.rs`), and every answer must be true (`rules.rs`).
//!
//! `CLUSTER_ROUNDS` is the number of faults; `cargo xtask verify managers` sets it. Cutting a manager off needs network namespaces, so
//! without root's rights that fault is skipped, and the manager is paused instead.

mod history;
mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use control_rpc::Freshness;
use control_rpc::control_client::ControlClient;
use control_rpc::watch_client::WatchClient;
use control_testing::managers::{Host, Manager, start_with_docker};
use control_testing::network::Network;
use control_testing::{Need, PATIENCE, assert_within, create_config, skip, until};
use store_objects::Annotated as _;
use store_objects::wire::object::Object;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{ListConfigsRequest, ListSecretsRequest, Version, WatchRequest};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

use self::history::{Clients, Socket, Verb};
use self::rules::Outage;

/// The faults, in turns. With three managers, each of them has every fault in the end, and is killed twice as often.
const FAULTS: [Fault; 5] = [
    Fault::Killed,
    Fault::CutOff,
    Fault::Killed,
    Fault::Paused,
    Fault::Isolated,
];
/// Default number of faults: each short kind occurs, and the first fault kills the leader.
const ROUNDS: usize = 4;
const CLIENTS: usize = 16;
/// How long a fault lasts, and how long the next one waits for the cluster to recover.
const FAULT_TIME: Duration = Duration::from_millis(2_500);
/// How long a manager is isolated: longer than a request waits for a leader.
const ISOLATION_TIME: Duration = Duration::from_secs(14);
/// Pause between two rounds of recorded calls.
const PACE: Duration = Duration::from_millis(200);
/// Longest time without a change. Usually one or two seconds.
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Killed,
    Paused,
    CutOff,
    /// Cut off until requests give up.
    Isolated,
}

/// What the clients have in common.
struct Shared {
    sockets: Vec<String>,
    is_over: AtomicBool,
    /// When each acknowledged change was.
    acknowledged: Mutex<Vec<(Instant, String)>>,
}

impl Shared {
    async fn connect(&self, number: usize) -> Option<Channel> {
        let endpoint = Endpoint::from_shared(self.sockets[number % 3].clone());
        endpoint.unwrap().connect().await.ok()
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Creates configs, on another manager after each error.
    async fn write(self: Arc<Self>, client: usize) {
        let mut number = client;
        let mut control = None;
        for change in 0.. {
            if self.is_over() {
                return;
            }
            if change % 50 == 0 {
                // Come back, so that no manager keeps all clients.
                (number, control) = (client, None);
            }
            if control.is_none() {
                control = self.connect(number).await;
            }
            let Some(channel) = control.take() else {
                number += 1;
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let name = format!("c{client}-{change}");
            let mut client = ControlClient::new(channel.clone());
            let create = client.create_config(create_config(&name, 4));
            // A paused manager accepts connections, but does not answer.
            if let Ok(Ok(_)) = timeout(Duration::from_secs(1), create).await {
                let mut acknowledged = self.acknowledged.lock().unwrap();
                acknowledged.push((Instant::now(), name));
                control = Some(channel);
            } else {
                number += 1;
            }
        }
    }

    /// Makes each kind of recorded call on each manager, again and again. Returns once all have ended.
    async fn record(self: Arc<Self>, clients: Arc<Clients>) {
        let kinds = [
            (Socket::Grpc, Verb::Create),
            (Socket::Grpc, Verb::Read),
            (Socket::Docker, Verb::Create),
            (Socket::Docker, Verb::Read),
            (Socket::Docker, Verb::Remove),
            (Socket::Docker, Verb::Info),
        ];
        let mut calls = JoinSet::new();
        while !self.is_over() {
            for (socket, verb) in kinds {
                for manager in 0..3 {
                    let clients = Arc::clone(&clients);
                    calls.spawn(async move { clients.call(manager, socket, verb).await });
                    sleep(PACE / 18).await;
                }
            }
        }
        calls.join_all().await;
    }

    /// Watches configs, and resumes on another manager when one fails. Returns the names of all that were created, once it has seen as
    /// many as `expected` says.
    async fn watch(
        self: Arc<Self>,
        mut number: usize,
        mut resume_from: Option<Version>,
        expected: Arc<Mutex<usize>>,
    ) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        loop {
            number += 1;
            let Some(channel) = self.connect(number).await else {
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let entry = WatchEntry {
                kind: "config".to_owned(),
                action: 1,
                ..WatchEntry::default()
            };
            let request = WatchRequest {
                entries: vec![entry],
                resume_from,
                ..WatchRequest::default()
            };
            let mut client = WatchClient::new(channel);
            let watch = timeout(Duration::from_secs(1), client.watch(request));
            let Ok(Ok(watch)) = watch.await else {
                // This manager has not caught up, or no longer has the events.
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let mut watch = watch.into_inner();
            loop {
                if self.is_over() && names.len() >= *expected.lock().unwrap() {
                    return names;
                }
                let next = timeout(Duration::from_secs(3), watch.message()).await;
                let Ok(Ok(Some(message))) = next else {
                    break;
                };
                for event in &message.events {
                    let object = event
                        .object
                        .as_ref()
                        .and_then(|object| object.object.as_ref());
                    let Some(Object::Config(config)) = object else {
                        panic!("{event:?} is not about a config");
                    };
                    let annotations = config
                        .spec
                        .as_ref()
                        .and_then(|spec| spec.annotations.as_ref());
                    let name = annotations.unwrap().name.clone();
                    assert!(names.insert(name), "a watch reports {event:?} twice");
                }
                resume_from = message.version.or(resume_from);
            }
        }
    }
}

async fn configs(manager: &Manager) -> BTreeSet<String> {
    let mut control = manager.server.control().await;
    let configs = control.list_configs(ListConfigsRequest::default()).await;
    let configs = configs.unwrap().into_inner().configs;
    let names = configs.iter().filter_map(|config| {
        let annotations = config.spec.as_ref()?.annotations.as_ref()?;
        Some(annotations.name.clone())
    });
    names.collect()
}

async fn secrets(manager: &Manager) -> BTreeSet<String> {
    let request = Freshness::Latest.request(ListSecretsRequest::default());
    let secrets = manager.server.control().await.list_secrets(request).await;
    let secrets = secrets.unwrap().into_inner().secrets;
    secrets
        .iter()
        .map(|secret| secret.name().to_owned())
        .collect()
}

/// Lets a manager have a fault, and ends it.
async fn inflict(
    fault: Fault,
    number: usize,
    manager: &mut Manager,
    network: Option<&Network>,
    clients: &Clients,
) -> Outage {
    let mut began = Instant::now();
    let ended;
    match (fault, network) {
        (Fault::CutOff | Fault::Isolated, Some(network)) => {
            network.connect(number, false);
            began = Instant::now();
            sleep(if fault == Fault::Isolated {
                ISOLATION_TIME
            } else {
                FAULT_TIME
            })
            .await;
            ended = Instant::now();
            network.connect(number, true);
        }
        (Fault::Killed, _) => {
            // The last write before the kill is the one that a start may miss.
            clients.call(number, Socket::Grpc, Verb::Create).await;
            manager.kill();
            sleep(FAULT_TIME).await;
            manager.start_again();
            ended = Instant::now();
            clients.call(number, Socket::Grpc, Verb::Read).await;
        }
        _ => {
            manager.server.pause();
            sleep(FAULT_TIME).await;
            manager.server.resume();
            ended = Instant::now();
        }
    }
    Outage {
        manager: number,
        fault,
        time: began..ended,
    }
}

#[tokio::test]
#[ignore = "takes long: cargo xtask ci ignored"]
async fn no_fault_of_one_manager_loses_anything() {
    let rounds = env::var("CLUSTER_ROUNDS").map(|rounds| rounds.parse().unwrap());
    let rounds: usize = rounds.unwrap_or(ROUNDS);
    let network = Network::new();
    if network.is_none() {
        skip(Need::NETWORK_NAMESPACES);
    }
    let hosts = [0, 1, 2].map(|number| {
        network
            .as_ref()
            .map_or(Host::Here, |network| network.host(number))
    });
    let mut managers = start_with_docker(hosts).await;
    let sockets = managers.iter().map(|manager| manager.server.socket());
    let shared = Arc::new(Shared {
        sockets: sockets
            .map(|path| format!("unix://{}", path.display()))
            .collect(),
        is_over: AtomicBool::new(false),
        acknowledged: Mutex::default(),
    });
    let expected = Arc::new(Mutex::new(usize::MAX));
    let (mut writers, mut watchers) = (JoinSet::new(), JoinSet::new());
    // The watches begin at a version from before the first write, however late they open.
    let node = managers[0].nodes().await.unwrap().remove(0);
    let before = node.meta.unwrap().version;
    for number in 0..3 {
        watchers.spawn(Arc::clone(&shared).watch(number, before, Arc::clone(&expected)));
    }
    for number in 0..CLIENTS {
        writers.spawn(Arc::clone(&shared).write(number));
    }

    let sockets = shared.sockets.iter().cloned();
    let clients = Arc::new(Clients::new(
        sockets.zip(managers.iter().map(Manager::api)).collect(),
    ));
    writers.spawn(Arc::clone(&shared).record(Arc::clone(&clients)));

    let mut outages = Vec::new();
    for round in 0..rounds {
        sleep(FAULT_TIME).await;
        let (number, mut fault) = (round % 3, FAULTS[round % FAULTS.len()]);
        if network.is_none() && fault != Fault::Killed {
            fault = Fault::Paused;
        }
        let manager = &mut managers[number];
        outages.push(inflict(fault, number, manager, network.as_ref(), &clients).await);
    }
    sleep(FAULT_TIME).await;
    until("every client has made some changes", async || {
        let acknowledged = shared.acknowledged.lock().unwrap();
        (0..CLIENTS).all(|client| {
            let own = format!("c{client}-");
            let names = acknowledged.iter().map(|(_, name)| name);
            names.filter(|name| name.starts_with(&own)).count() > 10
        })
    })
    .await;
    shared.is_over.store(true, Ordering::Relaxed);
    timeout(PATIENCE, writers.join_all())
        .await
        .expect("every call ends");

    let acknowledged = shared.acknowledged.lock().unwrap().clone();
    check_pauses(&outages, &acknowledged);
    let stored = secrets(&managers[0]).await;
    rules::check(&clients.calls.lock().unwrap(), &outages, &stored);
    let acknowledged: BTreeSet<_> = acknowledged.into_iter().map(|(_, name)| name).collect();
    let mut all = BTreeSet::new();
    for manager in &managers {
        until("every manager has everything", async || {
            let names = configs(manager).await;
            let is_complete = names.is_superset(&acknowledged) && names.is_superset(&all);
            all = names;
            is_complete
        })
        .await;
    }
    println!("{} changes, {} acknowledged", all.len(), acknowledged.len());
    *expected.lock().unwrap() = all.len();
    let watched = timeout(PATIENCE, watchers.join_all()).await;
    for names in watched.expect("every watcher hears of everything") {
        assert_eq!(names, all);
    }
}

/// Prints how long no change was acknowledged after each kind of fault.
///
/// # Panics
/// If that was longer than [`PAUSE_MAX`], and the run requires a fast machine.
fn check_pauses(outages: &[Outage], acknowledged: &[(Instant, String)]) {
    let mut pauses = BTreeMap::<Fault, Vec<Duration>>::new();
    for Outage { fault, time, .. } in outages {
        let begin = &time.start;
        let end = *begin + FAULT_TIME * 2;
        let pairs = acknowledged.windows(2).map(|pair| (pair[0].0, pair[1].0));
        let during = pairs.filter(|(before, after)| after > begin && *before < end);
        let longest = during.map(|(before, after)| after - before).max();
        let longest = longest.expect("changes go on");
        assert_within(longest, PAUSE_MAX);
        pauses.entry(*fault).or_default().push(longest);
    }
    for (fault, mut pauses) in pauses {
        pauses.sort();
        let at = |percent: usize| pauses[(pauses.len() - 1) * percent / 100];
        println!(
            "{fault:?} {} times: longest time without a change {:?} (median), {:?} (90 %), {:?} (maximum)",
            pauses.len(),
            at(50),
            at(90),
            at(100)
        );
    }
}
