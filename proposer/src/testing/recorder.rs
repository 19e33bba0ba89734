//! A replica that checks whether a proposer keeps its contract.
//!
//! It behaves like a store: it submits proposals in version order, begins a new incarnation after some were dropped, and accepts
//! proposals by the common rule. It keeps every payload, and records every call that violates the contract, because a panic on
//! the proposer's thread would not fail the test.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};
use std::time::Duration;

use crate::sync::lock;
use crate::testing::Blob;
use crate::{
    AbortReason, Accepted, Applied, Caller, DecodeError, Epoch, Incarnation, LogPosition, Outcome,
    Payload, Peer, Proposal, ProposalId, Proposer, Replica, RestoreError, Term, Turn, Version,
};

/// Timeout for every wait. Long enough for a busy machine.
pub(super) const PATIENCE: Duration = Duration::from_mins(1);
const MAGIC: [u8; 8] = *b"RECORDER";

/// A replica that keeps every payload, and records every violation of the contract.
#[derive(Debug, Default)]
pub struct Recorder {
    /// Locked while a proposal is submitted, like the writer lock of a store.
    writer_lock: Mutex<()>,
    state: Mutex<State>,
    changed: Condvar,
    /// Set during a call of the proposer.
    busy: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    leading: Option<Term>,
    greatest_term: Term,
    incarnation: Incarnation,
    committed: LogPosition,
    payloads: Vec<Blob>,
    in_flight: VecDeque<Proposal>,
    ends: Vec<(ProposalId, End)>,
    proposing: Option<(ThreadId, ProposalId)>,
    /// Whether this replica rejects all further commits.
    diverges: bool,
    /// Why the log has ended.
    ended: Option<AbortReason>,
    violations: Vec<String>,
    inside_next_apply: Option<Callback>,
}

/// User code that runs inside a call of the proposer, as a waker does in a store. It gets the committed version.
struct Callback(Box<dyn FnOnce(Version) + Send>);

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Callback").finish_non_exhaustive()
    }
}

/// How a proposal ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum End {
    /// It was applied, and is part of the history.
    Applied,
    /// It was committed, but did not continue the accepted sequence.
    Skipped,
    /// The proposer rejected it.
    Rejected(AbortReason),
    /// It was dropped.
    Aborted(AbortReason),
    /// It may be in the log.
    Unknown(AbortReason),
    /// Its outcome was unknown, then it was applied.
    AppliedLate,
}

impl Recorder {
    /// Returns an empty replica of the first epoch.
    #[must_use]
    pub fn new() -> Self {
        let recorder = Self::default();
        lock(&recorder.state).committed.epoch = Epoch::new(1);
        recorder
    }

    /// Submits the next proposal, in the current epoch.
    ///
    /// # Errors
    /// If this replica does not lead, or the proposer rejects the proposal.
    pub fn submit(
        &self,
        proposer: &impl Proposer,
        payload: Blob,
    ) -> Result<ProposalId, AbortReason> {
        self.submit_in(proposer, None, payload)
    }

    /// Submits the next proposal. If `epoch` is given, it begins a new history.
    ///
    /// # Errors
    /// If this replica does not lead, or the proposer rejects the proposal.
    pub fn submit_in(
        &self,
        proposer: &impl Proposer,
        epoch: Option<Epoch>,
        payload: Blob,
    ) -> Result<ProposalId, AbortReason> {
        let (id, _) = self.submit_as(proposer, Caller::Other, epoch, payload)?;
        Ok(id)
    }

    /// Submits the next proposal as a [blocking caller](Caller::Blocking), and runs its turn if it gets one.
    ///
    /// # Errors
    /// If this replica does not lead, or the proposer rejects the proposal.
    pub fn submit_blocking(
        &self,
        proposer: &impl Proposer,
        payload: Blob,
    ) -> Result<ProposalId, AbortReason> {
        let (id, turn) = self.submit_as(proposer, Caller::Blocking, None, payload)?;
        if let Some(turn) = turn {
            turn.run();
        }
        Ok(id)
    }

    /// Like [`Recorder::submit_in`], for any caller. Also returns the turn, if the proposer gives one.
    ///
    /// # Errors
    /// If this replica does not lead, or the proposer rejects the proposal.
    pub fn submit_as(
        &self,
        proposer: &impl Proposer,
        caller: Caller,
        epoch: Option<Epoch>,
        payload: Blob,
    ) -> Result<(ProposalId, Option<Turn>), AbortReason> {
        let place = |tip: LogPosition| (tip.version.next(), epoch.unwrap_or(tip.epoch));
        self.submit_after(proposer, payload, caller, place)
    }

    /// Submits the next proposal. `place` gets the position on which it is built, and returns its version and its epoch.
    pub(super) fn submit_after(
        &self,
        proposer: &impl Proposer,
        payload: Blob,
        caller: Caller,
        place: impl FnOnce(LogPosition) -> (Version, Epoch),
    ) -> Result<(ProposalId, Option<Turn>), AbortReason> {
        let _writer_lock = lock(&self.writer_lock);
        let proposal = {
            let mut state = lock(&self.state);
            if let Some(reason) = &state.ended {
                return Err(reason.clone());
            }
            let Some(term) = state.leading else {
                return Err(AbortReason::NotLeader { leader: None });
            };
            let tip = state.tip();
            let (version, epoch) = place(tip);
            let id = ProposalId {
                term,
                incarnation: state.next_incarnation(term, tip),
                version,
            };
            let payload = payload.into();
            let proposal = Proposal { id, epoch, payload };
            state.in_flight.push_back(proposal.clone());
            state.proposing = Some((thread::current().id(), id));
            proposal
        };
        let id = proposal.id;
        let result = proposer.propose(proposal.clone(), caller);
        let mut state = lock(&self.state);
        state.proposing = None;
        let refused = match result {
            Ok(Accepted { turn, .. }) => {
                if turn.is_some() && caller != Caller::Blocking {
                    state.violate(format!("turn: {id} got one, but its caller does not block"));
                }
                return Ok((id, turn));
            }
            Err(refused) => refused,
        };
        if refused.proposal != proposal {
            state.violate(format!("rejected: {id} was not returned unchanged"));
        }
        let reason = refused.reason;
        // It may already have ended with a suffix that was dropped meanwhile.
        if state.drop_suffix(id, &End::Rejected(reason.clone())) == 0
            && matches!(state.end(id), Some(End::Applied | End::AppliedLate))
        {
            state.violate(format!("ends once: {id} was applied, then rejected"));
        }
        self.changed.notify_all();
        Err(reason)
    }

    /// Gives the next proposals this incarnation, as if earlier ones had been dropped.
    pub(super) fn begin_incarnation(&self, incarnation: Incarnation) {
        lock(&self.state).incarnation = incarnation;
    }

    /// Runs a callback inside the next `apply` that is accepted, after its proposal has become visible.
    pub(super) fn inside_next_apply(&self, callback: impl FnOnce(Version) + Send + 'static) {
        lock(&self.state).inside_next_apply = Some(Callback(Box::new(callback)));
    }

    /// Returns all committed payloads, in order.
    #[must_use]
    pub fn payloads(&self) -> Vec<Blob> {
        lock(&self.state).payloads.clone()
    }

    /// Returns the term in which this replica leads, if it does.
    #[must_use]
    pub fn leading(&self) -> Option<Term> {
        lock(&self.state).leading
    }

    /// Returns how each proposal ended, in the order in which they did.
    #[must_use]
    pub fn ends(&self) -> Vec<(ProposalId, End)> {
        lock(&self.state).ends.clone()
    }

    /// Returns the number of proposals that have not ended.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        lock(&self.state).in_flight.len()
    }

    /// Waits until a proposal has ended, and returns how.
    ///
    /// # Panics
    /// After a minute.
    pub fn wait(&self, id: ProposalId) -> End {
        let state = self.wait_until(&format!("the end of {id}"), |state| state.end(id).is_some());
        state
            .end(id)
            .cloned()
            .expect("an end because it was waited for")
    }

    /// Rejects all further commits, like a replica whose state differs from the leader's.
    pub fn diverge(&self) {
        lock(&self.state).diverges = true;
    }

    /// Returns why the log has ended, if it has.
    #[must_use]
    pub fn ended(&self) -> Option<AbortReason> {
        lock(&self.state).ended.clone()
    }

    /// Waits until the log has ended, and returns why.
    ///
    /// # Panics
    /// After a minute.
    pub fn wait_for_end(&self) -> AbortReason {
        drop(self.wait_until("the end of the log", |state| state.ended.is_some()));
        self.ended().expect("a reason because it was waited for")
    }

    /// Asserts that the proposer has kept its contract so far.
    ///
    /// # Panics
    /// If it has not. The message lists all violations.
    pub fn assert_kept(&self) {
        let violations = lock(&self.state).violations.clone();
        assert!(
            violations.is_empty(),
            "the proposer broke its contract: {violations:#?}"
        );
    }

    fn wait_until(&self, what: &str, reached: impl Fn(&State) -> bool) -> MutexGuard<'_, State> {
        let (state, timeout) = self
            .changed
            .wait_timeout_while(lock(&self.state), PATIENCE, |state| !reached(state))
            .unwrap_or_else(PoisonError::into_inner);
        assert!(
            !timeout.timed_out(),
            "timeout while waiting for {what}: {} proposals are in flight after {:?}, the last end was {:?}, and the violations are {:#?}",
            state.in_flight.len(),
            state.committed,
            state.ends.last(),
            state.violations
        );
        state
    }

    /// Records the start of a call. Overlapping calls, and calls that are not allowed inside `propose`, are violations.
    fn enter(&self, name: &str, proposal: Option<ProposalId>) -> CallGuard<'_> {
        let overlaps = self.busy.swap(true, Ordering::SeqCst);
        let mut state = lock(&self.state);
        if overlaps {
            state.violate(format!("calls never overlap: {name} during another call"));
        }
        if state.ended.is_some() {
            state.violate(format!("end: {name} was called after it"));
        }
        if let Some((thread, proposing)) = state.proposing
            && thread == thread::current().id()
            && name != "end"
        {
            let own = proposal.is_some_and(|id| {
                id == proposing || state.in_flight.iter().any(|own| own.id == id)
            });
            if !own {
                state.violate(format!(
                    "inside propose: {name} is not for a proposal of this replica"
                ));
            }
        }
        CallGuard {
            recorder: self,
            state: Some(state),
        }
    }
}

impl Replica for Recorder {
    fn apply(&self, proposal: Proposal) -> Applied {
        let id = proposal.id;
        let mut entered = self.enter("apply", Some(id));
        let state = entered.state();
        if state.diverges {
            return Applied::Diverged("a test of a diverged replica".to_owned());
        }
        let continues = state.committed.is_continued_by(id);
        let end = if continues {
            End::Applied
        } else {
            End::Skipped
        };
        match state.in_flight.iter().position(|own| own.id == id) {
            Some(0) => {
                if state.in_flight.pop_front().as_ref() != Some(&proposal) {
                    state.violate(format!("applied: {id} differs from the submitted proposal"));
                }
                state.ends.push((id, end));
            }
            Some(_) => state.violate(format!(
                "order: {id} was applied before an earlier one ended"
            )),
            None => state.apply_ended(id, continues),
        }
        if !continues {
            state.committed = state.committed.having_skipped(id);
            return Applied::Skipped;
        }
        state.committed = LogPosition::of(&proposal);
        state.payloads.push(Blob::of(&*proposal.payload));
        if let Some(Callback(callback)) = state.inside_next_apply.take() {
            entered.state = None;
            callback(id.version);
        }
        Applied::Accepted
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Blob::from(bytes).into())
    }

    fn settle(&self, outcome: Outcome) {
        let from = outcome.from();
        let mut entered = self.enter("settle", Some(from));
        let end = match outcome {
            Outcome::Aborted { reason, .. } => End::Aborted(reason),
            Outcome::Unknown { reason, .. } => End::Unknown(reason),
        };
        let state = entered.state();
        if state.drop_suffix(from, &end) == 0 {
            state.violate(format!(
                "ends once: {from} was settled, but is not in flight"
            ));
        }
    }

    fn lead(&self, term: Term) {
        let mut entered = self.enter("lead", None);
        let state = entered.state();
        if term <= state.greatest_term.max(state.committed.term) {
            state.violate(format!(
                "lead: term {term} is not greater than all earlier ones"
            ));
        }
        state.expect_none_in_flight("lead");
        state.greatest_term = term;
        state.leading = Some(term);
        state.incarnation = Incarnation::ZERO;
    }

    fn follow(&self, _leader: Option<Peer>) {
        let mut entered = self.enter("follow", None);
        let state = entered.state();
        state.expect_none_in_flight("follow");
        state.leading = None;
    }

    fn end(&self, reason: AbortReason) {
        let mut entered = self.enter("end", None);
        let state = entered.state();
        let unknown = End::Unknown(reason.clone());
        let left = state
            .in_flight
            .drain(..)
            .map(|own| (own.id, unknown.clone()));
        state.ends.extend(left);
        state.leading = None;
        state.ended = Some(reason);
    }

    fn log_position(&self) -> LogPosition {
        lock(&self.state).committed
    }

    fn save(&self, out: &mut dyn Write) -> io::Result<LogPosition> {
        let (position, payloads) = {
            let state = lock(&self.state);
            (state.committed, state.payloads.clone())
        };
        let mut bytes = MAGIC.to_vec();
        let LogPosition {
            version,
            epoch,
            term,
            incarnation,
        } = position;
        let [version, epoch] = [version.get(), epoch.get()];
        let [term, incarnation] = [term.get(), incarnation.get()];
        let count = payloads.len() as u64;
        for number in [version, epoch, term, incarnation, count] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        for payload in &payloads {
            bytes.extend_from_slice(&(payload.as_ref().len() as u64).to_le_bytes());
            bytes.extend_from_slice(payload.as_ref());
        }
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
        out.write_all(&bytes)?;
        Ok(position)
    }

    fn restore(&self, from: &mut dyn Read) -> Result<LogPosition, RestoreError> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes)?;
        let (position, payloads) = parse(&bytes).ok_or(RestoreError::Damaged {
            offset: 0,
            what: "the checksum is wrong".to_owned(),
        })?;
        let mut entered = self.enter("restore", None);
        let state = entered.state();
        state.expect_none_in_flight("restore");
        state.committed = position;
        state.payloads = payloads;
        Ok(position)
    }
}

fn parse(bytes: &[u8]) -> Option<(LogPosition, Vec<Blob>)> {
    let (body, checksum) = bytes.split_last_chunk()?;
    if crc32fast::hash(body).to_le_bytes() != *checksum {
        return None;
    }
    let mut rest = body.strip_prefix(&MAGIC)?;
    let number = |rest: &mut &[u8]| {
        let (number, behind) = rest.split_first_chunk()?;
        *rest = behind;
        Some(u64::from_le_bytes(*number))
    };
    let position = LogPosition {
        version: Version::new(number(&mut rest)?),
        epoch: Epoch::new(number(&mut rest)?),
        term: Term::new(number(&mut rest)?),
        incarnation: Incarnation::new(number(&mut rest)?),
    };
    let mut payloads = Vec::new();
    for _ in 0..number(&mut rest)? {
        let len = usize::try_from(number(&mut rest)?).ok()?;
        let (payload, behind) = rest.split_at_checked(len)?;
        payloads.push(payload.into());
        rest = behind;
    }
    Some((position, payloads))
}

impl State {
    /// Returns the position on which the next proposal is built.
    fn tip(&self) -> LogPosition {
        let newest = self.in_flight.back();
        newest.map_or(self.committed, LogPosition::of)
    }

    /// Returns the incarnation of the next proposal: one that replicas will accept.
    fn next_incarnation(&self, term: Term, tip: LogPosition) -> Incarnation {
        let barred = (tip.term == term).then_some(tip.incarnation);
        self.incarnation.max(barred.unwrap_or_default())
    }

    fn end(&self, id: ProposalId) -> Option<&End> {
        self.ends
            .iter()
            .rev()
            .find(|(ended, _)| *ended == id)
            .map(|(_, end)| end)
    }

    /// Records that a proposal was applied that is not in flight: it is from before a restart, or its outcome was unknown.
    fn apply_ended(&mut self, id: ProposalId, continues: bool) {
        match self.end(id) {
            Some(End::Unknown(_)) if continues => self.ends.push((id, End::AppliedLate)),
            None | Some(End::Skipped | End::Unknown(_)) => {}
            // A log may contain what was built on a dropped proposal. All replicas skip it.
            Some(End::Aborted(_)) if !continues => {}
            Some(end) => {
                let violate =
                    format!("ends once: {id} was applied, but had already ended: {end:?}");
                self.violate(violate);
            }
        }
    }

    /// Drops a proposal and all later ones of its term and incarnation. Returns their number.
    fn drop_suffix(&mut self, from: ProposalId, end: &End) -> usize {
        let Some(first) = self.in_flight.iter().position(|own| own.id == from) else {
            return 0;
        };
        let later = self.in_flight.split_off(first);
        let (dropped, kept): (Vec<_>, Vec<_>) = later
            .into_iter()
            .partition(|own| (own.id.term, own.id.incarnation) == (from.term, from.incarnation));
        self.in_flight.extend(kept);
        self.incarnation = self.incarnation.next();
        let count = dropped.len();
        self.ends
            .extend(dropped.into_iter().map(|own| (own.id, end.clone())));
        count
    }

    /// Checks that all accepted proposals have ended. One that is just being submitted does not count; it will be rejected.
    fn expect_none_in_flight(&mut self, name: &str) {
        let proposing = self.proposing.map(|(_, id)| id);
        let mut ids = self.in_flight.iter().map(|own| own.id);
        if let Some(id) = ids.find(|id| Some(*id) != proposing) {
            self.violate(format!("{name}: {id} is still in flight"));
        }
    }

    fn violate(&mut self, what: String) {
        self.violations.push(what);
    }
}

/// Marks a call of the proposer until it is dropped.
struct CallGuard<'a> {
    recorder: &'a Recorder,
    state: Option<MutexGuard<'a, State>>,
}

impl CallGuard<'_> {
    fn state(&mut self) -> &mut State {
        self.state
            .as_mut()
            .expect("the lock because it is released only at the end of a call")
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.state = None;
        self.recorder.busy.store(false, Ordering::SeqCst);
        self.recorder.changed.notify_all();
    }
}
