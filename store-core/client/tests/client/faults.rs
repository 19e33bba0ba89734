//! Clients behind proxies that cut, delay and swallow bytes, while the servers lose each other. The seed chooses the faults, in real time.
//!
//! 1. No command runs twice. An acknowledged command has run at its version, and one that is reported as not applied never runs.
//! 2. A mirror always equals the query's result at its version, and never goes back.
//! 3. A mirror that claims to be current has everything that was acknowledged 14 s before.

mod recovery;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use proposer::testing::{Random, for_each_seed};
use proposer_testing::{Flow, PostgresServer, Proxy};
use statehouse::postgres::Database;
use statehouse::prelude::*;
use statehouse::raft::testing::TestCluster;
use store_client::{Client, Mirror, SendError};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use crate::service::*;

const COMMAND: &str = "cargo test --workspace --test client -- faults:: --include-ignored";
const BOUND: Duration = Duration::from_secs(14);
/// So few that they expire during a retry.
const RECEIPTS: usize = 30;

/// The marks of the slots that are on.
type Slots = BTreeMap<u64, u64>;

#[derive(Default)]
struct History {
    is_over: Cell<bool>,
    marks: Cell<u64>,
    /// By its mark, the version of each command whose outcome is known, or `None` if it was not applied.
    outcomes: RefCell<BTreeMap<u64, Option<u64>>>,
    acknowledged: RefCell<Vec<(Instant, u64)>>,
    views: RefCell<Vec<(u64, Slots)>>,
}

impl History {
    async fn write(&self, client: Client, mut random: Random) {
        while !self.is_over.get() {
            let ([on, off], mark) = (
                [(); 2].map(|()| random.below(12) as u64),
                self.marks.replace(self.marks.get() + 1),
            );
            let version = match client
                .send(&RequestId::random(), &switch(on, off, mark))
                .await
            {
                Ok(done) => Some(done.version.get()),
                Err(SendError::Unknown(_)) => continue,
                Err(_) => None,
            };
            self.outcomes.borrow_mut().insert(mark, version);
            self.acknowledged
                .borrow_mut()
                .extend(version.map(|version| (Instant::now(), version)));
            sleep(Duration::from_millis(random.below(60) as u64)).await;
        }
    }

    async fn watch(&self, mut mirror: Mirror<Slot>) {
        let mut last = 0;
        while !self.is_over.get() {
            let (now, is_current, view) = (Instant::now(), mirror.is_current(), mirror.view());
            let version = view.position().version.get();
            let is_missed = |(at, needed): &(Instant, u64)| *at + BOUND < now && *needed > version;
            assert!(
                !(is_current && self.acknowledged.borrow().iter().any(is_missed)),
                "a stale mirror claims to be current"
            );
            assert!(
                version >= std::mem::replace(&mut last, version),
                "a mirror goes back"
            );
            self.views.borrow_mut().push((
                version,
                view.iter().map(|(_, slot)| (slot.id, slot.mark)).collect(),
            ));
            tokio::time::timeout(Duration::from_millis(50), mirror.changed())
                .await
                .unwrap_or(Ok(()))
                .unwrap();
        }
    }

    fn check(&self, state: &Snapshot<Tables>) {
        let (mut runs, mut slots) = (BTreeMap::new(), Slots::new());
        let mut results = BTreeMap::from([(0, slots.clone())]);
        for run in state.find(Query::<Run>::all()) {
            let Switch { on, off, mark, .. } = run.command;
            assert_eq!(
                runs.insert(mark, run.version),
                None,
                "command {mark} has run twice"
            );
            slots.insert(on, mark);
            slots.remove(&off);
            results.insert(run.version, slots.clone());
        }
        let (outcomes, views) = (self.outcomes.borrow(), self.views.borrow());
        for (mark, version) in &*outcomes {
            assert_eq!(
                runs.get(mark),
                version.as_ref(),
                "the outcome of command {mark}"
            );
        }
        for (version, slots) in &*views {
            assert_eq!(
                slots,
                results.range(..=version).next_back().unwrap().1,
                "a mirror at version {version}"
            );
        }
        assert!(runs.len() > RECEIPTS);
        println!(
            "{} commands, {} with a known outcome; {} views",
            self.marks.get(),
            outcomes.len(),
            views.len()
        );
    }
}

/// `isolate` cuts a server off from the log, or reconnects it.
async fn play(seed: u64, stores: Vec<Store<Tables>>, isolate: &dyn Fn(usize, bool)) {
    let (mut random, history) = (Random::new(seed), History::default());
    let direct = join_all(
        stores
            .iter()
            .map(async |store| serve(store, keeping(RECEIPTS)).await.0),
    )
    .await;
    let proxies: Vec<_> = direct
        .iter()
        .map(|port| Proxy::new(*port, Duration::from_millis(random.below(20) as u64)))
        .collect();
    let ports: Vec<_> = proxies.iter().map(Proxy::port).collect();
    let streams = ["/events", "/resumable", "/resumable"];
    let mirrors =
        join_all(streams.map(async |path| client_with(&ports, |_| {}).mirror(path).await.unwrap()))
            .await;
    let writers = [&direct, &ports, &ports, &ports, &ports].map(|ports| {
        let times = (
            Duration::from_secs(4),
            Duration::from_millis(100 + random.below(900) as u64),
        );
        history.write(
            client_with(ports, |it| (it.timeout, it.attempt_timeout) = times),
            Random::new(random.number()),
        )
    });
    let faults = async {
        let (began, flows) = (
            Instant::now(),
            [
                Flow::Open,
                Flow::Open,
                Flow::Silent,
                Flow::NoAnswers,
                Flow::Refused,
                Flow::Clipping("mark", 3),
            ],
        );
        while began.elapsed() < BOUND + Duration::from_secs(6) {
            let at = random.below(proxies.len());
            match random.below(8) {
                0 => (0..stores.len())
                    .for_each(|other| isolate(other, other == at && random.one_in(2))),
                1..4 => proxies[at].cut(),
                _ => proxies[at].set(random.pick(&flows).unwrap()),
            }
            sleep(Duration::from_millis(random.below(500) as u64)).await;
        }
        for (at, proxy) in proxies.iter().enumerate() {
            isolate(at, false);
            proxy.set(Flow::Open);
        }
        until(|| {
            mirrors.iter().all(Mirror::is_current) && history.acknowledged.borrow().len() > RECEIPTS
        })
        .await;
        history.is_over.set(true);
    };
    // The first heartbeat of this mirror is 2 s old when it arrives, and nothing follows it.
    let late = async {
        let slow = Proxy::new(direct[0], Duration::from_secs(4));
        let mirror = client(slow.port()).mirror("/events").await.unwrap();
        until(|| mirror.is_current()).await;
        slow.set(Flow::Silent);
        history.watch(mirror).await;
    };
    tokio::join!(
        faults,
        late,
        join_all(writers),
        join_all(mirrors.iter().map(|it| history.watch(it.clone())))
    );
    // Its reply shows that this server has everything before it.
    let last = client(direct[0])
        .send(&RequestId::random(), &switch(1, 2, u64::MAX))
        .await
        .unwrap();
    for mirror in &mirrors {
        soon(mirror.wait_for(last.version)).await.unwrap();
    }
    history.check(&stores[0].view());
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn on_three_members() {
    for_each_seed(COMMAND, 1, |seed| {
        let cluster = TestCluster::start(Store::<Tables>::new);
        let members = cluster.members();
        let isolate = |at: usize, is_cut_off| {
            if is_cut_off {
                cluster.cut_off(members[at].id);
            } else {
                cluster.reconnect(members[at].id);
            }
        };
        Runtime::new().unwrap().block_on(play(
            seed,
            members.iter().map(|it| it.store.clone()).collect(),
            &isolate,
        ));
    });
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn on_two_instances() {
    let Some(server) = PostgresServer::start("") else {
        return;
    };
    server.sql("create role jobs login password 'x'");
    for_each_seed(COMMAND, 1, |seed| {
        let (schema, links) = (
            format!("seed{seed}"),
            [(); 2].map(|()| Proxy::new(server.port(), Duration::ZERO)),
        );
        server.sql(&format!("create schema {schema} authorization jobs"));
        let database = |at: usize| {
            Database::new(
                &format!("postgres://jobs:x@127.0.0.1:{}/postgres", links[at].port()),
                &schema,
            )
            .unwrap()
        };
        let stores = [database(0).create(), database(1).open()].map(|log| Store::new(log).unwrap());
        let isolate = |at: usize, is_cut_off| {
            links[at].set(if is_cut_off { Flow::Silent } else { Flow::Open });
        };
        Runtime::new()
            .unwrap()
            .block_on(play(seed, stores.into(), &isolate));
    });
}
