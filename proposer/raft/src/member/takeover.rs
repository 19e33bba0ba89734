//! Founds a cluster of several members with the state of a journal.
//!
//! The member with the journal founds, whatever its ID. It first waits until all others have said that their logs are empty. Meanwhile it
//! runs without openraft, changes none of its data, and refuses all connections. So no other member can found a cluster or overwrite the
//! journal, and two journals block each other.
//!
//! All first members vote from the beginning. Only the founder can win the first election, because the others learn of their votes from
//! the adopted state.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt as _;
use proposer::{AbortReason, Confirmation, ForwardError, RequestError};
use tokio::sync::SetOnce;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::timeout;

use crate::base::sync::lock;
use crate::member::Member;
use crate::member::founding::{agree, links_to_others, pause};
use crate::member::leader_duties::answer_readers;
use crate::member::protocol::Origin;
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::first_frame::refuse_all;
use crate::shared::{MemberState, Question};
use crate::storage::Storage;

const MISSED: &str = "the other members already have a cluster, which was bootstrapped without this directory. Keep the directory: unless that \
    cluster began with a copy of it, it may have the only copy of its data. To continue with this journal, stop the other members, keep \
    their directories too, and start them with new ones. That gives up what their cluster has committed since";

/// Has the member once openraft runs. Only a takeover reports its start before that.
pub(crate) type MemberSlot = Arc<SetOnce<Arc<Member>>>;

/// Waits for the end of a takeover, as long as a member without a cluster waits for one.
pub(crate) async fn await_member(
    slot: MemberSlot,
    shared: Arc<MemberState>,
) -> Result<Arc<Member>, RequestError> {
    let member = timeout(shared.options.commit_timeout, slot.wait()).await;
    member
        .cloned()
        .map_err(|_| RequestError::Failed(shared.without_cluster()))
}

/// Waits until all other members have agreed, and gives the cluster its ID. Until then, reads wait, and commands stay undelivered.
pub(crate) async fn await_others(
    shared: &Arc<MemberState>,
    slot: &MemberSlot,
    storage: &Storage,
    dialer: &Dialer,
    list: &BTreeMap<u64, String>,
    confirmations: &mut UnboundedReceiver<(Question, Confirmation)>,
) {
    let agreed = async {
        let mut links = links_to_others(dialer, list);
        while let Err(error) = agree(shared.id, storage, list, Origin::Journal, &mut links).await {
            // Only the members of a cluster report what they have stored. It says nothing about a journal, which has never been a member.
            let is_missed = !storage.stored.positions().is_empty();
            storage.stored.retain(|_| false);
            let why = if is_missed {
                MISSED.to_owned()
            } else {
                error.to_string()
            };
            pause(
                shared,
                format!("the journal in {} is not taken over: {why}", storage.name),
            )
            .await;
        }
    };
    let mut calls = shared.calls.open();
    let hold_requests = async {
        loop {
            tokio::select! {
                Some((_, read)) = confirmations.recv() => {
                    tokio::spawn(answer_later(Arc::clone(slot), Arc::clone(shared), read).boxed());
                }
                Some((_, call)) = calls.recv() => drop(call.send(Err(ForwardError::Undelivered(shared.without_cluster())))),
            }
        }
    };
    let refusal = format!(
        "it has a journal in {}, and bootstraps the cluster when all other members run without data; if another one has data, keep \
         that directory, and give the member a new one",
        storage.name
    );
    tokio::select! {
        biased;
        () = agreed => *lock(&shared.not_founded) = None,
        () = hold_requests => {}
        never = refuse_all(&*dialer.transport, refusal) => match never {},
    }
}

async fn answer_later(slot: MemberSlot, shared: Arc<MemberState>, read: Confirmation) {
    match await_member(slot, Arc::clone(&shared)).await {
        Ok(member) => answer_readers(member, vec![read]).await,
        Err(_) => read.answer(Err(AbortReason::NotCaughtUp(shared.without_cluster()))),
    }
}
