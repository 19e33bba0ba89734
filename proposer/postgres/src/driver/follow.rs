//! Reads and applies what is committed, and answers linearizable reads.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Instant;

use proposer::erased::Proposal;
use proposer::{
    AbortReason, Applied, Change, DatabaseProblem, LogPosition, Outcome, RestoreError, Term,
};

use super::Driver;
use crate::checkpoint::Checkpoint;
use crate::connection::statement;
use crate::state::intake::NO_LEADER;
use crate::state::questions::Mark;
use crate::state::{lock, tail};
use crate::tables::entry::Encoded;
use crate::tables::row::{Head, Reader, missing, proposals_after};
use crate::tables::sql;
use crate::trouble::{Result, Trouble};

const UPGRADE: &str =
    "If the leader runs a later release, install that release here, too. Nothing is damaged";

impl Driver<'_> {
    /// Catches up, answers the reads that wait, and stands for election if nobody leads.
    pub(super) fn refresh(&mut self) -> Result {
        let shared = self.shared;
        shared.has_news.store(false, SeqCst);
        let mark = lock(&shared.questions).mark();
        let head = self.pull()?;
        self.recover();
        self.answer(mark);
        if self.term.is_none() {
            self.consider_election(&head)?;
        }
        let leader = lock(&shared.roster).other_leader();
        if self.term.is_none() && leader != self.followed {
            self.followed.clone_from(&leader);
            let reason = AbortReason::NotLeader {
                leader: leader.clone(),
            };
            lock(&shared.intake).close(reason);
            self.replica.follow(leader);
        }
        Ok(())
    }

    /// Answers the questions before a statement. The replica has everything that this statement has seen, and `self.term` agrees with it.
    pub(super) fn answer(&self, mark: Mark) {
        let questions = lock(&self.shared.questions).take_before(mark);
        let leads = self.term.map(|term| Term::new(term.cast_unsigned()));
        for question in questions {
            let is_confirmed = question.term.is_none() || question.term == leads;
            let refusal = || AbortReason::NotLeader {
                leader: lock(&self.shared.roster).other_leader(),
            };
            question
                .confirmation
                .answer(is_confirmed.then_some(()).ok_or_else(refusal));
        }
    }

    /// Applies at least everything that was committed before the call, and returns the newest head.
    pub(super) fn pull(&mut self) -> Result<Head> {
        let (shared, mut goal) = (self.shared, None);
        loop {
            let cursor = self.reader.cursor;
            let rows = self.query(cursor.read(&shared.target))?;
            let head = Head::of(&rows, shared.seal())?;
            shared.observe(head.term, head.leader);
            let is_current = head.is_in_place
                && head.last_seq == cursor.seq
                && head.own_stamp == Some(cursor.stamp);
            if let Some(term) = self.term {
                let is_spent = {
                    let intake = lock(&shared.intake);
                    intake.term().is_err() && intake.is_empty()
                };
                if head.term != term || !is_current || is_spent {
                    self.step_down();
                }
            }
            match head.own_stamp {
                Some(stamp) if stamp == cursor.stamp => {}
                None if head.checkpoint_seq > cursor.seq => {
                    self.load_checkpoint()?;
                    continue;
                }
                None if head.last_seq > cursor.seq => return Err(missing(cursor.seq)),
                _ => return Err(self.went_back()),
            }
            let entries = self.reader.take(&rows, &head, shared.seal())?;
            if self.reader.cursor != cursor {
                self.last_news = Instant::now();
                *lock(&shared.cursor) = self.reader.cursor;
                // A checkpoint may already have the first of them.
                let encoded = proposals_after(&entries, self.replica.log_position().version)?;
                let group = self.decode(&encoded)?;
                drop(encoded);
                drop(entries);
                self.apply(group)?;
            }
            let reached = self.reader.cursor;
            // The checkpoint was newer than the whole log. Only a first state has a version without a row.
            let is_ahead =
                || self.replica.log_position().version.get() > reached.version.cast_unsigned();
            if reached.seq == head.last_seq && reached.version > 0 && is_ahead() {
                return Err(self.went_back());
            }
            if reached.seq >= *goal.get_or_insert(head.last_seq) {
                return Ok(head);
            }
        }
    }

    /// Returns the proposals that are left to apply. A start lets the replica apply as many as it can without them.
    fn decode(&self, encoded: &[Encoded<'_>]) -> Result<Vec<Proposal>> {
        let mut position = self.replica.log_position();
        for proposal in encoded {
            if !position.is_continued_by(proposal.id) {
                let (found, last) = (proposal.id.version, position.version);
                return Err(Trouble::damaged(format_args!(
                    "version {found} follows version {last} in the log"
                )));
            }
            position = LogPosition::of(proposal);
        }
        let replayed = if self.is_starting {
            self.replica.replay(encoded)
        } else {
            0
        };
        let decode = |&Encoded { id, epoch, payload }| match (self.shared.payloads.decode)(payload)
        {
            Ok(payload) => Ok(Proposal { id, epoch, payload }),
            Err(error) => Err(Trouble::incompatible(format!(
                "this instance cannot read version {} of the log: {error}. {UPGRADE}",
                id.version
            ))),
        };
        encoded[replayed..].iter().map(decode).collect()
    }

    /// The proposals continue the replica's position.
    pub(super) fn apply(&self, group: Vec<Proposal>) -> Result {
        let mut evicted = Vec::new();
        if !self.is_starting {
            let mut history = lock(&self.shared.history);
            for Proposal { id, epoch, payload } in &group {
                let change = Change {
                    version: id.version,
                    epoch: *epoch,
                    payload: payload.clone(),
                };
                evicted.push(history.push(change, payload.kept_len()));
            }
        }
        if group.is_empty() {
            return Ok(());
        }
        match self.replica.apply_group(&mut group.into_iter()) {
            Applied::Accepted => Ok(()),
            Applied::Skipped => Err(Trouble::incompatible(
                "the replica has skipped a committed transaction",
            )),
            Applied::Diverged(what) => Err(Trouble::incompatible(format!(
                "this instance refuses a committed transaction: {what}"
            ))),
        }
    }

    pub(super) fn load_checkpoint(&mut self) -> Result {
        let checkpoint = Checkpoint::of(&self.query(statement!(sql::CHECKPOINT))?)?;
        let position = match checkpoint.load(self.shared, &*self.replica)? {
            Ok(position) => position,
            Err(RestoreError::Older { .. }) => return Err(self.went_back()),
            Err(RestoreError::Io(error)) => return Err(Trouble::unavailable(error.to_string())),
            Err(error @ RestoreError::Damaged { .. }) => return Err(Trouble::damaged(error)),
            Err(error) => {
                return Err(Trouble::incompatible(format!(
                    "this instance cannot use the checkpoint: {error}"
                )));
            }
        };
        let replaced = std::mem::replace(&mut *lock(&self.shared.history), tail(position));
        drop(replaced);
        self.reader = Reader::after(checkpoint.cursor);
        *lock(&self.shared.cursor) = checkpoint.cursor;
        Ok(())
    }

    /// A store cannot go back, and writing its state would undo a deliberate recovery. So the instance ends, once it has made sure that the
    /// next leader begins an epoch: a snapshot of a running machine leaves the head in place.
    fn went_back(&mut self) -> Trouble {
        let (term, version) = (
            lock(&self.shared.roster).term,
            self.replica.log_position().version,
        );
        if let Err(trouble) = self.query(statement!(sql::DEPOSE, term, self.shared.seal().service))
        {
            return trouble;
        }
        Trouble::loss(
            DatabaseProblem::Incompatible,
            format_args!(
                "the database has gone back in time, and lacks writes that this instance has up to version {version}"
            ),
            "They last only as long as such a process. A restart continues with the state in the database",
        )
    }

    /// Tells the replica that it no longer leads.
    pub(super) fn step_down(&mut self) {
        self.drop_proposals(Vec::new(), false, &NO_LEADER);
        (self.term, self.followed) = (None, None);
        self.replica.follow(None);
    }

    /// Closes the intake, and settles these proposals and all that wait.
    pub(super) fn drop_proposals(
        &self,
        mut dropped: Vec<Proposal>,
        is_in_doubt: bool,
        reason: &AbortReason,
    ) {
        let mut intake = lock(&self.shared.intake);
        intake.close(reason.clone());
        dropped.extend(intake.take_all());
        drop(intake);
        self.shared.changed.send_replace(());
        // The first entry of an epoch is not the replica's.
        if self.term.is_none() {
            return;
        }
        // An outcome covers only one incarnation.
        for run in dropped.chunk_by(|one, next| one.id.incarnation == next.id.incarnation) {
            let (from, reason) = (run[0].id, reason.clone());
            self.replica.settle(if is_in_doubt {
                Outcome::Unknown { from, reason }
            } else {
                Outcome::Aborted { from, reason }
            });
        }
    }
}
