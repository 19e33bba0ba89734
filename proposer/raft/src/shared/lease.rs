//! When a leader may report that it leads.
//!
//! The other voters elect nobody for one lease after they have answered the leader, unless it hands over. So a member reports that it leads
//! only within that time, and never after it has begun a handover in the same term.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::base::leadership::Leadership;
use crate::base::sync::lock;
use crate::shared::MemberState;

impl MemberState {
    /// Returns how long this member leads `term` if no majority answers any more. `None` if it needs no others.
    pub(crate) fn lease_left(&self, term: u64) -> Option<Duration> {
        let members = lock(&self.members);
        if members.voter_ids().eq([self.id]) {
            return None;
        }
        let record = &self.peers.acknowledgements;
        let accepted = record.of_majority(&members, term, &[self.id]);
        let lease = self.options.lease();
        let left = accepted.map(|accepted| lease.saturating_sub(accepted.time.elapsed()));
        Some(left.unwrap_or_default())
    }

    /// Whether no other member can have replaced this one as the leader of `term`.
    pub(crate) fn has_lease(&self, term: u64) -> bool {
        term > self.handed_over.load(Ordering::Relaxed)
            && self.lease_left(term) != Some(Duration::ZERO)
    }

    /// Gives up the lease of `term`. Call it before another member can learn of the handover.
    pub(crate) fn give_up_lease(&self, term: u64) {
        self.handed_over.fetch_max(term, Ordering::Relaxed);
        if self.led.load(Ordering::Relaxed) == term {
            self.stop_leading();
        }
    }

    /// Reports that this member leads no more, without waiting for the replica or the disk.
    pub(crate) fn stop_leading(&self) {
        self.reported.send_if_modified(|reported| {
            let leads = *reported == Leadership::Leads;
            if leads {
                *reported = Leadership::Follows(None);
            }
            leads
        });
    }
}
