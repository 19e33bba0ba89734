//! Makes a member the only one of its cluster, after a majority was lost for good.
//!
//! All log entries stay, because any of them may have been acknowledged. Openraft takes the members from the newest entry that has some,
//! committed or not. So one more entry suffices. Its term leaps above those of the lost members. The cluster gets a new ID, so that
//! lost members that come back are refused.
//!
//! A transaction that begins a new epoch precedes that entry. So no crash can leave a member that continues alone in the old epoch.
//!
//! The ID changes twice. Before the entries, it changes to one that [stands for the old cluster](ClusterId::while_ending): the lost members
//! are already refused, and after a crash, the same setting forces again. The new ID comes last, and makes that setting ineffective.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use futures_util::future::join_all;
use openraft::EntryPayload;
use proposer::erased::{Proposal, Replica};
use proposer::log::EntryKind;
use proposer::{Incarnation, LogPosition, ProposalId, Term};

use crate::base::cluster_id::ClusterId;
use crate::base::codec::{Decoder, Encode, EncodedPayload, decode_content};
use crate::base::types::{Entry, EntryContent, Group, LogId, Membership, Vote};
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::roll_call::roll_call;
use crate::member::reads::is_majority;
use crate::member::term_leap::FORCED_LEAP;
use crate::storage::Storage;
use crate::storage::log_store::encode;
use crate::storage::replay::advance;
use crate::storage::state_machine::meta;

/// Encoded size of the entries to read at once.
const READ_BYTES: usize = 4 << 20;

/// Removes all members but this one. The replica must have the newest saved state.
///
/// A cluster without other members ends only if it is `named`. Otherwise that name would force it later, when it has grown.
///
/// # Errors
/// If the log does not list this member, or the cluster still has a quorum.
pub(crate) async fn remove_others(
    storage: &Storage,
    dialer: &Dialer,
    replica: &Replica,
    named: Option<ClusterId>,
) -> io::Result<()> {
    let id = dialer.id;
    let (log, (members, position)) = (&storage.log, read_to_end(storage, replica.log_position())?);
    let own = members.as_ref().and_then(|members| members.get_node(&id));
    let (Some(members), Some(address), Some(last)) = (&members, own, log.last()) else {
        return Err(io::Error::other(format!(
            "the log does not list member {id}; check the directory"
        )));
    };
    let others = members.nodes().filter(|(other, _)| **other != id);
    let others: Vec<_> = others
        .map(|(id, at)| format!("member {id} at {at}"))
        .collect();
    if !others.is_empty() {
        refuse_with_quorum(members, dialer).await?;
    } else if named.is_none() {
        return Ok(());
    }
    let old = named.or(storage.cluster_id()).unwrap_or(ClusterId(0));
    log.save_cluster(old.while_ending().0)?;
    let vote = log.vote().map(|vote| Decoder(&vote).vote()).transpose()?;
    let voted = vote.map_or(0, |vote| vote.leader_id.term);
    let term = voted.max(last.term.get()) + FORCED_LEAP;
    // First the vote: a log must not be ahead of it.
    let mut encoded = Vec::new();
    encoded.vote(&Vote::new(term, id));
    log.save_vote(&encoded)?;
    let alone = BTreeMap::from([(id, address.clone())]);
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
    storage.begin_cluster()?;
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

/// Fails if a majority of the voters may still run, this member included.
async fn refuse_with_quorum(members: &Membership, dialer: &Dialer) -> io::Result<()> {
    let voters: BTreeSet<_> = members.voter_ids().collect();
    let others = members
        .nodes()
        .filter(|(other, _)| **other != dialer.id && voters.contains(other));
    let asked = others
        .map(async |(other, address)| (*other, address, roll_call(dialer, *other, address).await));
    let answers = join_all(asked).await;
    let running = answers.iter().filter(|(.., presence)| presence.may_run());
    let mut left: BTreeSet<_> = running.map(|(other, ..)| *other).collect();
    left.extend(voters.get(&dialer.id));
    if !is_majority(members, |voter| left.contains(voter)) {
        return Ok(());
    }
    let answers = answers
        .iter()
        .map(|(other, address, presence)| format!("; member {other} at {address} {presence}"));
    Err(io::Error::other(format!(
        "the cluster still has a quorum, so nothing was changed: {} of {} members can continue, including this one{}. Start this member \
         as usual. If what answers is no working member, stop it, and force again",
        left.len(),
        voters.len(),
        answers.collect::<String>()
    )))
}

/// Returns the members and the replica's position after the last log entry. `position` is that of the saved state.
fn read_to_end(
    storage: &Storage,
    mut position: LogPosition,
) -> io::Result<(Option<Membership>, LogPosition)> {
    let saved = storage.states.newest();
    let saved = saved.as_ref().map(meta).transpose()?;
    let mut members = saved.map(|saved| saved.last_membership.membership().clone());
    let mut next = storage.log.purged().map_or(0, |purged| purged.index + 1);
    loop {
        let entries = storage.log.read(next..u64::MAX, READ_BYTES)?;
        let Some(last) = entries.last() else {
            return Ok((members, position));
        };
        next = last.id.index + 1;
        for entry in entries {
            let proposals = EncodedPayload::proposals_in(&entry.payload).unwrap_or_default();
            for proposal in proposals.iter().filter(|it| it.id.term == entry.id.term) {
                advance(&mut position, proposal);
            }
            if entry.kind == EntryKind::Membership
                && let EntryPayload::Membership(newer) = decode_content(entry.payload.clone())?
            {
                members = Some(newer);
            }
        }
    }
}
