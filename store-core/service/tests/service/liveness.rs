//! An agent is gone only after a whole timeout of silence under one leader.

use std::sync::Arc;
use std::time::Duration;

use proposer::testing::{Random, for_each_seed};
use proposer::{Fault, Faulty, Loopback, Plan, Term};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, schema};
use store_service::{Liveness, Service, Shutdown};
use tokio::time::sleep;

use crate::member::Member;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
struct Agent {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    is_present: bool,
}

schema! { struct Tables { Agent } }

const AGENTS: usize = 80;
const TIMEOUT: u64 = 10;

#[test]
fn an_agent_is_gone_exactly_after_its_silence_under_one_leader() {
    for_each_seed(
        "cargo test --workspace --test service liveness",
        5,
        |seed| {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            runtime
                .enable_time()
                .start_paused(true)
                .build()
                .unwrap()
                .block_on(play(Random::new(seed)));
        },
    );
}

/// Regression: reads went on while the disk hung, so the rounds counted, although the heartbeats waited behind other writes.
#[tokio::test(start_paused = true)]
async fn a_hanging_log_declares_only_the_silent_agent_gone() {
    let log = Arc::new(Faulty::new(
        Loopback::new(),
        Plan::script([Fault::None, Fault::Hold]),
    ));
    let store = Store::<Tables>::new(Arc::clone(&log)).unwrap();
    let agent = |id, is_present| Agent {
        id,
        is_present,
        ..Agent::default()
    };
    store
        .update(|tx| tx.create(agent(0, true)).and(tx.create(agent(1, true))))
        .unwrap();
    let mut service = Service::new(&store, &Shutdown::default());
    let (liveness, timeout) = (liveness(), Duration::from_secs(TIMEOUT));
    service.liveness("liveness", &liveness);
    for id in 2..1_200 {
        let store = store.clone();
        tokio::spawn(async move { store.update_async(|tx| tx.create(agent(id, false))).await });
    }
    let beating = store.clone();
    tokio::spawn(async move {
        loop {
            sleep(timeout / 3).await;
            // The request of a heartbeat that takes too long is cancelled.
            let heartbeat = beating.update_async(|tx| liveness.hear(tx, &0));
            _ = tokio::time::timeout(Duration::from_secs(1), heartbeat).await;
        }
    });
    let healthy = || Arc::clone(store.view().get::<Agent>(&0).unwrap());
    let before = healthy();
    sleep(5 * timeout).await;
    log.release();
    sleep(2 * timeout).await;
    assert!(!store.view().get::<Agent>(&1).unwrap().is_present);
    assert_eq!(healthy(), before);
}

fn liveness() -> Liveness<Agent> {
    Liveness::new(
        Agent::BY_IS_PRESENT.eq(&true),
        |it, is| it.is_present = is,
        Duration::from_secs(TIMEOUT),
    )
}

async fn play(mut random: Random) {
    let member = Arc::new(Member::new(Vec::new()));
    let store = Store::<Tables>::new(Arc::clone(&member)).unwrap();
    let mut service = Service::new(&store, &Shutdown::default());
    let liveness = liveness();
    service.liveness("liveness", &liveness);
    for id in 0..AGENTS as u64 {
        store
            .update(|tx| {
                tx.create(Agent {
                    id,
                    ..Agent::default()
                })
            })
            .unwrap();
    }
    // For each present agent, the seconds for which this leader has not heard it.
    let mut silence = [None::<u64>; AGENTS];
    for second in 0..200 {
        if second == 0 || random.one_in(25) {
            member.term.send_replace(Some(Term::new(second + 1)));
            silence.iter_mut().flatten().for_each(|it| *it = 0);
            sleep(Duration::from_millis(1)).await;
        }
        for (id, silence) in (0..).zip(&mut silence).filter(|_| random.one_in(8)) {
            let before = store.view().version();
            let version = store.update(|tx| liveness.hear(tx, &id)).unwrap().version;
            assert!(
                version == before || silence.is_none_or(|it| it >= TIMEOUT),
                "a heartbeat has written"
            );
            *silence = Some(0);
        }
        sleep(Duration::from_secs(1)).await;
        for (id, silence) in (0..).zip(&mut silence) {
            let is_present = store.view().get::<Agent>(&id).unwrap().is_present;
            *silence = silence.map(|it| it + 1);
            match *silence {
                Some(..TIMEOUT) => assert!(is_present, "{id} in second {second}"),
                Some(seconds) if is_present => {
                    assert!(seconds <= TIMEOUT + 1, "{id} in second {second}");
                }
                _ => {
                    assert!(!is_present, "{id} is back without a heartbeat");
                    *silence = None;
                }
            }
        }
    }
}
