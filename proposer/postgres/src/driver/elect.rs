//! Elections. One is an update of the head that succeeds only in the term which the candidate has seen.

use std::time::Instant;

use proposer::erased::Proposal;
use proposer::{Incarnation, ProposalId, Term};

use super::Driver;
use crate::checkpoint::Checkpoint;
use crate::connection::statement;
use crate::state::intake::{Errand, NO_LEADER};
use crate::state::lock;
use crate::state::roster::millis;
use crate::tables::row::{Head, Reader};
use crate::tables::sql;
use crate::trouble::{Result, Trouble};

impl Driver<'_> {
    /// Gets a current list of the instances.
    pub(super) fn beat(&mut self) -> Result {
        let sent = Instant::now();
        let rows = self.query(self.shared.heartbeat())?;
        self.shared.hear(sent, &rows).map(drop)
    }

    /// Call it when the replica follows, and has caught up.
    pub(super) fn consider_election(&mut self, head: &Head) -> Result {
        let (shared, is_own) = (self.shared, head.leader == self.shared.id);
        let errand = lock(&shared.intake).errand.take();
        match errand {
            Some(Errand::Raise(passed, confirmation)) => {
                let elected = if is_own {
                    self.elect(head, passed.get().cast_signed())
                } else {
                    Ok(())
                };
                confirmation.answer(self.term.map(drop).ok_or(NO_LEADER));
                return elected;
            }
            Some(Errand::HandOver) if is_own => {
                self.abstains_until = Instant::now() + shared.target.options.lease;
                self.query(statement!(sql::RELEASE, head.term))?;
                self.announce();
            }
            _ => {}
        }
        if head.leader != 0 && !is_own {
            self.abstains_until = Instant::now();
        }
        let is_vacant = || !lock(&shared.roster).is_working(head.leader);
        if Instant::now() < self.abstains_until || !is_vacant() {
            return Ok(());
        }
        self.beat()?;
        let (may_lead, abstention) = {
            let roster = lock(&shared.roster);
            (
                roster.may_lead(head.leader == 0 && head.is_in_place),
                roster.abstention(),
            )
        };
        if let Some(why) = abstention
            .as_ref()
            .filter(|_| !self.has_warned_of_abstention)
        {
            tracing::warn!("{why}");
        }
        self.has_warned_of_abstention = abstention.is_some();
        if may_lead && is_vacant() {
            self.elect(head, 0)?;
        }
        Ok(())
    }

    /// Tries to lead a term above `passed`, and above all that this instance has seen.
    fn elect(&mut self, seen: &Head, passed: i64) -> Result {
        let shared = self.shared;
        let (least, formats) = {
            let roster = lock(&shared.roster);
            (roster.term.max(passed).saturating_add(1), roster.formats())
        };
        let sent = Instant::now();
        let elect = statement!(
            sql::ELECT,
            seen.term,
            shared.id,
            formats,
            least,
            shared.seal().service
        );
        let won = self
            .query(elect)
            .inspect_err(|_| self.end_half_sent_statements());
        let Some(won) = won?.pop() else {
            shared.tell_news();
            return Ok(());
        };
        let term = won.try_get("term")?;
        // The old leader may have appended until the election, and none can after it.
        let head = self.pull()?;
        if head.term != term || !head.is_in_place {
            return Ok(());
        }
        // The rest of an unfinished entry can no longer arrive.
        self.reader = Reader::after(self.reader.cursor);
        if won.try_get("needs_epoch")? {
            self.begin_epoch(term)?;
        }
        let checkpoint = Checkpoint::of(&self.query(statement!(sql::CHECKPOINT))?)?;
        self.compactor.continue_from(checkpoint);
        lock(&shared.roster).hold(term, sent);
        let (led, position) = (Term::new(term.cast_unsigned()), self.replica.log_position());
        {
            let _admission = lock(&shared.admission);
            lock(&shared.intake).open(led, position);
        }
        self.term = Some(term);
        self.replica.lead(led);
        shared.changed.send_replace(());
        shared.inbox.notify_one();
        self.announce();
        tracing::info!("this instance leads term {term}");
        Ok(())
    }

    /// A failed election may have waited for the lock of such a statement. If ending it fails, the next election tries again.
    fn end_half_sent_statements(&mut self) {
        let target = &self.shared.target;
        let end = statement!(
            sql::END_HALF_SENT,
            target.quoted_schema.clone(),
            millis(target.options.lease)
        );
        if self.query(end).is_ok_and(|ended| !ended.is_empty()) {
            tracing::warn!(
                "ended a connection whose statement was cut off, and has held up the election"
            );
        }
    }

    /// Lets the versions leap over all that a lost history can have used. Nobody can tell whether there is one.
    fn begin_epoch(&mut self, term: i64) -> Result {
        let last = self.replica.log_position();
        if let Some(first) = self.replica.new_epoch_after(last) {
            let id = ProposalId {
                term: Term::new(term.cast_unsigned()),
                incarnation: Incarnation::ZERO,
                version: first.version,
            };
            let (epoch, payload) = (first.epoch, first.payload);
            let size = payload.encoded_len();
            lock(&self.shared.intake).push(Proposal { id, epoch, payload }, size);
            self.commit_queued(term)?;
            if self.replica.log_position().version != id.version {
                return Err(Trouble::unavailable(
                    "the server has refused the first entry of an epoch",
                ));
            }
            tracing::warn!(
                "the database has restarted or was replaced, so epoch {epoch} begins after version {}. If it is an older copy, all later \
                 writes are lost",
                last.version
            );
        }
        let begun = self
            .query(statement!(sql::EPOCH_BEGUN, term))?
            .pop()
            .map(drop);
        begun.ok_or_else(|| {
            Trouble::unavailable("the leader has changed at the beginning of an epoch")
        })
    }

    /// Makes the other instances read the log soon.
    pub(super) fn announce(&self) {
        let shared = self.shared;
        let is_heard = shared.target.can_listen() && lock(&shared.roster).has_others();
        if is_heard && lock(&shared.mailbox).plan_hint(Instant::now()) {
            shared.outbox.notify_one();
        }
    }
}
