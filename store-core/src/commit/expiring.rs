//! Marks an expired object before its cascade is deleted in portions. A renewal would then keep it with only a part of its cascade.
//!
//! The mark is in the object's [`Meta`], so it holds after a restart and under another leader.

use crate::commit::draft::Draft;
use crate::object::error::RuleError;
use crate::object::meta::Meta;
use crate::schema::read_back;
use crate::schema::row::Row;

impl Draft {
    /// Marks an object, so that each later update fails. Only its `Meta` changes, so no rule is asked.
    pub(super) fn mark_expiring(&mut self, row: Row) -> Result<(), RuleError> {
        let old = self.tables.object(row);
        let mark = Meta::expiring(self.setting.version, old.meta().created);
        let mut new = old.with_meta(mark).map_err(RuleError::new)?;
        let body = read_back::written(&mut new, &mut self.records)?;
        self.replace(Some(row.slot), new, body, None)
            .map_err(RuleError::new)?;
        Ok(())
    }
}
