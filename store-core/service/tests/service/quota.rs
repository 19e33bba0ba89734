//! Commands through a follower whose leader has reached its quota.

use std::assert_matches;

use proposer::ForwardError;
use serde::{Deserialize, Serialize};
use store_core::{Read as _, WriteTx};
use store_service::{CommandError, Commands, ExecuteError, Receipt, TypedCommand};

use crate::forwarding::following;
use crate::support::*;

/// Creates a counter, or deletes it if it exists. Its receipt is larger than the counter.
#[derive(Serialize, Deserialize)]
struct Toggle(u32);

impl TypedCommand for Toggle {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        if tx.delete::<Counter>(&self.0).is_err() {
            tx.create(Counter {
                id: self.0,
                ..Counter::default()
            })?;
        }
        Ok(())
    }
}

#[tokio::test]
async fn a_deletion_makes_room_although_it_stores_a_receipt() {
    let (store, _) = following(Vec::new());
    let commands = Commands::new(&store);
    store.set_quota(Some(100));
    commands.send(&id(1), &Toggle(1)).await.unwrap();
    let size = store.stats().state_bytes.unwrap() * 2;
    let refused = commands.send(&id(2), &Toggle(2)).await.unwrap_err();
    assert_eq!(refused, CommandError::OverQuota { size, quota: 100 });
    assert_eq!(
        (refused.http_status(), commands.stats().over_quota),
        (507, 1)
    );
    commands.send(&id(3), &Toggle(1)).await.unwrap();
    commands.send(&id(2), &Toggle(2)).await.unwrap();
    assert_eq!(
        (store.view().len::<Counter>(), store.view().len::<Receipt>()),
        (1, 3)
    );
}

#[tokio::test(start_paused = true)]
async fn a_refusal_after_a_lost_attempt_is_unknown() {
    let (store, _) = following(vec![ForwardError::Lost]);
    store.set_quota(Some(0));
    let ended = Commands::new(&store).send(&id(1), &Toggle(1)).await;
    assert_matches!(ended, Err(CommandError::Unknown(_)));
}

#[tokio::test]
async fn the_refusal_keeps_its_format_and_release_0_2_9_reads_its_text() {
    #[derive(Deserialize)]
    enum OldAnswer {
        Unavailable(String),
    }
    let (store, log) = following(Vec::new());
    store.set_quota(Some(0));
    let refused = Commands::new(&store)
        .send(&id(1).assume_new(), &Toggle(1))
        .await
        .unwrap_err();
    let traffic = log.traffic.lock().unwrap().clone();
    assert_eq!(traffic, include_bytes!("../fixtures/quota-messages-1"));
    let mut rest = traffic.as_slice();
    rmpv::decode::read_value(&mut rest).expect("the request comes first");
    let OldAnswer::Unavailable(text) = rmp_serde::from_slice(rest).unwrap();
    assert_eq!(text, refused.to_string());
}
