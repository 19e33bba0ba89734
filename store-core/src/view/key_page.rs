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
use crate::view::scan_plan::{ScanPlan, plan_scans};
use crate::view::shortcut::SharedSort;
use crate::view::walk::{Piece, Walk};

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
}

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
        let plan = plan_scans(self.def(), query.plan);
        let mut ranges = plan.as_slice().iter().filter(|scan| !scan.range.exact);
        if let Some(index) = ranges.find_map(|scan| scan.index) {
            let index = self.def().indexes()[index].name;
            return Err(PageError::IndexOrder { index });
        }
        let start = tokens.read(token)?;
        self.check_order(None, &start)?;
        let after = start.place.key;
        let mut rows = self.merged(&plan, after.as_deref(), query.reverse);
        let objects: Vec<_> = rows.by_ref().take(size.max(1)).cloned().collect();
        let next = rows.next().and(objects.last()).map(|last| {
            let key = Some(primary_key(&**last));
            tokens.write(&self.page_start(None, Place { scan: 0, key }))
        });
        Ok(KeyPage { objects, next })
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
        let (objects, next) = self.page_at(query, size.max(1), &tokens.read(token)?)?;
        let next = next.map(|start| tokens.write(&start));
        Ok(KeyPage { objects, next })
    }

    /// Returns up to `size` objects from the start of a page, and the start of the next page if more follow.
    /// Ignores the limit of the query.
    #[inline(never)]
    pub(super) fn page_at(
        &self,
        query: Query<O>,
        size: usize,
        start: &PageStart,
    ) -> Result<(Vec<Arc<O>>, Option<PageStart>), PageError> {
        let cursor = Cursor::new(self.def(), query.plan, query.reverse);
        self.check_order(cursor.index(&start.place), start)?;
        let (mut objects, mut last) = (Vec::new(), None);
        for step in cursor.steps(self, &cursor.adapt(self, &start.place)) {
            let Some(object) = step.object else { continue };
            if objects.len() == size {
                let next = last.map(|last| cursor.place(self, &last));
                return Ok((
                    objects,
                    next.map(|place| self.page_start(cursor.index(&place), place)),
                ));
            }
            objects.push(Arc::clone(object));
            last = Some(step);
        }
        Ok((objects, None))
    }

    /// Merges scans that are each in the order of the primary key. Returns each object after the primary key `after` once.
    fn merged<'a>(
        &'a self,
        plan: &ScanPlan<O>,
        after: Option<&[u8]>,
        reverse: bool,
    ) -> impl Iterator<Item = &'a Arc<O>> {
        let scans = plan.as_slice();
        let is_unique = move |scan: usize| {
            scans[scan]
                .index
                .is_some_and(|index| self.def().indexes()[index].unique)
        };
        let mut shared = SharedSort::new();
        // Returns the next entry of a walk, by primary key and scan.
        let mut head = move |walk: &mut Walk<'a>| loop {
            let piece = walk.next(self, plan, &mut shared, 1)?;
            let slot = match piece {
                Piece::Run(run) | Piece::Miss(run) => run.slots()[run.from],
                Piece::Slot(slot) => slot,
                Piece::Detour(_) => continue,
            };
            let key =
                (scans.len() > 1 || is_unique(walk.scan())).then(|| primary_key(&**self.row(slot)));
            let is_ahead =
                |(key, after): (&[u8], &[u8])| if reverse { key < after } else { key > after };
            if key.as_deref().zip(after).is_none_or(is_ahead) {
                return Some(((key, walk.scan()), (slot, piece)));
            }
        };
        let (mut walks, mut heads) = (Vec::with_capacity(scans.len()), BTreeMap::new());
        for (at, scan) in scans.iter().enumerate() {
            // An entry of a non-unique index ends with the primary key. A unique key has one entry, which `is_ahead` checks.
            let value = scan.index.map_or(&[][..], |_| scan.range.start.as_slice());
            let entry = after
                .filter(|_| !is_unique(at))
                .map(|after| [value, after].concat());
            walks.push(Walk::new(plan, at, entry.as_deref(), reverse));
            heads.extend(head(&mut walks[at]));
        }
        let mut returned = None;
        std::iter::from_fn(move || {
            loop {
                let ((_, scan), (slot, piece)) = if reverse {
                    heads.pop_last()?
                } else {
                    heads.pop_first()?
                };
                let walk = &mut walks[scan];
                let object = (returned != Some(slot))
                    .then(|| walk.object(self, plan, piece))
                    .flatten();
                heads.extend(head(walk));
                if object.is_some() {
                    returned = Some(slot);
                    return object;
                }
            }
        })
    }
}

fn primary_key(object: &impl Object) -> Vec<u8> {
    KeyBuf::of(object.key()).as_slice().to_vec()
}
