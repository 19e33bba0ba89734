//! The distinct keys of an index, against a map.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::{Bound, RangeBounds as _};

use store_core::plumbing::Groups;

use super::*;

type Decodable = (Option<i16>, String, bool, [u8; 1]);

fn decodable(number: u32) -> Decodable {
    let signed = [None, Some(i16::MIN), Some(-1), Some(i16::MAX)][number as usize % 4];
    let text = ["", "\0", "a\0b", "a", "é"][number as usize % 5];
    (signed, text.to_owned(), number.is_multiple_of(3), [255])
}

const DECODABLE: Index<Item, Decodable> = Index::non_unique("decodable", |item, keys| {
    READS.set(READS.get() + 1);
    keys.push(&decodable(item.number.0));
});
/// Its leaves store only a part of each key.
const NAME: Index<Item, String> = Index::unique("name", |item, keys| keys.push(&item.id.0));
/// Its last group is the greatest key that there can be.
const TAG_AND_APP: Index<Item, (Reverse<u32>, u32)> = Index::non_unique("pair", |item, keys| {
    for tag in &item.tags {
        keys.push(&(Reverse(tag.0), item.app.0));
    }
});

/// Reads the groups in random ranges from both ends, and returns the number of objects that this has read.
fn compare<'v, K: Key + ?Sized, G: Key + Ord + Clone + Debug + Send + Sync>(
    random: &mut Random,
    keys: impl Iterator<Item = G>,
    read: impl Fn((Bound<&G>, Bound<&G>)) -> Groups<'v, Item, K, G>,
) -> usize {
    let (mut counts, mut objects) = (BTreeMap::new(), 0);
    keys.for_each(|key| *counts.entry(key).or_insert(0) += 1);
    for _ in 0..20 {
        let mut bound = || {
            let key = counts.keys().nth(random.below(counts.len())).unwrap();
            [Included(key), Excluded(key), Unbounded][random.below(3)]
        };
        let range = (bound(), bound());
        let mut expected = counts.clone();
        expected.retain(|key, _| range.contains(key));
        let (mut groups, len) = (read(range), expected.len());
        for _ in 0..len + 2 {
            if random.one_in(2) {
                assert_eq!(groups.next(), expected.pop_first());
            } else {
                assert_eq!(groups.next_back(), expected.pop_last());
            }
        }
        assert!(groups.work().entries == len && groups.work().objects <= len);
        objects += groups.work().objects;
    }
    objects
}

#[test]
fn groups_are_those_of_a_map_and_read_at_most_one_object_each() {
    for_each_seed("cargo test --workspace --test store grouping", 3, |seed| {
        let mut random = Generator(Random::new(seed));
        let (store, random) = (random_store(&mut random), &mut random.0);
        store.add_index(DECODABLE).unwrap();
        store.add_index(NAME).unwrap();
        store.add_index(TAG_AND_APP).unwrap();
        let view = store.view();
        let items = || view.find(Query::<Item>::all());
        let tags = || items().flat_map(|item| item.tags.iter().cloned().collect::<BTreeSet<_>>());
        let keys = || items().map(|item| decodable(item.number.0));
        let read = reads(|| {
            compare(random, keys(), |range| view.groups(&DECODABLE, range))
                + compare(random, keys().map(|key| key.0), |range| {
                    view.groups_by_first(&DECODABLE, range)
                })
        });
        assert_eq!(read, (0, 0));
        compare(random, items().map(|item| item.id.0.clone()), |range| {
            view.groups(&NAME, range)
        });
        compare(random, tags(), |range| view.groups(&BY_TAGS, range));
        compare(random, tags().map(|tag| Reverse(tag.0)), |range| {
            view.groups_by_first(&TAG_AND_APP, range)
        });
    });
    assert_eq!(skewed_store(0).view().groups(&BY_TAGS, ..).next(), None);
}
