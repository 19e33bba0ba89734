//! The one owner of an instance's role, term, cursor and health. It only decides: it has no clock, sends nothing, and calls no replica.
//!
//! The driver asks [`State::next`] for an [`Action`], carries it out, and reports the result. **Only those calls replace the role,** in
//! `take_lead` and `step_down`. Other threads tell the state what they have seen, and can at most make a leader resign.
//!
//! | file | its part |
//! |---|---|
//! | `following` | catching up, and elections |
//! | `leading` | the beginning and the end of a term |
//! | `pipeline` | the leader's proposals and rows |
//! | `repair` | the rows that a failover may lose |
//! | `survivors` | the wait for other instances that may have such rows |
//! | `doubt` | halts, and the rescue of a state |
//! | `roster` | the other instances |
//! | `health` | what has failed, and what ends each problem |
//! | `polling` | how often to look for news |
//! | `reads` | the linearizable reads that wait |

mod action;
mod doubt;
mod following;
mod health;
mod leading;
mod pipeline;
mod polling;
mod reads;
mod repair;
mod roster;
mod survivors;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use proposer::{
    AbortReason, ClusterStats, Confirmation, LogPosition, Peer, Replica, RequestError, Term,
};

pub(crate) use self::action::{Action, Call, Effects};
use self::doubt::Doubt;
use self::following::{Following, Interrupted};
use self::health::Health;
pub(crate) use self::health::Mail;
pub(crate) use self::leading::Appended;
use self::leading::Leading;
use self::polling::Polling;
use self::reads::{Mark, Reads};
use self::repair::Repair;
use self::roster::Roster;
use self::survivors::Survivors;
use crate::error::{Error, Result};
use crate::options::{POLL, PostgresOptions};
use crate::tables::listing::{Heartbeat, Listing};
use crate::tables::row::{Batch, Cursor, Head};

const NO_LEADER: AbortReason = AbortReason::NotLeader { leader: None };

pub(crate) type Compaction = mpsc::Sender<std::result::Result<(), RequestError>>;

enum Role {
    Following(Following),
    Leading(Leading),
}

/// What the replica has last been told about the role.
#[derive(PartialEq)]
enum Told {
    Leads,
    Follows(Option<Peer>),
}

/// Why a leader has resigned by choice. It acts on this once it follows.
pub(crate) enum Intent {
    HandOver,
    /// It wants to lead a term above this one.
    Raise(Term, Confirmation),
}

pub(crate) struct State {
    options: PostgresOptions,
    polling: Polling,
    role: Role,
    told: Told,
    intent: Option<Intent>,
    roster: Roster,
    health: Health,
    reads: Reads,
    repair: Option<Repair>,
    survivors: Survivors,
    doubt: Doubt,
    rescued_version: Option<i64>,
    /// The calls of the replica that come before any other action.
    calls: VecDeque<Call>,
    /// The reads that are answered after those calls.
    answerable: Option<Mark>,
    /// The reads that are answered once this server has committed a write.
    unproven: Option<(Mark, i64)>,
    /// The callers that wait for the next checkpoint.
    compactions: Vec<Compaction>,
    /// Whether the log should be read now.
    has_news: bool,
    /// After a failure, the log is not read before this time.
    reads_at: Instant,
    /// While a handler gets a request, no term begins. So no request reaches the handler of a later term.
    is_admitting: bool,
    is_starting: bool,
    ended: Option<AbortReason>,
    /// What others were last told: the term that this instance leads, and its problems.
    published: (Option<Term>, Vec<String>),
}

impl State {
    pub(crate) fn new(id: i64, options: &PostgresOptions, listens: bool, now: Instant) -> Self {
        Self {
            options: options.clone(),
            polling: Polling::new(listens, options),
            role: Role::Following(Following::after(Cursor::default(), NO_LEADER, now)),
            told: Told::Follows(None),
            intent: None,
            roster: Roster::new(id, options, now),
            health: Health::new(options, now),
            reads: Reads::default(),
            repair: Repair::new(options),
            survivors: Survivors::new(options.lease),
            doubt: Doubt::new(now + options.lease),
            rescued_version: None,
            calls: VecDeque::new(),
            answerable: None,
            unproven: None,
            compactions: Vec::new(),
            has_news: true,
            reads_at: now,
            is_admitting: false,
            is_starting: true,
            ended: None,
            published: Default::default(),
        }
    }

    /// Learns which formats the replica writes and reads.
    pub(crate) fn connect(&mut self, replica: &Arc<dyn Replica>) {
        self.roster.connect(replica);
    }
}

/// # The driver's calls
impl State {
    /// Returns the driver's next action. Unless it has [failed](Self::fail), the last one has succeeded. `applied` is the replica's
    /// position.
    pub(crate) fn next(
        &mut self,
        applied: LogPosition,
        now: Instant,
        effects: &mut Effects,
    ) -> Action {
        self.end_call();
        loop {
            if let Some(call) = self.calls.pop_front() {
                self.health.begin_call(call.bytes(), now);
                return Action::Call(call);
            }
            if let Some(mark) = self.answerable.take() {
                self.answer(mark, effects);
            }
            if let Some((_, server)) = self.unproven.filter(|_| !self.has_ended()) {
                return Action::Prove(server);
            }
            let action = match self.role {
                Role::Following(_) => self.follow(applied, now, effects),
                Role::Leading(_) => self.lead(applied, now, effects),
            };
            if let Some(action) = action {
                return action;
            }
        }
    }

    /// Allows elections, once the replica has caught up for the first time.
    pub(crate) const fn end_start(&mut self) {
        self.is_starting = false;
        self.has_news = true;
    }

    /// Takes the result of [`Action::Read`].
    pub(crate) fn read(&mut self, batch: Batch, now: Instant, effects: &mut Effects) -> Result {
        self.observe(batch.head.term, batch.head.leader, effects);
        match self.role {
            Role::Following(_) => self.read_as_follower(batch, now, effects),
            Role::Leading(_) => {
                self.read_as_leader(&batch.head, now, effects);
                Ok(())
            }
        }
    }

    /// Answers the reads before the mark, for which the replica has caught up with this head.
    ///
    /// An old primary answers reads, too. If it has synchronous standbys, a commit tells it from the current one.
    fn confirm(&mut self, mark: Mark, head: &Head, effects: &mut Effects) {
        // Only a proof ends the problem of a failed one.
        if head.has_standbys && (self.reads.has_any_before(mark) || self.health.proof.is_some()) {
            self.unproven = Some((mark, head.server));
        } else {
            self.health.proof = None;
            self.answer(mark, effects);
        }
    }

    /// Takes the result of [`Action::Prove`]. After a failure, the reads wait for the next round.
    pub(crate) fn count_proof(&mut self, result: Result, now: Instant) {
        let unproven = self.unproven.take();
        self.health.proof = result.err();
        match self.health.proof {
            None => self.answerable = unproven.map(|(mark, _)| mark),
            Some(_) => self.read_again(now + POLL),
        }
    }

    /// Notes that no call of the replica runs.
    pub(crate) const fn end_call(&mut self) {
        self.health.end_call();
    }

    /// Gives the running call of the replica the time for this many further bytes.
    pub(crate) fn extend_call(&mut self, bytes: u64) {
        self.health.extend_call(bytes);
    }

    /// Takes an error that the instance outwaits.
    pub(crate) fn fail(&mut self, error: Error, now: Instant, effects: &mut Effects) {
        self.refuse_raise(
            AbortReason::DatabaseUnavailable(error.what.clone()),
            effects,
        );
        let interrupted = match &mut self.role {
            Role::Following(following) => following.interrupt(),
            Role::Leading(_) if self.told == Told::Leads => Interrupted::Read,
            Role::Leading(_) => {
                self.step_down(&NO_LEADER, now, effects);
                Interrupted::Election
            }
        };
        let reads_at = match interrupted {
            Interrupted::Read => now + POLL,
            Interrupted::Remedy => {
                self.doubt.has_deposed = false;
                self.health.postpone_election(now);
                self.health.stands_at()
            }
            Interrupted::Election => {
                self.has_news = true;
                return self.health.fail_election(error, now);
            }
        };
        self.survivors.note_failure();
        self.health.read = Some(error);
        self.read_again(reads_at);
    }

    const fn read_again(&mut self, time: Instant) {
        self.has_news = true;
        self.reads_at = time;
    }

    /// Returns the last row with a transaction that the replica has, or is about to get.
    pub(crate) const fn anchor(&self) -> Cursor {
        match &self.role {
            Role::Following(following) => following.reader.anchor,
            Role::Leading(leading) => leading.pipeline.anchor,
        }
    }

    /// Returns the newest row that this instance has read or written.
    pub(crate) const fn cursor(&self) -> Cursor {
        match &self.role {
            Role::Following(following) => following.reader.cursor,
            Role::Leading(leading) => leading.pipeline.confirmed,
        }
    }

    pub(crate) fn take_compactions(&mut self) -> Vec<Compaction> {
        std::mem::take(&mut self.compactions)
    }

    /// Answers everything that waits, after the end. Returns the proposals that are left, which must be dropped without a lock.
    pub(crate) fn clear(&mut self, now: Instant, effects: &mut Effects) -> VecDeque<Call> {
        let reason = self.ended.clone().unwrap_or(AbortReason::Stopped);
        self.step_down(&reason, now, effects);
        self.refuse_raise(reason.clone(), effects);
        for read in self.reads.take_before(self.reads.mark()) {
            effects
                .answers
                .push((read.confirmation, Err(reason.clone())));
        }
        self.compactions.clear();
        effects.has_changed = true;
        std::mem::take(&mut self.calls)
    }

    /// The replica has everything that a statement after the mark has seen.
    fn answer(&mut self, mark: Mark, effects: &mut Effects) {
        let leads = match &self.role {
            Role::Leading(leading) if self.told == Told::Leads => Some(leading.term()),
            _ => None,
        };
        for read in self.reads.take_before(mark) {
            let is_confirmed = read.term.is_none() || read.term == leads;
            let answer = is_confirmed.then_some(()).ok_or_else(|| self.not_leader());
            effects.answers.push((read.confirmation, answer));
        }
    }

    fn refuse_raise(&mut self, reason: AbortReason, effects: &mut Effects) {
        let raise = self.intent.take_if(|it| matches!(it, Intent::Raise(..)));
        if let Some(Intent::Raise(_, confirmation)) = raise {
            effects.answers.push((confirmation, Err(reason)));
        }
    }

    fn observe(&mut self, term: i64, leader: i64, effects: &mut Effects) {
        if self.roster.observe(term, leader) {
            effects.has_changed = true;
            self.resign_before(term, effects);
        }
    }
}

/// # Heartbeats, mail and deadlines
impl State {
    /// Returns the content of a heartbeat. The driver sends one, too, before it stands for election.
    pub(crate) fn heartbeat(&mut self, now: Instant) -> Heartbeat {
        self.roster.heartbeat(self.health.is_able(now))
    }

    /// Takes the answer to a heartbeat that was sent at `sent`.
    pub(crate) fn hear(
        &mut self,
        listing: Result<Listing>,
        sent: Instant,
        now: Instant,
        effects: &mut Effects,
    ) {
        self.health.heartbeat = listing.as_ref().err().cloned();
        let Ok(listing) = listing else {
            return self.polling.note_outage(now);
        };
        let is_new_head =
            !listing.is_in_place || (listing.term, listing.leader) != self.newest_term();
        self.observe(listing.term, listing.leader, effects);
        if let Some(repair) = &mut self.repair {
            repair.note_listing(&listing, sent);
        }
        self.survivors.note_listing(&listing, sent);
        self.rescued_version = listing.rescued.last().copied();
        let has_news = match &mut self.role {
            Role::Leading(leading) if listing.is_in_place && listing.term == leading.term => {
                leading.held_until = leading.held_until.max(sent + self.options.lease);
                listing.own_lag < 0
            }
            Role::Leading(_) => true,
            // A candidate's own heartbeat must not begin a round at once, because each round may end in another.
            Role::Following(following) => {
                !following.is_listing() && (is_new_head || !listing.is_at_end)
            }
        };
        if has_news {
            self.hear_news(effects);
        }
        effects.has_mail = listing.has_mail;
        self.roster.list(listing, sent, now);
        if self.roster.should_make_way(now) {
            // It fails unless this instance leads.
            _ = self.hand_over(effects);
        }
        self.publish(now, effects);
    }

    pub(crate) const fn hear_news(&mut self, effects: &mut Effects) {
        self.has_news = true;
        effects.wakes_driver = true;
    }

    pub(crate) const fn note_hint(&mut self, now: Instant) {
        self.polling.note_hint(now);
    }

    /// Notes rows or messages that were not there at `since`.
    pub(crate) fn note_work(&mut self, since: Instant, now: Instant, effects: &mut Effects) {
        effects.lacks_hints |= self.polling.note_work(since, now);
    }

    /// Returns the pause before the next look for mail, given the time since the last message.
    pub(crate) fn mail_pause(&self, quiet: Duration) -> Duration {
        self.polling.pause(quiet, self.health.heartbeat.is_none())
    }

    /// Takes the result of a statement for the mail.
    pub(crate) fn note_mail(&mut self, direction: Mail, error: Option<&Error>, now: Instant) {
        self.health.note_mail(direction, error, now);
    }

    /// Notes that the leader has replied to a request, or has let its time pass.
    pub(crate) fn note_reply(&mut self, has_replied: bool, now: Instant) {
        self.health.unanswered = (!has_replied).then_some(now);
    }

    /// Whether a request for this term may go to the handler. If so, call [`end_admission`](Self::end_admission) once it has.
    pub(crate) fn begin_admission(&mut self, term: i64, now: Instant) -> bool {
        self.is_admitting = self.leading_term(now) == Some(Term::new(term.cast_unsigned()));
        self.is_admitting
    }

    pub(crate) const fn end_admission(&mut self) {
        self.is_admitting = false;
    }

    /// Ends the reads that have waited too long, and publishes what the time has changed.
    pub(crate) fn tick(&mut self, now: Instant, effects: &mut Effects) {
        for read in self.reads.take_late(now) {
            let behind = || {
                AbortReason::NotCaughtUp("this instance has not read the log in time".to_owned())
            };
            let reason = self.outage(now).unwrap_or_else(behind);
            effects.answers.push((read.confirmation, Err(reason)));
        }
        self.publish(now, effects);
        let problems = self.problems(now);
        if problems != self.published.1 {
            self.published.1.clone_from(&problems);
            effects.problems = Some(problems);
        }
    }

    fn publish(&mut self, now: Instant, effects: &mut Effects) {
        let leads = self.leading_term(now);
        effects.has_changed |= std::mem::replace(&mut self.published.0, leads) != leads;
        effects.needs_heartbeat |= self.health.is_able(now) != self.roster.is_said_to_be_able();
    }
}

/// # The calls of the program
impl State {
    /// Begins a linearizable read. With a term, it also needs this instance to lead that term.
    pub(crate) fn ask(
        &mut self,
        term: Option<Term>,
        confirmation: Confirmation,
        now: Instant,
        effects: &mut Effects,
    ) {
        match &self.ended {
            Some(reason) => effects.answers.push((confirmation, Err(reason.clone()))),
            None => self
                .reads
                .push(term, now + self.options.timeout, confirmation),
        }
        effects.wakes_driver = true;
    }

    pub(crate) fn request_checkpoint(
        &mut self,
        caller: Compaction,
        effects: &mut Effects,
    ) -> std::result::Result<(), AbortReason> {
        self.open_term()?;
        self.compactions.push(caller);
        effects.wakes_driver = true;
        Ok(())
    }

    /// Takes no more proposals and reads. Keeps the first reason, unless this one is a failure.
    pub(crate) fn end(&mut self, reason: AbortReason, effects: &mut Effects) {
        if self.ended.is_none() || matches!(reason, AbortReason::Failed(_)) {
            self.ended = Some(reason);
        }
        effects.wakes_driver = true;
        effects.has_changed = true;
    }

    pub(crate) const fn has_ended(&self) -> bool {
        self.ended.is_some()
    }

    /// Returns the newest term that this instance has seen, and its leader or zero.
    pub(crate) const fn newest_term(&self) -> (i64, i64) {
        (self.roster.term, self.roster.leader)
    }

    pub(crate) fn other_leader(&self) -> Option<Peer> {
        self.roster.other_leader()
    }

    fn not_leader(&self) -> AbortReason {
        let leader = self.other_leader();
        AbortReason::NotLeader { leader }
    }

    /// Returns the instance to which a request goes, and its term.
    pub(crate) fn recipient(&self, now: Instant) -> std::result::Result<(i64, i64), String> {
        let (term, leader) = self.newest_term();
        let is_working = self.roster.is_working(leader, now);
        let write_failure = || self.health.write_failure().filter(|_| !is_working);
        match self.outage(now).or_else(write_failure) {
            Some(reason) => Err(reason.to_string()),
            None if self.roster.is_led_by_another() => Ok((leader, term)),
            None => Err("no instance leads at the moment".to_owned()),
        }
    }

    pub(crate) fn has_successor(&self, now: Instant) -> bool {
        self.roster.has_successor(now)
    }

    /// Says why this instance cannot read the database now, if it cannot.
    fn outage(&self, now: Instant) -> Option<AbortReason> {
        self.health
            .outage(self.roster.is_in_contact(now) || self.is_starting)
    }

    /// Says why commands through this instance fail.
    pub(crate) fn problems(&self, now: Instant) -> Vec<String> {
        let of_database = self
            .outage(now)
            .or_else(|| self.health.write_failure())
            .map(|it| it.to_string());
        let of_others = self
            .health
            .mail_failure(now)
            .or_else(|| self.health.silence_of_leader(now));
        let all = [
            of_database.or(of_others),
            self.health.blockage(now),
            self.roster.abstention(now),
        ];
        all.into_iter().flatten().collect()
    }

    pub(crate) fn standstill(&self, now: Instant) -> Option<std::time::Duration> {
        self.health.standstill(now)
    }

    pub(crate) fn other_programs(&self, now: Instant) -> Vec<proposer::MemberProgram> {
        self.roster.programs(now)
    }

    pub(crate) fn stats(&self, now: Instant) -> ClusterStats {
        let leads = self.leading_term(now).is_some() && self.health.blockage(now).is_none();
        self.roster.stats(leads, now)
    }
}
