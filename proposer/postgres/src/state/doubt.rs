//! What a follower does if the log is halted, or lacks transactions that the replica has.
//!
//! Invariant: the replica gives such transactions up only for a checkpoint, and only once a rescued state has them.
//!
//! Each decision rests on the findings of one read, so any step may fail, or be repeated by another instance.

use std::ops::ControlFlow;
use std::time::Instant;

use proposer::{AbortReason, LogPosition};

use super::{Action, Call, Effects, State};
use crate::options::POLL;
use crate::tables::findings::{Findings, Halt};
use crate::tables::row::Head;

const AWAITS_SURVIVORS: &str =
    "it has restarted or was replaced, and other instances may still bring writes that it lacks";

/// What an instance remembers from one read in doubt to the next.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct Doubt {
    pub(super) halt: Option<Halt>,
    /// Whether this instance has ever seen the log without a halt.
    pub(super) has_served: bool,
    /// The newest term in which the log had all that the replica has.
    own_term: i64,
    surveys_at: Instant,
    /// Whether the replica has transactions that are neither in the log nor in a rescued state.
    has_only_copy: bool,
    /// Whether a stop waits for the rescue.
    is_hurried: bool,
    pub(super) has_deposed: bool,
    /// Since when it waits to rejoin while no other instance leads.
    alone_since: Option<Instant>,
}

/// What follows a look at a loss.
pub(super) enum Remedy {
    /// The next read decides again.
    Act(Action),
    LoadCheckpoint,
    Wait,
}

impl Doubt {
    /// A start has just asked all hosts, so the next survey is due at this time.
    pub(super) const fn new(surveys_at: Instant) -> Self {
        Self {
            halt: None,
            has_served: false,
            own_term: 0,
            surveys_at,
            has_only_copy: false,
            is_hurried: false,
            has_deposed: false,
            alone_since: None,
        }
    }

    /// Takes the findings of a read. Without any, the head is in place.
    pub(super) fn note_read(&mut self, findings: Option<&Findings>) {
        self.halt = findings.and_then(|it| it.halt(self.has_served));
        self.has_served |= self.halt.is_none();
    }

    /// Notes that the log has all that the replica has, in this term.
    pub(super) const fn end_loss(&mut self, term: i64) {
        self.own_term = term;
        self.has_only_copy = false;
        self.has_deposed = false;
        self.alone_since = None;
    }

    /// A write might break a subscription that still fills the copy.
    pub(super) fn forbids_writes(&self) -> bool {
        self.halt.as_ref().is_some_and(Halt::is_elsewhere)
    }
}

fn with_advice(halt: &Halt) -> String {
    let check = match halt {
        Halt::Twins(..) => return halt.to_string(),
        Halt::Copy(_) | Halt::OtherHost(..) => {
            "If the URL is wrong, correct it. To go on here, run"
        }
        Halt::Loss(..) => "Run",
    };
    format!("{halt}. {check} the subcommand `resume`, which shows the choices")
}

impl State {
    /// Decides about a log that lacks transactions of the replica, whose position is `applied`.
    pub(super) fn remedy_loss(
        &mut self,
        head: Head,
        findings: &Findings,
        applied: LogPosition,
        now: Instant,
        effects: &mut Effects,
    ) -> Remedy {
        let version = applied.version.get().cast_signed();
        let newest = self.newest_term();
        self.doubt.has_only_copy = !findings.is_rescued;
        if !findings.is_copy()
            && let Some(repair) = &self.repair
            && let Some(lost) = repair.lost_rows(head, findings, newest, now)
        {
            return Remedy::Act(Action::Repair(lost));
        }
        // The server lacks the replica's last transaction, so it has got any later election, or as great a version, in another history.
        let has_gone_on = self.doubt.halt.is_none()
            && (findings.elected_term > self.doubt.own_term.max(applied.term.get().cast_signed())
                || findings.last.version >= version);
        if !has_gone_on && !self.doubt.forbids_writes() && findings.lost_version < version {
            // At once, or a fresh instance would lead meanwhile. A repair by another instance ends the halt.
            return Remedy::Act(Action::Halt {
                seen: head.term,
                newest: newest.0,
            });
        }
        let may_be_repaired = findings.is_promoted() && self.survivors.have_time(now);
        if !has_gone_on && may_be_repaired && !self.doubt.is_hurried {
            self.hold_for_survivors(now, effects);
            return Remedy::Wait;
        }
        let cause = self.doubt.halt.as_ref().map_or_else(
            || {
                "it has lost writes, and the service has gone on without them. This instance rejoins with the leader's next checkpoint"
                    .to_owned()
            },
            with_advice,
        );
        let own = if findings.is_rescued {
            format!("Its state, of version {version}, is rescued")
        } else {
            format!(
                "Keep this instance running until it has rescued its state, of version {version}, or save that with `backup --allow-stale`"
            )
        };
        self.refuse(format!("{cause}. {own}"), effects);
        if let Some(survey) = self.survey(now) {
            return Remedy::Act(survey);
        }
        if !findings.is_rescued {
            return Remedy::Act(Action::Rescue);
        }
        if has_gone_on && let Some(remedy) = self.rejoin(head, findings, version, now) {
            return remedy;
        }
        self.pause(now);
        Remedy::Wait
    }

    /// A replica cannot go back, so it needs a checkpoint with a greater version. The leader saves one when it hears of a rescued state.
    fn rejoin(
        &mut self,
        head: Head,
        findings: &Findings,
        version: i64,
        now: Instant,
    ) -> Option<Remedy> {
        if findings.checkpoint_version > version {
            self.calls.push_back(Call::LoadCheckpoint);
            return Some(Remedy::LoadCheckpoint);
        }
        // A snapshot of a running machine leaves the head in place, so no epoch has begun.
        if findings.last.version <= version && !std::mem::replace(&mut self.doubt.has_deposed, true)
        {
            return Some(Remedy::Act(Action::Depose(self.roster.term)));
        }
        if self.roster.is_working(head.leader, now) {
            self.doubt.alone_since = None;
            return None;
        }
        let since = *self.doubt.alone_since.get_or_insert(now);
        let has_waited = since + 2 * self.options.lease + self.options.timeout <= now;
        has_waited.then_some(Remedy::Act(Action::GiveUp))
    }

    /// Breaks off a round that has reached the end of the log, unless the instance may answer reads and stand for election.
    pub(super) fn hold(
        &mut self,
        now: Instant,
        effects: &mut Effects,
    ) -> ControlFlow<Option<Action>> {
        let is_led_by_another = self.roster.is_led_by_another();
        if !self.doubt.forbids_writes() && self.survivors.are_awaited(is_led_by_another, now) {
            self.hold_for_survivors(now, effects);
            return ControlFlow::Break(None);
        }
        let Some(halt) = &self.doubt.halt else {
            return ControlFlow::Continue(());
        };
        self.refuse(with_advice(halt), effects);
        self.pause(now);
        ControlFlow::Break(self.survey(now))
    }

    /// The reads keep waiting, because a survivor usually ends this at once.
    fn hold_for_survivors(&mut self, now: Instant, effects: &mut Effects) {
        self.health.read = None;
        self.health.hold = Some(AWAITS_SURVIVORS.to_owned());
        self.read_again(now + POLL);
        effects.needs_heartbeat = !self.is_starting;
    }

    /// Fails the reads that wait, and shows the cause until the log goes on.
    fn refuse(&mut self, cause: String, effects: &mut Effects) {
        let reason = AbortReason::DatabaseUnavailable(cause.clone());
        for read in self.reads.take_before(self.reads.mark()) {
            effects
                .answers
                .push((read.confirmation, Err(reason.clone())));
        }
        self.refuse_raise(reason, effects);
        self.health.hold = Some(cause);
    }

    fn pause(&mut self, now: Instant) {
        self.health.read = None;
        self.read_again(now + (self.options.heartbeat() / 2).max(POLL));
    }

    /// This server may be an old primary, or its name may lead to another one by now.
    fn survey(&self, now: Instant) -> Option<Action> {
        (self.doubt.surveys_at <= now && !self.doubt.is_hurried).then_some(Action::Survey)
    }

    /// Notes that [`Action::Survey`] has ended.
    pub(crate) fn end_survey(&mut self, now: Instant) {
        self.doubt.surveys_at = now + self.options.lease;
    }

    /// Lets the rescue wait for nothing, because the instance is about to stop. Returns whether it still has the only copy of its state.
    pub(crate) const fn hurry_rescue(&mut self) -> bool {
        self.doubt.is_hurried = true;
        self.doubt.has_only_copy && !self.has_ended()
    }

    pub(crate) const fn is_halted(&self) -> bool {
        self.doubt.halt.is_some()
    }

    pub(crate) fn may_send_heartbeat(&self) -> bool {
        !self.doubt.forbids_writes()
    }

    /// Returns the greatest version of a rescued state. The log's next epoch and its next checkpoint must exceed it.
    pub(crate) const fn rescued_version(&self) -> Option<i64> {
        self.rescued_version
    }
}
