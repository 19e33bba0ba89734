//! An object of any table, while a query checks it.

use std::any::Any;
use std::mem;
use std::ops::Range;

use smallvec::SmallVec;

use crate::object::key::key_set::{KeySet, KeySets};

/// The indexes of a table of any type. An index is named by its position, and the primary key by `None`.
pub(crate) trait Catalog {
    /// # Panics
    /// If the table has no index of this name.
    fn position(&self, name: &'static str) -> usize;

    fn is_unique(&self, index: usize) -> bool;

    /// Adds the keys of one of the table's objects to a set.
    fn add_keys(&self, index: Option<usize>, object: &dyn Any, keys: &mut KeySet);
}

/// Computes the keys of an object once for each index, however many operands ask for them.
pub(crate) struct Candidate<'a> {
    pub(crate) catalog: &'a dyn Catalog,
    pub(in crate::object) object: &'a dyn Any,
    /// The first set has the keys so far. A filter needs none.
    sets: Option<KeySets>,
    known: KnownKeys,
    /// The number of lists and filters that have checked the object.
    pub(crate) checks: usize,
}

/// The indexes whose keys are known, each with their positions in the set.
type KnownKeys = SmallVec<(Option<usize>, Range<usize>), 4>;

/// A second object of the same table, whose keys one [`Candidate`] keeps beside its own.
pub(crate) struct Second<'a>(&'a dyn Any, KnownKeys);

impl<'a> Second<'a> {
    pub(crate) fn new(object: &'a dyn Any) -> Self {
        Self(object, SmallVec::new())
    }
}

impl<'a> Candidate<'a> {
    #[inline]
    pub(crate) fn new(catalog: &'a dyn Catalog, object: &'a dyn Any) -> Self {
        Self {
            catalog,
            object,
            sets: None,
            known: SmallVec::new(),
            checks: 0,
        }
    }

    /// Lets `check` see the second object in place of this one.
    pub(crate) fn as_second<T>(
        &mut self,
        second: &mut Second<'a>,
        check: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.exchange(second);
        let result = check(self);
        self.exchange(second);
        result
    }

    const fn exchange(&mut self, second: &mut Second<'a>) {
        mem::swap(&mut self.object, &mut second.0);
        mem::swap(&mut self.known, &mut second.1);
    }

    /// Returns the keys of the object, in the order in which the function of the index lists them.
    #[inline]
    pub(crate) fn keys(&mut self, index: Option<usize>) -> impl ExactSizeIterator<Item = &[u8]> {
        let is_first = self.sets.is_none();
        let (set, _) = self.sets.get_or_insert_with(KeySets::lend).both();
        let known = self.known.iter().find(|(other, _)| *other == index);
        let positions = known.map(|(_, positions)| positions.clone());
        let positions = positions.unwrap_or_else(|| {
            if is_first {
                set.fill(|_| {});
            }
            let first = set.len();
            self.catalog.add_keys(index, self.object, set);
            self.known.push((index, first..set.len()));
            first..set.len()
        });
        let set = &*set;
        positions.map(move |at| set.get(at))
    }

    pub(crate) fn primary_key(&mut self) -> &[u8] {
        let key = self.keys(None).next();
        key.expect("a key because every object has one")
    }
}
