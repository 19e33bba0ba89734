//! Walks through the entries of one range scan. Iterators, counts, pages and deletions all read an index this way.
//!
//! A reader takes a piece, and asks the walk about each of its objects. So the walk knows how many were rejected, and can take a
//! [shortcut](super::shortcut).

use std::any::Any;
use std::vec;

use crate::engine::{Intersection, Meeting, Run, Scan, TableView};
use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::Candidate;
use crate::view::range_scan::FirstKeys;
use crate::view::repeats::Repeats;
use crate::view::scan_plan::ScanPlan;
use crate::view::shortcut::{Asking, Detour, Progress, Shortcuts};
use crate::view::work::QueryWork;

/// One reading of a plan in one version of a table: the state that its walks share.
pub(crate) struct Pass {
    pub(super) reverse: bool,
    pub(super) work: QueryWork,
    /// No sort begins that would raise the entries of `work` above this.
    pub(crate) entries_max: usize,
    repeats: Repeats,
    shortcuts: Shortcuts,
}

impl Pass {
    #[inline]
    pub(super) fn new(reverse: bool, repeats: Repeats) -> Self {
        Self {
            reverse,
            work: QueryWork::default(),
            entries_max: usize::MAX,
            repeats,
            shortcuts: Shortcuts::default(),
        }
    }
}

/// A scan in progress. Each call must pass the same table, plan and pass.
pub(super) struct Walk<'a> {
    mark: Mark,
    source: Source<'a>,
    progress: Progress<'a>,
}

/// The part of a walk that borrows no pages, and from which it can continue.
pub(super) struct Mark {
    /// The position of the scan in the plan.
    scan: usize,
    /// The part of the scan's range that is walked, unless that is all of it.
    part: Option<Box<KeyRange>>,
    first_keys: FirstKeys,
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
    fn range<'r>(&'r self, plan: &'r ScanPlan) -> &'r KeyRange {
        let whole = &plan.scans()[self.scan].range;
        self.part.as_deref().unwrap_or(whole)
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
            listed: None,
            proven: None,
        })
    }

    #[inline]
    pub(super) const fn resume(mark: Mark) -> Self {
        Self {
            mark,
            source: Source::NotStarted,
            progress: Progress::NEW,
        }
    }

    /// Releases the pages. An intersection continues as a plain scan, and so begins again after a few rejections.
    pub(super) fn pause(self, table: &TableView<'_>, plan: &ScanPlan, pass: &Pass) -> Mark {
        let (index, mut mark) = (plan.scans()[self.mark.scan].index, self.mark);
        if mark.listed.is_none() {
            let rest = (self.progress).rest(table, index, mark.range(plan), pass.reverse);
            (mark.part, mark.proven) = (Some(Box::new(rest)), None);
        }
        mark
    }

    pub(super) const fn scan(&self) -> usize {
        self.mark.scan
    }

    /// Returns the next piece, with at most `want` entries.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn next(
        &mut self,
        table: &TableView<'a>,
        plan: &ScanPlan,
        pass: &mut Pass,
        want: usize,
    ) -> Option<Piece<'a>> {
        let scan = self.mark.scan;
        if self.mark.listed.is_none() && pass.shortcuts.of(plan, scan).is_due(&self.progress) {
            self.take_shortcut(table, plan, pass);
        }
        let piece = match &mut self.mark.listed {
            Some(slots) if pass.reverse => slots.next_back().map(Piece::Slot),
            Some(slots) => slots.next().map(Piece::Slot),
            None => self.read_source(table, plan, pass, want),
        };
        let Some(piece) = piece else {
            pass.shortcuts.end(scan);
            return None;
        };
        let objects = match piece {
            Piece::Run(run) => run.to - run.from,
            Piece::Slot(_) => 1,
            Piece::Miss(_) => 0,
        };
        pass.work.entries += objects.max(1);
        pass.work.objects += objects;
        if let Piece::Run(run) | Piece::Miss(run) = piece {
            self.progress.last = Some(run);
        }
        Some(piece)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn read_source(
        &mut self,
        table: &TableView<'a>,
        plan: &ScanPlan,
        pass: &mut Pass,
        want: usize,
    ) -> Option<Piece<'a>> {
        let (index, range) = (plan.scans()[self.mark.scan].index, self.mark.range(plan));
        loop {
            match &mut self.source {
                // A unique key has at most one object, so a lookup is enough.
                Source::NotStarted
                    if range.exact && table.is_unique(index) && !range.is_empty() =>
                {
                    let slot = table.slot(index, range.start.as_slice());
                    self.mark.listed = Some(vec::IntoIter::default());
                    return slot.map(Piece::Slot);
                }
                Source::NotStarted => {
                    self.source = Source::Scan(table.scan(index, pass.reverse), None);
                }
                Source::Scan(leaves, run) => {
                    if run.is_none_or(|run| run.is_empty()) {
                        *run = table.next_run(index, leaves, range.bounds());
                    }
                    let piece = run.as_mut()?.take(want, pass.reverse);
                    self.progress.read += piece.to - piece.from;
                    return Some(Piece::Run(piece));
                }
                Source::Intersection(intersection) => {
                    let meeting = intersection.next(table, want)?;
                    let shortcut = pass.shortcuts.of(plan, self.mark.scan);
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

    /// Nothing else changes the source of a walk.
    #[cold]
    fn take_shortcut(&mut self, table: &TableView<'a>, plan: &ScanPlan, pass: &mut Pass) {
        let mut walk = Asking {
            table,
            plan,
            scan: self.mark.scan,
            range: self.mark.range(plan),
            reverse: pass.reverse,
            progress: &mut self.progress,
            entries_max: pass.entries_max.saturating_sub(pass.work.entries),
        };
        let shortcut = pass.shortcuts.of(plan, walk.scan);
        if let Some((detour, proven)) = shortcut.detour(&mut walk, &mut pass.work) {
            self.mark.proven = proven;
            match detour {
                Detour::Intersection(it) => self.source = Source::Intersection(it),
                Detour::List(slots) => self.mark.listed = Some(slots.into_iter()),
            }
        }
    }

    /// Whether the query returns every object of the walk's pieces, so that a reader need not ask.
    #[inline]
    pub(super) fn accepts_all(&self, table: &TableView<'_>, plan: &ScanPlan) -> bool {
        plan.accepts_all(table, self.mark.scan, self.mark.proven.iter().len())
    }

    /// Returns the slot of the last piece, if the query returns its object there. The piece has at most one.
    pub(super) fn accepted(
        &mut self,
        table: &TableView<'_>,
        plan: &ScanPlan,
        pass: &mut Pass,
        piece: Piece<'_>,
    ) -> Option<u32> {
        let (slot, entry) = match &piece {
            Piece::Run(run) => (run.slots()[run.from], Some((run, run.from))),
            Piece::Slot(slot) => (*slot, None),
            Piece::Miss(_) => return None,
        };
        let is_accepted = self.accepts_all(table, plan)
            || self.accepts(table, plan, pass, (slot, table.object(slot)), entry);
        is_accepted.then_some(slot)
    }

    /// Whether the query returns an object of the last piece there. `entry` is its position, if the piece is a run.
    pub(super) fn accepts(
        &mut self,
        table: &TableView<'_>,
        plan: &ScanPlan,
        pass: &mut Pass,
        (slot, object): (u32, &dyn Any),
        entry: Option<(&Run<'_>, usize)>,
    ) -> bool {
        let (mark, candidate) = (&mut self.mark, &mut Candidate::new(table.catalog, object));
        let scan = &plan.scans()[mark.scan];
        let is_match = entry.is_none_or(|entry| {
            table.has_objects_once(scan.index, &scan.range)
                || scan.is_first(table, entry, candidate, &mut mark.first_keys)
        }) && plan.matches(mark.scan, candidate, mark.proven);
        if !is_match {
            pass.shortcuts.of(plan, mark.scan).rejected += 1;
            self.progress.count_rejection();
        }
        let is_accepted = is_match
            && (!plan.has_repeats || pass.repeats.is_first(plan, mark.scan, slot, candidate));
        pass.work.checks += candidate.checks;
        is_accepted
    }
}
