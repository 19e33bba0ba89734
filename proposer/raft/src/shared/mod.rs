//! What the callers of a member share with its thread.

pub(crate) mod acknowledgements;
pub(crate) mod bursts;
pub(crate) mod calls;
pub(crate) mod campaign;
pub(crate) mod flushes;
pub(crate) mod intake;
mod lease;
pub(crate) mod peers;
mod pulse;
pub(crate) mod stored_positions;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use proposer::kit::WeakReplica;
use proposer::process::Process;
use proposer::{
    AbortReason, Accepted, Confirmation, LogPosition, LogStats, Proposal, Quorum, Rejected, Tail,
    Term,
};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::base::leadership::Leadership;
use crate::base::options::RaftOptions;
use crate::base::sync::lock;
use crate::base::types::{LogId, Membership, StoredMembership, Vote, nobody};
use crate::shared::bursts::Bursts;
use crate::shared::calls::Calls;
use crate::shared::campaign::Campaign;
use crate::shared::intake::{DiskState, Intake, Role};
use crate::shared::peers::Peers;
use crate::shared::pulse::Pulse;
use crate::shared::stored_positions::Stored;

pub(crate) struct MemberState {
    /// The ID of this member.
    pub(crate) id: u64,
    /// Only this process has the thread that answers confirmations.
    process: Process,
    pub(crate) options: RaftOptions,
    /// Decodes payloads, on any thread. The driver connects it.
    pub(crate) replica: WeakReplica,
    /// Locked for short decisions only, never during a call of the replica.
    pub(crate) intake: Mutex<Intake>,
    /// Not locked during calls of the replica either, so that code notified of a transaction can read it back.
    /// Encoded, because decoded payloads would keep deleted objects in memory.
    pub(crate) history: Mutex<Tail>,
    /// Wakes the task that writes accepted proposals to the log.
    pub(crate) queued: Notify,
    pub(crate) bursts: Arc<Bursts>,
    pub(crate) pulse: Pulse,
    /// Wakes the thread, so that it stops.
    pub(crate) stopping: Notify,
    /// Wakes the thread, so that it ends because the cluster has removed this member.
    pub(crate) removed: Notify,
    /// Whether the member keeps running after the cluster has removed it.
    pub(crate) outlives_removal: AtomicBool,
    /// Whether a test stops the member as a crash would.
    pub(crate) is_killed: AtomicBool,
    /// Wakes the thread when no proposal is in flight any more.
    pub(crate) idle: Notify,
    pub(crate) peers: Arc<Peers>,
    pub(crate) calls: Calls,
    pub(crate) campaign: Campaign,
    /// The addresses of the first members, if this one was started from their list.
    pub(crate) first_members: OnceLock<BTreeMap<u64, String>>,
    /// The position of the backup from which this member expects the cluster to be founded.
    pub(crate) backup: OnceLock<LogPosition>,
    /// Whether this member takes part in founding a cluster only if that begins with data.
    pub(crate) forbids_empty: AtomicBool,
    /// Whether this member founds a cluster only when an operator [asks for that](crate::member::init).
    pub(crate) awaits_init: AtomicBool,
    /// Why the last attempt to found the cluster has failed.
    pub(crate) not_founded: Mutex<Option<String>>,
    pub(crate) elections: Mutex<Elections>,
    /// Confirmations that wait for the next round of heartbeats, which takes a lease at most.
    confirm: UnboundedSender<(Question, Confirmation)>,
    /// Who leads, for the user. The start waits for it.
    pub(crate) reported: watch::Sender<Leadership>,
    /// Whether the replica has applied a membership that lists this member.
    pub(crate) has_state: watch::Sender<bool>,
    /// Whether the replica has accepted a state with everything that was committed before the start.
    pub(crate) has_caught_up: AtomicBool,
    /// When the leader last sent something.
    heard: Mutex<Option<Instant>>,
    /// The last entry that lists this member and is known to be committed.
    last_listing: Mutex<Option<LogId>>,
    /// The term that this member leads by its last vote in this process; 0 if it does not lead.
    led: AtomicU64,
    /// The last term in which this member has begun a handover.
    handed_over: AtomicU64,
    /// The newest membership, which may not be committed yet.
    members: Mutex<Membership>,
    /// Whether the cluster has no other members.
    is_alone: AtomicBool,
    /// Refuses the entries of versions that are multiples of this; 0 refuses none.
    #[cfg(test)]
    pub(crate) refuse_every: AtomicU64,
    /// Number of proposals that the replica has skipped.
    #[cfg(test)]
    pub(crate) skipped: AtomicU64,
    /// Number of pre-votes that this member has asked for.
    #[cfg(test)]
    pub(crate) pre_votes: AtomicU64,
    /// Whether this member fails all probes, so that reads on its followers take two round trips.
    #[cfg(test)]
    pub(crate) fails_probes: AtomicBool,
    /// The formats that this member announces in place of its replica's, as a later release would.
    #[cfg(test)]
    pub(crate) later_formats: Option<Vec<u8>>,
}

/// The question that a [`Confirmation`] answers.
pub(crate) enum Question {
    /// Whether this member still leads the term.
    Leads(Term),
    /// Whether it has applied everything that was committed before the question.
    CaughtUp,
    /// Whether it leads a term above this one, after an election if necessary.
    LeadsAbove(Term),
}

/// The elections with a winner that a member has seen.
#[derive(Default)]
pub(crate) struct Elections {
    pub(crate) count: u64,
    last_term: u64,
}

impl MemberState {
    pub(crate) fn new(
        id: u64,
        options: RaftOptions,
        disk: DiskState,
        stored: Arc<Stored>,
        confirm: UnboundedSender<(Question, Confirmation)>,
    ) -> Self {
        let peers = Peers::new(id, options.silence_max(), Arc::clone(&disk.is_full), stored);
        let history = Tail::new(LogPosition::default(), 0, 0);
        Self {
            id,
            process: Process::current(),
            options,
            replica: WeakReplica::default(),
            intake: Mutex::new(Intake::new(disk)),
            history: Mutex::new(history),
            queued: Notify::new(),
            bursts: Arc::default(),
            pulse: Pulse::default(),
            stopping: Notify::new(),
            removed: Notify::new(),
            outlives_removal: AtomicBool::new(false),
            is_killed: AtomicBool::new(false),
            idle: Notify::new(),
            peers: Arc::new(peers),
            calls: Calls::default(),
            campaign: Campaign::default(),
            first_members: OnceLock::new(),
            backup: OnceLock::new(),
            forbids_empty: AtomicBool::new(false),
            awaits_init: AtomicBool::new(false),
            not_founded: Mutex::default(),
            elections: Mutex::default(),
            confirm,
            reported: watch::Sender::default(),
            has_state: watch::Sender::default(),
            has_caught_up: AtomicBool::new(false),
            heard: Mutex::new(None),
            last_listing: Mutex::new(None),
            led: AtomicU64::new(0),
            handed_over: AtomicU64::new(0),
            members: Mutex::default(),
            is_alone: AtomicBool::new(false),
            #[cfg(test)]
            refuse_every: AtomicU64::new(0),
            #[cfg(test)]
            skipped: AtomicU64::new(0),
            #[cfg(test)]
            pre_votes: AtomicU64::new(0),
            #[cfg(test)]
            fails_probes: AtomicBool::new(false),
            #[cfg(test)]
            later_formats: None,
        }
    }

    /// Like [`Intake::accept`], with what is known about the other members.
    pub(crate) fn accept(&self, proposal: Proposal) -> Result<Accepted, Rejected> {
        let id = proposal.id;
        // Without the lock, which the member's thread needs: it visits all objects of a restore.
        let lacks_space = self.peers.is_disk_full() && proposal.payload.grows();
        let mut intake = lock(&self.intake);
        let mut accepted = intake.accept(proposal, &self.options, lacks_space);
        if let Err(rejected) = &mut accepted {
            self.locate_disk(&mut rejected.reason);
        }
        let (queued, joins_previous) = (intake.queued(), intake.joins_previous(id, &self.options));
        drop(intake);
        self.bursts.note_queued(queued);
        // A proposal that has ended already is dropped without the lock, because its payload is user code.
        drop(accepted?);
        Ok(Accepted {
            joins_previous,
            // A commit needs the other members, so a caller could save nothing.
            turn: None,
        })
    }

    /// Adds this member's address to a refusal for lack of space, because a client may have asked another member.
    pub(crate) fn locate_disk(&self, reason: &mut AbortReason) {
        if let AbortReason::NoSpace { path, .. } = reason
            && !self.is_alone()
            && let Some(address) = self.peers.contact(self.id).listed
        {
            *path = format!("{path} on {address}");
        }
    }

    /// Returns the term that this member leads, if it reports that it leads.
    pub(crate) fn leading_term(&self) -> Option<Term> {
        let leads = *self.reported.borrow() == Leadership::Leads;
        lock(&self.intake).term().ok().filter(|_| leads)
    }

    pub(crate) fn log_stats(&self) -> MutexGuard<'_, LogStats> {
        lock(&self.peers.flushes.log_stats)
    }

    /// Returns an empty history that begins after `position`.
    pub(crate) fn new_history(&self, position: LogPosition) -> Tail {
        let RaftOptions {
            history_entries_max,
            history_bytes_max,
            ..
        } = self.options;
        Tail::new(position, history_entries_max, history_bytes_max)
    }

    /// Whether this member may ask for a pre-vote, or grant one.
    pub(crate) fn allows_election(&self) -> bool {
        let peers = &self.peers;
        let will_answer = |voter| peers.contact(voter).is_heard() && !peers.is_flush_overdue(voter);
        self.campaign.may_begin(will_answer)
    }

    /// Records a message of the leader.
    pub(crate) fn hear_leader(&self) {
        *lock(&self.heard) = Some(Instant::now());
    }

    /// Whether the leader has sent something recently. If not, the others may have elected another one.
    pub(crate) fn hears_leader(&self) -> bool {
        let silence_max = self.options.silence_max();
        lock(&self.heard).is_some_and(|heard| heard.elapsed() < silence_max)
    }

    pub(crate) fn has_heard_leader_since(&self, since: Instant) -> bool {
        *lock(&self.heard) >= Some(since)
    }

    /// Returns the entry of a membership, if that lists this member.
    pub(crate) fn listing(&self, members: &StoredMembership) -> Option<LogId> {
        members
            .membership()
            .get_node(&self.id)
            .and(*members.log_id())
    }

    /// Records that a membership is committed.
    pub(crate) fn note_committed(&self, members: &StoredMembership) {
        let mut last = lock(&self.last_listing);
        *last = self.listing(members).max(*last);
    }

    /// Records that the replica has applied the log up to a membership.
    pub(crate) fn note_applied(&self, members: &StoredMembership) {
        if self.listing(members).is_some() && !*self.has_state.borrow() {
            self.has_state.send_replace(true);
        }
    }

    pub(crate) fn last_listing(&self) -> Option<LogId> {
        *lock(&self.last_listing)
    }

    /// Records the newest vote. It is the earliest sign that this member leads no more.
    pub(crate) fn note_vote(&self, vote: &Vote) {
        if vote.committed && vote.leader_id.voted_for != nobody(self.id) {
            let mut elections = lock(&self.elections);
            elections.count += u64::from(vote.leader_id.term > elections.last_term);
            elections.last_term = vote.leader_id.term;
        }
        let leads = vote.committed && vote.leader_id.voted_for == self.id;
        let term = if leads { vote.leader_id.term } else { 0 };
        self.led.store(term, Ordering::Relaxed);
        let mut intake = lock(&self.intake);
        if let Role::Leader(led) = intake.role()
            && led.get() != term
        {
            intake.set_role(Role::Follower(None));
            drop(intake);
            self.stop_leading();
        }
    }

    #[cfg(test)]
    pub(crate) fn refuses(&self, id: proposer::ProposalId) -> bool {
        match self.refuse_every.load(Ordering::Relaxed) {
            0 => false,
            every => id.version.get().is_multiple_of(every),
        }
    }

    /// Records the members of the cluster.
    pub(crate) fn members_changed(&self, members: &Membership) {
        let is_alone = members.nodes().map(|(id, _)| *id).eq([self.id]);
        self.is_alone.store(is_alone, Ordering::Relaxed);
        lock(&self.members).clone_from(members);
        self.peers.list(members);
    }

    /// Returns the error for a member without a cluster, with the reason why none is founded if it knows one.
    pub(crate) fn without_cluster(&self) -> String {
        let what = if self.awaits_init.load(Ordering::Relaxed) {
            "this member belongs to no cluster yet. If it had data, check that its volume is mounted, and that the path is right. If it is \
             new, run `member add`, or `member replace` if it succeeds a lost member. If all members have lost their data, run \
             `init --from BACKUP`, which gives up all later writes. Only if the cluster has never existed, run `init`"
        } else if self.forbids_empty.load(Ordering::Relaxed) {
            "this member belongs to no cluster yet, and may not bootstrap an empty one. If it had data, check that its volume is mounted, and \
             that the path is right. If it is new, let the leader add it, or let it replace the member whose volume is lost. If all members \
             have lost their data, start them from a backup, which gives up all later writes. Only if the cluster has never existed, start all \
             first members once with `RaftBuilder::open_or_create`"
        } else {
            "this member belongs to no cluster yet. If it had data, check that its volume is mounted, and that the path is right. If it is \
             new, let the leader add it. If the cluster is new, start all first members; without a backup, they begin with no data"
        };
        match &*lock(&self.not_founded) {
            Some(why) => format!("{what} ({why})"),
            None => what.to_owned(),
        }
    }

    /// Whether this member has ended because the cluster has removed it.
    pub(crate) fn is_removed(&self) -> bool {
        matches!(lock(&self.intake).role(), Role::Ended(AbortReason::Removed))
    }

    pub(crate) fn is_alone(&self) -> bool {
        self.is_alone.load(Ordering::Relaxed)
    }

    /// Whether this member leads `term`.
    pub(crate) fn leads(&self, term: Term) -> bool {
        self.led.load(Ordering::Relaxed) == term.get()
    }
}

impl Quorum for MemberState {
    fn confirm(&self, term: Term, confirmation: Confirmation) {
        let leads = (self.process.check()).and_then(|()| lock(&self.intake).check_leads(term));
        if leads.is_err() || self.is_alone() {
            confirmation.answer(leads);
        } else {
            // Fails if the member has stopped. Dropping the confirmation says so.
            let _ = self.confirm.send((Question::Leads(term), confirmation));
        }
    }

    fn catch_up(&self, leads: Result<Term, AbortReason>, confirmation: Confirmation) {
        if let Err(reason) = self.process.check() {
            confirmation.answer(Err(reason));
        } else if self.is_alone()
            && leads.is_ok_and(|term| lock(&self.intake).check_leads(term).is_ok())
        {
            confirmation.answer(Ok(()));
        } else {
            let _ = self.confirm.send((Question::CaughtUp, confirmation));
        }
    }

    fn raise_term(&self, passed: Term, confirmation: Confirmation) {
        let leads = (self.process.check()).and_then(|()| lock(&self.intake).term());
        match leads {
            Ok(_) => drop(
                self.confirm
                    .send((Question::LeadsAbove(passed), confirmation)),
            ),
            Err(reason) => confirmation.answer(Err(reason)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proposer::testing::Blob;
    use proposer::{Epoch, Incarnation, ProposalId, Version};

    use super::*;

    fn state() -> MemberState {
        MemberState::new(
            1,
            RaftOptions::default(),
            DiskState::default(),
            Arc::default(),
            tokio::sync::mpsc::unbounded_channel().0,
        )
    }

    #[test]
    fn a_leap_is_accepted_and_has_its_own_kind_of_entry() {
        let shared = state();
        let addresses = BTreeMap::from([1, 2].map(|id| (id, format!("node-{id}"))));
        shared.members_changed(&Membership::new(vec![BTreeSet::from([1, 2])], addresses).unwrap());
        let (term, version) = (
            Term::new(1),
            Version::ZERO.leap_above(Version::ZERO).unwrap(),
        );
        lock(&shared.intake).set_role(Role::Leader(term));
        let leap = Proposal {
            id: ProposalId {
                term,
                incarnation: Incarnation::ZERO,
                version,
            },
            epoch: Epoch::new(7),
            payload: Blob::new(1, 1).into(),
        };
        assert_eq!(
            crate::base::codec::encode_group(std::slice::from_ref(&leap))[0],
            3
        );
        shared.accept(leap).unwrap();
    }

    /// A new member, which knows of none, did not save how far the log was committed.
    #[test]
    fn only_a_member_without_others_is_alone() {
        let shared = state();
        for (ids, is_alone) in [(vec![], false), (vec![1], true), (vec![1, 2], false)] {
            let addresses = ids.iter().map(|id| (*id, String::new()));
            let addresses: BTreeMap<_, _> = addresses.collect();
            let voters = BTreeSet::from_iter(ids);
            let configs = if voters.is_empty() {
                vec![]
            } else {
                vec![voters]
            };
            shared.members_changed(&Membership::new(configs, addresses).unwrap());
            assert_eq!(shared.is_alone(), is_alone);
        }
    }
}
