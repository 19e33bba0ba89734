//! A follower reads the log to its end, answers the reads that wait, and stands for election if nobody leads.

use std::mem;
use std::ops::ControlFlow;
use std::time::Instant;

use proposer::{AbortReason, LogPosition};

use super::doubt::Remedy;
use super::reads::Mark;
use super::{Action, Call, Effects, Intent, NO_LEADER, Role, State, Told};
use crate::error::Result;
use crate::options::POLL;
use crate::tables::findings::Findings;
use crate::tables::row::{Batch, Cursor, Head, Reader, missing};

pub(super) struct Following {
    pub(super) reader: Reader,
    /// Why it refuses proposals.
    pub(super) refusal: AbortReason,
    step: Step,
    last_news: Instant,
    /// When the last complete round has begun, and when it has ended.
    last_round: (Instant, Instant),
    /// After a hand-over, this instance leaves the election to the others until then.
    abstains_until: Instant,
}

enum Step {
    Idle,
    Reading(Round),
    /// The batch is unusual, so it waits for the findings.
    Inspecting(Round, Batch),
    /// The server lacks transactions that the replica has.
    Ahead(Round, Head, Box<Findings>),
    /// It acts on that, and then reads again.
    Remedying(Round),
    /// The server lacks a term that this instance has seen.
    Outdated(Round),
    /// The replica is getting the last rows of the round.
    CaughtUp(Round, Head),
    /// Nobody seems to lead, so it asks who runs.
    Listing(Head),
    /// It replaces this head.
    Electing(Head, Instant),
    Releasing,
}

/// Applies at least everything that was committed before it began.
struct Round {
    began: Instant,
    mark: Mark,
    /// The last row at its beginning.
    goal: i64,
    /// The newest term that was known before the last read was sent.
    known_term: i64,
    /// The replica's version at that time.
    applied: i64,
    /// The old leader may have appended until the election, and none can after it. So a winner takes a round first.
    victory: Option<Victory>,
}

/// An election that this instance has won.
pub(super) struct Victory {
    pub(super) term: i64,
    pub(super) sent: Instant,
    pub(super) needs_epoch: bool,
    /// Whether an append may have failed before. Only a new row ends that problem, so the term then begins with an empty one.
    pub(super) needs_row: bool,
}

impl Round {
    /// Whether the log has the row at the cursor, and all transactions of the replica.
    fn is_continued(&self, cursor: Cursor, head: &Head) -> bool {
        head.own_stamp == Some(cursor.stamp) && !self.is_beyond(cursor, head)
    }

    /// Whether the replica's checkpoint was newer than the whole log. Only a first state has a version without a row.
    const fn is_beyond(&self, cursor: Cursor, head: &Head) -> bool {
        cursor.seq == head.last_seq && cursor.version > 0 && self.applied > cursor.version
    }
}

impl Following {
    pub(super) fn after(anchor: Cursor, refusal: AbortReason, now: Instant) -> Self {
        Self {
            reader: Reader::after(anchor),
            refusal,
            step: Step::Idle,
            last_news: now,
            last_round: (now, now),
            abstains_until: now,
        }
    }

    pub(super) const fn is_listing(&self) -> bool {
        matches!(self.step, Step::Listing(_))
    }

    /// Gives up the current step.
    pub(super) fn interrupt(&mut self) -> Interrupted {
        match mem::replace(&mut self.step, Step::Idle) {
            Step::Electing(..) => Interrupted::Election,
            Step::Remedying(_) => Interrupted::Remedy,
            _ => Interrupted::Read,
        }
    }
}

pub(super) enum Interrupted {
    Read,
    Remedy,
    Election,
}

impl Role {
    fn following(&mut self) -> &mut Following {
        match self {
            Self::Following(following) => following,
            Self::Leading(_) => unreachable!("the driver reports only on an action of this role"),
        }
    }
}

impl State {
    /// Returns `None` after a step that needs no action.
    pub(super) fn follow(
        &mut self,
        applied: LogPosition,
        now: Instant,
        effects: &mut Effects,
    ) -> Option<Action> {
        if self.has_ended() {
            return Some(Action::End);
        }
        let following = self.role.following();
        match mem::replace(&mut following.step, Step::Idle) {
            Step::Idle => {
                let is_asked = self.has_news || !self.reads.is_empty();
                let due = if is_asked { now } else { self.next_poll(now) }.max(self.reads_at);
                if now < due || (self.is_starting && !self.has_news) {
                    // The time alone may end the leader's lease.
                    return Some(Action::Wait(due.min(now + POLL)));
                }
                self.begin_round(None, now);
                None
            }
            Step::Reading(mut round) | Step::Remedying(mut round) => {
                round.known_term = self.roster.term;
                round.applied = applied.version.get().cast_signed();
                following.step = Step::Reading(round);
                Some(Action::Read(following.reader.cursor))
            }
            inspecting @ Step::Inspecting(..) => {
                following.step = inspecting;
                Some(Action::Inspect)
            }
            Step::Ahead(round, head, findings) => {
                let (step, action) = match self.remedy_loss(head, &findings, applied, now, effects)
                {
                    Remedy::Act(action) => (Step::Remedying(round), Some(action)),
                    Remedy::LoadCheckpoint => (Step::Reading(round), None),
                    Remedy::Wait => (Step::Idle, None),
                };
                self.role.following().step = step;
                action
            }
            Step::Outdated(round) => {
                following.step = Step::Remedying(round);
                Some(Action::Depose(self.roster.term))
            }
            Step::CaughtUp(round, head) => self.end_round(round, head, applied, now, effects),
            Step::Listing(head) => {
                self.roster.is_orderly = head.leader == 0 && head.is_in_place;
                let may_lead = self.roster.may_lead(now);
                (may_lead && self.is_vacant(&head, now)).then(|| self.elect(head, 0, now))
            }
            Step::Electing(..) => unreachable!("the driver reports the result of an election"),
            Step::Releasing => {
                effects.announces = self.roster.has_others();
                None
            }
        }
    }

    fn next_poll(&mut self, now: Instant) -> Instant {
        let is_calm = self.health.is_able(now)
            && self.health.heartbeat.is_none()
            && self.roster.is_working(self.roster.leader, now);
        let following = self.role.following();
        let (_, ended) = following.last_round;
        ended + self.polling.pause(ended - following.last_news, is_calm)
    }

    fn begin_round(&mut self, victory: Option<Victory>, now: Instant) {
        self.has_news = false;
        self.role.following().step = Step::Reading(Round {
            began: now,
            mark: self.reads.mark(),
            goal: i64::MAX,
            known_term: 0,
            applied: 0,
            victory,
        });
    }

    pub(super) fn read_as_follower(
        &mut self,
        batch: Batch,
        now: Instant,
        effects: &mut Effects,
    ) -> Result {
        if self.told == Told::Leads {
            self.told = Told::Follows(None);
            self.calls.push_back(Call::Follow(None));
        }
        let following = self.role.following();
        let Step::Reading(round) = mem::replace(&mut following.step, Step::Idle) else {
            unreachable!("only a round reads");
        };
        // A copy of a database within its server leaves the head in place, so a start inspects in any case.
        let is_usual = batch.head.is_in_place
            && self.doubt.has_served
            && round.is_continued(following.reader.cursor, &batch.head);
        if is_usual {
            return self.take_batch(round, batch, None, now, effects);
        }
        following.step = Step::Inspecting(round, batch);
        Ok(())
    }

    /// Takes the result of [`Action::Inspect`].
    pub(crate) fn inspect(
        &mut self,
        findings: Findings,
        now: Instant,
        effects: &mut Effects,
    ) -> Result {
        let following = self.role.following();
        let Step::Inspecting(round, batch) = mem::replace(&mut following.step, Step::Idle) else {
            unreachable!("only a round inspects");
        };
        let head = batch.head;
        if (findings.server, findings.term, findings.is_in_place)
            != (head.server, head.term, head.is_in_place)
        {
            following.step = Step::Reading(round);
            return Ok(());
        }
        self.take_batch(round, batch, Some(findings), now, effects)
    }

    /// Only a batch that continues the replica's rows may lack findings.
    fn take_batch(
        &mut self,
        round: Round,
        batch: Batch,
        findings: Option<Findings>,
        now: Instant,
        effects: &mut Effects,
    ) -> Result {
        let head = batch.head;
        self.doubt.note_read(findings.as_ref());
        self.survivors.note_read(findings.as_ref(), now);
        let reader = &mut self.role.following().reader;
        let cursor = reader.cursor;
        let is_gone = head.own_stamp.is_none();
        let is_compacted = is_gone && head.checkpoint_seq > cursor.seq;
        let step = match findings.filter(|_| !round.is_continued(cursor, &head)) {
            None if head.is_in_place
                && head.term < round.known_term
                && self.doubt.halt.is_none() =>
            {
                Step::Outdated(round)
            }
            None => self.take_rows(round, batch, now, effects)?,
            Some(found)
                if is_compacted
                    && !found.is_skipped
                    && found.checkpoint_version >= round.applied =>
            {
                self.calls.push_back(Call::LoadCheckpoint);
                Step::Reading(round)
            }
            // Rows without a complete transaction may be lost without harm.
            Some(_) if cursor != reader.anchor => {
                *reader = Reader::after(reader.anchor);
                Step::Reading(round)
            }
            Some(_) if is_gone && !is_compacted && head.last_seq > cursor.seq => {
                return Err(missing(cursor.seq));
            }
            Some(found) => Step::Ahead(round, head, Box::new(found)),
        };
        self.role.following().step = step;
        if let Some(repair) = self.repair.as_mut().filter(|_| head.is_in_place) {
            repair.expire(now);
        }
        Ok(())
    }

    fn take_rows(
        &mut self,
        mut round: Round,
        mut batch: Batch,
        now: Instant,
        effects: &mut Effects,
    ) -> Result<Step> {
        self.doubt.end_loss(batch.head.term);
        let following = self.role.following();
        let (head, cursor) = (batch.head, following.reader.cursor);
        let stored = mem::take(&mut batch.stored);
        let entries = following.reader.take(batch)?;
        if let Some(repair) = &mut self.repair {
            repair.keep_read(cursor, stored);
        }
        if !entries.is_empty() {
            self.calls.push_back(Call::ApplyEntries(entries));
        }
        let reached = following.reader.cursor;
        if reached != cursor {
            following.last_news = now;
            let (since, _) = following.last_round;
            effects.lacks_hints |= !self.is_starting && self.polling.note_work(since, now);
        }
        // A later read may have reached a server with fewer rows.
        round.goal = round.goal.min(head.last_seq);
        // The next read finds out about a replica that is still ahead.
        Ok(
            if reached.seq < round.goal || round.is_beyond(reached, &head) {
                Step::Reading(round)
            } else {
                Step::CaughtUp(round, head)
            },
        )
    }

    /// Takes the row at which the checkpoint ends that the replica has loaded.
    pub(crate) fn load(&mut self, checkpoint: Cursor, now: Instant) {
        self.role.following().reader = Reader::after(checkpoint);
        self.read_again(now);
        if let Some(repair) = &mut self.repair {
            repair.clear();
        }
    }

    fn end_round(
        &mut self,
        round: Round,
        head: Head,
        applied: LogPosition,
        now: Instant,
        effects: &mut Effects,
    ) -> Option<Action> {
        let following = self.role.following();
        let reached = following.reader.cursor;
        following.last_round = (round.began, now);
        if let Some(repair) = &mut self.repair {
            repair.note_complete(round.began);
        }
        if let ControlFlow::Break(action) = self.hold(now, effects) {
            return action;
        }
        self.health
            .catch_up(reached, self.roster.is_working(head.leader, now));
        self.confirm(round.mark, &head, effects);
        match round.victory {
            _ if self.is_starting => None,
            Some(victory) if victory.term == head.term && head.is_in_place => {
                self.take_lead(&victory, applied);
                None
            }
            _ => {
                let leader = self.other_leader();
                if self.told != Told::Follows(leader.clone()) {
                    self.role.following().refusal = self.not_leader();
                    self.told = Told::Follows(leader.clone());
                    self.calls.push_back(Call::Follow(leader));
                }
                self.consider_election(head, now, effects)
            }
        }
    }

    fn consider_election(
        &mut self,
        head: Head,
        now: Instant,
        effects: &mut Effects,
    ) -> Option<Action> {
        let is_own = head.leader == self.roster.id();
        if is_own && let Some(Intent::Raise(passed, _)) = &self.intent {
            return Some(self.elect(head, passed.get().cast_signed(), now));
        }
        self.refuse_raise(NO_LEADER, effects);
        let is_vacant = self.is_vacant(&head, now);
        let following = self.role.following();
        if self.intent.take().is_some() && is_own {
            following.abstains_until = now + self.options.lease;
            following.step = Step::Releasing;
            return Some(Action::Release(head.term));
        }
        if head.leader != 0 && !is_own {
            following.abstains_until = now;
        }
        if !is_vacant || now < following.abstains_until.max(self.health.stands_at()) {
            return None;
        }
        following.step = Step::Listing(head);
        Some(Action::List)
    }

    /// An instance without mail would be no better than a leader that runs.
    fn is_vacant(&self, head: &Head, now: Instant) -> bool {
        if self.health.mail_failure(now).is_some() {
            return !self.roster.is_running(head.leader, now);
        }
        !self.roster.is_working(head.leader, now)
    }

    /// Tries to lead a term above `passed`, and above all that this instance has seen.
    fn elect(&mut self, head: Head, passed: i64, now: Instant) -> Action {
        self.role.following().step = Step::Electing(head, now);
        let is_witnessed = match self.roster.leader {
            0 => self.survivors.includes_self(),
            leader => leader == self.roster.id() || self.roster.is_running(leader, now),
        };
        Action::Elect {
            seen: head,
            least: self.roster.term.max(passed).saturating_add(1),
            is_unwitnessed: !head.is_in_place && !is_witnessed,
        }
    }

    /// Takes the result of [`Action::Elect`]: the new term, and whether it needs an epoch. `None` if another instance was faster.
    pub(crate) fn count_election(&mut self, won: Option<(i64, bool)>, now: Instant) {
        let Step::Electing(replaced, sent) =
            mem::replace(&mut self.role.following().step, Step::Idle)
        else {
            unreachable!("only a candidate has a result");
        };
        let has_ousted = ![0, self.roster.id()].contains(&replaced.leader);
        let victory = won.map(|(term, needs_epoch)| Victory {
            term,
            sent,
            needs_epoch,
            needs_row: has_ousted || !self.health.is_able(now) || !self.roster.are_all_able(),
        });
        self.begin_round(victory, now);
    }
}
