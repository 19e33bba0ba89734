//! Queries by primary key. Queries by other keys are made from an [`Index`](crate::Index).

use std::ops::RangeBounds;

use crate::object::Object;
use crate::object::key::PrefixKey;
use crate::object::key::key_range::KeyRange;
use crate::object::query::Query;
use crate::object::query::plan::Plan;

impl<O: Object> Query<O> {
    /// Finds the object with this primary key.
    #[must_use]
    pub fn key(key: &O::Key) -> Self {
        Self::of(Plan::Primary(KeyRange::exact(key)))
    }

    /// Finds the objects whose primary key has this prefix, in the order of their keys.
    #[must_use]
    pub fn key_prefix(prefix: &<O::Key as PrefixKey>::Prefix) -> Self
    where
        O::Key: PrefixKey,
    {
        Self::of(Plan::Primary(KeyRange::prefix::<O::Key>(prefix)))
    }

    /// Finds the objects whose primary key is in the range, in the order of their keys.
    #[must_use]
    pub fn key_range<'k>(range: impl RangeBounds<&'k O::Key>) -> Self
    where
        O::Key: 'k,
    {
        KeyRange::between(range).map_or_else(Self::none, |range| Self::of(Plan::Primary(range)))
    }
}
