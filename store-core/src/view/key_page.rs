//! Pages by key: each page begins after the last key of the previous one, in whichever state is read.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::engine::Table;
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
    /// If the token is invalid, the query has a limit, or it scans several keys of an index.
    #[inline(never)]
    pub fn page_after(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        let tokens = Tokens::of(&query, Order::PrimaryKey)?;
        let plan = ScanPlan::new(self, query.plan);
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
        let mut rows = self.merged(&plan, &mut pass, after.as_deref());
        let objects: Vec<_> = rows.by_ref().take(size.max(1)).cloned().collect();
        let next = rows.next().and(objects.last()).map(|last| {
            let key = Some(primary_key(&**last));
            tokens.write(&self.page_start(None, Place { scan: 0, key }))
        });
        drop(rows);
        Ok(KeyPage {
            objects,
            next,
            work: pass.work,
        })
    }

    /// Like [`Read::page_by_index`](crate::Read::page_by_index).
    ///
    /// # Errors
    /// If the token is invalid, or the query has a limit.
    pub fn page_by_index(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        let tokens = Tokens::of(&query, Order::Index)?;
        let (objects, next, work) = self.page_at(query, size.max(1), &tokens.read(token)?)?;
        let next = next.map(|start| tokens.write(&start));
        Ok(KeyPage {
            objects,
            next,
            work,
        })
    }

    /// Returns up to `size` objects from the start of a page. Ignores the limit of the query.
    #[inline(never)]
    pub(super) fn page_at(
        &self,
        query: Query<O>,
        size: usize,
        start: &PageStart,
    ) -> Result<PageAt<O>, PageError> {
        let cursor = Cursor::new(self, query.plan, query.reverse);
        self.check_order(cursor.index(&start.place), start)?;
        let (mut objects, mut last, mut next, mut pass) = (Vec::new(), None, None, cursor.pass());
        for step in cursor.steps(self, &mut pass, &cursor.adapt(self, &start.place)) {
            let Some(object) = step.object else { continue };
            if objects.len() == size {
                next = last.map(|last| cursor.place(self, &last));
                break;
            }
            objects.push(Arc::clone(object));
            last = Some(step);
        }
        let next = next.map(|place| self.page_start(cursor.index(&place), place));
        Ok((objects, next, pass.work))
    }

    /// Merges scans that are each in the order of the primary key. Returns each object after the primary key `after` once.
    fn merged<'a>(
        &'a self,
        plan: &ScanPlan<O>,
        pass: &mut Pass,
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = &'a Arc<O>> {
        let (scans, reverse) = (plan.scans(), pass.reverse);
        let is_unique = move |scan: usize| {
            scans[scan]
                .index
                .is_some_and(|index| self.def().indexes()[index].unique)
        };
        // Returns the next entry of a walk, by primary key and scan.
        let head = move |walk: &mut Walk<'a>, pass: &mut Pass| loop {
            let piece = walk.next(self, plan, pass, 1)?;
            let slot = match piece {
                Piece::Run(run) | Piece::Miss(run) => run.slots()[run.from],
                Piece::Slot(slot) => slot,
            };
            let key =
                (scans.len() > 1 || is_unique(walk.scan())).then(|| primary_key(&**self.row(slot)));
            pass.work.objects += usize::from(key.is_some() && matches!(piece, Piece::Miss(_)));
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
        std::iter::from_fn(move || {
            loop {
                let ((_, scan), piece) = if reverse {
                    heads.pop_last()?
                } else {
                    heads.pop_first()?
                };
                let walk = &mut walks[scan];
                let object = walk.object(self, plan, pass, piece);
                heads.extend(head(walk, pass));
                if object.is_some() {
                    return object;
                }
            }
        })
    }
}

fn primary_key(object: &impl Object) -> Vec<u8> {
    KeyBuf::of(object.key()).as_slice().to_vec()
}
