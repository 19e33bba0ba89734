//! Lists: finds the objects that match the filters of a request.
//!
//! The rules are SwarmKit's. An object must match all fields of the filters. It matches a field
//! if it matches any of its values. The first field that has values is the *driver*: its values, in their order, determine
//! the order of the result. Some indexes contain lower-cased names; each object is compared with the original values
//! afterwards, so matching is case-sensitive.
//!
//! The cost is linear in the size of the filters and the number of objects that the driver finds: filter values are looked
//! up, not searched one by one.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;

use controlapi_rules::Steps;
use store_core::{Kind, Query, Read as _, Snapshot};
use store_objects::Orchestration;

use crate::public::Public;

/// Labels of an object, or wanted labels in a filter.
pub(crate) type Labels = BTreeMap<String, String>;

type State = Snapshot<Orchestration>;

/// Returns the text of an object that a filter compares, if the object has one.
pub(crate) type Text<O> = fn(&O) -> Option<Cow<'_, str>>;

type Condition<'a, O> = Box<dyn Fn(&O, &State) -> bool + 'a>;

/// Copying this many bytes of an object counts as a step.
const COPY_BYTES_PER_STEP: usize = 1 << 10;
/// Number of objects that are loaded into the cache together.
const PRELOADED: usize = 32;

/// A list under construction; its filters live for `'a`.
pub(crate) struct Listing<'a, O> {
    /// Queries for the candidates, in order. Without it, all objects are candidates.
    driver: Option<Box<dyn Iterator<Item = Query<O>> + 'a>>,
    conditions: Vec<Condition<'a, O>>,
}

impl<'a, O: 'static> Listing<'a, O> {
    /// Returns a list of all objects, ordered by id.
    pub(crate) const fn new() -> Self {
        Self {
            driver: None,
            conditions: Vec::new(),
        }
    }

    /// Keeps only objects with one of the texts. No texts means no restriction.
    pub(crate) fn text(
        self,
        texts: &'a [String],
        find: impl Fn(&str) -> Query<O> + 'a,
        text: Text<O>,
    ) -> Self {
        let wanted: HashSet<&str> = texts.iter().map(String::as_str).collect();
        self.one_of(
            texts,
            move |text| find(text),
            move |object, _| text(object).is_some_and(|text| wanted.contains(&*text)),
        )
    }

    /// Keeps only objects whose text starts with one of the prefixes. No prefixes means no restriction.
    pub(crate) fn prefix(
        self,
        prefixes: &'a [String],
        find: impl Fn(&str) -> Query<O> + 'a,
        text: Text<O>,
    ) -> Self {
        let wanted = Prefixes::new(prefixes);
        self.one_of(
            prefixes,
            move |prefix| find(prefix),
            move |object, _| text(object).is_some_and(|text| wanted.matches(&text)),
        )
    }

    /// Keeps only objects with one of the numbers. No numbers means no restriction.
    pub(crate) fn number(
        self,
        numbers: &'a [i32],
        find: impl Fn(&i32) -> Query<O> + 'a,
        number: fn(&O) -> i32,
    ) -> Self {
        let wanted: HashSet<i32> = numbers.iter().copied().collect();
        self.one_of(numbers, find, move |object, _| {
            wanted.contains(&number(object))
        })
    }

    /// Keeps only objects with all wanted labels. An empty wanted value matches any value.
    pub(crate) fn labelled(self, wanted: &'a Labels, labels: fn(&O) -> Option<&Labels>) -> Self {
        if wanted.is_empty() {
            return self;
        }
        self.filter(move |object, _| has_labels(wanted, labels(object)))
    }

    /// Keeps only objects that meet a condition.
    pub(crate) fn filter(mut self, condition: impl Fn(&O, &State) -> bool + 'a) -> Self {
        self.conditions.push(Box::new(condition));
        self
    }

    /// Keeps only objects that the queries for the values find. No values means no restriction.
    ///
    /// Several calls are alternatives, in the order of the calls. Lists of secrets, configs and resources use this for names,
    /// name prefixes and id prefixes, and thereby compare names case-insensitively.
    pub(crate) fn or_found<V: Eq + Hash>(
        mut self,
        values: &'a [V],
        find: impl Fn(&V) -> Query<O> + 'a,
    ) -> Self {
        if !values.is_empty() {
            let queries = distinct(values).map(find);
            self.driver = Some(match self.driver.take() {
                Some(before) => Box::new(before.chain(queries)),
                None => Box::new(queries),
            });
        }
        self
    }

    fn one_of<V: Eq + Hash>(
        mut self,
        values: &'a [V],
        find: impl Fn(&V) -> Query<O> + 'a,
        condition: impl Fn(&O, &State) -> bool + 'a,
    ) -> Self {
        if values.is_empty() {
            return self;
        }
        if self.driver.is_none() {
            self = self.or_found(values, find);
        }
        self.filter(condition)
    }

    /// Finds the objects. The result is incomplete if the steps run out.
    pub(crate) fn run(self, state: &State, steps: &Steps) -> Found<O>
    where
        O: Kind<Orchestration>,
    {
        let Self { driver, conditions } = self;
        let query = driver.map_or_else(Query::all, |queries| {
            // A query takes some hundred bytes, so keep only those that find something.
            let finds = |query: &Query<O>| state.find(query.clone()).next().is_some();
            let queries = queries.take_while(|_| steps.spend(1));
            Query::any_of(queries.filter(finds))
        });
        let (mut objects, mut response_bytes) = (Vec::new(), 0);
        for object in state.find(query) {
            let mut bytes = 0;
            if conditions.iter().all(|holds| holds(object, state)) {
                bytes = O::encoded_len(object);
                response_bytes += size_of::<O>() + 2 * bytes;
                objects.push(Arc::clone(object));
            }
            // At least the steps of `Found::read`, which must be long work only if this is (see `Call::reserve` of the server).
            if !steps.spend(1 + bytes / COPY_BYTES_PER_STEP) {
                break;
            }
        }
        Found {
            objects,
            response_bytes,
        }
    }
}

/// The objects of a list, not copied yet.
#[derive(Default)]
pub(crate) struct Found<O> {
    objects: Vec<Arc<O>>,
    /// Estimated memory for their copies and their encoding together.
    pub(crate) response_bytes: usize,
}

impl<O: Public> Found<O> {
    /// Returns the public form of the objects. The result is incomplete if the steps run out.
    pub(crate) fn read(&self, steps: &Steps) -> Vec<O> {
        // In a loop of their own, the cache misses of several objects overlap.
        let preloaded = self.objects.chunks(PRELOADED).flat_map(|objects| {
            for object in objects {
                object.preload();
            }
            objects
        });
        preloaded
            .take_while(|object| steps.spend(1 + object.payload_bytes() / COPY_BYTES_PER_STEP))
            .map(|object| object.read())
            .collect()
    }
}

/// Returns the values without duplicates, in order of first occurrence.
fn distinct<V: Eq + Hash>(values: &[V]) -> impl Iterator<Item = &V> {
    let mut seen = HashSet::new();
    values.iter().filter(move |value| seen.insert(*value))
}

/// Sorted prefixes, none of which starts with another.
struct Prefixes<'a>(Vec<&'a str>);

impl<'a> Prefixes<'a> {
    fn new(prefixes: &'a [String]) -> Self {
        let mut sorted: Vec<&str> = prefixes.iter().map(String::as_str).collect();
        sorted.sort_unstable();
        sorted.dedup_by(|next, kept| next.starts_with(*kept));
        Self(sorted)
    }

    /// Whether a text starts with one of the prefixes.
    fn matches(&self, text: &str) -> bool {
        // Everything sorted between a prefix and a text that starts with it also starts with the prefix.
        let behind = self.0.partition_point(|prefix| *prefix <= text);
        behind > 0 && text.starts_with(self.0[behind - 1])
    }
}

/// Whether an object has all wanted labels. An empty wanted value matches any value.
fn has_labels(wanted: &Labels, labels: Option<&Labels>) -> bool {
    labels.is_some_and(|labels| {
        let has = |(key, value): (_, &String)| {
            let label = labels.get(key);
            label.is_some_and(|label| value.is_empty() || label == value)
        };
        wanted.len() <= labels.len() && wanted.iter().all(has)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_text_matches_if_it_begins_with_any_prefix(
            prefixes in prop::collection::vec("[ab]{0,4}", 0..8),
            text in "[ab]{0,5}",
        ) {
            let any = prefixes.iter().any(|prefix| text.starts_with(prefix.as_str()));
            prop_assert_eq!(Prefixes::new(&prefixes).matches(&text), any);
        }
    }
}
