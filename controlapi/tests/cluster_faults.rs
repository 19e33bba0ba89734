//! Clients write to three managers while these are killed, paused and cut off: nothing acknowledged is lost, and watches miss nothing.
//!
//! `CLUSTER_ROUNDS` is the number of faults; `cargo xtask verify managers` sets it. Cutting a manager off needs network namespaces, so
//! without root's rights that fault is skipped, and the manager is paused instead.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use control_rpc::control_client::ControlClient;
use control_rpc::watch_client::WatchClient;
use control_testing::managers::{Host, Manager, start_on};
use control_testing::network::Network;
use control_testing::{Need, PATIENCE, create_config, skip, until};
use store_objects::wire::object::Object;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{ListConfigsRequest, Version, WatchRequest};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

/// The faults, in turns. With three managers, each of them has every fault in the end, and is killed twice as often.
const FAULTS: [Fault; 4] = [Fault::Killed, Fault::CutOff, Fault::Killed, Fault::Paused];
/// Default number of faults: each kind occurs, and the first fault kills the leader.
const ROUNDS: usize = FAULTS.len();
const CLIENTS: usize = 16;
/// How long a fault lasts, and how long the next one waits for the cluster to recover.
const FAULT_TIME: Duration = Duration::from_millis(2_500);
/// Longest time without a change. Usually one or two seconds.
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Killed,
    Paused,
    CutOff,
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

    /// Watches configs, and resumes on another manager when one fails. Returns the names of all that were created, once it has seen as
    /// many as `expected` says.
    async fn watch(
        self: Arc<Self>,
        mut number: usize,
        expected: Arc<Mutex<usize>>,
    ) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let mut resume_from: Option<Version> = None;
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

#[tokio::test]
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
    let mut managers = start_on(hosts).await;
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
    for number in 0..3 {
        watchers.spawn(Arc::clone(&shared).watch(number, Arc::clone(&expected)));
    }
    sleep(Duration::from_millis(500)).await;
    for number in 0..CLIENTS {
        writers.spawn(Arc::clone(&shared).write(number));
    }

    let mut began = Vec::new();
    for round in 0..rounds {
        sleep(FAULT_TIME).await;
        let number = round % 3;
        let manager = &mut managers[number];
        let mut fault = FAULTS[round % FAULTS.len()];
        if network.is_none() && fault == Fault::CutOff {
            fault = Fault::Paused;
        }
        began.push((Instant::now(), fault));
        match (fault, &network) {
            (Fault::CutOff, Some(network)) => {
                network.connect(number, false);
                sleep(FAULT_TIME).await;
                network.connect(number, true);
            }
            (Fault::Killed, _) => {
                manager.kill();
                sleep(FAULT_TIME).await;
                manager.start_again();
            }
            _ => {
                manager.server.pause();
                sleep(FAULT_TIME).await;
                manager.server.resume();
            }
        }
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
    check_pauses(&began, &acknowledged);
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
/// If that was longer than [`PAUSE_MAX`].
fn check_pauses(began: &[(Instant, Fault)], acknowledged: &[(Instant, String)]) {
    let mut pauses = BTreeMap::<Fault, Vec<Duration>>::new();
    for (begin, fault) in began {
        let end = *begin + FAULT_TIME * 2;
        let pairs = acknowledged.windows(2).map(|pair| (pair[0].0, pair[1].0));
        let during = pairs.filter(|(before, after)| after > begin && *before < end);
        let longest = during.map(|(before, after)| after - before).max();
        let longest = longest.expect("changes go on");
        assert!(longest < PAUSE_MAX, "{fault:?}: no change for {longest:?}");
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
