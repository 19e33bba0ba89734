//! Calls the replica: applies committed entries, and reports dropped proposals and changes of leadership.
//!
//! # Order
//! 1. Calls do not overlap. Nearly all come from the member's thread; only checkpoints, restores, large entries and the first catch-up
//!    have another one, because they may take long. The member's thread waits for such a call only to end the member.
//! 2. The first entry of a term ends all proposals of earlier terms that have not been applied: their place in the log is taken.
//!    Only then does the replica learn who leads.
//! 3. A transaction is in the history before it is applied, so that code notified of it can read it from the log.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::iter;
use std::mem::{replace, take};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};

use openraft::EntryPayload;
use proposer::{
    AbortReason, Applied, Change, LogPosition, Peer, Proposal, ProposalId, Replica, RestoreError,
    Term,
};
use proposer_journal::internal::panicked;
use tokio::time::Instant;

use crate::base::codec::EncodedPayload;
use crate::base::large::patience;
use crate::base::leadership::Leadership;
use crate::base::sync::lock;
use crate::base::types::Entry;
use crate::shared::MemberState;
use crate::shared::intake::{Dropped, Role};

pub(crate) struct Driver {
    pub(crate) shared: Arc<MemberState>,
    pub(crate) replica: Arc<dyn Replica>,
    /// Locked during each call of the replica.
    calls: Mutex<Calls>,
    /// Proposals that were not written to the log, until the next call of the replica reports them.
    rejected: Mutex<Vec<(ProposalId, AbortReason)>>,
    /// What the replica was told last. It learns of a lost leadership later than the user: after its proposals have ended.
    told: Mutex<Leadership>,
}

struct Calls {
    /// The position of the replica's state.
    accepted: LogPosition,
    /// The term of the newest entry.
    term: Term,
    /// The oldest proposal in flight at the last check, and since when it has been.
    oldest: Option<(ProposalId, Instant)>,
}

impl Driver {
    pub(crate) fn new(shared: Arc<MemberState>, replica: Arc<dyn Replica>) -> Self {
        shared.replica.connect(&replica);
        let driver = Self {
            shared,
            replica,
            told: Mutex::default(),
            rejected: Mutex::default(),
            calls: Mutex::new(Calls {
                accepted: LogPosition::default(),
                term: Term::ZERO,
                oldest: None,
            }),
        };
        driver.restored();
        driver
    }

    /// Continues from the state that the replica has now.
    pub(crate) fn restored(&self) {
        self.continue_from(&mut self.calls(), self.replica.log_position());
    }

    fn continue_from(&self, calls: &mut Calls, position: LogPosition) {
        calls.accepted = position;
        lock(&self.shared.intake).set_epoch(position.epoch);
        let history = self.shared.new_history(position);
        let before = replace(&mut *lock(&self.shared.history), history);
        drop(before);
    }

    /// Returns the position of the replica's state, and the term of the newest entry.
    pub(crate) fn position(&self) -> (LogPosition, Term) {
        let calls = self.calls();
        (calls.accepted, calls.term)
    }

    /// Offers accepted proposals to [`Replica::replay`](proposer::Replica::replay), and returns its result.
    ///
    /// # Errors
    /// If the replica panics.
    pub(crate) fn replay(&self, proposals: Vec<Proposal<EncodedPayload>>) -> io::Result<usize> {
        let mut calls = self.calls();
        let encoded = proposals.iter().map(|next| Proposal {
            id: next.id,
            epoch: next.epoch,
            payload: next.payload.bytes(),
        });
        let replayed = self.guarded(|| Ok(self.replica.replay(&encoded.collect::<Vec<_>>())))?;
        for proposal in proposals.into_iter().take(replayed) {
            self.accept(&mut calls, LogPosition::of(&proposal), proposal.payload);
        }
        lock(&self.shared.intake).set_epoch(calls.accepted.epoch);
        Ok(replayed)
    }

    /// Adds a transaction to the history.
    fn accept(&self, calls: &mut Calls, position: LogPosition, payload: EncodedPayload) {
        calls.accepted = position;
        let (LogPosition { version, epoch, .. }, size) = (position, payload.bytes().len());
        let change = Change {
            version,
            epoch,
            payload: Arc::new(payload) as _,
        };
        drop(lock(&self.shared.history).push(change, size));
    }

    /// Applies committed entries.
    ///
    /// # Errors
    /// If the replica cannot apply one. The replica has ended then.
    pub(crate) fn apply(&self, entries: &[Entry]) -> io::Result<()> {
        let mut calls = self.calls();
        self.guarded(|| {
            self.apply_all(&mut calls, entries)
                .map(|()| self.report_role())
        })
    }

    /// Like [`apply`](Self::apply), for another thread. It reports no role, because that may change meanwhile.
    pub(crate) fn apply_aside(&self, entries: &[Entry]) -> io::Result<()> {
        let mut calls = self.calls();
        self.guarded(|| self.apply_all(&mut calls, entries))
    }

    /// Ends the replica if `work` fails. The replica is user code: if it panics, waiters must still get an error.
    fn guarded<T>(&self, work: impl FnOnce() -> Result<T, String>) -> io::Result<T> {
        let work = AssertUnwindSafe(work);
        let applied = catch_unwind(work).unwrap_or_else(|panic| Err(panicked(&*panic)));
        applied.map_err(|what| {
            self.end_replica(AbortReason::Failed(what.clone()));
            io::Error::other(what)
        })
    }

    fn check_running(&self) -> Result<(), String> {
        match *self.shared.reported.borrow() {
            Leadership::Ended => Err("the replica has ended".to_owned()),
            _ => Ok(()),
        }
    }

    fn apply_all(&self, calls: &mut Calls, entries: &[Entry]) -> Result<(), String> {
        self.check_running()?;
        let mut group = VecDeque::new();
        for entry in entries {
            let term = Term::new(entry.log_id.leader_id.term);
            if term > calls.term {
                self.apply_group(calls, &mut group)?;
                calls.term = term;
                self.begin_term(term);
            }
            if let EntryPayload::Normal(proposals) = &entry.payload {
                let decoded = proposals.proposals(&self.shared.replica);
                let decoded = decoded.map_err(|error| error.to_string())?;
                // A leader writes only proposals of its own term. All members skip others, should there be any.
                let all = decoded
                    .iter()
                    .cloned()
                    .zip(EncodedPayload::all_of(proposals));
                group.extend(all.filter(|(proposal, _)| proposal.id.term == term));
            }
        }
        self.apply_group(calls, &mut group)
    }

    fn apply_group(
        &self,
        calls: &mut Calls,
        group: &mut VecDeque<(Proposal, EncodedPayload)>,
    ) -> Result<(), String> {
        let mut ended = Vec::with_capacity(group.len());
        while !group.is_empty() {
            let mut expected = Applied::Accepted;
            let mut proposals = iter::from_fn(|| {
                let (proposal, payload) = group.pop_front()?;
                let id = proposal.id;
                ended.push(id);
                if !calls.accepted.is_continued_by(id) {
                    calls.accepted = calls.accepted.having_skipped(id);
                    expected = Applied::Skipped;
                    #[cfg(test)]
                    self.shared.skipped.fetch_add(1, Ordering::Relaxed);
                    return Some(proposal);
                }
                self.accept(calls, LogPosition::of(&proposal), payload);
                Some(proposal)
            });
            let applied = self.replica.apply_group(&mut proposals);
            let last = ended.last().map_or_default(ToString::to_string);
            match applied {
                Applied::Diverged(what) => {
                    return Err(format!("the replica refused transaction {last}: {what}"));
                }
                Applied::Accepted if expected == Applied::Accepted && group.is_empty() => {}
                Applied::Skipped if expected == Applied::Skipped => {}
                _ => {
                    return Err(format!(
                        "the replica did not apply transaction {last} like all others: {applied:?}, expected {expected:?}"
                    ));
                }
            }
        }
        let mut intake = lock(&self.shared.intake);
        for id in ended {
            intake.applied(id, calls.accepted.epoch);
        }
        Ok(())
    }

    /// Ends the proposals of earlier terms. If this member leads the new one, the replica leads from here on.
    fn begin_term(&self, term: Term) {
        let leads = self.shared.leads(term);
        let mut intake = lock(&self.shared.intake);
        let reason = match intake.role() {
            // The replica may retry them here at once.
            _ if leads => AbortReason::Superseded,
            Role::Follower(leader) => AbortReason::NotLeader {
                leader: leader.clone(),
            },
            _ => AbortReason::NotLeader { leader: None },
        };
        let dropped = intake.abort_before(term, &reason);
        drop(intake);
        self.settle(dropped);
        if !leads {
            return;
        }
        // Accept proposals before the replica learns that it leads, because it may submit one immediately.
        let mut intake = lock(&self.shared.intake);
        intake.set_role(Role::Leader(term));
        intake.cut_off = None;
        let leads = *intake.role() == Role::Leader(term);
        drop(intake);
        if leads {
            self.replica.lead(term);
            *lock(&self.told) = Leadership::Leads;
            self.report_role();
        }
    }

    /// Tells the replica that it has everything that was committed before the start.
    ///
    /// # Errors
    /// If it refuses that state. The replica has ended then.
    pub(crate) fn caught_up(&self) -> io::Result<()> {
        let _calls = self.calls();
        self.guarded(|| {
            self.check_running()?;
            if !self.has_caught_up() {
                self.replica.end_catch_up()?;
                self.shared.has_caught_up.store(true, Ordering::Release);
            }
            Ok(())
        })
    }

    pub(crate) fn has_caught_up(&self) -> bool {
        self.shared.has_caught_up.load(Ordering::Acquire)
    }

    /// Reports that a proposal was not written to the log.
    pub(crate) fn reject(&self, first: ProposalId, reason: AbortReason) {
        lock(&self.rejected).push((first, reason));
        if let Some(_calls) = self.try_calls() {
            self.report_role();
        }
    }

    /// Reports an unknown outcome if nothing has been committed for too long, because this member may have been cut off.
    pub(crate) fn check_progress(&self, reason: impl FnOnce() -> AbortReason) {
        let Some(mut calls) = self.try_calls() else {
            return;
        };
        let intake = lock(&self.shared.intake);
        let (oldest, mut limit) = (intake.oldest(), self.shared.options.commit_timeout);
        if intake.cut_off.is_none() {
            limit += patience(intake.large_bytes());
        }
        drop(intake);
        match (oldest, calls.oldest) {
            (None, _) => calls.oldest = None,
            (Some(id), Some((before, since))) if id == before => {
                if since.elapsed() >= limit {
                    self.give_up(&reason());
                }
            }
            (Some(id), _) => calls.oldest = Some((id, Instant::now())),
        }
    }

    /// Reports that the outcome of all proposals in flight is unknown.
    pub(crate) fn abandon(&self, reason: &AbortReason) {
        let _calls = self.calls();
        self.give_up(reason);
    }

    fn give_up(&self, reason: &AbortReason) {
        let dropped = lock(&self.shared.intake).give_up(reason);
        self.settle(dropped);
        self.report_role();
    }

    /// Records who leads the cluster. `has_lost` says that this member leads no more although there was no new vote: it was
    /// removed from the voters. `cut_off` says that it would lead, but no majority answers.
    pub(crate) fn observe_leader(
        &self,
        leader: Option<Peer>,
        has_lost: bool,
        cut_off: Option<AbortReason>,
    ) {
        let has_no_lease = has_lost || cut_off.is_some();
        let mut intake = lock(&self.shared.intake);
        intake.cut_off = cut_off;
        if has_lost || !matches!(intake.role(), Role::Leader(_)) {
            intake.set_role(Role::Follower(leader));
        }
        drop(intake);
        match self.try_calls() {
            Some(_calls) => self.report_role(),
            None if has_no_lease => self.shared.stop_leading(),
            None => {}
        }
    }

    /// Waits until no call is running.
    fn calls(&self) -> MutexGuard<'_, Calls> {
        let calls = lock(&self.calls);
        self.settle_rejected();
        calls
    }

    /// Returns `None` while a call is running on another thread.
    fn try_calls(&self) -> Option<MutexGuard<'_, Calls>> {
        let calls = match self.calls.try_lock() {
            Ok(calls) => calls,
            Err(TryLockError::Poisoned(calls)) => calls.into_inner(),
            Err(TryLockError::WouldBlock) => return None,
        };
        self.settle_rejected();
        Some(calls)
    }

    fn settle_rejected(&self) {
        let rejected = take(&mut *lock(&self.rejected));
        for (first, reason) in rejected {
            let dropped = lock(&self.shared.intake).reject(first, reason);
            self.settle(dropped);
        }
    }

    /// Replaces the replica's state with a checkpoint, whose last log entry is of `term`. `None` says that the replica has that state.
    ///
    /// # Errors
    /// If the replica rejects it.
    pub(crate) fn restore(
        &self,
        from: Option<&mut dyn Read>,
        term: Term,
    ) -> Result<(), RestoreError> {
        let mut calls = self.calls();
        // Some of them may be part of the new state.
        self.give_up(&AbortReason::NotLeader { leader: None });
        let own = || Ok(self.replica.log_position());
        match from.map_or_else(own, |from| self.replica.restore(from)) {
            // A checkpoint may have transactions after its last entry. So the replica may be ahead of this state already, and then skips
            // what it has. Transactions of an earlier term cannot follow that entry: they would belong to another history.
            Err(RestoreError::Older { saved, committed })
                if saved < committed && calls.accepted.term >= term => {}
            restored => self.continue_from(&mut calls, restored?),
        }
        calls.term = calls.term.max(term);
        Ok(())
    }

    /// Ends the replica, because nothing more can be committed.
    pub(crate) fn end(&self, reason: AbortReason) {
        let _calls = self.calls();
        self.end_replica(reason);
    }

    fn end_replica(&self, reason: AbortReason) {
        if *self.shared.reported.borrow() == Leadership::Ended {
            return;
        }
        let dropped = {
            let mut intake = lock(&self.shared.intake);
            intake.end(reason.clone());
            // `Replica::end` covers them.
            intake.give_up(&reason)
        };
        drop(dropped);
        // The replica is user code, and may have panicked before.
        let _ = catch_unwind(AssertUnwindSafe(|| self.replica.end(reason)));
        // Report the end last: callers that see it may ask the replica for the reason at once.
        self.shared.reported.send_replace(Leadership::Ended);
    }

    fn settle(&self, dropped: impl IntoIterator<Item = Dropped>) {
        for dropped in dropped {
            self.replica.settle(dropped.outcome.clone());
        }
    }

    /// Reports who leads: to the user at once, and to the replica once all its proposals have ended.
    fn report_role(&self) {
        let intake = lock(&self.shared.intake);
        let (role, is_idle, is_cut_off) = (
            intake.role().clone(),
            intake.in_flight() == 0,
            intake.cut_off.is_some(),
        );
        drop(intake);
        if is_idle {
            self.shared.idle.notify_one();
        }
        let leadership = match role {
            Role::New | Role::Ended(_) => return,
            // The replica keeps its role, so that its transactions fail with the members that are missing.
            Role::Leader(_) if is_cut_off => Leadership::Follows(None),
            Role::Leader(term) if self.shared.has_lease(term.get()) => Leadership::Leads,
            Role::Leader(_) => Leadership::Follows(None),
            Role::Follower(leader) => {
                let follows = Leadership::Follows(leader.clone());
                if is_idle && replace(&mut *lock(&self.told), follows.clone()) != follows {
                    self.replica.follow(leader);
                }
                follows
            }
        };
        if *self.shared.reported.borrow() != leadership {
            self.shared.reported.send_replace(leadership);
        }
    }
}
