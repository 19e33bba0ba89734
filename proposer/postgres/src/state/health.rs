//! What has failed. Each problem ends only with a success of the same kind, so a read that works never hides that writes fail.

use std::time::{Duration, Instant};

use proposer::AbortReason;
use proposer::internal::limits::STANDSTILL_AFTER;

use crate::error::Error;
use crate::options::{PostgresOptions, longer_pause};
use crate::tables::row::Cursor;

/// A call of the replica gets a further second for this many bytes. A debug build on a busy machine is several times faster.
const BYTES_PER_SECOND: u64 = 1 << 20;

/// The two statements for the mail.
#[derive(Clone, Copy)]
pub(crate) enum Mail {
    Send,
    Receive,
}

pub(super) struct Health {
    options: PostgresOptions,
    pub(super) read: Option<Error>,
    pub(super) heartbeat: Option<Error>,
    /// Why the instance neither answers reads nor stands for election, although it can read the log.
    pub(super) hold: Option<String>,
    /// Why the write has failed that a linearizable read needs.
    pub(super) proof: Option<Error>,
    /// It ends when this instance or another one leads.
    election: Option<Error>,
    /// With the last row before it. It ends when any instance has written a later one.
    append: Option<(Error, Cursor)>,
    /// The last error of each statement, and the time of the first one.
    mail: [Option<(Error, Instant)>; 2],
    /// When the leader has let a request's time pass, unless it has replied since.
    pub(super) unanswered: Option<Instant>,
    /// When the running call of the replica counts as blocked.
    call_deadline: Option<Instant>,
    /// When this instance has last failed to lead, and the pause before its next election.
    postponement: (Instant, Duration),
}

impl Health {
    pub(super) fn new(options: &PostgresOptions, now: Instant) -> Self {
        Self {
            options: options.clone(),
            read: None,
            heartbeat: None,
            hold: None,
            proof: None,
            election: None,
            append: None,
            mail: [None, None],
            unanswered: None,
            call_deadline: None,
            postponement: (now, Duration::ZERO),
        }
    }

    /// Notes that a follower has read the log up to this row.
    pub(super) fn catch_up(&mut self, reached: Cursor, has_working_leader: bool) {
        self.read = None;
        self.hold = None;
        self.election.take_if(|_| has_working_leader);
        // A database that has gone back has fewer rows, but its new epoch has greater versions.
        self.append
            .take_if(|(_, last)| reached.seq > last.seq || reached.version > last.version);
    }

    /// Notes that a row of this instance is committed.
    pub(super) fn append(&mut self) {
        self.read = None;
        self.proof = None;
        self.append = None;
        self.election = None;
    }

    pub(super) fn begin_term(&mut self) {
        self.election = None;
        self.unanswered = None;
        self.postponement.1 = Duration::ZERO;
    }

    pub(super) fn fail_append(&mut self, error: Error, last: Cursor, now: Instant) {
        self.append = Some((error, last));
        self.postpone_election(now);
    }

    pub(super) fn fail_election(&mut self, error: Error, now: Instant) {
        self.election = Some(error);
        self.postpone_election(now);
    }

    pub(super) fn postpone_election(&mut self, now: Instant) {
        self.postponement = (now, longer_pause(self.postponement.1, &self.options));
    }

    /// Returns the earliest time of the next election.
    pub(super) fn stands_at(&self) -> Instant {
        self.postponement.0 + self.postponement.1
    }

    pub(super) fn note_mail(&mut self, direction: Mail, error: Option<&Error>, now: Instant) {
        let last = &mut self.mail[direction as usize];
        let since = last.take().map_or(now, |(_, since)| since);
        *last = error.map(|error| (error.clone(), since));
    }

    /// Nobody can tell a blocked call from a slow one, so its time grows with its work.
    pub(super) fn begin_call(&mut self, bytes: usize, now: Instant) {
        self.call_deadline = Some(now + self.options.timeout.max(self.options.lease));
        self.extend_call(bytes as u64);
    }

    pub(super) fn extend_call(&mut self, bytes: u64) {
        if let Some(deadline) = &mut self.call_deadline {
            *deadline += Duration::from_secs(bytes / BYTES_PER_SECOND);
        }
    }

    pub(super) const fn end_call(&mut self) {
        self.call_deadline = None;
    }

    /// Whether this instance could do the work of a leader.
    pub(super) fn is_able(&self, now: Instant) -> bool {
        let has_failed = self.read.is_some() || self.append.is_some() || self.election.is_some();
        !has_failed
            && self.hold.is_none()
            && self.mail_failure(now).is_none()
            && self.blockage(now).is_none()
    }

    pub(super) fn outage(&self, is_in_contact: bool) -> Option<AbortReason> {
        let what = match (&self.hold, &self.read) {
            (Some(hold), Some(error)) => format!("{hold}. Its last statement has failed: {error}"),
            (Some(hold), None) => hold.clone(),
            (None, Some(error)) => error.what.clone(),
            (None, None) if is_in_contact => return self.proof.as_ref().map(cannot_commit),
            (None, None) => self.heartbeat.as_ref().map_or_else(
                || "the server has not answered for a whole lease".to_owned(),
                ToString::to_string,
            ),
        };
        Some(AbortReason::DatabaseUnavailable(what))
    }

    pub(super) fn write_failure(&self) -> Option<AbortReason> {
        let append = self.append.as_ref().map(|(error, _)| error);
        append.or(self.election.as_ref()).map(cannot_commit)
    }

    /// A connection may fail at any time, so only an error that lasts for a lease counts.
    pub(super) fn mail_failure(&self, now: Instant) -> Option<String> {
        let mut failures = self.mail.iter().flatten();
        let (error, _) = failures.find(|(_, since)| *since + self.options.lease <= now)?;
        Some(format!(
            "this instance cannot exchange commands with the others: {error}"
        ))
    }

    /// A single request may be lost, so this problem also ends if no further one fails.
    pub(super) fn silence_of_leader(&self, now: Instant) -> Option<String> {
        let timeout = self.options.timeout;
        self.unanswered.filter(|since| now < *since + 2 * timeout)?;
        Some(format!(
            "the leader has not replied to a command within {timeout:?}; see its `status`"
        ))
    }

    /// Returns how long a call has been blocked, once only a restart is likely to help.
    pub(super) fn standstill(&self, now: Instant) -> Option<Duration> {
        let blocked = now.checked_duration_since(self.call_deadline?);
        blocked.filter(|it| *it >= STANDSTILL_AFTER)
    }

    pub(super) fn blockage(&self, now: Instant) -> Option<String> {
        self.call_deadline.filter(|deadline| *deadline <= now)?;
        let what = "a callback blocks the log of this instance, such as a watch's filter, an index function or a `Drop`";
        Some(what.to_owned())
    }
}

fn cannot_commit(error: &Error) -> AbortReason {
    let advice = if error.is_wait() {
        ". Check its synchronous standby, its disk, and the locks on the tables"
    } else {
        ""
    };
    AbortReason::DatabaseUnavailable(format!("it commits no write: {error}{advice}"))
}
