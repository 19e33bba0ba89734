//! Lets scans that reject many objects continue from their smallest further operand.
//!
//! Each step waits until the scans have wasted as much work as it costs. [`Shortcut::detour`] takes all steps:
//!
//! | after this many rejections | step | stage after it |
//! |---|---|---|
//! | [`PATIENCE`], and one for each range of the operands | count their entries. The smallest operand has m | `Counted` or `Impossible` |
//! | [`PATIENCE`] in one walk | intersect that walk with the smallest operand, if both are in the order of the primary key | |
//! | m | sort the smallest operand for all scans that share it | `Sort::Done` |
//! | twice as many as before | continue a sort that has paused | |
//!
//! A lone scan never sorts if it intersects, or has fewer than m entries left. A shortcut only leaves out entries whose objects the smallest
//! operand would reject. So the order and the places of a scan stay the same.

use crate::engine::{Intersection, OrderedRange, Run, TableView};
use crate::object::key::key_range::KeyRange;
use crate::object::query::condition::Condition;
use crate::view::scan_plan::ScanPlan;
use crate::view::shortlist::{Cover, Shortlist};
use crate::view::work::QueryWork;

/// A scan rejects this many objects before it looks for a shortcut, and takes none for this many entries.
const PATIENCE: usize = 16;
/// An intersection passes this many entries in the time in which a scan rejects one object.
const ENTRIES_PER_REJECTION: usize = 8;

/// All shortcuts of a pass.
#[derive(Default)]
pub(super) struct Shortcuts {
    /// For the scans that have no operands of their own. Alone, each of many short ranges would be read whole.
    shared: Shortcut,
    /// For the others, by their positions.
    own: Vec<Shortcut>,
}

#[derive(Default)]
pub(super) struct Shortcut {
    pub(super) rejected: usize,
    /// The entries that intersections have passed without a result.
    pub(super) missed: usize,
    stage: Stage,
}

/// Each `due` is the [waste](Shortcut::waste) at which the next step is taken.
enum Stage {
    Waiting {
        due: usize,
    },
    Counted(Box<Smallest>),
    /// No further operand has ranges.
    Impossible,
}

/// The further operand with the fewest index entries.
struct Smallest {
    cover: Cover,
    /// Its position among the further operands, if each object of the cover matches it.
    proven: Option<usize>,
    list: Shortlist,
    sort: Sort,
}

#[derive(Clone, Copy)]
enum Sort {
    Waiting { due: usize },
    Done,
    Never,
}

/// How far a walk has come.
pub(super) struct Progress<'a> {
    /// The number of entries that the plain scan has returned.
    pub(super) read: usize,
    /// The last entries that the walk has returned.
    pub(super) last: Option<Run<'a>>,
    /// The rejections that are left until the walk considers an intersection; `None` after it has.
    patience: Option<usize>,
}

/// A walk that asks for a detour.
pub(super) struct Asking<'w, 'a> {
    pub(super) table: &'w TableView<'a>,
    pub(super) plan: &'w ScanPlan,
    pub(super) scan: usize,
    /// The part of the scan's range that is walked.
    pub(super) range: &'w KeyRange,
    pub(super) reverse: bool,
    pub(super) progress: &'w mut Progress<'a>,
    /// No sort begins that has more entries.
    pub(super) entries_max: usize,
}

/// Where a walk continues.
pub(super) enum Detour<'a> {
    Intersection(Box<Intersection<'a>>),
    /// The slots of all objects that are left, in forward order.
    List(Vec<u32>),
}

impl Default for Stage {
    fn default() -> Self {
        Self::Waiting { due: PATIENCE }
    }
}

impl Shortcuts {
    #[inline]
    pub(super) fn of(&mut self, plan: &ScanPlan, scan: usize) -> &mut Shortcut {
        if plan.scans()[scan].own.is_empty() {
            return &mut self.shared;
        }
        if self.own.is_empty() {
            self.own.resize_with(plan.scans().len(), Shortcut::default);
        }
        &mut self.own[scan]
    }

    /// Frees what only a scan that has ended could use.
    pub(super) fn end(&mut self, scan: usize) {
        if let Some(own) = self.own.get_mut(scan) {
            *own = Shortcut::default();
        }
    }
}

impl Shortcut {
    /// Returns the wasted work, in rejected objects.
    const fn waste(&self) -> usize {
        self.rejected + self.missed / ENTRIES_PER_REJECTION
    }

    /// Whether a walk should ask for a detour.
    #[inline]
    pub(super) fn is_due(&self, walk: &Progress<'_>) -> bool {
        match &self.stage {
            Stage::Waiting { due } => self.waste() >= *due,
            Stage::Counted(it) => walk.patience == Some(0) || it.sort.is_due(self.waste()),
            Stage::Impossible => false,
        }
    }

    /// Takes the steps that are due. Also returns the position of the further operand that all objects of the detour match.
    #[cold]
    pub(super) fn detour<'a>(
        &mut self,
        walk: &mut Asking<'_, 'a>,
        work: &mut QueryWork,
    ) -> Option<(Detour<'a>, Option<usize>)> {
        let waste = self.waste();
        if let Stage::Waiting { .. } = self.stage {
            self.stage = Stage::count(walk, waste);
        }
        let Stage::Counted(smallest) = &mut self.stage else {
            return None;
        };
        let detour = smallest.intersect(walk);
        let detour = detour.or_else(|| smallest.sort(walk, waste, work))?;
        Some((detour, smallest.proven))
    }
}

impl Stage {
    /// Finds the smallest operand. Counting a range takes about as long as rejecting an object.
    fn count(walk: &Asking<'_, '_>, waste: usize) -> Self {
        let operands = || walk.plan.operands(walk.scan);
        let due = operands().map(ranges_in).sum();
        if waste < due {
            return Self::Waiting { due };
        }
        let covers = operands().enumerate().filter_map(|(at, operand)| {
            Some((cover(walk.table, operand)?, operand.keys().and(Some(at))))
        });
        let Some((cover, proven)) = covers.min_by_key(|(cover, _)| cover.entries) else {
            return Self::Impossible;
        };
        Self::Counted(Box::new(Smallest {
            sort: Sort::Waiting { due: cover.entries },
            list: Shortlist::default(),
            cover,
            proven,
        }))
    }
}

impl Sort {
    /// A complete sort stays due, so that each further scan follows it at once.
    const fn is_due(self, waste: usize) -> bool {
        match self {
            Self::Waiting { due } => waste >= due,
            Self::Done => true,
            Self::Never => false,
        }
    }
}

impl Smallest {
    /// Begins to intersect this operand with the rest of a walk, if that is possible and saves work.
    fn intersect<'a>(&mut self, walk: &mut Asking<'_, 'a>) -> Option<Detour<'a>> {
        walk.progress.patience.take_if(|left| *left == 0)?;
        let ((index, range), scan) = (self.cover.single()?, &walk.plan.scans()[walk.scan]);
        let mut own = by_primary_key(walk.table, scan.index, &scan.range)?;
        let other = by_primary_key(walk.table, *index, range)?;
        let left_min = PATIENCE.max(self.cover.entries / ENTRIES_PER_REJECTION);
        let rest = (walk.left() > left_min).then(|| walk.rest())?;
        own.range = &rest;
        if walk.plan.is_alone(walk.scan) {
            self.sort = Sort::Never;
        }
        let intersection = Intersection::new(walk.table, [own, other], walk.reverse);
        Some(Detour::Intersection(Box::new(intersection)))
    }

    /// Sorts this operand as far as the waste pays for it. Returns the rest of the walk once it is sorted.
    fn sort<'a>(
        &mut self,
        walk: &Asking<'_, 'a>,
        waste: usize,
        work: &mut QueryWork,
    ) -> Option<Detour<'a>> {
        if !self.sort.is_due(waste) {
            return None;
        }
        if !self.list.has_begun() && self.cover.entries > walk.entries_worth_sorting() {
            self.sort = Sort::Never;
            return None;
        }
        let (table, scan) = (walk.table, (walk.plan, walk.scan));
        if !self.list.advance(table, scan, &self.cover, waste, work) {
            self.sort = Sort::Waiting { due: 2 * waste };
            return None;
        }
        self.sort = Sort::Done;
        Some(Detour::List(self.list.slots(walk.scan, &walk.rest())))
    }
}

impl Progress<'_> {
    pub(super) const NEW: Self = Self {
        read: 0,
        last: None,
        patience: Some(PATIENCE),
    };

    pub(super) fn count_rejection(&mut self) {
        self.patience = self.patience.map(|left| left.saturating_sub(1));
    }

    /// Returns the part of the walked range that follows the last entries.
    pub(super) fn rest(
        &self,
        table: &TableView<'_>,
        index: Option<usize>,
        range: &KeyRange,
        reverse: bool,
    ) -> KeyRange {
        let Some(last) = self.last.map(|mut run| run.take(1, !reverse)) else {
            return range.clone();
        };
        range.after(&table.entry_key(index, &last, last.from), reverse)
    }
}

impl Asking<'_, '_> {
    fn index(&self) -> Option<usize> {
        self.plan.scans()[self.scan].index
    }

    /// Returns the number of entries that the plain scan has yet to read.
    fn left(&self) -> usize {
        self.table.count_range(self.index(), self.range.bounds()) - self.progress.read
    }

    fn rest(&self) -> KeyRange {
        (self.progress).rest(self.table, self.index(), self.range, self.reverse)
    }

    fn entries_worth_sorting(&self) -> usize {
        if self.plan.is_alone(self.scan) {
            self.entries_max.min(self.left().saturating_sub(PATIENCE))
        } else {
            self.entries_max
        }
    }
}

/// Returns `None` if no ranges have all objects of the operand.
fn cover(table: &TableView<'_>, operand: &Condition) -> Option<Cover> {
    match operand {
        Condition::Keys(index, set) => Some(Cover::of(table, *index, set)),
        Condition::And(all) => {
            let covers = all.iter().filter_map(|it| cover(table, it));
            covers.min_by_key(|it| it.entries)
        }
        Condition::Or(any, _) => {
            let mut sum = Cover::default();
            for operand in any {
                sum.add(cover(table, operand)?);
            }
            Some(sum)
        }
        Condition::Not(_) | Condition::Filter(_) => None,
    }
}

/// Returns the number of ranges that [`cover`] counts.
fn ranges_in(operand: &Condition) -> usize {
    match operand {
        Condition::Keys(_, set) => set.len(),
        Condition::And(all) | Condition::Or(all, _) => all.iter().map(ranges_in).sum(),
        Condition::Not(_) | Condition::Filter(_) => 0,
    }
}

/// Describes a range for an intersection, if all its keys consist of one value and a primary key.
fn by_primary_key<'k>(
    table: &TableView<'_>,
    index: Option<usize>,
    range: &'k KeyRange,
) -> Option<OrderedRange<'k>> {
    let value = match index {
        None => &[],
        Some(_) if range.exact && !table.is_unique(index) => range.start.as_slice(),
        Some(_) => return None,
    };
    Some(OrderedRange {
        index,
        value,
        range,
    })
}
