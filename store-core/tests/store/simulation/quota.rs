//! What a quota must refuse, computed from all objects instead of from changes.

use store_core::DynObject;
use store_core::{AbortReason, Event, Kind, Meta, Query, Read, Schema as _};

use crate::support::{Job, Runner, Worker};

/// The quotas of the members. A state grows to about 2 500 bytes.
pub(crate) const QUOTAS: [Option<u64>; 6] = [
    None,
    None,
    Some(600),
    Some(1_000),
    Some(1_400),
    Some(u64::MAX),
];

/// The encoded size of a state.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub(crate) bytes: u64,
    without_meta: u64,
}

impl Size {
    pub(crate) fn of(state: &impl Read<Schema = Runner>) -> Self {
        let sum = |meta| bytes::<Job>(state, meta) + bytes::<Worker>(state, meta);
        Self {
            bytes: sum(None),
            without_meta: sum(Some(Meta::default())),
        }
    }

    /// Returns the refusal of a transaction that leads from `before` to this size.
    pub(crate) fn refusal(self, before: Self, quota: u64) -> Option<AbortReason> {
        let (size, grows) = (self.bytes, self.without_meta > before.without_meta);
        (grows && size > quota.max(before.bytes)).then_some(AbortReason::OverQuota { size, quota })
    }
}

fn bytes<O: Kind<Runner> + Clone>(state: &impl Read<Schema = Runner>, meta: Option<Meta>) -> u64 {
    let mut encoded = Vec::new();
    for object in state.find(Query::<O>::all()) {
        let mut object = O::clone(object);
        object.set_meta(meta.unwrap_or(object.meta()));
        Runner::def().encode_changes(&[Event::Created(DynObject::new::<Runner, O>(object.into()))], &mut encoded);
    }
    encoded.len() as u64
}
