//! Rewrites the old records of a table through the log.

use proposer::Caller;

use crate::commit::old_records::renewed;
use crate::engine::Share;
use crate::object::error::{TransactionError, UpdateError};
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Kind;
use crate::schema::row::Row;
use crate::store::{Core, Store};

/// # Changing a table
impl<S: Schema> Store<S> {
    /// Stores each object of a table anew that an earlier release has written in another form, and returns their number. Once the log is
    /// also compacted, the table no longer needs its old structs, aliases and declarations.
    ///
    /// Call it on the leader. Each of those objects gets a new version, and watchers receive an update. Its values and times stay, and no
    /// rule is asked. It takes many transactions, between which other writers have their turns. If it fails, call it again.
    ///
    /// # Errors
    /// If an object cannot be stored, or a transaction is not committed.
    ///
    /// # Blocking
    /// Blocks until all transactions are committed.
    pub fn rewrite<O: Kind<S>>(&self) -> Result<usize, TransactionError<UpdateError>> {
        self.core.rewrite(O::ORDINAL)
    }
}

impl Core {
    pub(crate) fn rewrite(&self, ordinal: usize) -> Result<usize, TransactionError<UpdateError>> {
        self.check_writer().map_err(TransactionError::Aborted)?;
        // This fails on a follower, and lets the snapshot have all that earlier leaders have written.
        self.begin()
            .discard()
            .returning(Ok::<_, UpdateError>(()))
            .wait()?;
        let (state, mut old) = (self.shared.snapshot(), Vec::new());
        state
            .tables()
            .any(ordinal)
            .scan(Share::ALL, &mut |slot, object| {
                old.extend(renewed(state.tables(), slot, &object).map(|_| object));
            });
        drop(state);
        let mut rewritten = 0;
        while !old.is_empty() {
            rewritten += self.rewrite_portion(&mut old)?;
        }
        Ok(rewritten)
    }

    /// Removes some objects from the list, and rewrites those that still need it.
    fn rewrite_portion(
        &self,
        old: &mut Vec<DynObject>,
    ) -> Result<usize, TransactionError<UpdateError>> {
        let mut open = self.begin();
        let (draft, mut result) = (&mut open.draft, Ok(()));
        let limits = draft.setting.limits;
        while result.is_ok()
            && let Some(object) = old.pop_if(|next| {
                let has_room = draft.changes.len() < limits.portion_changes
                    && draft.bytes + next.body_len() <= limits.portion_bytes;
                has_room || draft.changes.is_empty()
            })
        {
            let ordinal = object.ordinal();
            if let Some(slot) = draft.tables.any(ordinal).slot_of(&object) {
                result = draft.rewrite(Row { ordinal, slot });
            }
        }
        let result = result.map(|()| draft.changes.len());
        let pending = if result.is_ok() {
            open.finish(Caller::Blocking)
        } else {
            open.discard()
        };
        Ok(pending.returning(result).wait()?.value)
    }
}
