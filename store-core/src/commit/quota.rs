//! The quota for the encoded size of the state. Only a writer checks it, so a replica never refuses what the log has.

use proposer::AbortReason;

use crate::object::meta::Meta;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::growth::Growth;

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
    pub(crate) fn refusal(self, changes: &[Event], measured: Growth) -> Option<AbortReason> {
        let grows = || {
            let added: u64 = changes
                .iter()
                .filter_map(Event::added)
                .map(content_len)
                .sum();
            added
                > changes
                    .iter()
                    .filter_map(Event::removed)
                    .map(content_len)
                    .sum()
        };
        let excess = self.excess(measured.in_quota.try_into().ok()?);
        excess.filter(|_| !self.quota.is_soft && grows())
    }
}

/// Measures a backup while a restore reads it, so that a state which the quota will refuse need not fit into memory.
pub(crate) struct Intake {
    usage: Usage,
    bytes: u64,
    content: u64,
    /// The objects that `content` lacks. Measuring it copies each object, so that waits until `bytes` is too large.
    unmeasured: Vec<DynObject>,
}

impl Intake {
    /// Returns `None` if the quota refuses no restore.
    pub(crate) fn new(usage: Usage) -> Option<Self> {
        (!usage.quota.is_soft).then_some(Self {
            usage,
            bytes: 0,
            content: 0,
            unmeasured: Vec::new(),
        })
    }

    /// Counts an object whose encoding has this size. Returns whether the restore may still need it.
    pub(crate) fn admits(&mut self, object: &DynObject, body_len: usize) -> bool {
        self.bytes += Growth::of_body(object.kind(), body_len)
            .in_quota
            .cast_unsigned();
        if self.refusal().is_none() {
            self.unmeasured.push(object.clone());
        }
        if self.is_excess(self.bytes) {
            let unmeasured = self.unmeasured.drain(..);
            self.content += unmeasured.map(|it| content_len(&it)).sum::<u64>();
        }
        self.refusal().is_none()
    }

    /// Returns a refusal once it is certain that [`Usage::refusal`] would give it.
    pub(crate) fn refusal(&self) -> Option<AbortReason> {
        let (size, quota) = (self.bytes, self.usage.quota.bytes);
        self.is_excess(self.content)
            .then_some(AbortReason::OverQuota { size, quota })
    }

    fn is_excess(&self, bytes: u64) -> bool {
        bytes > self.usage.quota.bytes.max(self.usage.bytes)
    }
}

/// Returns the bytes that an object takes of the quota, without its version and times.
fn content_len(object: &DynObject) -> u64 {
    let content = object.with_meta(Meta::default());
    Growth::of(content.as_ref().unwrap_or(object))
        .in_quota
        .cast_unsigned()
}
