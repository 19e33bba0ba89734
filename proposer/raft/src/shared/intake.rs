//! Proposals between their acceptance and their end.
//!
//! It only makes decisions; the callers act on them. A method that drops proposals returns the outcome to report. So it needs no lock
//! order, and no clock.
//!
//! Invariants:
//! 1. `in_flight` has the order of acceptance. The proposals in `queue` are its last ones.
//! 2. No proposal of `dropped`, or of an earlier attempt, is accepted any more.
//! 3. No proposal is accepted while one of its term is in doubt. Both would continue the same state with the same versions, and replicas
//!    cannot always tell which of them a later proposal was built on.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use proposer::kit::STATE_BYTES_MAX;
use proposer::{
    AbortReason, Epoch, Incarnation, LogPosition, Outcome, Peer, Proposal, ProposalId, Rejected,
    Term,
};

use crate::base::large::is_large;
use crate::base::options::RaftOptions;

pub(crate) struct Intake {
    role: Role,
    /// Why the leader can commit nothing, while no majority answers.
    pub(crate) cut_off: Option<AbortReason>,
    queue: VecDeque<Proposal>,
    /// The size of their payloads.
    queued_bytes: usize,
    in_flight: VecDeque<ProposalId>,
    /// The large proposals with their sizes. Some may have ended.
    large: Vec<(ProposalId, usize)>,
    /// The newest attempt of which proposals were dropped.
    dropped: Option<Attempt>,
    /// Proposals that were reported as unknown and may still be committed, each with the reason.
    in_doubt: VecDeque<(ProposalId, AbortReason)>,
    /// The position after the newest proposal.
    taken: LogPosition,
    disk: DiskState,
}

/// What a leader must know about the disk of its log.
#[derive(Debug, Default)]
pub(crate) struct DiskState {
    /// The directory of the log.
    pub(crate) path: String,
    /// Whether the disk may have no room for a larger state.
    pub(crate) is_full: Arc<AtomicBool>,
}

type Attempt = (Term, Incarnation);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    New,
    Leader(Term),
    Follower(Option<Peer>),
    Ended(AbortReason),
}

/// Dropped proposals to report to the replica.
#[must_use = "the replica waits for the outcome"]
pub(crate) struct Dropped {
    pub(crate) outcome: Outcome,
    /// Dropped with this value, after all locks are released: a payload is user code.
    _queued: Vec<Proposal>,
}

impl Intake {
    pub(crate) fn new(disk: DiskState) -> Self {
        Self {
            role: Role::New,
            cut_off: None,
            queue: VecDeque::new(),
            queued_bytes: 0,
            in_flight: VecDeque::new(),
            large: Vec::new(),
            dropped: None,
            in_doubt: VecDeque::new(),
            taken: LogPosition::default(),
            disk,
        }
    }

    /// Continues from a state of this epoch.
    pub(crate) const fn set_epoch(&mut self, epoch: Epoch) {
        self.taken.epoch = epoch;
    }

    pub(crate) const fn role(&self) -> &Role {
        &self.role
    }

    /// Changes the role, unless it has ended.
    pub(crate) fn set_role(&mut self, role: Role) {
        if !matches!(self.role, Role::Ended(_)) {
            self.role = role;
        }
    }

    /// Returns the term that this member leads, or why it accepts no proposals.
    pub(crate) fn term(&self) -> Result<Term, AbortReason> {
        match &self.role {
            Role::New => Err(AbortReason::NotLeader { leader: None }),
            Role::Leader(term) => self.cut_off.clone().map_or(Ok(*term), Err),
            Role::Follower(leader) => Err(AbortReason::NotLeader {
                leader: leader.clone(),
            }),
            Role::Ended(reason) => Err(reason.clone()),
        }
    }

    /// Checks that this member leads `term`, as far as it knows.
    pub(crate) fn check_leads(&self, term: Term) -> Result<(), AbortReason> {
        let leads = self.term()? == term;
        leads
            .then_some(())
            .ok_or(AbortReason::NotLeader { leader: None })
    }

    /// Returns the number of proposals that have not ended.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Returns the number of proposals that wait for a log entry.
    pub(crate) fn queued(&self) -> usize {
        self.queue.len()
    }

    /// Returns the proposal that has been in flight for the longest time.
    pub(crate) fn oldest(&self) -> Option<ProposalId> {
        self.in_flight.front().copied()
    }

    /// Returns the size of the large proposals in flight.
    pub(crate) fn large_bytes(&self) -> usize {
        let large = self
            .large
            .iter()
            .filter(|(id, _)| self.in_flight.contains(id));
        large.map(|(_, bytes)| bytes).sum()
    }

    /// Returns the directory of the log, if its disk is full.
    pub(crate) fn full_disk(&self) -> Option<String> {
        let is_full = self.disk.is_full.load(std::sync::atomic::Ordering::Relaxed);
        is_full.then(|| self.disk.path.clone())
    }

    /// Returns the reason for rejecting a transaction of this size on a full disk.
    pub(crate) fn no_space(&self, bytes: usize) -> AbortReason {
        let path = self.disk.path.clone();
        AbortReason::NoSpace { path, bytes }
    }

    /// Accepts a proposal, or returns it with the reason. Also returns one that has ended already; drop it without the lock, because
    /// its payload is user code. `lacks_space` says that it grows the state, and the disk is full.
    pub(crate) fn accept(
        &mut self,
        proposal: Proposal,
        options: &RaftOptions,
        lacks_space: bool,
    ) -> Result<Option<Proposal>, Rejected> {
        let id = proposal.id;
        let reason = match self.check_leads(id.term) {
            Err(reason) => reason,
            // It was built on a dropped proposal. The replica is about to learn that both were dropped.
            Ok(()) if self.dropped >= Some(attempt(id)) => return Ok(Some(proposal)),
            // It could not be committed before them anyway.
            Ok(()) if let Some(reason) = self.doubt(id.term) => reason.clone(),
            Ok(()) if lacks_space => self.no_space(proposal.payload.encoded_len()),
            Ok(()) if !self.may_follow(id) => AbortReason::Superseded,
            Ok(()) => match options.admission().check_limits(
                &proposal,
                self.taken.epoch,
                self.queue.len(),
            ) {
                Ok(size) => {
                    self.push(proposal, size);
                    return Ok(None);
                }
                Err(reason) => reason,
            },
        };
        Err(Rejected { proposal, reason })
    }

    /// Adds an accepted proposal, whose payload has this size.
    fn push(&mut self, proposal: Proposal, size: usize) {
        let id = proposal.id;
        self.taken = LogPosition::of(&proposal);
        self.in_flight.push_back(id);
        if is_large(size) {
            self.large.retain(|(id, _)| self.in_flight.contains(id));
            self.large.push((id, size));
        }
        self.queue.push_back(proposal);
        self.queued_bytes += size;
        debug_assert!(
            self.queue.len() <= self.in_flight.len(),
            "invariant 1: a queued proposal is in flight"
        );
    }

    /// Returns why the outcome of proposals of this term is unknown, until the log has decided it.
    fn doubt(&self, term: Term) -> Option<&AbortReason> {
        let (id, reason) = self.in_doubt.back()?;
        (id.term == term).then_some(reason)
    }

    /// Whether a proposal can have been built on the newest one. The first proposal of an attempt may have any version, because
    /// others were dropped before it.
    fn may_follow(&self, id: ProposalId) -> bool {
        let LogPosition {
            term,
            incarnation,
            version,
            ..
        } = self.taken;
        match attempt(id).cmp(&(term, incarnation)) {
            Ordering::Less => false,
            Ordering::Equal => id.version.follows(version),
            Ordering::Greater => true,
        }
    }

    /// Returns the next proposals for one log entry: those of one attempt, up to the limits, and at least one if there is any.
    pub(crate) fn take(&mut self, options: &RaftOptions) -> Vec<Proposal> {
        let mut group = Vec::new();
        let Some(first) = self.queue.front().map(|first| first.id) else {
            return group;
        };
        let mut bytes = 0;
        while let Some(next) = self.queue.front()
            && attempt(next.id) == attempt(first)
        {
            let with_next = bytes + next.payload.encoded_len();
            if !group.is_empty() && !fit_into_entry(group.len() + 1, with_next, options) {
                break;
            }
            bytes = with_next;
            group.extend(self.queue.pop_front());
        }
        self.queued_bytes -= bytes;
        group
    }

    /// Whether the next entry will have this proposal, which is the newest, and its predecessor.
    pub(crate) fn joins_previous(&self, id: ProposalId, options: &RaftOptions) -> bool {
        let ends = self.queue.front().zip(self.queue.back());
        ends.is_some_and(|(first, last)| {
            last.id == id && first.id != id && attempt(first.id) == attempt(id)
        }) && fit_into_entry(self.queue.len(), self.queued_bytes, options)
    }

    /// Records that a proposal was applied, whichever member submitted it.
    pub(crate) fn applied(&mut self, id: ProposalId, epoch: Epoch) {
        if self.in_flight.front() == Some(&id) {
            self.in_flight.pop_front();
        }
        self.in_doubt.pop_front_if(|(first, _)| *first == id);
        if self.in_flight.is_empty() {
            self.taken.epoch = epoch;
        }
    }

    /// Drops a proposal that is not in the log, and all that were built on it. Returns `None` if it has already ended.
    pub(crate) fn reject(&mut self, first: ProposalId, reason: AbortReason) -> Option<Dropped> {
        self.in_doubt
            .retain(|(id, _)| attempt(*id) != attempt(first) || id.version < first.version);
        let place = self.in_flight.iter().position(|id| *id == first)?;
        Some(self.drop_from(place, |from| Outcome::Aborted { from, reason }))
    }

    /// Drops all proposals of terms before `term`. They are aborted if the log has reached that term without them.
    pub(crate) fn abort_before(&mut self, term: Term, reason: &AbortReason) -> Vec<Dropped> {
        self.in_doubt.retain(|(id, _)| id.term >= term);
        self.drop_while(
            |id| id.term < term,
            |from| Outcome::Aborted {
                from,
                reason: reason.clone(),
            },
        )
    }

    /// Drops all proposals. Those that are in the log may still be applied.
    pub(crate) fn give_up(&mut self, reason: &AbortReason) -> Vec<Dropped> {
        let written = self.in_flight.len().saturating_sub(self.queue.len());
        let written = self.in_flight.range(..written);
        self.in_doubt
            .extend(written.map(|id| (*id, reason.clone())));
        self.drop_while(
            |_| true,
            |from| Outcome::Unknown {
                from,
                reason: reason.clone(),
            },
        )
    }

    /// Ends for good. If called again, keeps the first reason. Returns false if it had ended.
    pub(crate) fn end(&mut self, reason: AbortReason) -> bool {
        let is_first = !matches!(self.role, Role::Ended(_));
        self.set_role(Role::Ended(reason));
        is_first
    }

    fn drop_while(
        &mut self,
        affects: impl Fn(ProposalId) -> bool,
        outcome: impl Fn(ProposalId) -> Outcome,
    ) -> Vec<Dropped> {
        let mut dropped = Vec::new();
        while self.in_flight.front().is_some_and(|first| affects(*first)) {
            dropped.push(self.drop_from(0, &outcome));
        }
        dropped
    }

    /// Drops the proposal at `place`, and all later ones of its attempt.
    fn drop_from(&mut self, place: usize, outcome: impl FnOnce(ProposalId) -> Outcome) -> Dropped {
        let first = self.in_flight[place];
        let is_kept = |id: ProposalId| attempt(id) != attempt(first);
        let later = self.in_flight.split_off(place);
        self.in_flight
            .extend(later.into_iter().filter(|id| is_kept(*id)));
        let queue = std::mem::take(&mut self.queue);
        let (kept, queued): (Vec<_>, _) = queue.into_iter().partition(|next| is_kept(next.id));
        self.queued_bytes = kept.iter().map(|next| next.payload.encoded_len()).sum();
        self.queue = kept.into();
        self.dropped = self.dropped.max(Some(attempt(first)));
        Dropped {
            outcome: outcome(first),
            _queued: queued,
        }
    }
}

fn fit_into_entry(proposals: usize, bytes: usize, options: &RaftOptions) -> bool {
    proposals <= options.group_entries_max && bytes <= options.group_bytes_max.min(STATE_BYTES_MAX)
}

const fn attempt(id: ProposalId) -> Attempt {
    (id.term, id.incarnation)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proposer::testing::{Blob, Random};
    use proposer::{Epoch, Version};

    use super::*;

    fn id(term: u64, incarnation: u64, version: u64) -> ProposalId {
        ProposalId {
            term: Term::new(term),
            incarnation: Incarnation::new(incarnation),
            version: Version::new(version),
        }
    }

    fn proposal(id: ProposalId) -> Proposal {
        let (epoch, payload) = (Epoch::new(1), Blob::new(1, 10).into());
        Proposal { id, epoch, payload }
    }

    fn leader(ids: &[ProposalId]) -> Intake {
        let mut intake = Intake::new(DiskState::default());
        intake.set_role(Role::Leader(Term::new(2)));
        for id in ids {
            intake
                .accept(proposal(*id), &RaftOptions::default(), false)
                .unwrap();
        }
        intake
    }

    #[test]
    fn a_rejected_proposal_takes_along_what_was_built_on_it() {
        let mut intake = leader(&[id(2, 0, 5), id(2, 0, 6), id(2, 0, 7)]);
        let reason = AbortReason::Superseded;
        let dropped = intake.reject(id(2, 0, 6), reason.clone()).unwrap();
        assert_eq!(dropped.outcome.from(), id(2, 0, 6));
        assert_eq!(intake.in_flight(), 1);
        // One that was just being submitted is covered by the same outcome.
        let options = RaftOptions::default();
        intake
            .accept(proposal(id(2, 0, 8)), &options, false)
            .unwrap();
        assert_eq!(intake.in_flight(), 1);
        intake
            .accept(proposal(id(2, 1, 6)), &options, false)
            .unwrap();
        assert_eq!(intake.in_flight(), 2);
        assert!(intake.reject(id(2, 0, 7), reason).is_none());
    }

    /// A leader whose disk hung began three attempts at one version. Once all were committed, the end of the third was applied on top of
    /// the first, and undid changes that watchers had seen.
    #[test]
    fn nothing_is_accepted_while_an_outcome_is_unknown() {
        let (options, reason) = (
            RaftOptions::default(),
            AbortReason::Failed("hangs".to_owned()),
        );
        let mut intake = leader(&[id(2, 0, 5), id(2, 0, 6), id(2, 0, 7)]);
        assert_eq!(intake.take(&options).len(), 3);
        // This one never reaches the log, so it leaves no doubt.
        intake
            .accept(proposal(id(2, 0, 8)), &options, false)
            .unwrap();
        assert_eq!(intake.give_up(&reason).len(), 1);
        assert!(
            intake
                .reject(id(2, 0, 7), AbortReason::Superseded)
                .is_none()
        );
        for version in [5, 6] {
            let refused = intake.accept(proposal(id(2, 1, version)), &options, false);
            assert_eq!(refused.unwrap_err().reason, reason);
            intake.applied(id(2, 0, version), Epoch::new(1));
        }
        intake
            .accept(proposal(id(2, 1, 7)), &options, false)
            .unwrap();
    }

    #[test]
    fn an_entry_has_proposals_of_one_attempt() {
        let mut intake = leader(&[id(2, 0, 5), id(2, 1, 6), id(2, 1, 7)]);
        let options = RaftOptions::default();
        let sizes = std::array::from_fn(|_| intake.take(&options).len());
        assert_eq!(sizes, [1, 2, 0]);
    }

    #[test]
    fn an_entry_respects_the_limits_but_is_never_empty() {
        let ids: Vec<_> = (1..=5).map(|version| id(2, 0, version)).collect();
        let options = |group_entries_max, group_bytes_max| RaftOptions {
            group_entries_max,
            group_bytes_max,
            ..RaftOptions::default()
        };
        for (options, expected) in [
            (options(2, 1000), 2),
            (options(100, 30), 3),
            (options(9, 1), 1),
        ] {
            assert_eq!(leader(&ids).take(&options).len(), expected);
        }
    }

    #[test]
    fn proposals_that_were_joined_share_an_entry() {
        let options = RaftOptions {
            group_entries_max: 4,
            group_bytes_max: 100,
            ..RaftOptions::default()
        };
        let (mut intake, mut random) = (leader(&[]), Random::new(1));
        let (mut joined, mut incarnation) = (Vec::new(), 0);
        for version in 1..2_000 {
            incarnation += u64::from(random.one_in(20));
            let id = id(2, incarnation, version);
            let next = Proposal {
                id,
                ..large(version, random.below(60))
            };
            intake.accept(next, &options, false).unwrap();
            if intake.joins_previous(id, &options) {
                joined.push(id);
            }
            if random.one_in(50) {
                let _ = intake.reject(id, AbortReason::Superseded);
                incarnation += 1;
            }
            while random.one_in(3)
                && let Some(first) = intake.take(&options).first()
            {
                assert!(!joined.contains(&first.id), "{} begins an entry", first.id);
            }
        }
        assert!(joined.len() > 200, "{} were joined", joined.len());
    }

    /// A payload that takes no memory.
    #[derive(Clone, Debug)]
    struct Large(usize);

    impl proposer::Payload for Large {
        fn encoded_len(&self) -> usize {
            self.0
        }

        fn grows(&self) -> bool {
            self.0 > 0
        }

        fn encode(&self, _: &mut Vec<u8>) {}
    }

    fn large(version: u64, size: usize) -> Proposal {
        Proposal {
            id: id(2, 0, version),
            epoch: Epoch::new(1),
            payload: Arc::new(Large(size)),
        }
    }

    /// The log refused an entry of more than 1 GiB, and the leader stopped.
    #[test]
    fn an_entry_has_room_for_more_than_its_payloads() {
        let mut intake = Intake::new(DiskState::default());
        intake.set_role(Role::Leader(Term::new(2)));
        let options = RaftOptions {
            payload_bytes_max: usize::MAX,
            group_bytes_max: usize::MAX,
            ..RaftOptions::default()
        };
        let refused = intake.accept(large(1, (1 << 30) - 9), &options, false);
        let reason = refused.unwrap_err().reason;
        assert_matches!(reason, AbortReason::TooLarge { .. });
        for version in [1, 2] {
            let half = large(version, (1 << 29) - 9);
            intake.accept(half, &options, false).unwrap();
        }
        assert_eq!(intake.take(&options).len(), 1);
    }

    #[test]
    fn a_full_disk_only_takes_what_does_not_grow_the_state() {
        let (disk, confirm) = (
            DiskState::default(),
            tokio::sync::mpsc::unbounded_channel().0,
        );
        let is_full = Arc::clone(&disk.is_full);
        let member = crate::shared::MemberState::new(
            1,
            RaftOptions::default(),
            disk,
            Arc::default(),
            confirm,
        );
        member
            .intake
            .lock()
            .unwrap()
            .set_role(Role::Leader(Term::new(2)));
        is_full.store(true, std::sync::atomic::Ordering::Relaxed);
        let reason = member.accept(large(1, 5)).unwrap_err().reason;
        assert_matches!(reason, AbortReason::NoSpace { .. });
        member.accept(large(1, 0)).unwrap();
        is_full.store(false, std::sync::atomic::Ordering::Relaxed);
        member.accept(large(2, 5)).unwrap();
    }

    #[test]
    fn a_new_term_ends_each_attempt_of_the_old_one() {
        let mut intake = leader(&[id(2, 0, 5), id(2, 1, 6), id(2, 1, 7)]);
        let reason = AbortReason::NotLeader { leader: None };
        assert!(intake.abort_before(Term::new(2), &reason).is_empty());
        let dropped = intake.abort_before(Term::new(3), &reason);
        let from: Vec<_> = dropped
            .iter()
            .map(|dropped| dropped.outcome.from())
            .collect();
        assert_eq!(from, [id(2, 0, 5), id(2, 1, 6)]);
        assert_eq!(intake.in_flight(), 0);
    }
}
