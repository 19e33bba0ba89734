//! Proposals that another replica made, or this one before a restart: their changes have yet to be applied.

use std::sync::Arc;

use proposer::{LogPosition, Payload as _, Proposal};

use crate::schema::changes::Changes;
use crate::schema::{Schema, kind_of};
use crate::view::snapshot::Root;

/// The result of applying another replica's proposal to a committed state.
pub(crate) struct AppliedProposal<S: Schema> {
    pub(crate) base: Arc<Root<S>>,
    pub(crate) root: Arc<Root<S>>,
    pub(crate) changes: Changes<S>,
}

impl<S: Schema> AppliedProposal<S> {
    /// Applies the changes of a proposal. Call it without locks: changing a table may drop old objects, which runs user code.
    ///
    /// # Errors
    /// If a table rejects a change. During a recovery, a conflict removes the table's unique indexes instead.
    pub(crate) fn of(
        base: Arc<Root<S>>,
        proposal: &Proposal<Changes<S>>,
        recovering: bool,
    ) -> Result<Self, String> {
        let mut tables = base.tables.clone();
        let mut changes = Vec::with_capacity(proposal.payload.len());
        for (place, change) in proposal.payload.iter().enumerate() {
            let kind = kind_of::<S>(change.object());
            let applied = (kind.apply)(&mut tables, change).or_else(|error| {
                if recovering && (kind.drop_unique_indexes)(&mut tables) {
                    (kind.apply)(&mut tables, change)
                } else {
                    Err(error)
                }
            });
            changes.push(applied?);
            tables.track_original(change, proposal.payload.original(place));
        }
        let root = Arc::new(Root {
            position: LogPosition::of(proposal),
            tables,
        });
        Ok(Self {
            base,
            root,
            changes: Changes::with_len(changes, proposal.payload.encoded_len()),
        })
    }
}
