//! Writes one object whose type the caller does not know, with all checks of the typed calls.

use proposer::AbortReason;

use crate::commit::draft::{Draft, expiring};
use crate::object::error::{DeleteError, WriteError};
use crate::schema::changes::exempt_len;
use crate::schema::dyn_object::DynObject;
use crate::schema::growth::Growth;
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

    /// Checks the size limit and the quota, which otherwise only a commit would do.
    pub(crate) fn check_fits(&self) -> Result<(), AbortReason> {
        let (size, max) = (
            self.bytes.saturating_sub(exempt_len(&self.changes)),
            self.setting.limits.bytes,
        );
        if size > max {
            return Err(AbortReason::TooLarge { size, max });
        }
        let growth = Growth::added(&self.changes) - Growth::removed(&self.changes);
        let over_quota = self
            .setting
            .usage
            .and_then(|it| it.refusal(&self.changes, growth));
        over_quota.map_or(Ok(()), Err)
    }
}
