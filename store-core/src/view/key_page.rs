//! Pages by key: each page begins after the last key of the previous one, in whichever state is read.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::engine::{Table, TableView};
use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::object::query::Query;
use crate::view::cursor::{Cursor, Place};
use crate::view::key_token::{Order, Tokens};
use crate::view::page_start::PageStart;
use crate::view::pagination::PageError;
use crate::view::repeats::Repeats;
use crate::view::scan_plan::ScanPlan;
use crate::view::walk::{Pass, Piece, Walk};
use crate::view::work::QueryWork;

/// One page of a query's result. See [`Read::page_after`](crate::Read::page_after).
#[derive(Debug)]
#[non_exhaustive]
pub struct KeyPage<O> {
    /// The objects. Only the last page has fewer than were asked for.
    pub objects: Vec<Arc<O>>,
    /// The token for the next page; `None` on the last one.
    ///
    /// It consists of ASCII letters and digits, so it needs no escaping in a URL. It contains the key of the last object, unencrypted.
    pub next: Option<String>,
    /// The work that this page has cost.
    pub work: QueryWork,
}

/// The objects of a page, the start of the next page if more follow, and the work.
type PageAt<O> = (Vec<Arc<O>>, Option<PageStart>, QueryWork);

impl<O: Object> Table<O> {
    /// Like [`Read::page_after`](crate::Read::page_after).
    ///
    /// # Errors
    /// If the token is invalid, or the query scans several keys of an index.
    #[inline(never)]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a query is made for one call"
    )]
    pub fn page_after(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        let tokens = Tokens::of(&query, Order::PrimaryKey);
        let plan = ScanPlan::of(self, &query);
        let mut ranges = plan.scans().iter().filter(|scan| !scan.range.exact);
        if let Some(index) = ranges.find_map(|scan| scan.index) {
            let index = self.def().indexes()[index].name;
            return Err(PageError::IndexOrder { index });
        }
        let start = tokens.read(token)?;
        self.check_order(None, &start)?;
        let after = start.place.key;
        // All scans meet an object at the same primary key, so it does not matter which of them returns it.
        let mut pass = Pass::new(query.reverse, Repeats::Remembered(None));
        let (slots, has_more) = merged_page(&self.view(), &plan, &mut pass, after.as_deref(), size);
        let objects = self.objects_in(&slots);
        let next = objects.last().filter(|_| has_more).map(|last| {
            let key = Some(KeyBuf::of(last.key()).as_slice().to_vec());
            tokens.write(&self.page_start(None, Place { scan: 0, key }))
        });
        Ok(KeyPage {
            objects,
            next,
            work: pass.work,
        })
    }

    /// Like [`Read::page_by_index`](crate::Read::page_by_index).
    ///
    /// # Errors
    /// If the token is invalid.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a query is made for one call"
    )]
    pub fn page_by_index(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        let tokens = Tokens::of(&query, Order::Index);
        let (objects, next, work) = self.page_at(&query, size.max(1), &tokens.read(token)?)?;
        let next = next.map(|start| tokens.write(&start));
        Ok(KeyPage {
            objects,
            next,
            work,
        })
    }

    /// Returns up to `size` objects from the start of a page.
    #[inline(never)]
    pub(super) fn page_at(
        &self,
        query: &Query<O>,
        size: usize,
        start: &PageStart,
    ) -> Result<PageAt<O>, PageError> {
        let cursor = Cursor::new(self, query);
        self.check_order(cursor.index(&start.place), start)?;
        let (slots, next, work) = page(&self.view(), &cursor, &start.place, size);
        let next = next.map(|place| self.page_start(cursor.index(&place), place));
        Ok((self.objects_in(&slots), next, work))
    }

    fn objects_in(&self, slots: &[u32]) -> Vec<Arc<O>> {
        let mut objects = Vec::with_capacity(slots.len());
        for slot in slots {
            objects.push(Arc::clone(self.row(*slot)));
        }
        objects
    }
}

/// Returns the slots of up to `size` objects after a place, and the place after them if more follow.
fn page(
    table: &TableView<'_>,
    cursor: &Cursor,
    after: &Place,
    size: usize,
) -> (Vec<u32>, Option<Place>, QueryWork) {
    let (mut slots, mut last, mut next, mut pass) = (Vec::new(), None, None, cursor.pass());
    for step in cursor.steps(table, &mut pass, &cursor.adapt(table, after)) {
        let Some(slot) = step.slot else { continue };
        if slots.len() == size {
            next = last.map(|last| cursor.place(table, &last));
            break;
        }
        slots.push(slot);
        last = Some(step);
    }
    (slots, next, pass.work)
}

/// Merges scans that are each in the order of the primary key. Returns the slots of up to `size` objects after the primary key `after`, and
/// whether more follow.
fn merged_page<'a>(
    table: &TableView<'a>,
    plan: &ScanPlan,
    pass: &mut Pass,
    after: Option<&[u8]>,
    size: usize,
) -> (Vec<u32>, bool) {
    let (scans, reverse) = (plan.scans(), pass.reverse);
    let is_unique = |scan: usize| scans[scan].index.is_some() && table.is_unique(scans[scan].index);
    // Returns the next entry of a walk, by primary key and scan.
    let head = |walk: &mut Walk<'a>, pass: &mut Pass| loop {
        let piece = walk.next(table, plan, pass, 1)?;
        let slot = match piece {
            Piece::Run(run) | Piece::Miss(run) => run.slots()[run.from],
            Piece::Slot(slot) => slot,
        };
        let needs_key = scans.len() > 1 || is_unique(walk.scan());
        let key = needs_key.then(|| table.candidate(slot).primary_key().to_vec());
        pass.work.objects += usize::from(needs_key && matches!(piece, Piece::Miss(_)));
        let is_ahead =
            |(key, after): (&[u8], &[u8])| if reverse { key < after } else { key > after };
        if key.as_deref().zip(after).is_none_or(is_ahead) {
            return Some(((key, walk.scan()), piece));
        }
    };
    let (mut walks, mut heads) = (Vec::with_capacity(scans.len()), BTreeMap::new());
    for (at, scan) in scans.iter().enumerate() {
        // An entry of a non-unique index ends with the primary key. A unique key has one entry, which `is_ahead` checks.
        let value = scan.index.map_or(&[][..], |_| scan.range.start.as_slice());
        let part = after
            .filter(|_| !is_unique(at))
            .map(|after| scan.range.after(&[value, after].concat(), reverse));
        walks.push(Walk::new(at, part));
        heads.extend(head(&mut walks[at], pass));
    }
    let mut slots = Vec::new();
    loop {
        let next = if reverse {
            heads.pop_last()
        } else {
            heads.pop_first()
        };
        let Some(((_, scan), piece)) = next else {
            return (slots, false);
        };
        let slot = walks[scan].accepted(table, plan, pass, piece);
        if slot.is_some() && slots.len() == size.max(1) {
            return (slots, true);
        }
        slots.extend(slot);
        heads.extend(head(&mut walks[scan], pass));
    }
}
