//! Writes one object whose type the caller does not know, with all checks of the typed calls.

use crate::commit::draft::{Draft, expiring};
use crate::object::error::{DeleteError, WriteError};
use crate::schema::dyn_object::DynObject;
use crate::schema::row::Row;

impl Draft {
    /// Creates, replaces or deletes an object. Nothing else may hold `new`.
    pub(crate) fn correct(
        &mut self,
        old: Option<Row>,
        new: Option<DynObject>,
    ) -> Result<(), WriteError> {
        match (old, new) {
            (None, None) => {}
            (None, Some(mut new)) => {
                new.set_meta(self.meta(Some(self.setting.now)));
                self.create(new)?;
            }
            (Some(row), Some(mut new)) => {
                let stored = self.tables.object(row).meta();
                if stored.is_expiring() {
                    return Err(expiring(new.table(), new.erased().key_text()).into());
                }
                new.set_meta(self.meta(stored.created));
                self.update(Some(row.slot), new, stored.version)?;
            }
            (Some(row), None) => _ = self.delete_if(row, &|_| true).map_err(DeleteError::from)?,
        }
        Ok(())
    }
}
