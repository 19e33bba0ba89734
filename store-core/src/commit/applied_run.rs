//! Proposals that another replica made, or this one before a restart: their changes have yet to be applied.
//!
//! Consecutive proposals are applied to one copy of the tables, so a page that they all change is copied only once. Readers never see the
//! states in between, but the history and the watchers get each transaction.

use std::sync::Arc;

use proposer::{LogPosition, Proposal};

use crate::object::caught::indexing;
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

    /// Applies the changes of a proposal. Changing a table may drop old objects, which runs user code. So call it without locks, unless
    /// the store is still opening: no user code can reach it then.
    ///
    /// # Errors
    /// If a table rejects a change, or its code panics. The tables then have the same objects as before. During a recovery, a conflict
    /// relaxes the table's unique indexes instead.
    pub(crate) fn add(
        &mut self,
        mut proposal: Proposal<Changes<S>>,
        recovering: bool,
    ) -> Result<(), String> {
        let tables = &mut self.tables;
        tables.plans.clear();
        let changes = proposal.payload.events_mut();
        for at in 0..changes.len() {
            let table = kind_of::<S>(changes[at].object()).table();
            let apply = &mut || apply(tables, &mut changes[at], recovering);
            if let Err(what) = indexing(table, proposal.id.version, apply) {
                for change in changes[..at].iter().rev() {
                    undo(tables, change);
                }
                return Err(what);
            }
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

fn apply<S: Schema>(
    tables: &mut Tables<S>,
    change: &mut Event<S>,
    recovering: bool,
) -> Result<(), String> {
    let kind = kind_of::<S>(change.object());
    let result = (kind.apply)(tables, change);
    // A deletion cannot conflict.
    let may_conflict = recovering && !matches!(change, Event::Deleted(_));
    if result.is_err() && may_conflict && (kind.relax_unique)(tables) {
        return (kind.apply)(tables, change);
    }
    result
}

/// Takes back the change that was applied last.
fn undo<S: Schema>(tables: &mut Tables<S>, change: &Event<S>) {
    let mut inverse = match change.clone() {
        Event::Created(object) => Event::Deleted(object),
        Event::Deleted(object) => Event::Created(object),
        Event::Updated { old, .. } => Event::Updated {
            old: None,
            new: old.expect("an old object because the change was applied"),
        },
    };
    apply(tables, &mut inverse, false).expect("a table accepts what it has just had");
}
