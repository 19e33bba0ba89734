//! The quota for the encoded size of the state. Only a writer checks it, so a replica never refuses what the log has.

use proposer::AbortReason;

use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::{Schema, kind_of};

#[derive(Clone, Copy)]
pub(crate) struct Quota {
    pub(crate) bytes: u64,
    /// Whether it applies only to the transactions that ask.
    pub(crate) is_soft: bool,
}

/// A quota, with the size of the state on which a transaction begins.
#[derive(Clone, Copy)]
pub(crate) struct Usage {
    pub(crate) quota: Quota,
    pub(crate) bytes: u64,
}

impl Usage {
    /// Returns the refusal for this many further bytes, if they do not fit.
    pub(crate) fn excess(self, bytes: u64) -> Option<AbortReason> {
        let (size, quota) = (self.bytes.saturating_add(bytes), self.quota.bytes);
        (bytes > 0 && size > quota).then_some(AbortReason::OverQuota { size, quota })
    }

    /// Returns the refusal for a transaction, if it grows the state beyond the quota.
    ///
    /// A new version or time may take a few bytes more than the old one. The program has no say in that, so it is no growth.
    #[inline(never)]
    pub(crate) fn refusal<S: Schema>(
        self,
        changes: &[Event<S>],
        measured: Growth,
    ) -> Option<AbortReason> {
        let content = |object: &S::Any| {
            let content = (kind_of::<S>(object).without_meta)(object);
            Growth::of::<S>(content.unwrap_or_else(|| object.clone())).in_quota
        };
        let grows = || {
            let added: i64 = changes.iter().filter_map(Event::added).map(content).sum();
            added > changes.iter().filter_map(Event::removed).map(content).sum()
        };
        let excess = self.excess(measured.in_quota.try_into().ok()?);
        excess.filter(|_| !self.quota.is_soft && grows())
    }
}
