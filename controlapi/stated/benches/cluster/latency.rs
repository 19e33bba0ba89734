//! Compares the latency of writes and linearizable reads with etcd's. A manager forwards reads, so this part runs the library's members.

use std::path::Path;
use std::time::{Duration, Instant};

use proposer_raft::{Authority, MemberId, Raft};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, schema};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{interval, sleep};
use tonic::codegen::http::Uri;

use crate::delays::addresses;
use crate::etcd::{Etcd, READ};
use crate::members::{Members as _, VALUE_BYTES};
use crate::report::{Report, Row, median};
use crate::socket::Socket;

/// The two clusters take turns, for this many rounds of this length.
const ROUNDS: usize = 3;
const ROUND: Duration = Duration::from_secs(3);
/// Under load, requests arrive at this interval, whatever the answers do.
const ARRIVAL: Duration = Duration::from_millis(2);
const POLL: Duration = Duration::from_millis(100);

const CASES: [&str; 6] = [
    "a write on the leader, idle",
    "a read on the leader, idle",
    "a read on a follower, idle",
    "500 writes a second on the leader",
    "500 reads a second on the leader, beside those writes",
    "500 reads a second on a follower, beside those writes",
];

#[derive(Debug, Serialize, Deserialize, Object)]
struct Value {
    #[key]
    key: u64,
    meta: Meta,
    text: String,
}
schema! { struct Values { Value } }

/// A client of one member.
#[derive(Clone)]
enum Client {
    Ours(Store<Values>),
    Etcd(Socket),
}

#[derive(Clone, Copy)]
enum Request {
    Write,
    Read,
}

impl Client {
    /// Returns the time of a request in milliseconds.
    async fn time(self, request: Request, key: u64) -> f64 {
        let began = Instant::now();
        match (self, request) {
            (Self::Ours(store), Request::Write) => {
                let value = || Value {
                    key,
                    meta: Meta::default(),
                    text: "x".repeat(VALUE_BYTES),
                };
                store.update_async(|tx| tx.upsert(value())).await.unwrap();
            }
            (Self::Ours(store), Request::Read) => {
                store.view_latest().await.unwrap().get::<Value>(&0).unwrap();
            }
            (Self::Etcd(mut socket), Request::Write) => {
                socket
                    .call(Uri::from_static(Etcd::WRITE), Etcd::value(key))
                    .await
                    .unwrap();
            }
            // The key is the first field of the request, and prost encodes a string as such a message.
            (Self::Etcd(mut socket), Request::Read) => {
                socket
                    .call(Uri::from_static(READ), "0".to_owned())
                    .await
                    .unwrap();
            }
        }
        began.elapsed().as_secs_f64() * 1e3
    }

    async fn one_at_a_time(&self, request: Request) -> Option<f64> {
        let (began, mut times) = (Instant::now(), Vec::new());
        while began.elapsed() < ROUND {
            times.push(self.clone().time(request, 0).await);
        }
        median(times)
    }

    async fn under_load(&self, request: Request) -> Option<f64> {
        let (began, mut ticks, mut times) = (Instant::now(), interval(ARRIVAL), JoinSet::new());
        while began.elapsed() < ROUND {
            ticks.tick().await;
            times.spawn(self.clone().time(request, times.len() as u64));
        }
        median(times.join_all().await)
    }
}

pub(crate) async fn run(round_trip: Duration, report: &mut Report) {
    let (dir, etcd) = (tempfile::tempdir().unwrap(), Etcd::start(round_trip));
    if etcd.is_none() {
        println!("etcd is skipped: it is not installed");
    }
    let stores = block_in_place(|| start(dir.path(), round_trip));
    let (mut own, mut peer) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let ours = places(async || stores.iter().position(|it| it.leading_term().is_some())).await;
        own.push(round(ours.map(|at| Client::Ours(stores[at].clone()))).await);
        if let Some(etcd) = &etcd {
            let [leader, follower] = places(async || etcd.leader().await).await;
            let client = async |at| Client::Etcd(Socket::connect(&etcd.socket(at)).await.unwrap());
            peer.push(round([client(leader).await, client(follower).await]).await);
        }
    }
    for (index, case) in CASES.into_iter().enumerate() {
        let [own, peer] =
            [&own, &peer].map(|rounds| median(rounds.iter().filter_map(|it| it[index])));
        report.add(Row::new(case, "ms", own).beside("etcd", peer));
    }
    block_in_place(|| stores.iter().for_each(Store::close));
}

/// Waits for an election, and returns the places of the leader and of a follower.
async fn places(leader: impl AsyncFn() -> Option<usize>) -> [usize; 2] {
    loop {
        if let Some(at) = leader().await {
            return [at, (at + 1) % 3];
        }
        sleep(POLL).await;
    }
}

/// Returns the medians of the [`CASES`].
async fn round([leader, follower]: [Client; 2]) -> [Option<f64>; CASES.len()] {
    let writes = || leader.under_load(Request::Write);
    [
        leader.one_at_a_time(Request::Write).await,
        leader.one_at_a_time(Request::Read).await,
        follower.one_at_a_time(Request::Read).await,
        writes().await,
        tokio::join!(leader.under_load(Request::Read), writes()).0,
        tokio::join!(follower.under_load(Request::Read), writes()).0,
    ]
}

fn start(dir: &Path, round_trip: Duration) -> [Store<Values>; 3] {
    let (addresses, authority) = (
        addresses(round_trip),
        Authority::open(dir.join("authority.key")).unwrap(),
    );
    let list =
        [0, 1, 2].map(|at: usize| (MemberId::new(at as u64 + 1), addresses[at][1].to_string()));
    [0, 1, 2].map(|at: usize| {
        let dir = dir.join(at.to_string());
        authority.certify(&dir).unwrap();
        let member = Raft::builder(list[at].0)
            .members(&list)
            .listen(addresses[at][0].to_string());
        Store::new(member.dir(&dir).open_or_create().unwrap()).unwrap()
    })
}
