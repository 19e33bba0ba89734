//! An agent is gone only after a whole timeout of silence under one leader.

use std::sync::Arc;
use std::time::Duration;

use proposer::Term;
use proposer::testing::{Random, for_each_seed};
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

async fn play(mut random: Random) {
    let member = Arc::new(Member::new(Vec::new()));
    let store = Store::<Tables>::new(Arc::clone(&member)).unwrap();
    let mut service = Service::new(&store, &Shutdown::default());
    let liveness = Liveness::new(
        Agent::BY_IS_PRESENT.eq(&true),
        |it, is| it.is_present = is,
        Duration::from_secs(TIMEOUT),
    );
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
