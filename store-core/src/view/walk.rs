//! Walks through the entries of one range scan. Iterators, counts, pages and deletions all read an index this way.
//!
//! A reader takes a piece, and asks the walk about each of its objects. So the walk knows how many were rejected, and can take a
//! [shortcut](super::shortcut).

use std::sync::Arc;
use std::vec;

use crate::engine::{Intersection, Meeting, Run, Scan, Table};
use crate::object::Object;
use crate::object::query::KeyRange;
use crate::view::range_scan::{FirstKeys, RangeScan};
use crate::view::repeats::Repeats;
use crate::view::scan_plan::ScanPlan;
use crate::view::shortcut::{PATIENCE, Shortcut};
use crate::view::work::QueryWork;

/// One reading of a plan in one version of a table: the state that its walks share.
pub(crate) struct Pass {
    pub(super) reverse: bool,
    pub(super) work: QueryWork,
    /// No sort begins that would raise the entries of `work` above this.
    pub(crate) entries_max: usize,
    repeats: Repeats,
    /// The shortcut of the scans that have no operands of their own.
    shortcut: Shortcut,
}

impl Pass {
    pub(super) fn new(reverse: bool, repeats: Repeats) -> Self {
        Self {
            reverse,
            work: QueryWork::default(),
            entries_max: usize::MAX,
            repeats,
            shortcut: Shortcut::NEW,
        }
    }
}

/// A scan in progress. Each call must pass the same table, plan and pass.
pub(super) struct Walk<'a> {
    mark: Mark,
    source: Source<'a>,
    /// The last entries that the source has returned.
    last: Option<Run<'a>>,
    /// The number of entries that the plain scan has returned.
    read: usize,
    /// The rejections that are left until the walk considers an intersection; `None` after it has.
    patience: Option<usize>,
}

/// The part of a walk that borrows no pages, and from which it can continue.
pub(super) struct Mark {
    /// The position of the scan in the plan.
    scan: usize,
    /// The part of the scan's range that is walked, unless that is all of it.
    part: Option<Box<KeyRange>>,
    first_keys: FirstKeys,
    /// The shortcut, if the scan has operands of its own.
    shortcut: Shortcut,
    /// All objects that are left, after a sort or a lookup. They replace the source.
    listed: Option<vec::IntoIter<u32>>,
    /// The further operand that all objects of the list or the intersection match.
    proven: Option<usize>,
}

#[expect(clippy::large_enum_variant, reason = "most walks are plain scans")]
enum Source<'a> {
    NotStarted,
    /// With what is left of the current leaf.
    Scan(Scan<'a>, Option<Run<'a>>),
    Intersection(Box<Intersection<'a>>),
}

/// What a walk has found in one step.
#[derive(Clone, Copy)]
pub(super) enum Piece<'a> {
    /// Entries whose objects may match.
    Run(Run<'a>),
    /// An object that may match, at the entry at which the scan returns it.
    Slot(u32),
    /// One entry whose object does not match. The walk may leave out those that follow.
    Miss(Run<'a>),
}

impl Mark {
    fn shortcut<'s, O>(
        &'s mut self,
        scan: &RangeScan<O>,
        shared: &'s mut Shortcut,
    ) -> &'s mut Shortcut {
        if scan.own.is_empty() {
            shared
        } else {
            &mut self.shortcut
        }
    }
}

impl<'a> Walk<'a> {
    /// Begins a scan, or a `part` of its range.
    #[inline]
    pub(super) fn new(scan: usize, part: Option<KeyRange>) -> Self {
        Self::resume(Mark {
            scan,
            part: part.map(Box::new),
            first_keys: FirstKeys::default(),
            shortcut: Shortcut::NEW,
            listed: None,
            proven: None,
        })
    }

    #[inline]
    pub(super) const fn resume(mark: Mark) -> Self {
        Self {
            mark,
            source: Source::NotStarted,
            last: None,
            read: 0,
            patience: Some(PATIENCE),
        }
    }

    /// Releases the pages. An intersection continues as a plain scan, and so begins again after a few rejections.
    pub(super) fn pause<O: Object>(
        self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        pass: &Pass,
    ) -> Mark {
        let (scan, mut mark) = (&plan.scans()[self.mark.scan], self.mark);
        if mark.listed.is_none() {
            let range = mark.part.as_deref().unwrap_or(&scan.range);
            let rest = table.rest(scan.index, range, self.last, pass.reverse);
            (mark.part, mark.proven) = (Some(Box::new(rest)), None);
        }
        mark
    }

    pub(super) const fn scan(&self) -> usize {
        self.mark.scan
    }

    /// Returns the next piece, with at most `want` entries.
    #[inline]
    pub(super) fn next<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        pass: &mut Pass,
        want: usize,
    ) -> Option<Piece<'a>> {
        let scan = &plan.scans()[self.mark.scan];
        if self.mark.listed.is_none() {
            let shortcut = self.mark.shortcut(scan, &mut pass.shortcut);
            if shortcut.is_due() || shortcut.smallest.is_some() && self.patience == Some(0) {
                self.take_shortcut(table, plan, pass);
            }
        }
        let piece = match &mut self.mark.listed {
            Some(slots) if pass.reverse => Piece::Slot(slots.next_back()?),
            Some(slots) => Piece::Slot(slots.next()?),
            None => self.read_source(table, scan, pass, want)?,
        };
        let objects = match piece {
            Piece::Run(run) => run.to - run.from,
            Piece::Slot(_) => 1,
            Piece::Miss(_) => 0,
        };
        pass.work.entries += objects.max(1);
        pass.work.objects += objects;
        if let Piece::Run(run) | Piece::Miss(run) = piece {
            self.last = Some(run);
        }
        Some(piece)
    }

    #[inline]
    fn read_source<O: Object>(
        &mut self,
        table: &'a Table<O>,
        scan: &RangeScan<O>,
        pass: &mut Pass,
        want: usize,
    ) -> Option<Piece<'a>> {
        loop {
            let range = self.mark.part.as_deref().unwrap_or(&scan.range);
            let is_unique = |index: usize| table.def().indexes()[index].unique;
            match &mut self.source {
                // A unique key has at most one object, so a lookup is enough.
                Source::NotStarted
                    if range.exact && scan.index.is_none_or(is_unique) && !range.is_empty() =>
                {
                    let key = range.start.as_slice();
                    self.mark.listed = Some(vec::IntoIter::default());
                    return Some(Piece::Slot(match scan.index {
                        Some(index) => table.holder(index, key)?,
                        None => table.slot(key)?,
                    }));
                }
                Source::NotStarted => {
                    self.source = Source::Scan(table.scan(scan.index, pass.reverse), None);
                }
                Source::Scan(leaves, run) => {
                    if run.is_none_or(|run| run.is_empty()) {
                        *run = table.next_run(scan.index, leaves, range.bounds());
                    }
                    let piece = run.as_mut()?.take(want, pass.reverse);
                    self.read += piece.to - piece.from;
                    return Some(Piece::Run(piece));
                }
                Source::Intersection(intersection) => {
                    let meeting = table.intersect(intersection, want)?;
                    let shortcut = self.mark.shortcut(scan, &mut pass.shortcut);
                    shortcut.missed += usize::from(!matches!(meeting, Meeting::Both(_)));
                    match meeting {
                        Meeting::Both(run) => return Some(Piece::Run(run)),
                        Meeting::OnlyFirst(entry) => return Some(Piece::Miss(entry)),
                        Meeting::OnlyOther => pass.work.entries += 1,
                    }
                }
            }
        }
    }

    /// Takes the steps of the shortcut that are due: it counts, and then intersects or sorts. Nothing else changes the source.
    #[cold]
    fn take_shortcut<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        pass: &mut Pass,
    ) {
        let (at, reverse) = (self.mark.scan, pass.reverse);
        let scan = &plan.scans()[at];
        let range = self.mark.part.as_deref().unwrap_or(&scan.range).clone();
        let left = || table.count_range(scan.index, range.bounds()) - self.read;
        let rest = || table.rest(scan.index, &range, self.last, reverse);
        let shortcut = self.mark.shortcut(scan, &mut pass.shortcut);
        if shortcut.smallest.is_none() {
            shortcut.count(table, plan, at);
        }
        let Some(smallest) = &shortcut.smallest else {
            return;
        };
        let proven = smallest.proven;
        if self.patience.take_if(|left| *left == 0).is_some()
            && let Some(intersection) = smallest.intersection(table, scan, &left, &rest, reverse)
        {
            // Only the intersections of many scans can together cost more than one sort.
            if plan.is_alone(at) {
                shortcut.never_sort();
            }
            (self.source, self.mark.proven) = (Source::Intersection(intersection), proven);
        } else if shortcut.is_due() {
            let mut entries_max = pass.entries_max.saturating_sub(pass.work.entries);
            if plan.is_alone(at) {
                entries_max = entries_max.min(left().saturating_sub(PATIENCE));
            }
            if let Some(sorted) = shortcut.sort(table, plan, at, entries_max, &mut pass.work) {
                let slots = sorted.list.slots(at, &rest());
                (self.mark.listed, self.mark.proven) = (Some(slots.into_iter()), proven);
            }
        }
    }

    /// Whether the query returns every object of the walk's pieces, so that a reader need not ask.
    pub(super) fn accepts_all<O: Object>(&self, table: &Table<O>, plan: &ScanPlan<O>) -> bool {
        plan.accepts_all(table, self.mark.scan, self.mark.proven.iter().len())
    }

    /// Returns the object of the last piece, if the query returns it there. The piece has at most one.
    pub(super) fn object<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        pass: &mut Pass,
        piece: Piece<'_>,
    ) -> Option<&'a Arc<O>> {
        let (slot, entry) = match &piece {
            Piece::Run(run) => (run.slots()[run.from], Some((run, run.from))),
            Piece::Slot(slot) => (*slot, None),
            Piece::Miss(_) => return None,
        };
        self.accepts(table, plan, pass, slot, entry)
            .then(|| table.row(slot))
    }

    /// Whether the query returns an object of the last piece there. `entry` is its position, if the piece is a run.
    pub(super) fn accepts<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        pass: &mut Pass,
        slot: u32,
        entry: Option<(&Run<'_>, usize)>,
    ) -> bool {
        let (scan, mark) = (&plan.scans()[self.mark.scan], &mut self.mark);
        let is_match = entry
            .is_none_or(|(run, at)| scan.is_first(table, run, at, &mut mark.first_keys))
            && plan.matches(table, mark.scan, slot, mark.proven);
        if !is_match {
            mark.shortcut(scan, &mut pass.shortcut).rejected += 1;
            self.patience = self.patience.map(|left| left.saturating_sub(1));
        }
        is_match && (!plan.has_repeats || pass.repeats.is_first(table, plan, mark.scan, slot))
    }
}

impl<O: Object> Table<O> {
    /// Returns the part of a range that follows the `last` entries in the direction of reading.
    fn rest(
        &self,
        index: Option<usize>,
        range: &KeyRange,
        last: Option<Run<'_>>,
        reverse: bool,
    ) -> KeyRange {
        let Some(last) = last.map(|mut run| run.take(1, !reverse)) else {
            return range.clone();
        };
        range.after(&self.entry_key(index, &last, last.from), reverse)
    }
}
