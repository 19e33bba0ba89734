//! The example `operator` of `store-service` under faults: an election causes no write and loses no work, and no machine runs twice.

#[path = "../../../service/examples/operator/checks.rs"]
mod checks;
#[path = "../../../service/examples/operator/hypervisor.rs"]
mod hypervisor;
#[path = "../../../service/examples/operator/operator.rs"]
mod operator;

use std::time::Instant;

use futures_util::{StreamExt as _, stream};
use proposer::Loopback;
use proposer_raft::Term;
use proposer_raft::testing::TestCluster;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use store_core::{Read as _, Snapshot, Store};
use store_service::{CommandError, Commands, ReconcilerStatus, RequestId};
use tokio::task::{block_in_place, yield_now};

use crate::support::{PATIENCE, until};
use checks::{assert_agreement, settled};
use hypervisor::Hypervisor;
use operator::{Denied, Machine, Request, Tables, Volume};

type Member = (Store<Tables>, ReconcilerStatus, Commands<Request>);

struct Rig {
    cluster: TestCluster<Member>,
    hypervisor: Hypervisor,
}

impl Rig {
    /// Machine `mN` runs on host `h(N % 10)`, and the machines of `h0` have a volume.
    async fn start(machines: usize) -> Self {
        let hypervisor = Hypervisor::default();
        let shared = hypervisor.clone();
        let cluster = TestCluster::start(move |raft| {
            let store = Store::new(raft)?;
            let (status, commands) = (operator::start(&store, &shared).0, Commands::new(&store));
            Ok((store, status, commands))
        });
        let rig = Self {
            cluster,
            hypervisor,
        };
        for number in 0..10 {
            rig.send(Request::AddHost(format!("h{number}")))
                .await
                .unwrap();
        }
        let created = stream::iter(0..machines).for_each_concurrent(256, async |number| {
            let (name, host) = (format!("m{number}"), format!("h{}", number % 10));
            rig.send(Request::Create { name, host }).await.unwrap();
            if number % 10 == 0 {
                let (name, machine) = (format!("v{number}"), format!("m{number}"));
                rig.send(Request::AddVolume { name, machine })
                    .await
                    .unwrap();
            }
        });
        created.await;
        assert_eq!(rig.settled().await.len::<Machine>(), machines);
        rig
    }

    async fn send(&self, request: Request) -> Result<(), Denied> {
        let (id, began) = (RequestId::random(), Instant::now());
        loop {
            match self.cluster.leader().store.2.send(&id, &request).await {
                Ok(_) => return Ok(()),
                Err(CommandError::Refused(denied)) => return Err(denied),
                Err(CommandError::Unknown(_) | CommandError::Unavailable(_))
                    if began.elapsed() < PATIENCE => {}
                Err(error) => panic!("{request:?}: {error:?}"),
            }
        }
    }

    /// Waits until the operator rests, whichever member leads, and checks the hosts.
    async fn settled(&self) -> Snapshot<Tables> {
        let rests = async {
            loop {
                let leader = self.cluster.leader();
                let (store, status, _) = &leader.store;
                let term = store.leading_term();
                tokio::select! {
                    Ok(view) = settled(store, status), if term.is_some() => return view,
                    _ = store.wait_for_other_term(term), if term.is_some() => {}
                    else => yield_now().await,
                }
            }
        };
        let (mut rests, running) = (std::pin::pin!(rests), || {
            self.hypervisor.hosts().running.len()
        });
        let view = loop {
            let before = running();
            match tokio::time::timeout(PATIENCE, &mut rests).await {
                Ok(view) => break view,
                Err(_) => assert!(running() > before, "the operator makes no progress"),
            }
        };
        assert_agreement(&view, &self.hypervisor);
        view
    }

    fn term(&self) -> Term {
        until("a leader", || self.cluster.leader().store.0.leading_term())
    }

    fn hand_over(&self) {
        let before = self.term();
        until("a handover", || {
            let _ = block_in_place(|| self.cluster.leader().raft.hand_over().wait());
            (self.term() > before).then_some(())
        });
    }

    async fn assert_no_write_after(&self, election: impl FnOnce(&Self)) {
        let (before, term) = (self.settled().await, self.term());
        election(self);
        self.settled().await;
        // `wait_for` returns at once on a member that has reconciled this version in an earlier term. So also ask the hosts.
        until("a later leader has checked every machine", || {
            let is_checked =
                (self.hypervisor.hosts().tokens.values()).all(|token| token.0 > Some(term));
            let stats = self.cluster.leader().store.1.stats();
            (is_checked && stats.is_active && stats.running == 0).then_some(())
        });
        assert_agreement(&before, &self.hypervisor);
        for member in self.cluster.members() {
            let after = until("a read", || member.store.0.view_latest().wait().ok());
            assert_eq!(after.version(), before.version());
            assert_eq!(after.digest(), before.digest());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_election_causes_no_write() {
    Rig::start(100)
        .await
        .assert_no_write_after(Rig::hand_over)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_finishes_a_move_and_a_deletion_and_late_requests_start_nothing() {
    let rig = Rig::start(11).await;
    let late = rig.hypervisor.hosts().tokens.clone();
    rig.hypervisor.hosts().unreachable.insert("h0".into());
    let (name, host) = ("m0".into(), "h1".into());
    rig.send(Request::Move { name, host }).await.unwrap();
    rig.send(Request::Delete("m10".into())).await.unwrap();
    until("both stops fail", || {
        (rig.cluster.leader().store.1.stats().failing == 2).then_some(())
    });
    let remove = || rig.send(Request::RemoveHost("h0".into()));
    assert!(matches!(
        remove().await,
        Err(Denied::Store(store_service::StoreRefusal::InUse { .. }))
    ));

    rig.hand_over();
    rig.hypervisor.hosts().unreachable.clear();
    rig.settled().await;
    // Within one term, only the version tells a stop from an earlier start.
    let same_term = rig.hypervisor.hosts().tokens.clone();
    let (name, host) = ("m2".into(), "h3".into());
    rig.send(Request::Move { name, host }).await.unwrap();
    let view = rig.settled().await;
    assert_eq!((view.len::<Machine>(), view.len::<Volume>()), (10, 1));
    assert_eq!(remove().await, Ok(()));

    for (tokens, name, host) in [
        (&late, "m0", "h0"),
        (&late, "m10", "h0"),
        (&same_term, "m2", "h2"),
    ] {
        let token = tokens[&(name.into(), host.into())];
        assert!(
            rig.hypervisor
                .run(host, name, Vec::new(), token)
                .await
                .is_err()
        );
    }
    assert_agreement(&view, &rig.hypervisor);
}

/// On a single store in virtual time, so that commands and restarts also fall between a request and the write that follows it.
#[tokio::test(start_paused = true)]
async fn no_machine_runs_twice_whatever_users_hosts_and_restarts_do() {
    for seed in 0..8 {
        println!("seed {seed}");
        let mut random = StdRng::seed_from_u64(seed);
        let (store, hypervisor) = (Store::new(Loopback::new()).unwrap(), Hypervisor::default());
        let (mut status, mut task) = operator::start(&store, &hypervisor);
        let (commands, mut starts) = (Commands::new(&store), Vec::new());
        for step in 0..150 {
            let name = format!("m{}", random.random_range(0..2));
            let host = format!("h{}", random.random_range(0..3));
            let request = match random.random_range(0..12) {
                0 | 1 => Request::AddHost(host),
                2 => Request::RemoveHost(host),
                3 | 4 => Request::Create { name, host },
                5..8 => Request::Move { name, host },
                8 => Request::Delete(name),
                9 => Request::AddVolume {
                    name: format!("v{step}"),
                    machine: name,
                },
                10 => {
                    hypervisor.hosts().unreachable = random
                        .random_bool(0.5)
                        .then_some(host)
                        .into_iter()
                        .collect();
                    continue;
                }
                _ => {
                    task.abort();
                    (status, task) = operator::start(&store, &hypervisor);
                    continue;
                }
            };
            let sent = commands.send_without_id(&request).await;
            assert!(
                matches!(sent, Ok(_) | Err(CommandError::Refused(_))),
                "{sent:?}"
            );
            for _ in 0..random.random_range(0..4) {
                yield_now().await;
            }
            // The network repeats an earlier start.
            let tokens = hypervisor.hosts().tokens.clone();
            for ((name, host), token) in tokens {
                let running = &hypervisor.hosts().running;
                let volumes = running.get(&name).and_then(|copies| copies.get(&host));
                starts.extend(
                    volumes.map(|volumes| (host.clone(), name.clone(), volumes.clone(), token)),
                );
            }
            if !starts.is_empty() {
                let (host, name, volumes, token) =
                    starts[random.random_range(0..starts.len())].clone();
                let _ = hypervisor.run(&host, &name, volumes, token).await;
            }
        }
        hypervisor.hosts().unreachable.clear();
        let view = tokio::time::timeout(2 * PATIENCE, settled(&store, &status)).await;
        assert_agreement(&view.unwrap().unwrap(), &hypervisor);
        task.abort();
    }
}

mod full_size {
    use super::Rig;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "takes more than three seconds: cargo xtask verify"]
    async fn an_election_causes_no_write_with_10_000_machines() {
        let rig = Rig::start(10_000).await;
        rig.assert_no_write_after(|rig| rig.cluster.stop(rig.cluster.leader().id))
            .await;
    }
}
