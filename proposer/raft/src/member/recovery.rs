//! Makes a member the only one of its cluster, after a majority was lost for good. `recovery/rule.rs` decides whether it may.
//!
//! All log entries stay, because any of them may have been acknowledged. Openraft takes the members from the newest entry that has some,
//! committed or not. So one more entry suffices. Its term leaps above those of the lost members. The cluster gets a new ID, so that
//! lost members that come back are refused.
//!
//! A transaction that begins a new epoch precedes that entry. So no crash can leave a member that continues alone in the old epoch.
//!
//! The ID changes twice. Before the entries, it changes to one that [stands for the old cluster](ClusterId::while_ending): the lost members
//! are already refused, and after a crash, the same setting forces again. The new ID comes last, and makes that setting ineffective.
//!
//! # Two forces at once
//! A member answers roll calls from before its own roll call until it has stopped: first as forcing, and then with the new ID. So of two
//! forces that reach each other, the one that asks last is refused. For that, no step may block the member's thread.

mod rule;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use openraft::EntryPayload;
use proposer::{Incarnation, LogPosition, Proposal, ProposalId, Replica, Term};

use crate::base::blocking::blocking;
use crate::base::cluster_id::ClusterId;
use crate::base::codec::{Decoder, Encode, EncodedPayload};
use crate::base::types::{Entry, EntryContent, Group, LogId, Membership, Vote};
use crate::member::protocol::dialer::Dialer;
use crate::member::term_leap::FORCED_LEAP;
use crate::storage::Storage;
use crate::storage::log_store::encode;
use crate::storage::replay::advance;

/// What the user has said about a force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Force {
    /// The cluster to end. It ends even if it has no other members, because the setting would otherwise force it later, when it has grown.
    pub(crate) ended: ClusterId,
    /// The addresses in the builder's list. An old copy of a log does not know the later members.
    pub(crate) listed: BTreeMap<u64, String>,
}

/// Removes all members but this one. The replica must have the newest checkpoint.
///
/// # Errors
/// If the log does not list this member, or the [rule] refuses the force.
pub(crate) async fn remove_others(
    storage: &Storage,
    dialer: &Dialer,
    replica: &Arc<dyn Replica>,
    force: &Force,
) -> io::Result<()> {
    let (id, read, saved) = (dialer.id, storage.clone(), replica.log_position());
    let (members, position) = blocking(move || read_to_end(&read, saved)).await??;
    let Some((members, address)) = members.and_then(|members| {
        let address = members.get_node(&id)?.clone();
        Some((members, address))
    }) else {
        return Err(io::Error::other(format!(
            "the log does not list member {id}; check the ID and the path, and that its own volume is mounted"
        )));
    };
    let others = members.nodes().filter(|(other, _)| **other != id);
    let others: Vec<_> = others
        .map(|(id, at)| format!("member {id} at {at}"))
        .collect();
    rule::check(dialer, &members, &force.listed).await?;
    let old = force.ended;
    let (storage, replica) = (storage.clone(), Arc::clone(replica));
    blocking(move || continue_alone(&storage, &*replica, old, (id, address), position)).await??;
    let removed = if others.is_empty() {
        "It had no other members".to_owned()
    } else {
        format!(
            "Removed: {}. Never start those with their directories again",
            others.join(", ")
        )
    };
    tracing::warn!(
        "member {id} has ended cluster {old}, and is the only member of a new one. {removed}"
    );
    Ok(())
}

/// Writes the new cluster. `position` is that of the replica after the last log entry.
fn continue_alone(
    storage: &Storage,
    replica: &dyn Replica,
    old: ClusterId,
    (id, address): (u64, String),
    position: LogPosition,
) -> io::Result<()> {
    let log = &storage.log;
    let last = log.last().expect("an entry, because the log lists members");
    log.save_cluster(old.while_ending().0)?;
    let vote = log.vote().map(|vote| Decoder(&vote).vote()).transpose()?;
    let voted = vote.map_or(0, |vote| vote.leader_id.term);
    let term = voted.max(last.term.get()) + FORCED_LEAP;
    // First the vote: a log must not be ahead of it.
    let mut encoded = Vec::new();
    encoded.vote(&Vote::new(term, id));
    log.save_vote(&encoded)?;
    let alone = BTreeMap::from([(id, address)]);
    let alone = Membership::new(vec![BTreeSet::from([id])], alone).map_err(io::Error::other)?;
    let mut contents: Vec<EntryContent> = vec![EntryPayload::Blank];
    if let Some(first) = replica.new_epoch_after(position) {
        let id = ProposalId {
            term: Term::new(term),
            incarnation: Incarnation::ZERO,
            version: first.version,
        };
        let group = Group::new(vec![Proposal {
            id,
            epoch: first.epoch,
            payload: first.payload,
        }]);
        contents.push(EntryPayload::Normal(group));
    } else {
        tracing::warn!(
            "the forced cluster keeps its epoch, because `Replica::new_epoch_after` returns none"
        );
    }
    contents.push(EntryPayload::Membership(alone));
    let entries = (last.index + 1..).zip(contents).map(|(index, payload)| {
        let log_id = LogId::new_term_index(term, index);
        encode(&Entry { log_id, payload })
    });
    log.append_and_flush(entries.collect(), Box::new(drop))?;
    storage.begin_cluster()
}

/// Returns the members, and the replica's position after the last log entry. `position` is that of the checkpoint.
fn read_to_end(
    storage: &Storage,
    mut position: LogPosition,
) -> io::Result<(Option<Membership>, LogPosition)> {
    let members = storage.read_members(&mut |entry| {
        let proposals = EncodedPayload::proposals_in(&entry.payload).unwrap_or_default();
        for proposal in proposals.iter().filter(|it| it.id.term == entry.id.term) {
            advance(&mut position, proposal);
        }
    })?;
    Ok((members, position))
}
