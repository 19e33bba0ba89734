//! Queries on a compound index that fix its first parts.

use std::fmt;
use std::marker::PhantomData;
use std::ops::RangeBounds;

use crate::object::index::Index;
use crate::object::key::key_range::KeyRange;
use crate::object::key::{Key, KeyBuf, PrefixKey};
use crate::object::query::Query;

/// A compound key: a tuple of up to eight keys.
#[diagnostic::on_unimplemented(
    message = "the key of this index has no further parts",
    note = "`with` fixes one part of a compound index; `all` ends the query, and `eq` finds a key that has no parts"
)]
pub trait CompoundKey {
    /// The first part.
    type First: Key;
    /// A tuple of the other parts.
    type Rest;
    /// The number of parts.
    const PARTS: usize;
}

/// A compound key that shows its first part, for [`Read::groups_by_first`](crate::Read::groups_by_first).
pub trait FirstPart: CompoundKey {
    /// Returns the part with which the encoded key begins.
    fn first_part(&self) -> &Self::First;
}

macro_rules! compound_keys {
    ($first:ident $(, $rest:ident)*) => {
        impl<$first: Key $(, $rest)*> CompoundKey for ($first, $($rest,)*) {
            type First = $first;
            type Rest = ($($rest,)*);
            const PARTS: usize = [stringify!($first) $(, stringify!($rest))*].len();
        }
        impl<$first: Key $(, $rest)*> FirstPart for ($first, $($rest,)*) {
            fn first_part(&self) -> &$first {
                &self.0
            }
        }
        compound_keys!($($rest),*);
    };
    () => {};
}

compound_keys!(A, B, C, D, E, F, G, H);

/// A value that has the same encoding as the key `K`: a `K`, a reference to it, or its borrowed form.
#[diagnostic::on_unimplemented(
    message = "the next part of this index has the type `{K}`, not `{Self}`",
    note = "give the parts in the order of the index; a descending part is a `std::cmp::Reverse`"
)]
pub trait AsKey<K>: Key {}

impl<K: Key> AsKey<K> for K {}
impl<K: Key> AsKey<K> for &K {}
impl AsKey<String> for &str {}
impl AsKey<Vec<u8>> for &[u8] {}

impl<O, K> Index<O, K> {
    /// Fixes the first part of a compound index. The result can fix further parts, and then makes a query.
    ///
    /// ```
    /// # use std::cmp::Reverse;
    /// # use store_core::Index;
    /// # struct Job { tenant: String, priority: u8, due: u64 }
    /// const QUEUE: Index<Job, (String, Reverse<u8>, u64)> =
    ///     Index::non_unique("queue", |job, keys| keys.push(&(job.tenant.clone(), Reverse(job.priority), job.due)));
    ///
    /// let most_urgent_first = QUEUE.with("acme").all();
    /// let overdue = QUEUE.with("acme").with(Reverse(9)).range(..&1_000);
    /// ```
    pub fn with(&self, first: impl AsKey<K::First>) -> Within<O, K::Rest>
    where
        K: CompoundKey,
    {
        Within::<O, K>::of(self.name(), KeyBuf::new(), false).with(first)
    }
}

/// The keys of a compound index that begin with the parts given so far. `Rest` is a tuple of the other parts. See [`Index::with`].
#[must_use = "call `all`, `range` or `prefix` to get a query"]
pub struct Within<O, Rest> {
    index: &'static str,
    prefix: KeyBuf,
    /// Whether the prefix is a whole key.
    is_whole: bool,
    of: PhantomData<fn(&O, Rest)>,
}

impl<O, Rest> Within<O, Rest> {
    const fn of(index: &'static str, prefix: KeyBuf, is_whole: bool) -> Self {
        Self {
            index,
            prefix,
            is_whole,
            of: PhantomData,
        }
    }

    /// Fixes the next part.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a part is a small value or a reference"
    )]
    pub fn with(mut self, next: impl AsKey<Rest::First>) -> Within<O, Rest::Rest>
    where
        Rest: CompoundKey,
    {
        next.encode(&mut self.prefix);
        Within::of(self.index, self.prefix, Rest::PARTS == 1)
    }

    /// Returns a query for the objects that have the given parts, ordered by the other parts and then by primary key.
    #[must_use]
    pub fn all(self) -> Query<O> {
        let range = KeyRange {
            exact: self.is_whole,
            ..KeyRange::beginning_with(self.prefix)
        };
        Query::range(self.index, range)
    }

    /// Like [`Within::all`], for the objects whose next part is in the range.
    #[must_use]
    pub fn range<'k>(self, range: impl RangeBounds<&'k Rest::First>) -> Query<O>
    where
        Rest: CompoundKey<First: 'k>,
    {
        let range = KeyRange::between_after(&self.prefix, range);
        range.map_or_else(Query::none, |range| Query::range(self.index, range))
    }

    /// Like [`Within::all`], for the objects whose next part starts with `prefix`. That part must be ascending.
    ///
    /// ```
    /// # use store_core::Index;
    /// # struct Host { tenant: String, name: String }
    /// const NAMES: Index<Host, (String, String)> =
    ///     Index::unique("names", |host, keys| keys.push(&(host.tenant.clone(), host.name.clone())));
    ///
    /// let web_servers = NAMES.with("acme").prefix("web-");
    /// ```
    #[must_use]
    pub fn prefix(mut self, prefix: &<Rest::First as PrefixKey>::Prefix) -> Query<O>
    where
        Rest: CompoundKey<First: PrefixKey>,
    {
        Rest::First::encode_prefix(prefix, &mut self.prefix);
        Query::range(self.index, KeyRange::beginning_with(self.prefix))
    }
}

impl<O, Rest> fmt::Debug for Within<O, Rest> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Within({} {:?})", self.index, self.prefix)
    }
}
