//! Indexes, declared as constants next to their objects.
//!
//! Queries are made from an index. So a key of the wrong type, or a query on the wrong table, does not compile.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeBounds;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::SystemTime;

use crate::object::key::key_range::KeyRange;
use crate::object::key::key_set::{KeySet, with_key_sets};
use crate::object::key::order::Order;
use crate::object::key::{Key, KeyBuf, PrefixKey};
use crate::object::key_text;
use crate::object::query::Query;

/// An index that finds objects of type `O` by keys of type `K`.
///
/// A function lists the keys of an object: none (the object is not in this index), one, or several.
///
/// ```
/// use store_core::Index;
/// # struct Job { name: String, worker: Option<String>, tags: Vec<String> }
/// const BY_NAME: Index<Job, str> = Index::unique("name", |job, keys| keys.push(&job.name));
/// const BY_WORKER: Index<Job, str> = Index::non_unique("worker", |job, keys| keys.extend(&job.worker));
/// const BY_TAG: Index<Job, str> = Index::non_unique("tag", |job, keys| keys.extend(&job.tags));
/// ```
///
/// # Correctness
/// - The function depends only on the object and never panics. The engine calls it again later, and expects the same keys.
/// - If a release of your program changes the function, it also changes the name. Page tokens of the other release are then refused.
pub struct Index<O, K: ?Sized> {
    name: &'static str,
    unique: bool,
    extract: fn(&O, &mut Keys<'_, K>),
    is_unchanged: fn(&O, &O) -> bool,
    parts: &'static str,
    /// Whether `extract` may round a stored key up. It then lists at most one key.
    pub(crate) is_rounded: bool,
}

impl<O, K: ?Sized> Index<O, K> {
    /// Declares a unique index: no two objects may have the same key.
    #[must_use]
    pub const fn unique(name: &'static str, extract: fn(&O, &mut Keys<'_, K>)) -> Self {
        Self::derived(name, true, extract, |_, _| false)
    }

    /// Declares an index in which several objects may have the same key.
    #[must_use]
    pub const fn non_unique(name: &'static str, extract: fn(&O, &mut Keys<'_, K>)) -> Self {
        Self::derived(name, false, extract, |_, _| false)
    }

    /// Only `#[derive(Object)]` calls this. If `is_unchanged` returns true for two objects, they have the same keys.
    #[doc(hidden)]
    #[must_use]
    pub const fn derived(
        name: &'static str,
        unique: bool,
        extract: fn(&O, &mut Keys<'_, K>),
        is_unchanged: fn(&O, &O) -> bool,
    ) -> Self {
        Self {
            name,
            unique,
            extract,
            is_unchanged,
            parts: "",
            is_rounded: false,
        }
    }

    /// Only `#[derive(Object)]` calls this, with the fields and their directions if the name does not show them.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_parts(self, parts: &'static str) -> Self {
        Self { parts, ..self }
    }

    /// Only `#[derive(Object)]` calls this. Returns the same index for queries by `SystemTime`, whose encoding all points in time have.
    #[doc(hidden)]
    #[must_use]
    pub const fn by_system_time(
        self,
        extract: fn(&O, &mut Keys<'_, SystemTime>),
    ) -> Index<O, SystemTime> {
        Index {
            name: self.name,
            unique: self.unique,
            extract,
            is_unchanged: self.is_unchanged,
            parts: self.parts,
            // A `SystemTime` has no leap seconds.
            is_rounded: true,
        }
    }

    /// Returns the name of the index, which is unique within its table.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// Passes each key of an object, with its encoding.
    pub(crate) fn visit_keys(&self, object: &O, visit: &mut Visit<'_, K>) {
        with_key_sets(|set, _| {
            set.fill(|set| {
                let mut keys = Keys::new(set);
                keys.visit = Some(AssertUnwindSafe(visit));
                (self.extract)(object, &mut keys);
            });
        });
    }
}

impl<O, K: Key + ?Sized> Index<O, K> {
    /// Returns a query for the objects with exactly this key, ordered by primary key.
    #[must_use]
    pub fn eq(&self, key: &K) -> Query<O> {
        Query::range(self.name, KeyRange::exact(key))
    }

    /// Returns a query for the objects with any of these keys: first those with the first key, then the remaining ones
    /// with the second key, and so on.
    #[must_use]
    pub fn any_of<'k>(&self, keys: impl IntoIterator<Item = &'k K>) -> Query<O>
    where
        K: 'k,
    {
        Query::any_of(keys.into_iter().map(|key| self.eq(key)))
    }

    /// Returns a query for the objects whose key is in the range, ordered by key.
    #[must_use]
    pub fn range<'k>(&self, range: impl RangeBounds<&'k K>) -> Query<O>
    where
        K: 'k,
    {
        KeyRange::between(range).map_or_else(Query::none, |range| Query::range(self.name, range))
    }

    /// Returns a query for the objects whose key starts with `prefix`, ordered by key.
    ///
    /// For the first parts of a compound key, use [`Index::with`].
    #[must_use]
    pub fn prefix(&self, prefix: &K::Prefix) -> Query<O>
    where
        K: PrefixKey,
    {
        Query::range(self.name, KeyRange::prefix::<K>(prefix))
    }

    /// Returns a query for all objects that have a key in this index, ordered by key.
    #[must_use]
    pub fn all(&self) -> Query<O> {
        Query::range(self.name, KeyRange::all())
    }
}

impl<O, K: fmt::Debug + ?Sized> Index<O, K> {
    /// Returns the text of each key that `accepts` refuses, in the order of the index. Leaves out the keys of the previous state.
    pub(crate) fn refused_keys(
        &self,
        object: &O,
        old: Option<&O>,
        accepts: &dyn Fn(&[u8]) -> bool,
    ) -> Vec<String> {
        if old.is_some_and(|old| (self.is_unchanged)(object, old)) {
            return Vec::new();
        }
        with_key_sets(|set, _| {
            set.fill(|set| (self.extract)(object, &mut Keys::new(set)));
            if set.iter().all(|(_, key)| accepts(key)) {
                return Vec::new();
            }
            let texts_of = |object| {
                let mut texts = BTreeMap::new();
                self.visit_keys(object, &mut |key, bytes| {
                    _ = texts.insert(bytes.to_vec(), key_text(key));
                });
                texts
            };
            let (new, old) = (texts_of(object), old.map_or_default(texts_of));
            let refused = new
                .into_iter()
                .filter(|(key, _)| !old.contains_key(key) && !accepts(key));
            refused.map(|(_, text)| text).collect()
        })
    }
}

impl<O, K: ?Sized> fmt::Debug for Index<O, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Index")
            .field("name", &self.name)
            .field("unique", &self.unique)
            .finish_non_exhaustive()
    }
}

impl<O, K: ?Sized> Clone for Index<O, K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<O, K: ?Sized> Copy for Index<O, K> {}

/// Receives the keys of one object from the function of an index.
pub struct Keys<'a, K: ?Sized> {
    set: &'a mut KeySet,
    /// If set, it gets the [order](Key::describe_order) of the first key.
    order: Option<&'a mut KeyBuf>,
    /// If set, it gets each key. Its bounds and its wrapper keep the auto traits of this type.
    visit: Option<AssertUnwindSafe<&'a mut Visit<'a, K>>>,
}

type Visit<'v, K> = dyn FnMut(&K, &[u8]) + Send + Sync + 'v;

// Only the methods that add keys require `Key`. So a type that is no key causes one error, where its key is added.
impl<'a, K: ?Sized> Keys<'a, K> {
    const fn new(set: &'a mut KeySet) -> Self {
        let (order, visit) = (None, None);
        Self { set, order, visit }
    }

    /// Adds a key. Duplicates are ignored.
    pub fn push(&mut self, key: &K)
    where
        K: Key,
    {
        if let Some(order) = self.order.take() {
            key.describe_order(order);
        }
        if let Some(AssertUnwindSafe(visit)) = &mut self.visit {
            visit(key, KeyBuf::of(key).as_slice());
        }
        self.set.push(key);
    }

    /// Adds several keys, or those of an `Option`. Duplicates are ignored.
    pub fn extend<'k, B: Borrow<K> + ?Sized + 'k>(&mut self, keys: impl IntoIterator<Item = &'k B>)
    where
        K: Key,
    {
        keys.into_iter().for_each(|key| self.push(key.borrow()));
    }
}

impl<A, B> Keys<'_, (A, B)> {
    /// Only `#[derive(Object)]` calls this. It adds the entry of a map, which it clones only if it must show the key.
    #[doc(hidden)]
    pub fn push_entry(&mut self, key: &A, value: &B)
    where
        A: Key + Clone,
        B: Key + Clone,
    {
        if self.order.is_some() || self.visit.is_some() {
            return self.push(&(key.clone(), value.clone()));
        }
        self.set.push(&(key, value));
    }
}

impl<K: ?Sized> fmt::Debug for Keys<'_, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keys")
    }
}

/// The indexes of a table, as [`Object::indexes`](crate::Object::indexes) lists them.
pub struct Indexes<O> {
    list: Vec<Arc<IndexDef<O>>>,
}

impl<O: 'static> Indexes<O> {
    pub(crate) fn new() -> Self {
        Self { list: Vec::new() }
    }

    /// Adds an index. Opening a store fails if a table has two indexes with the same name.
    pub fn add<K: ?Sized + 'static>(&mut self, index: Index<O, K>) -> &mut Self {
        self.list.push(Arc::new(IndexDef::of(index)));
        self
    }

    pub(crate) fn into_list(self) -> Vec<Arc<IndexDef<O>>> {
        self.list
    }
}

impl<O> fmt::Debug for Indexes<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.list.iter().map(|index| index.name))
            .finish()
    }
}

type Extract<O> = Arc<dyn Fn(&O, &mut KeySet, Option<&mut KeyBuf>) + Send + Sync>;

/// An index without its key type, as the engine uses it.
pub(crate) struct IndexDef<O> {
    pub(crate) name: &'static str,
    pub(crate) unique: bool,
    /// Whether the index is declared as unique, but accepts duplicates for now.
    pub(crate) is_relaxed: bool,
    /// Returns true only for two objects that have the same keys. It may return false for any.
    pub(crate) is_unchanged: fn(&O, &O) -> bool,
    parts: &'static str,
    extract: Extract<O>,
}

impl<O: 'static> IndexDef<O> {
    pub(crate) fn of<K: ?Sized + 'static>(index: Index<O, K>) -> Self {
        Self {
            name: index.name,
            unique: index.unique,
            is_relaxed: false,
            is_unchanged: index.is_unchanged,
            parts: index.parts,
            extract: Arc::new(move |object, set, order| {
                let visit = None;
                (index.extract)(object, &mut Keys { set, order, visit });
            }),
        }
    }

    /// Returns the index in a form that accepts duplicates, if it is unique.
    pub(crate) fn relaxed(&self) -> Option<Arc<Self>> {
        self.unique.then(|| self.toggled())
    }

    /// Undoes [`IndexDef::relaxed`].
    pub(crate) fn enforced(&self) -> Option<Arc<Self>> {
        self.is_relaxed.then(|| self.toggled())
    }

    fn toggled(&self) -> Arc<Self> {
        Arc::new(Self {
            unique: self.is_relaxed,
            is_relaxed: self.unique,
            extract: Arc::clone(&self.extract),
            ..*self
        })
    }

    /// Adds the object's keys to a set.
    pub(crate) fn add_keys(&self, object: &O, set: &mut KeySet) {
        (self.extract)(object, set, None);
    }

    /// Returns what determines the order of this index and may differ in another release. The object must have a key in it.
    pub(crate) fn describe_order(&self, object: &O) -> Order {
        let mut description = KeyBuf::from(self.parts.as_bytes());
        with_key_sets(|keys, _| {
            keys.fill(|set| (self.extract)(object, set, Some(&mut description)));
        });
        let mut order = Order::of(description.as_slice());
        for (part, direction) in (0..=u8::MAX).zip(self.parts.matches(['+', '-'])) {
            if direction == "-" {
                order.drop_direction(part);
            }
        }
        order
    }

    /// Replaces the content of a set with the object's keys, without primary keys.
    pub(crate) fn fill_keys(&self, object: &O, set: &mut KeySet) {
        set.fill(|set| self.add_keys(object, set));
    }

    /// Calls `visit` with each key of the object, in the order in which the function lists them.
    pub(crate) fn keys(&self, object: &O, visit: &mut dyn FnMut(&[u8])) {
        with_key_sets(|keys, _| {
            self.fill_keys(object, keys);
            keys.iter().for_each(|(_, key)| visit(key));
        });
    }
}

impl<O> fmt::Debug for IndexDef<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IndexDef")
            .field("name", &self.name)
            .field("unique", &self.unique)
            .finish_non_exhaustive()
    }
}
