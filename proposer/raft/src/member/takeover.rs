//! Founds a cluster of several members with the state of a journal.
//!
//! The member with the journal founds, whatever its ID. It first waits until all others have said that their logs are empty. Meanwhile it
//! runs without openraft, changes none of its data, and refuses all connections. So no other member can found a cluster or overwrite the
//! journal, and two journals block each other.
//!
//! All first members vote from the beginning. Only the founder can win the first election, because the others learn of their votes from
//! an entry that follows the whole journal.

use std::collections::BTreeMap;

use proposer::{AbortReason, Confirmation, ForwardError};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::base::sync::lock;
use crate::member::founding::{agree, links_to_others, pause};
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::server::refuse_all;
use crate::shared::{MemberState, Question};
use crate::storage::Storage;

/// Waits until all other members have agreed, and gives the cluster its ID. Until then, reads and commands fail with the reason.
pub(crate) async fn await_others(
    shared: &MemberState,
    storage: &Storage,
    dialer: &Dialer,
    list: &BTreeMap<u64, String>,
    confirmations: &mut UnboundedReceiver<(Question, Confirmation)>,
) {
    let agreed = async {
        let mut links = links_to_others(dialer, list);
        while let Err(error) = agree(shared, storage, list, &mut links).await {
            let why = format!("the journal in {} is not taken over: {error}", storage.name);
            pause(shared, why).await;
        }
    };
    let mut calls = shared.calls.open();
    let refuse_requests = async {
        loop {
            tokio::select! {
                Some((_, read)) = confirmations.recv() => read.answer(Err(AbortReason::NotCaughtUp(shared.without_cluster()))),
                Some((_, call)) = calls.recv() => drop(call.send(Err(ForwardError::Undelivered(shared.without_cluster())))),
            }
        }
    };
    let refusal = format!(
        "it has a journal in {}, and founds the cluster when all other members run with empty directories",
        storage.name
    );
    tokio::select! {
        biased;
        () = agreed => *lock(&shared.not_founded) = None,
        () = refuse_requests => {}
        never = refuse_all(&*dialer.transport, &refusal) => match never {},
    }
}
