//! Marks an expired object before its cascade is deleted in portions. A renewal would then keep it with only a part of its cascade.
//!
//! The mark is in the object's [`Meta`], so it holds after a restart and under another leader.

use std::sync::Arc;

use crate::commit::write::{WriteTx, read_back};
use crate::object::error::RuleError;
use crate::object::meta::Meta;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;

impl<S: Schema> WriteTx<'_, S> {
    /// Marks the object in a slot, so that each later update fails. Only its `Meta` changes, so no rule is asked.
    pub(super) fn mark_expiring<O: Kind<S>>(&mut self, slot: u32) -> Result<(), RuleError> {
        let old = Arc::clone(self.tables.get::<O>().row(slot));
        let mut copy = copy_of::<S, O>(&old)
            .ok_or_else(|| RuleError::new("its encoding cannot be decoded"))?;
        copy.set_meta(Meta::expiring(self.version(), old.meta().created));
        let mut change = Event::Updated {
            old: Some(O::wrap(old)),
            new: O::wrap(Arc::new(copy)),
        };
        let (marked, bytes) = read_back::<S, O>(&mut change)?;
        let replaced = self
            .tables
            .get_mut::<O>()
            .replace_in(Some(slot), &marked, None);
        replaced.map_err(|refusal| RuleError::new(refusal.on_update(&marked)))?;
        self.record(change, bytes);
        Ok(())
    }
}

/// Copies an object through the encoding of the schema, because a table need not implement `Clone`.
fn copy_of<S: Schema, O: Kind<S>>(object: &Arc<O>) -> Option<O> {
    let mut bytes = Vec::new();
    S::encode_changes(&[Event::Created(O::wrap(Arc::clone(object)))], &mut bytes);
    let change = S::decode_changes(&bytes).ok()?.pop()?;
    let copy = Arc::clone(O::unwrap(change.object())?);
    drop(change);
    Arc::into_inner(copy)
}
