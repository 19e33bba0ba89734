//! After a restart or a failover of the server, other instances may have writes that it lacks. They get time to repair or to halt the log.
//!
//! The times here only decide whether such writes end up in the log, or in a rescued state.

use std::time::{Duration, Instant};

use crate::tables::findings::Findings;
use crate::tables::listing::Listing;

/// After a promotion, an instance without rows of its own waits this many leases. A pooler of a survivor may pause for three.
const FRESH_LEASES: u32 = 6;

pub(super) struct Survivors {
    lease: Duration,
    /// When a heartbeat has last found the head in place, and the other instances that ran then.
    known: Option<(Instant, Vec<i64>)>,
    displaced: Option<Displaced>,
}

/// A head that is out of place.
struct Displaced {
    server: i64,
    term: i64,
    /// Since when each read has shown it.
    since: Instant,
    /// How long the others are awaited.
    wait: Duration,
    /// Whether the server may have taken over from another one.
    may_be_standby: bool,
    /// Whether the server has all rows of each known instance.
    have_all_reported: bool,
}

impl Survivors {
    pub(super) const fn new(lease: Duration) -> Self {
        Self {
            lease,
            known: None,
            displaced: None,
        }
    }

    /// Takes the answer to a heartbeat that was sent at this time.
    pub(super) fn note_listing(&mut self, listing: &Listing, sent: Instant) {
        let others = || listing.others.iter();
        if listing.is_in_place {
            self.known = Some((sent, others().map(|it| it.heartbeat.id).collect()));
        } else if let Some((_, known)) = &self.known
            && let Some(displaced) = self.displaced.as_mut().filter(|it| it.since <= sent)
        {
            let has_reported = |id| others().any(|it| it.heartbeat.id == id && it.lag >= 0);
            displaced.have_all_reported = known.iter().copied().all(has_reported);
        }
    }

    /// Takes the findings of a follower's read. A new term shows that another instance is repairing, and restarts the wait.
    pub(super) fn note_read(&mut self, findings: Option<&Findings>, now: Instant) {
        let before = self.displaced.take();
        // Some providers restart a standby when they promote it. Only a survivor takes that for a mere restart, which is far more common.
        let is_fresh = self.known.is_none();
        self.displaced = findings.filter(|it| !it.is_in_place).map(|found| {
            let same = before.filter(|it| (it.server, it.term) == (found.server, found.term));
            same.unwrap_or(Displaced {
                server: found.server,
                term: found.term,
                since: now,
                wait: self.lease
                    * if is_fresh && found.is_promoted() {
                        FRESH_LEASES
                    } else {
                        1
                    },
                may_be_standby: found.is_signed
                    && (found.has_streamed || found.origin_refusal.is_some() || is_fresh),
                have_all_reported: false,
            })
        });
    }

    /// The others may not have reached the server either, so the wait restarts.
    pub(super) const fn note_failure(&mut self) {
        self.displaced = None;
    }

    /// Whether this instance has seen the log before the server has changed.
    pub(super) const fn includes_self(&self) -> bool {
        self.known.is_some()
    }

    /// Whether another instance may still bring writes.
    ///
    /// A standby may lack an election, so after a promotion, the head's leader says nothing. An instance that was away for less than a
    /// lease knows all that can have led.
    pub(super) fn are_awaited(&self, is_led_by_another: bool, now: Instant) -> bool {
        self.displaced.as_ref().is_some_and(|displaced| {
            let is_recent = |(time, _): &(Instant, _)| displaced.since < *time + self.lease;
            let knows_all =
                displaced.have_all_reported && self.known.as_ref().is_some_and(is_recent);
            now < displaced.since + displaced.wait
                && (is_led_by_another || (displaced.may_be_standby && !knows_all))
        })
    }

    /// Whether the others still have time, whoever they are.
    pub(super) fn have_time(&self, now: Instant) -> bool {
        self.displaced
            .as_ref()
            .is_some_and(|it| now < it.since + self.lease)
    }
}
