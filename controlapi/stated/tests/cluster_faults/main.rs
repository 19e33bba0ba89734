//! Clients write to three managers while these are killed, paused and cut off: nothing acknowledged is lost, and watches miss nothing.
//! Further clients record their calls on both sockets of each manager (`history.rs`), and every answer must be true (`rules.rs`).
//!
//! `CLUSTER_ROUNDS` is the number of faults; `cargo xtask verify managers` sets it. Cutting a manager off needs network namespaces, so
//! without root's rights that fault is skipped, and the manager is paused instead.

mod history;
mod rolling_upgrade;
mod rules;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::sync::Arc;
use std::time::{Duration, Instant};

use controlapi_rpc::Freshness;
use stated_testing::managers::{Host, Manager, start_with_docker};
use stated_testing::network::Network;
use stated_testing::{Need, PATIENCE, assert_within, skip};
use store_objects::Annotated as _;
use store_objects::wire::ListSecretsRequest;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::history::{Clients, Socket, Verb};
use self::rules::Outage;
use self::traffic::{Shared, Traffic};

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

/// Makes each kind of recorded call on each manager, again and again. Returns once all have ended.
async fn record(shared: Arc<Shared>, clients: Arc<Clients>) {
    let kinds = [
        (Socket::Grpc, Verb::Create),
        (Socket::Grpc, Verb::Read),
        (Socket::Docker, Verb::Create),
        (Socket::Docker, Verb::Read),
        (Socket::Docker, Verb::Remove),
        (Socket::Docker, Verb::Info),
    ];
    let mut calls = JoinSet::new();
    while !shared.is_over() {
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
    let traffic = Traffic::start(&managers, CLIENTS).await;
    let sockets = traffic.shared.sockets.iter().cloned();
    let clients = Arc::new(Clients::new(
        sockets.zip(managers.iter().map(Manager::api)).collect(),
    ));
    let recording = tokio::spawn(record(Arc::clone(&traffic.shared), Arc::clone(&clients)));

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
    let acknowledged = traffic.end(&managers).await;
    let ended = timeout(PATIENCE, recording).await;
    ended.expect("every call ends").unwrap();

    check_pauses(&outages, &acknowledged);
    let stored = secrets(&managers[0]).await;
    rules::check(&clients.calls.lock().unwrap(), &outages, &stored);
}

/// Prints how long no change was acknowledged after each kind of fault.
///
/// # Panics
/// If that was longer than [`PAUSE_MAX`], and the run requires a fast machine.
fn check_pauses(outages: &[Outage], acknowledged: &[Instant]) {
    let mut pauses = BTreeMap::<Fault, Vec<Duration>>::new();
    for Outage { fault, time, .. } in outages {
        let begin = &time.start;
        let end = *begin + FAULT_TIME * 2;
        let pairs = acknowledged.windows(2).map(|pair| (pair[0], pair[1]));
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
