//! Proposals that another replica made, or this one before a restart: their changes have yet to be applied.
//!
//! Consecutive proposals are applied to one copy of the tables, so a page that they all change is copied only once. Readers never see the
//! states in between, but the history and the watchers get each transaction.

use std::sync::Arc;

use proposer::{LogPosition, Proposal};

use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::tables::Tables;
use crate::schema::{Schema, kind_of};
use crate::view::snapshot::Root;

/// A run ends when it has this many changes, so that readers and watchers do not wait long for its first transaction.
pub(super) const CHANGES_MAX: usize = 256;

/// The result of applying consecutive proposals of one epoch to a committed state.
pub(crate) struct AppliedRun<S: Schema> {
    pub(crate) base: Arc<Root<S>>,
    pub(crate) position: LogPosition,
    pub(crate) tables: Tables<S>,
    /// Their changes have the old objects.
    pub(crate) transactions: Vec<Proposal<Changes<S>>>,
    changes: usize,
}

impl<S: Schema> AppliedRun<S> {
    pub(crate) fn on(base: Arc<Root<S>>) -> Self {
        Self {
            position: base.position,
            tables: base.tables.clone(),
            transactions: Vec::new(),
            changes: 0,
            base,
        }
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.changes >= CHANGES_MAX
    }

    /// Whether a proposal may be added.
    pub(crate) fn is_continued_by(&self, proposal: &Proposal<Changes<S>>) -> bool {
        self.position.is_continued_by(proposal.id)
            && (self.transactions.is_empty() || self.position.epoch == proposal.epoch)
    }

    /// Applies the changes of a proposal. Call it without locks: changing a table may drop old objects, which runs user code.
    ///
    /// # Errors
    /// If a table rejects a change. The tables may then contain a part of the proposal, so the run must not be committed. During a
    /// recovery, a conflict relaxes the table's unique indexes instead.
    pub(crate) fn add(
        &mut self,
        mut proposal: Proposal<Changes<S>>,
        recovering: bool,
    ) -> Result<(), String> {
        let tables = &mut self.tables;
        tables.plans.clear();
        for change in proposal.payload.events_mut() {
            let kind = kind_of::<S>(change.object());
            (kind.apply)(tables, change).or_else(|error| {
                // A deletion cannot conflict.
                if recovering && !matches!(change, Event::Deleted(_)) && (kind.relax_unique)(tables)
                {
                    (kind.apply)(tables, change)
                } else {
                    Err(error)
                }
            })?;
        }
        for (place, change) in proposal.payload.iter().enumerate() {
            tables.track_original(change, proposal.payload.original(place));
        }
        if proposal.is_restore_over(self.position.epoch) {
            // Otherwise the history would keep the whole replaced state.
            proposal.payload.count_deleted();
        }
        self.position = LogPosition::of(&proposal);
        self.changes += proposal.payload.len().max(1);
        self.transactions.push(proposal);
        Ok(())
    }

    /// Gives up the result, and returns the proposals.
    pub(crate) fn into_proposals(self) -> impl Iterator<Item = Proposal<Changes<S>>> {
        self.transactions.into_iter()
    }
}
