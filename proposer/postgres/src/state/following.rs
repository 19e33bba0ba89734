//! A follower reads the log to its end, answers the reads that wait, and stands for election if nobody leads.

use std::mem;
use std::time::Instant;

use proposer::{AbortReason, LogPosition};

use super::reads::Mark;
use super::{Action, Call, Effects, Intent, NO_LEADER, Role, State, Told};
use crate::error::{Error, Result};
use crate::options::POLL;
use crate::tables::lost::LostRows;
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
    /// The server lacks rows that this instance has kept.
    Ahead(Round, LostRows),
    Repairing(Round),
    /// The replica is getting the last rows of the round.
    CaughtUp(Round, Head),
    /// Nobody seems to lead, so it asks who runs.
    Listing(Head),
    /// It replaces this head.
    Electing(Head, Instant),
    Releasing,
    /// The database lacks a term that this instance has seen, or transactions that it has.
    Behind {
        lacks_transactions: bool,
    },
    Deposing {
        lacks_transactions: bool,
    },
}

/// Applies at least everything that was committed before it began.
struct Round {
    began: Instant,
    mark: Mark,
    /// The last row at its beginning.
    goal: i64,
    /// The newest term that was known before the last read was sent.
    known_term: i64,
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
            Step::Repairing(_) => Interrupted::Repair,
            _ => Interrupted::Read,
        }
    }
}

pub(super) enum Interrupted {
    Read,
    Repair,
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
            Step::Reading(mut round) | Step::Repairing(mut round) => {
                round.known_term = self.roster.term;
                following.step = Step::Reading(round);
                Some(Action::Read(following.reader.cursor))
            }
            Step::Ahead(round, lost) => {
                following.step = Step::Repairing(round);
                Some(Action::Repair(lost))
            }
            Step::CaughtUp(round, head) => self.end_round(round, head, applied, now, effects),
            Step::Listing(head) => {
                let may_lead = self
                    .roster
                    .may_lead(head.leader == 0 && head.is_in_place, now);
                (may_lead && self.is_vacant(&head, now)).then(|| self.elect(head, 0, now))
            }
            Step::Electing(..) => unreachable!("the driver reports the result of an election"),
            Step::Releasing => {
                effects.announces = self.roster.has_others();
                None
            }
            Step::Behind { lacks_transactions } => {
                if self.await_last_leader(now) {
                    return None;
                }
                self.role.following().step = Step::Deposing { lacks_transactions };
                Some(Action::Depose(self.roster.term))
            }
            // Only a server that can commit has got this far, so a former primary never causes that report.
            Step::Deposing { lacks_transactions } => {
                self.has_news = true;
                lacks_transactions.then_some(Action::ReportLoss)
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
            victory,
        });
    }

    pub(super) fn read_as_follower(
        &mut self,
        mut batch: Batch,
        now: Instant,
        effects: &mut Effects,
    ) -> Result {
        if self.told == Told::Leads {
            self.told = Told::Follows(None);
            self.calls.push_back(Call::Follow(None));
        }
        let newest = self.newest_term();
        let following = self.role.following();
        let Step::Reading(mut round) = mem::replace(&mut following.step, Step::Idle) else {
            unreachable!("only a round reads");
        };
        let head = batch.head;
        let cursor = following.reader.cursor;
        following.step = match head.own_stamp {
            Some(stamp)
                if stamp == cursor.stamp && head.is_in_place && head.term < round.known_term =>
            {
                Step::Behind {
                    lacks_transactions: false,
                }
            }
            Some(stamp) if stamp == cursor.stamp => {
                let stored = mem::take(&mut batch.stored);
                let entries = following.reader.take(batch)?;
                if let Some(repair) = &mut self.repair {
                    repair.keep_read(cursor, stored);
                }
                if !entries.is_empty() {
                    self.calls.push_back(Call::ApplyEntries(entries));
                }
                if following.reader.cursor != cursor {
                    following.last_news = now;
                    let (since, _) = following.last_round;
                    effects.lacks_hints |= !self.is_starting && self.polling.note_work(since, now);
                }
                // A later read may have reached a server with fewer rows.
                round.goal = round.goal.min(head.last_seq);
                if following.reader.cursor.seq < round.goal {
                    Step::Reading(round)
                } else {
                    Step::CaughtUp(round, head)
                }
            }
            None if head.checkpoint_seq > cursor.seq => {
                self.calls.push_back(Call::LoadCheckpoint);
                Step::Reading(round)
            }
            // Rows without a complete transaction may be lost without harm.
            _ if cursor != following.reader.anchor => {
                following.reader = Reader::after(following.reader.anchor);
                Step::Reading(round)
            }
            None if head.last_seq > cursor.seq => return Err(missing(cursor.seq)),
            None if let Some(repair) = &self.repair
                && let Some(lost) = repair.lost_rows(&head, newest) =>
            {
                Step::Ahead(round, lost)
            }
            _ => Step::Behind {
                lacks_transactions: true,
            },
        };
        if let Some(repair) = &mut self.repair {
            repair.note_head(&head, now);
        }
        Ok(())
    }

    /// Takes the row at which the checkpoint ends that the replica has loaded.
    pub(crate) fn load(&mut self, checkpoint: Cursor) {
        self.role.following().reader = Reader::after(checkpoint);
    }

    /// Notes that the replica is ahead of the checkpoint, or that a repair has found another history.
    pub(crate) fn note_loss(&mut self) {
        self.role.following().step = Step::Behind {
            lacks_transactions: true,
        };
    }

    /// After a failover, the last leader gets a lease to bring its rows. Until then, the others answer no read, stand for no election, and
    /// report no loss. Returns whether this instance waits.
    fn await_last_leader(&mut self, now: Instant) -> bool {
        let is_open = self.repair.as_ref().is_some_and(|it| it.is_open(now));
        let waits = is_open && self.roster.is_led_by_another();
        if waits {
            let what = "it has restarted or was replaced, and the last leader may still bring writes that it lacks";
            self.read_again(Error::unavailable(what), now + POLL);
        }
        waits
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
        // The checkpoint was newer than the whole log. Only a first state has a version without a row.
        if reached.seq == head.last_seq
            && reached.version > 0
            && applied.version.get() > reached.version.cast_unsigned()
        {
            following.step = Step::Behind {
                lacks_transactions: true,
            };
            return None;
        }
        following.last_round = (round.began, now);
        if let Some(repair) = &mut self.repair {
            repair.note_complete(round.began);
        }
        if self.await_last_leader(now) {
            return None;
        }
        self.health
            .catch_up(reached, self.roster.is_working(head.leader, now));
        self.answer(round.mark, effects);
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
        Action::Elect {
            seen: head,
            least: self.roster.term.max(passed).saturating_add(1),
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
