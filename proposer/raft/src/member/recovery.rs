//! Makes a member the only one of its cluster, after a majority was lost for good.
//!
//! All log entries stay, because any of them may have been acknowledged. Openraft takes the members from the newest entry that has some,
//! committed or not. So one more entry suffices. Its term leaps above those of the lost members. The cluster gets a new ID, so that
//! lost members that come back are refused.
//!
//! A transaction that begins a new epoch precedes that entry. So no crash can leave a member that continues alone in the old epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use futures_util::future::join_all;
use openraft::EntryPayload;
use proposer::erased::{Proposal, Replica};
use proposer::log::EntryKind;
use proposer::{Incarnation, LogPosition, ProposalId, Term};

use crate::base::codec::{Decoder, Encode, EncodedPayload, decode_content};
use crate::base::types::{Entry, EntryContent, Group, LogId, Membership, Vote};
use crate::member::protocol::dialer::Dialer;
use crate::member::term_leap::FORCED_LEAP;
use crate::storage::Storage;
use crate::storage::log_store::encode;
use crate::storage::replay::advance;
use crate::storage::state_machine::meta;

/// Encoded size of the entries to read at once.
const READ_BYTES: usize = 4 << 20;

/// Removes all members but this one. Does nothing if there are no others. The replica must have the newest saved state.
///
/// # Errors
/// If the log does not list this member, or the cluster still has a quorum.
pub(crate) async fn remove_others(
    storage: &Storage,
    dialer: &Dialer,
    replica: &Replica,
) -> io::Result<()> {
    let id = dialer.id;
    let (log, (members, position)) = (&storage.log, read_to_end(storage, replica.log_position())?);
    let own = members.as_ref().and_then(|members| members.get_node(&id));
    let (Some(members), Some(address), Some(last)) = (&members, own, log.last()) else {
        return Err(io::Error::other(format!(
            "the log does not list member {id}; check the directory"
        )));
    };
    if members.nodes().count() == 1 {
        return Ok(());
    }
    refuse_with_quorum(members, dialer).await?;
    storage.begin_cluster()?;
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
    log.append_and_flush(entries.collect(), Box::new(drop))
}

/// Fails if a majority of the voters answers, this member included.
async fn refuse_with_quorum(members: &Membership, dialer: &Dialer) -> io::Result<()> {
    let voters: BTreeSet<_> = members.voter_ids().collect();
    let others = members
        .nodes()
        .filter(|(other, _)| **other != dialer.id && voters.contains(other));
    let asked = others.map(async |(other, address)| {
        let may_run = dialer.may_run(*other, address).await;
        may_run.then_some(&**address)
    });
    let answering: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    let left = answering.len() + usize::from(voters.contains(&dialer.id));
    if left > voters.len() / 2 {
        return Err(io::Error::other(format!(
            "the cluster still has a quorum, so nothing was changed: {left} of {} members can continue, because these answer: {}",
            voters.len(),
            answering.join(", ")
        )));
    }
    Ok(())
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
