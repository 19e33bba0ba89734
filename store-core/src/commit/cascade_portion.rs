//! Deletes a cascade of any size in portions, which follow a [`DeletionPlan`].
//!
//! A portion skips the objects that have gained a referrer since the plan was made. If the target is one of them, a new plan covers the
//! rest. So writers that add objects cost only the work for those objects.

use crate::commit::integrity::{Integrity, Obstacle};
use crate::commit::portion::Deleted;
use crate::commit::write::WriteTx;
use crate::object::error::{DeleteError, RuleError};
use crate::object::key::KeyBuf;
use crate::object::reference::ReferenceError;
use crate::schema::Schema;
use crate::schema::cascade::Cascade;
use crate::schema::deletion_plan::DeletionPlan;
use crate::schema::event::Event;
use crate::schema::kind::{Checked, Kind};
use crate::schema::row::{ObjectId, Row};

/// A portion, and the number of objects in the plan that it has made, if any.
pub(crate) type CascadePortion = (Deleted, Option<usize>);

/// Why an attempt at a portion is undone.
enum Undone {
    Failed(DeleteError),
    /// A rule has refused a deletion of an earlier plan. A new plan may have an order that works.
    PlanAgain,
}

impl From<DeleteError> for Undone {
    fn from(error: DeleteError) -> Self {
        Self::Failed(error)
    }
}

impl<S: Schema> WriteTx<'_, S> {
    /// Deletes as much of an object's [cascade](crate::plumbing::References) as fits into a [portion](Self::delete_portion), and the object last.
    /// Says whether more is left.
    ///
    /// If so, commit, and call it again in the next transaction or command. [`Store::delete_cascade`](crate::Store::delete_cascade) does
    /// that, and describes what is checked, and what other writers may do meanwhile. If the object does not exist, nothing is left.
    ///
    /// # Errors
    /// Like [`WriteTx::delete_portion`], but never with `CascadeTooLarge`; see [`ReferenceError::PortionTooLarge`].
    ///
    /// # Complexity
    /// The first portion checks the whole cascade. The leader then keeps its keys in memory until the object is gone, so all portions
    /// together take linear time. A new leader checks the rest again.
    ///
    /// A portion does not notice a restore between two calls. To stop after a restore, compare [`WriteTx::epoch`].
    pub fn delete_cascade_portion<O: Kind<S>>(
        &mut self,
        key: &O::Key,
    ) -> Result<Deleted, DeleteError> {
        Ok(self.cascade_portion::<O>(key, true)?.0)
    }

    /// Unless it `may_resume` an earlier plan, the portion checks the whole cascade.
    pub(crate) fn cascade_portion<O: Kind<S>>(
        &mut self,
        key: &O::Key,
        may_resume: bool,
    ) -> Result<CascadePortion, DeleteError> {
        let Some(slot) = self.slot_of::<O>(key) else {
            return Ok(Default::default());
        };
        let Some(integrity) = self.integrity else {
            let count = self.delete_in_portion::<O>(slot, true)?.into();
            return Ok((Deleted { count, more: false }, None));
        };
        let ordinal = O::ORDINAL;
        self.delete_by_plan(integrity, Row { ordinal, slot }, may_resume)
    }

    #[inline(never)]
    fn delete_by_plan(
        &mut self,
        integrity: &Integrity,
        target: Row,
        mut may_resume: bool,
    ) -> Result<CascadePortion, DeleteError> {
        let id = self.tables.id_of(target);
        let portion = |tx: &mut Self, may_resume: bool| {
            let mut deleted = Deleted::default();
            let at = tx.tables.plans.iter().position(|plan| plan.target == id);
            let earlier = at.map(|at| tx.tables.plans.swap_remove(at));
            // The rule may read any table, so no write drops the plan for it.
            let holds = |plan: &DeletionPlan| plan.was_refused || !tx.is_refused(target);
            if let Some(plan) = earlier.filter(|plan| may_resume && holds(plan)) {
                match tx.follow(integrity, plan, &mut deleted) {
                    Err(DeleteError::Rule(_)) => return Err(Undone::PlanAgain),
                    followed => followed?,
                }
                if deleted.more || tx.tables.row_of(&id).is_none() {
                    return Ok((deleted, None));
                }
            }
            let plan = tx.plan(integrity, target).map_err(DeleteError::from)?;
            let objects = plan.objects();
            tx.follow(integrity, plan, &mut deleted)?;
            Ok((deleted, Some(objects)))
        };
        loop {
            match self.step(|tx| portion(tx, may_resume)) {
                Ok(done) => return Ok(done),
                Err(Undone::Failed(error)) => return Err(error),
                Err(Undone::PlanAgain) => may_resume = false,
            }
        }
    }

    /// Checks that the whole cascade can be deleted, and returns a plan for it.
    fn plan(&mut self, integrity: &Integrity, target: Row) -> Result<DeletionPlan, RuleError> {
        let groups = self.cascade_of(integrity, target)?.groups();
        match self.check_groups(integrity, &groups)? {
            Some(group) => Err(self.portion_too_large(group)),
            None => Ok(DeletionPlan::new(
                target,
                self.is_refused(target),
                &groups,
                |row| self.tables.id_of(row),
            )),
        }
    }

    /// Follows a plan to its end, or to the end of the portion. In the second case, keeps the plan and sets `more`.
    fn follow(
        &mut self,
        integrity: &Integrity,
        mut plan: DeletionPlan,
        deleted: &mut Deleted,
    ) -> Result<(), DeleteError> {
        while let Some(mut group) = plan.next_group(|id| self.tables.row_of(id)) {
            if !group.is_empty() && !integrity.links.has_other_referrers(&self.tables, &group) {
                if group.len() > 1 {
                    // A write may have opened this cycle since the plan was made.
                    Cascade::of(&integrity.links, &self.tables, group.to_vec()).sort(&mut group);
                }
                let first = group[0];
                let is_first = deleted.count == 0;
                match self.delete_all(integrity, &group, &self.room_in_portion(first, is_first)) {
                    Ok(()) => deleted.count += group.len(),
                    Err(Obstacle::Refused(error)) => return Err(error.into()),
                    Err(Obstacle::TooLarge) => return Err(self.portion_too_large(&group).into()),
                    Err(Obstacle::NoRoom) => {
                        self.end_portion(first, is_first)?;
                        self.tables.plans.push(plan);
                        deleted.more = true;
                        break;
                    }
                }
            }
            plan.next += 1;
        }
        Ok(())
    }

    /// Whether a rule refuses the deletion of an object now.
    fn is_refused(&self, object: Row) -> bool {
        let kind = &S::kinds()[object.ordinal];
        let object = (kind.stored)(&self.tables, object.slot);
        (kind.check_rules)(&Checked::Delete(&object), &self.tables).is_err()
    }

    fn portion_too_large(&mut self, group: &[Row]) -> RuleError {
        self.has_met_too_large = true;
        let table = self.tables.any(group[0].ordinal);
        RuleError::new(ReferenceError::PortionTooLarge {
            table: table.name(),
            key: table.key_text(group[0].slot),
            objects: group.len(),
        })
    }

    /// Drops each plan from whose cascade a creation or an update may have taken an object, or whose deletion it may now prevent.
    #[cold]
    pub(super) fn revise_plans<O: Kind<S>>(&mut self, object: &O, change: &Event<S>) {
        let links = &self.integrity.expect("only references cause plans").links;
        let id = ObjectId(O::ORDINAL, KeyBuf::of(object.key()).as_slice().into());
        let targets = links.targets::<S, O>(object);
        let mut plans = std::mem::take(&mut self.tables.plans);
        let is_refused = |object| self.check::<O>(&Checked::Delete(object)).is_err();
        retain(&mut plans, &|plan| {
            let position = plan.position(&id);
            if position.is_none() && targets.iter().all(|(id, _)| plan.position(id).is_none()) {
                return self.tables.row_of(&plan.target).is_some();
            }
            let old = change.old().and_then(O::unwrap);
            let belongs = if id == plan.target {
                old.is_some()
            } else if old.is_some_and(|old| links.targets::<S, O>(old) == targets) {
                true
            } else {
                let mut targets = targets.iter();
                targets.any(|(id, cascades)| *cascades && plan.position(id) > position)
            };
            // A rule that has refused the old object too only waits for the deletions before its own.
            belongs && (!is_refused(change.object()) || change.old().is_some_and(is_refused))
        });
        self.tables.plans = plans;
    }
}

/// `Vec::retain` is large, so this function has no type parameter.
fn retain(plans: &mut Vec<DeletionPlan>, keep: &dyn Fn(&DeletionPlan) -> bool) {
    plans.retain(keep);
}
