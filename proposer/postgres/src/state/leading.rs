//! A leader proves that it can write, takes proposals, and steps down if its term is over or a write fails.
//!
//! Invariant: a term is never opened twice. So no proposal follows one whose outcome is unknown.

use std::mem;
use std::time::{Duration, Instant};

use proposer::{
    AbortReason, Confirmation, LogPosition, Outcome, Proposal, ProposalId, Rejected, Term,
};

use super::following::{Following, Victory};
use super::pipeline::Pipeline;
use super::reads::Mark;
use super::{Action, Call, Effects, Intent, NO_LEADER, Role, State, Told};
use crate::error::{Error, Origin};
use crate::options::{POLL, longer_pause};
use crate::tables::row::{Cursor, Head, StoredRow};

pub(super) struct Leading {
    pub(super) term: i64,
    pub(super) pipeline: Pipeline,
    /// Until then, nobody should contest the term.
    pub(super) held_until: Instant,
    phase: Phase,
    /// The reads that the running [`Action::Read`] answers.
    mark: Mark,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// It commits its first row, if it needs one.
    Beginning {
        needs_epoch: bool,
    },
    Prepared,
    /// It takes proposals, and is telling the replica.
    Opening,
    Open,
    /// It commits the proposals that it has, and then follows.
    Resigning,
}

/// The result of [`Action::Append`]. `sent` is the number of rows that were on their way.
pub(crate) enum Appended {
    /// The oldest row is committed. The repair keeps it.
    Committed(Option<StoredRow>),
    /// The fence has refused the oldest row.
    Refused,
    /// Somebody has cancelled the wait for a standby. A repetition waits again.
    Cancelled {
        sent: usize,
    },
    Failed {
        error: Error,
        sent: usize,
    },
}

impl Leading {
    pub(super) const fn term(&self) -> Term {
        Term::new(self.term.cast_unsigned())
    }
}

impl Role {
    fn leading(&mut self) -> &mut Leading {
        match self {
            Self::Leading(leading) => leading,
            Self::Following(_) => unreachable!("the driver reports only on an action of this role"),
        }
    }
}

/// # The two changes of the role
impl State {
    /// The replica has the whole log.
    pub(super) fn take_lead(&mut self, victory: &Victory, applied: LogPosition) {
        let mut leading = Leading {
            term: victory.term,
            pipeline: Pipeline::new(self.cursor(), self.anchor(), applied),
            held_until: victory.sent + self.options.lease,
            phase: Phase::Beginning {
                needs_epoch: victory.needs_epoch,
            },
            mark: self.reads.mark(),
        };
        if victory.needs_epoch {
            self.calls.push_back(Call::BeginEpoch(leading.term()));
        } else if victory.needs_row {
            leading.pipeline.push_empty();
        }
        self.role = Role::Leading(leading);
    }

    /// Settles all proposals. The replica learns of its new role at the next read, so that until then, each write gets this reason.
    pub(super) fn step_down(&mut self, reason: &AbortReason, now: Instant, effects: &mut Effects) {
        let following = Following::after(self.anchor(), reason.clone(), now);
        let Role::Leading(leading) = mem::replace(&mut self.role, Role::Following(following))
        else {
            return;
        };
        let is_in_doubt = leading.pipeline.is_in_doubt();
        let dropped = leading.pipeline.into_proposals();
        // An outcome covers only one incarnation. The first entry of an epoch is not the replica's.
        let runs = dropped.chunk_by(|one, next| one.id.incarnation == next.id.incarnation);
        let outcomes = runs.filter(|_| self.told == Told::Leads).map(|run| {
            let from = run[0].id;
            let reason = reason.clone();
            if is_in_doubt {
                Outcome::Unknown { from, reason }
            } else {
                Outcome::Aborted { from, reason }
            }
        });
        self.calls
            .push_back(Call::Settle(outcomes.collect(), dropped));
        self.has_news = true;
        effects.has_changed = true;
    }
}

/// # The driver's calls
impl State {
    /// Returns `None` after a step that needs no action.
    pub(super) fn lead(
        &mut self,
        applied: LogPosition,
        now: Instant,
        effects: &mut Effects,
    ) -> Option<Action> {
        let leading = self.role.leading();
        if leading.phase == Phase::Opening {
            leading.phase = Phase::Open;
            self.open(now, effects);
            return None;
        }
        if let Some(action) = leading.pipeline.next(leading.term, self.reads.mark(), now) {
            if let Action::Encode(_, Some((_, bytes))) = action {
                self.health.begin_call(bytes, now);
            }
            return Some(action);
        }
        match leading.phase {
            _ if self.ended.is_some() => return Some(Action::End),
            Phase::Beginning { needs_epoch } => {
                leading.phase = Phase::Prepared;
                let term = leading.term;
                return Some(Action::Prepare { term, needs_epoch });
            }
            Phase::Prepared if self.is_admitting => return Some(Action::Wait(now + POLL)),
            Phase::Prepared => {
                leading.phase = Phase::Opening;
                leading.pipeline.tip = applied;
                self.told = Told::Leads;
                self.calls.push_back(Call::Lead(leading.term()));
            }
            Phase::Opening | Phase::Open if !self.has_news && self.reads.is_empty() => {
                return Some(Action::Wait(now + POLL));
            }
            Phase::Opening | Phase::Open if now < self.reads_at => {
                return Some(Action::Wait(self.reads_at));
            }
            Phase::Opening | Phase::Open => {
                self.has_news = false;
                leading.mark = self.reads.mark();
                return Some(Action::Read(leading.pipeline.confirmed));
            }
            Phase::Resigning => self.step_down(&NO_LEADER, now, effects),
        }
        None
    }

    fn open(&mut self, now: Instant, effects: &mut Effects) {
        self.health.begin_term();
        if let Some(Intent::Raise(_, confirmation)) = self.intent.take() {
            effects.answers.push((confirmation, Ok(())));
        }
        effects.announces = self.roster.has_others();
        self.publish(now, effects);
    }

    /// Takes the result of [`Call::BeginEpoch`]: the transaction with its size, if the replica has epochs.
    pub(crate) fn begin_epoch(&mut self, first: Option<(Proposal, usize)>) {
        let pipeline = &mut self.role.leading().pipeline;
        match first {
            Some((proposal, size)) => _ = pipeline.push(proposal, size),
            None => pipeline.push_empty(),
        }
    }

    /// Takes the result of [`Action::Prepare`]: the row at which the checkpoint ends. Release 0.2.13 may have chosen one without a
    /// transaction, and the next checkpoint removes the rows before it.
    pub(crate) fn continue_from(&mut self, checkpoint: Cursor) {
        let anchor = &mut self.role.leading().pipeline.anchor;
        if checkpoint.seq > anchor.seq {
            *anchor = checkpoint;
        }
    }

    pub(super) fn read_as_leader(&mut self, head: &Head, now: Instant, effects: &mut Effects) {
        let leading = self.role.leading();
        let last = leading.pipeline.confirmed;
        let is_current =
            head.is_in_place && head.last_seq == last.seq && head.own_stamp == Some(last.stamp);
        if head.term == leading.term && is_current {
            let mark = leading.mark;
            self.confirm(mark, head, effects);
            self.health.read = None;
        } else {
            self.step_down(&NO_LEADER, now, effects);
        }
    }

    /// Takes the result of [`Action::Append`]. Returns whether the other rows are still needed.
    pub(crate) fn count_append(
        &mut self,
        result: Appended,
        now: Instant,
        effects: &mut Effects,
    ) -> bool {
        let pipeline = &mut self.role.leading().pipeline;
        let reason = match result {
            Appended::Committed(stored) => {
                let previous = pipeline.confirmed;
                let row = pipeline.confirm();
                if let Some((repair, stored)) = self.repair.as_mut().zip(stored) {
                    repair.keep_own(previous, stored, row.made);
                }
                self.calls
                    .extend(row.group.map(|it| Call::ApplyGroup(it.proposals, it.bytes)));
                self.answerable = Some(row.mark);
                self.health.append();
                effects.announces = self.roster.has_others();
                return true;
            }
            Appended::Cancelled { sent } => {
                pipeline.repeat(sent, now);
                return true;
            }
            Appended::Refused if self.told == Told::Leads => NO_LEADER,
            Appended::Refused => {
                self.health.postpone_election(now);
                NO_LEADER
            }
            Appended::Failed { error, sent } => {
                let pause = pipeline
                    .pause
                    .map_or(Duration::ZERO, |it| longer_pause(it, &self.options));
                pipeline.pause = Some(pause);
                pipeline.repeat(sent, now + pause);
                // No caller waits for the first row of a term, and another instance may do better.
                let is_final = self.ended.is_some()
                    || (self.told != Told::Leads && error.origin == Origin::Statement);
                if !is_final
                    && now + pause + POLL < pipeline.waits_since(now) + self.options.timeout
                {
                    return true;
                }
                let reason = AbortReason::DatabaseUnavailable(error.what.clone());
                self.health.fail_append(error, pipeline.confirmed, now);
                self.refuse_raise(reason.clone(), effects);
                reason
            }
        };
        self.step_down(&reason, now, effects);
        self.publish(now, effects);
        false
    }
}

/// # The calls of other threads
impl State {
    /// Returns the term whose proposals are taken, or why none are.
    pub(crate) fn open_term(&self) -> Result<Term, AbortReason> {
        match (&self.ended, &self.role) {
            (Some(reason), _)
            | (
                None,
                Role::Following(Following {
                    refusal: reason, ..
                }),
            ) => Err(reason.clone()),
            (None, Role::Leading(leading))
                if matches!(leading.phase, Phase::Opening | Phase::Open) =>
            {
                Ok(leading.term())
            }
            (None, Role::Leading(_)) => Err(self.not_leader()),
        }
    }

    /// Returns the term that this instance leads, unless its lease has lapsed.
    pub(crate) fn leading_term(&self, now: Instant) -> Option<Term> {
        match &self.role {
            Role::Leading(leading)
                if leading.phase == Phase::Open
                    && now < leading.held_until
                    && !self.has_ended() =>
            {
                Some(leading.term())
            }
            _ => None,
        }
    }

    pub(crate) fn propose(
        &mut self,
        proposal: Proposal,
        effects: &mut Effects,
    ) -> Result<(), Rejected> {
        let reason = match self.open_term() {
            Ok(term) if term == proposal.id.term => {
                let pipeline = &mut self.role.leading().pipeline;
                effects.wakes_driver = pipeline.accept(proposal, self.options.payload_bytes_max)?;
                return Ok(());
            }
            Ok(_) => NO_LEADER,
            Err(reason) => reason,
        };
        Err(Rejected { proposal, reason })
    }

    /// Whether the driver's next action is to append this proposal.
    pub(crate) fn is_next(&self, id: ProposalId) -> bool {
        matches!(&self.role, Role::Leading(leading) if leading.phase == Phase::Open && leading.pipeline.is_next(id))
            && self.calls.is_empty()
    }

    pub(crate) fn joins_previous(&self, id: ProposalId) -> bool {
        matches!(&self.role, Role::Leading(leading) if leading.pipeline.joins_previous(id))
    }

    pub(crate) fn hand_over(&mut self, effects: &mut Effects) -> Result<(), AbortReason> {
        self.open_term()?;
        self.resign_for(Intent::HandOver, effects);
        Ok(())
    }

    pub(crate) fn raise_term(
        &mut self,
        passed: Term,
        confirmation: Confirmation,
        effects: &mut Effects,
    ) {
        match self.open_term() {
            Ok(term) if term <= passed => {
                self.resign_for(Intent::Raise(passed, confirmation), effects);
            }
            leads => effects.answers.push((confirmation, leads.map(drop))),
        }
    }

    fn resign_for(&mut self, intent: Intent, effects: &mut Effects) {
        // An earlier request has got its term, which is just opening.
        if let Some(Intent::Raise(_, confirmation)) = self.intent.replace(intent) {
            effects.answers.push((confirmation, Err(NO_LEADER)));
        }
        self.resign_before(i64::MAX, effects);
    }

    /// Lets the leader of an earlier term than this one take no more proposals.
    pub(super) fn resign_before(&mut self, term: i64, effects: &mut Effects) {
        if let Role::Leading(leading) = &mut self.role
            && leading.term < term
        {
            leading.phase = Phase::Resigning;
            effects.wakes_driver = true;
            effects.has_changed = true;
        }
    }
}
