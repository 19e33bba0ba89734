//! Walks through the entries of one range scan. Iterators, counts, pages and deletions all read an index this way.
//!
//! A reader takes a piece, and asks the walk about each of its objects. So the walk knows how many were rejected, and can take a
//! [shortcut](super::shortcut).

use std::sync::Arc;
use std::vec;

use crate::engine::{Intersection, Meeting, Run, Scan, Table};
use crate::object::Object;
use crate::object::query::KeyRange;
use crate::view::range_scan::{FirstKeys, RangeScan, matches};
use crate::view::scan_plan::ScanPlan;
use crate::view::shortcut::{Advice, ENTRIES_PER_REJECTION, PATIENCE, SharedSort, Smallest};
use crate::view::shortlist::{Shortlist, Sort};

/// A scan in progress, in one version of a table. Each call must pass the same table, plan and [`SharedSort`].
pub(crate) struct Walk<'a> {
    /// The position of the scan in the plan.
    scan: usize,
    reverse: bool,
    /// The part of the scan's range that is walked, unless that is all of it.
    part: Option<Box<KeyRange>>,
    state: State<'a>,
    first_keys: FirstKeys,
    /// The number of entries that the plain scan has returned.
    read: usize,
    /// The last entries that the walk has returned.
    last: Option<Run<'a>>,
    rejected: usize,
    /// The rejections that the [`SharedSort`] knows.
    reported: usize,
    /// The number of rejections at which to look for a shortcut.
    patience: usize,
    /// The further operand that all objects of the shortcut match.
    proven: Option<usize>,
    /// `None` until a sort has been announced.
    sort: Option<Box<Sort>>,
}

#[expect(clippy::large_enum_variant, reason = "most walks are plain scans")]
enum State<'a> {
    NotStarted,
    /// With what is left of the current leaf.
    Scan(Scan<'a>, Option<Run<'a>>),
    Sorted(vec::IntoIter<u32>),
    Intersection(Box<Intersection<'a>>),
    Done,
}

/// What a walk has found in one step.
#[derive(Clone, Copy)]
pub(crate) enum Piece<'a> {
    /// Entries whose objects may match.
    Run(Run<'a>),
    /// An object that may match, at the entry at which the scan returns it.
    Slot(u32),
    /// One entry whose object does not match. The walk may leave out those that follow.
    Miss(Run<'a>),
    /// The walk reads this many entries of another operand. If there are several, it begins to sort them in its next step.
    Detour(usize),
}

impl<'a> Walk<'a> {
    /// Begins a scan of a plan: at its start, or after the entry with a key. The key may come from a client.
    pub(crate) fn new<O>(
        plan: &ScanPlan<O>,
        scan: usize,
        after: Option<&[u8]>,
        reverse: bool,
    ) -> Self {
        let part = after.map(|after| Box::new(plan.as_slice()[scan].range.after(after, reverse)));
        Self {
            scan,
            reverse,
            part,
            state: State::NotStarted,
            first_keys: FirstKeys::default(),
            read: 0,
            last: None,
            rejected: 0,
            reported: 0,
            patience: PATIENCE,
            proven: None,
            sort: None,
        }
    }

    pub(crate) const fn scan(&self) -> usize {
        self.scan
    }

    /// Returns the next piece, with at most `want` entries.
    #[inline]
    pub(super) fn next<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        shared: &mut SharedSort,
        want: usize,
    ) -> Option<Piece<'a>> {
        let is_shared = matches!(plan.operands(self.scan), [[], [_, ..]]);
        if is_shared && let Some(entries) = self.share(table, plan, shared) {
            return Some(Piece::Detour(entries));
        }
        if self.rejected >= self.patience
            && let Some(entries) = self.take_shortcut(table, plan)
        {
            return Some(Piece::Detour(entries));
        }
        let scan = &plan.as_slice()[self.scan];
        let range = self.part.as_deref().unwrap_or(&scan.range);
        if let State::NotStarted = self.state {
            // A unique key has at most one object, so a lookup is enough.
            let key = range.start.as_slice();
            let slot = match scan.index {
                None if range.exact => Some(table.slot(key)),
                Some(index) if range.exact && table.def().indexes()[index].unique => {
                    Some(table.holder(index, key))
                }
                _ => None,
            };
            if let Some(slot) = slot {
                self.state = State::Done;
                return slot.map(Piece::Slot);
            }
            self.state = State::Scan(table.scan(scan.index, self.reverse), None);
        }
        match &mut self.state {
            State::Scan(leaves, run) => {
                if run.is_none_or(|run| run.is_empty()) {
                    *run = table.next_run(scan.index, leaves, range.bounds());
                }
                let piece = run.as_mut()?.take(want, self.reverse);
                self.read += piece.to - piece.from;
                self.last = Some(piece);
                Some(Piece::Run(piece))
            }
            State::Sorted(slots) if self.reverse => slots.next_back().map(Piece::Slot),
            State::Sorted(slots) => slots.next().map(Piece::Slot),
            State::Intersection(intersection) => {
                let piece = match table.intersect(intersection, want)? {
                    Meeting::Both(run) => Piece::Run(run),
                    Meeting::OnlyFirst(entry) => Piece::Miss(entry),
                    Meeting::OnlyOther => Piece::Detour(1),
                };
                if let Piece::Run(run) | Piece::Miss(run) = piece {
                    self.last = Some(run);
                }
                shared.wasted += usize::from(is_shared && !matches!(piece, Piece::Run(_)));
                Some(piece)
            }
            State::NotStarted | State::Done => None,
        }
    }

    /// Returns the part of the scan's range that the walk has not passed yet.
    fn rest<O: Object>(&self, table: &Table<O>, scan: &RangeScan<O>) -> KeyRange {
        let range = self.part.as_deref().unwrap_or(&scan.range);
        let Some(mut run) = self.last else {
            return range.clone();
        };
        let last = run.take(1, !self.reverse);
        range.after(&table.entry_key(scan.index, &last, last.from), self.reverse)
    }

    /// Continues with the sorted objects that the walk has not passed yet.
    fn follow<O: Object>(
        &mut self,
        table: &Table<O>,
        scan: &RangeScan<O>,
        list: &Shortlist,
        proven: Option<usize>,
    ) {
        let slots = list.slots(self.scan, &self.rest(table, scan));
        (self.state, self.proven, self.patience) =
            (State::Sorted(slots.into_iter()), proven, usize::MAX);
    }

    /// Reports the rejections to the sort of all scans, and follows that once it is done. Returns what [`SharedSort::advance`] does.
    #[inline(never)]
    fn share<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        shared: &mut SharedSort,
    ) -> Option<usize> {
        shared.wasted += ENTRIES_PER_REJECTION * (self.rejected - self.reported);
        self.reported = self.rejected;
        if matches!(self.state, State::Sorted(_) | State::Done) {
            return None;
        }
        let announced = shared.advance(table, plan);
        if let Some((list, proven)) = shared.sorted.as_deref() {
            self.follow(table, &plan.as_slice()[self.scan], list, *proven);
        }
        announced
    }

    /// Follows the advice for the scan. Returns the number of entries if it only announces a sort, so that a reader can stop before.
    #[cold]
    fn take_shortcut<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
    ) -> Option<usize> {
        let scan = &plan.as_slice()[self.scan];
        let range = self.part.as_deref().unwrap_or(&scan.range);
        let left = || table.count_range(scan.index, range.bounds()) - self.read;
        match table.advise(scan, plan.operands(self.scan), self.rejected, &left) {
            Advice::Scan(patience) => self.patience = patience,
            Advice::Sort(Smallest { cover, proven }) => {
                let Some(sort) = &mut self.sort else {
                    self.sort = Some(Box::default());
                    return Some(cover.entries);
                };
                self.patience = 2 * self.rejected;
                let list =
                    sort.advance(table, &cover.ranges, self.rejected, &|object, found| {
                        let (key, computed) = scan.entry_key(table.def(), object);
                        if let Some(key) = key {
                            found(self.scan, key.as_slice());
                        }
                        computed
                    })?;
                self.follow(table, scan, &list, proven);
            }
            Advice::Intersect(Smallest { cover, proven }) => {
                let intersection =
                    table.begin_intersection(scan, &self.rest(table, scan), &cover, self.reverse);
                self.state = State::Intersection(Box::new(intersection));
                (self.proven, self.patience) = (proven, usize::MAX);
            }
        }
        None
    }

    /// Whether the scan returns every object of its pieces, so that a reader need not ask.
    pub(crate) fn accepts_all<O: Object>(&self, table: &Table<O>, plan: &ScanPlan<O>) -> bool {
        let (scan, [own, shared]) = (&plan.as_slice()[self.scan], plan.operands(self.scan));
        own.len() + shared.len() == usize::from(self.proven.is_some())
            && table.has_objects_once(scan.index, &scan.range)
    }

    /// Returns the object of the last piece, if the scan returns it. The piece has at most one.
    pub(crate) fn object<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        piece: Piece<'_>,
    ) -> Option<&'a Arc<O>> {
        let (slot, entry) = match &piece {
            Piece::Run(run) => (run.slots()[run.from], Some((run, run.from))),
            Piece::Slot(slot) => (*slot, None),
            Piece::Miss(_) | Piece::Detour(_) => return None,
        };
        self.accepts(table, plan, slot, entry)
            .then(|| table.row(slot))
    }

    /// Whether the scan returns an object of the last piece. `entry` is its position, if the piece is a run.
    pub(crate) fn accepts<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        slot: u32,
        entry: Option<(&Run<'_>, usize)>,
    ) -> bool {
        let scan = &plan.as_slice()[self.scan];
        let mut operands = plan.operands(self.scan).into_iter().flatten().enumerate();
        let is_accepted = entry
            .is_none_or(|(run, at)| scan.is_first(table, run, at, &mut self.first_keys))
            && operands.all(|(at, operand)| {
                self.proven == Some(at) || matches(table.def(), operand, table.row(slot))
            });
        self.rejected += usize::from(!is_accepted);
        is_accepted
    }
}
