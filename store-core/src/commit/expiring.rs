//! Marks an expired object before its cascade is deleted in portions. A renewal would then keep it with only a part of its cascade.
//!
//! The mark is in the object's [`Meta`], so it holds after a restart and under another leader.

use std::sync::Arc;

use crate::commit::write::{WriteTx, read_back};
use crate::object::error::RuleError;
use crate::object::meta::Meta;
use crate::object::reference::ReferenceError;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;

impl<S: Schema> WriteTx<'_, S> {
    /// Marks the object in a slot, so that each later update fails. Only its `Meta` changes, so no rule is asked.
    pub(super) fn mark_expiring<O: Kind<S>>(&mut self, slot: u32) -> Result<(), RuleError> {
        let old = Arc::clone(self.tables.get::<O>().row(slot));
        // A table need not implement `Clone`.
        let mut bytes = Vec::new();
        old.encode(&mut bytes);
        let mut copy = O::decode(&bytes).map_err(RuleError::new)?;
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

/// Returns the error for an update of a marked object.
#[cold]
pub(super) fn expiring(table: &'static str, key: String) -> RuleError {
    RuleError::new(ReferenceError::Expiring { table, key })
}
