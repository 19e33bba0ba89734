//! Deletes a cascade of any size in portions, which follow a [`DeletionPlan`].
//!
//! A portion skips the objects that have gained a referrer since the plan was made. If the target is one of them, a new plan covers the
//! rest. So writers that add objects cost only the work for those objects.

use crate::commit::cascade::Obstacle;
use crate::commit::draft::Draft;
use crate::commit::portion::Deleted;
use crate::commit::write::WriteTx;
use crate::object::error::{DeleteError, RuleError};
use crate::object::reference::ReferenceError;
use crate::schema::Schema;
use crate::schema::cascade::Cascade;
use crate::schema::deletion_plan::DeletionPlan;
use crate::schema::event::Event;
use crate::schema::kind::{Checked, Kind};
use crate::schema::links::Links;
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
        let target = self.row_of::<O>(key);
        Ok(self.draft.cascade_portion(target, true)?.0)
    }
}

impl Draft {
    /// Unless it `may_resume` an earlier plan, the portion checks the whole cascade. `None` stands for a target that is gone.
    pub(crate) fn cascade_portion(
        &mut self,
        target: Option<Row>,
        mut may_resume: bool,
    ) -> Result<CascadePortion, DeleteError> {
        let Some(target) = target else {
            return Ok(Default::default());
        };
        let Some(links) = self.setting.links else {
            let count = self.delete_in_portion(target, true)?.into();
            return Ok((Deleted { count, more: false }, None));
        };
        let id = self.tables.id_of(target);
        let portion = |tx: &mut Self, may_resume: bool| {
            let mut deleted = Deleted::default();
            let at = tx.tables.plans.iter().position(|plan| plan.target == id);
            let earlier = at.map(|at| tx.tables.plans.swap_remove(at));
            // The rule may read any table, so no write drops the plan for it.
            let holds = |plan: &DeletionPlan| plan.was_refused || !tx.is_refused(target);
            if let Some(plan) = earlier.filter(|plan| may_resume && holds(plan)) {
                match tx.follow(links, plan, &mut deleted) {
                    Err(DeleteError::Rule(_)) => return Err(Undone::PlanAgain),
                    followed => followed?,
                }
                if deleted.more || tx.tables.row_of(&id).is_none() {
                    return Ok((deleted, None));
                }
            }
            let plan = tx.plan(links, target).map_err(DeleteError::from)?;
            let objects = plan.objects();
            tx.follow(links, plan, &mut deleted)?;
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
    fn plan(&mut self, links: &Links, target: Row) -> Result<DeletionPlan, RuleError> {
        let groups = self.cascade_of(links, target)?.groups();
        match self.check_groups(&groups)? {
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
        links: &Links,
        mut plan: DeletionPlan,
        deleted: &mut Deleted,
    ) -> Result<(), DeleteError> {
        while let Some(mut group) = plan.next_group(|id| self.tables.row_of(id)) {
            if !group.is_empty() && !links.has_other_referrers(&self.tables, &group) {
                if group.len() > 1 {
                    // A write may have opened this cycle since the plan was made.
                    Cascade::of(links, &self.tables, group.to_vec()).sort(&mut group);
                }
                let first = group[0];
                let is_first = deleted.count == 0;
                match self.delete_all(&group, &self.room_in_portion(first, is_first)) {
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
        let object = self.tables.object(object);
        self.check(&Checked::Delete(&object)).is_err()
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
    pub(super) fn revise_plans(&mut self, change: &Event) {
        let links = self.setting.links.expect("only references cause plans");
        let object = change.object();
        let id = ObjectId(object.ordinal(), object.key().into());
        let targets = links.targets(object);
        let mut plans = std::mem::take(&mut self.tables.plans);
        let is_refused = |object| self.check(&Checked::Delete(object)).is_err();
        plans.retain(|plan| {
            let position = plan.position(&id);
            if position.is_none() && targets.iter().all(|(id, _)| plan.position(id).is_none()) {
                return self.tables.row_of(&plan.target).is_some();
            }
            let old = change.old();
            let belongs = if id == plan.target {
                old.is_some()
            } else if old.is_some_and(|old| links.targets(old) == targets) {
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
