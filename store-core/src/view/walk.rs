//! Walks through the entries of one range scan. Iterators, counts, pages and deletions all read an index this way.
//!
//! A reader takes a piece, and asks the walk about each of its objects. So the walk knows how many were rejected, and can take a
//! [shortcut](super::shortcut).

use std::sync::Arc;
use std::vec;

use crate::engine::{Intersection, Meeting, Run, Scan, Table};
use crate::object::Object;
use crate::object::query::KeyRange;
use crate::view::range_scan::{FirstKeys, matches};
use crate::view::scan_plan::ScanPlan;
use crate::view::shortcut::{Advice, PATIENCE};

/// A scan in progress, in one version of a table. Each call must pass the same table and plan.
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
    rejected: usize,
    /// The number of rejections at which to look for a shortcut.
    patience: usize,
    /// The further operand that all objects of the shortcut match.
    proven: Option<usize>,
}

#[expect(clippy::large_enum_variant, reason = "most walks are plain scans")]
enum State<'a> {
    NotStarted,
    /// With what is left of the current leaf.
    Scan(Scan<'a>, Option<Run<'a>>),
    /// The sort has been announced. The scan has ended with this entry.
    Sorting(Run<'a>),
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
    /// The walk reads this many entries of another operand. If there are several, it does so in its next step.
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
            rejected: 0,
            patience: PATIENCE,
            proven: None,
        }
    }

    pub(crate) const fn scan(&self) -> usize {
        self.scan
    }

    /// Returns the next piece, with at most `want` entries.
    #[inline]
    pub(crate) fn next<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
        want: usize,
    ) -> Option<Piece<'a>> {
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
                Some(Piece::Run(piece))
            }
            State::Sorted(slots) if self.reverse => slots.next_back().map(Piece::Slot),
            State::Sorted(slots) => slots.next().map(Piece::Slot),
            State::Intersection(intersection) => {
                Some(match table.intersect(intersection, want)? {
                    Meeting::Both(run) => Piece::Run(run),
                    Meeting::OnlyFirst(entry) => Piece::Miss(entry),
                    Meeting::OnlyOther => Piece::Detour(1),
                })
            }
            State::NotStarted | State::Sorting(_) | State::Done => None,
        }
    }

    /// Follows the advice for the scan. Returns the number of entries if it only announces a sort, so that a reader can stop before.
    #[cold]
    fn take_shortcut<O: Object>(
        &mut self,
        table: &'a Table<O>,
        plan: &ScanPlan<O>,
    ) -> Option<usize> {
        let (last, is_announced) = match self.state {
            State::Scan(_, Some(run)) => (run.previous(self.reverse), false),
            State::Sorting(last) => (last, true),
            _ => return None,
        };
        let scan = &plan.as_slice()[self.scan];
        let range = self.part.as_deref().unwrap_or(&scan.range);
        let left = || table.count_range(scan.index, range.bounds()) - self.read;
        let rest = || range.after(&table.entry_key(scan.index, &last, last.from), self.reverse);
        let (state, proven) =
            match table.advise(scan, plan.operands(self.scan), self.rejected, &left) {
                Advice::Scan(patience) => {
                    self.patience = patience;
                    return None;
                }
                Advice::Sort(smallest) if !is_announced => {
                    self.state = State::Sorting(last);
                    return Some(smallest.cover.entries);
                }
                Advice::Sort(smallest) => {
                    let slots = table.sorted(scan, &rest(), &smallest.cover);
                    (State::Sorted(slots.into_iter()), smallest.proven)
                }
                Advice::Intersect(smallest) => {
                    let intersection =
                        table.begin_intersection(scan, &rest(), &smallest.cover, self.reverse);
                    (State::Intersection(Box::new(intersection)), smallest.proven)
                }
            };
        (self.state, self.proven, self.patience) = (state, proven, usize::MAX);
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
