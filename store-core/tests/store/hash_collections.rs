//! Each decoding gives a hash collection another order. Stowed values with the same bytes must still have the same digest and hash.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use proposer::{Loopback, Version};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_with::formats::PreferOne;
use serde_with::{
    As, DisplayFromStr, MapPreventDuplicates, OneOrMany, Same, Seq, SetLastValueWins,
};
use store_core::{Kind, Meta, Object, Store, Stowed, schema};

type Map = HashMap<u8, u8>;
type Set = HashSet<u8>;

/// A list of a map's keys or values. Each key is its own value.
fn from_halves<'de, D: Deserializer<'de>>(from: D) -> Result<Map, D::Error> {
    let halves = Vec::<u8>::deserialize(from)?;
    Ok(halves.into_iter().map(|it| (it, it)).collect())
}

fn from_pairs<'de, D: Deserializer<'de>>(from: D) -> Result<Map, D::Error> {
    Ok(Vec::deserialize(from)?.into_iter().collect())
}

/// Declares serializers that show a collection as the items of an iterator.
macro_rules! lists {
    ($($name:ident($of:ident: $type:ty) = $items:expr;)+) => {$(
        fn $name<S: Serializer>($of: &$type, out: S) -> Result<S::Ok, S::Error> {
            out.collect_seq($items)
        }
    )+};
}

lists! {
    whole(map: Map) = map;
    pairs(map: Map) = map.iter();
    owned_pairs(map: Map) = map.clone().into_iter();
    some_pairs(map: Map) = map.iter().filter(|(key, _)| **key < 99).map(|(key, value)| (*key, *value));
    keys(map: Map) = map.keys();
    owned_keys(map: Map) = map.clone().into_keys();
    values(map: Map) = map.values().copied();
    owned_values(map: Map) = map.clone().into_values();
    mapped_values(map: Map) = map.iter().filter_map(|(key, value)| (key == value).then_some(value));
    items(set: Set) = set.iter().copied();
    owned_items(set: Set) = set.clone().into_iter();
    sorted(set: Set) = set.iter().collect::<BTreeSet<_>>();
}

/// One shape of a collection in each variant.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Shape {
    Map(Map),
    Set(Set),
    Converted(#[serde(with = "As::<HashMap<DisplayFromStr, Same>>")] Map),
    WithoutDuplicates(#[serde(with = "As::<MapPreventDuplicates<Same, Same>>")] Map),
    AsVec(#[serde(with = "As::<Vec<(Same, Same)>>")] Map),
    AsSeq(#[serde(with = "As::<Seq<(DisplayFromStr, Same)>>")] Map),
    ConvertedSet(#[serde(with = "As::<HashSet<DisplayFromStr>>")] Set),
    LastWins(#[serde(with = "As::<SetLastValueWins<Same>>")] Set),
    OneOrMany(#[serde(with = "As::<OneOrMany<Same, PreferOne>>")] Set),
    Whole(#[serde(serialize_with = "whole", deserialize_with = "from_pairs")] Map),
    Pairs(#[serde(serialize_with = "pairs", deserialize_with = "from_pairs")] Map),
    OwnedPairs(#[serde(serialize_with = "owned_pairs", deserialize_with = "from_pairs")] Map),
    SomePairs(#[serde(serialize_with = "some_pairs", deserialize_with = "from_pairs")] Map),
    Items(#[serde(serialize_with = "items")] Set),
    OwnedItems(#[serde(serialize_with = "owned_items")] Set),
    Keys(#[serde(serialize_with = "keys", deserialize_with = "from_halves")] Map),
    OwnedKeys(#[serde(serialize_with = "owned_keys", deserialize_with = "from_halves")] Map),
    Values(#[serde(serialize_with = "values", deserialize_with = "from_halves")] Map),
    OwnedValues(#[serde(serialize_with = "owned_values", deserialize_with = "from_halves")] Map),
    MappedValues(#[serde(serialize_with = "mapped_values", deserialize_with = "from_halves")] Map),
    Nested(Stowed<Vec<Shape>>),
    Sorted(#[serde(serialize_with = "sorted")] Set),
    ListOfSets(#[serde(with = "As::<Vec<HashSet<Same>>>")] Vec<Set>),
}

/// Returns the shapes that show all of a collection with `len` entries.
fn whole_shapes(len: u8) -> Vec<Shape> {
    let of_maps = [
        Shape::Map,
        Shape::Converted,
        Shape::WithoutDuplicates,
        Shape::AsVec,
        Shape::AsSeq,
        Shape::Whole,
        Shape::Pairs,
        Shape::OwnedPairs,
        Shape::SomePairs,
    ];
    let of_sets = [
        Shape::Set,
        Shape::ConvertedSet,
        Shape::LastWins,
        Shape::OneOrMany,
        Shape::Items,
        Shape::OwnedItems,
    ];
    let maps = of_maps.map(|shape| shape((0..len).zip(0..).collect()));
    let sets = of_sets.map(|shape| shape((0..len).collect()));
    maps.into_iter().chain(sets).collect()
}

/// Also returns those that show half of a map, and all of them within another stowed value.
fn shapes(len: u8) -> Vec<Shape> {
    let halves = [
        Shape::Keys,
        Shape::OwnedKeys,
        Shape::Values,
        Shape::OwnedValues,
        Shape::MappedValues,
    ];
    let mut all = whole_shapes(len);
    all.extend(halves.map(|shape| shape((0..len).zip(0..).collect())));
    all.push(Shape::Nested(stow(&all)));
    all
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Pod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Stowed<Shape>,
}

schema! { struct Pods { Pod } }

fn stow<T: Serialize + DeserializeOwned + Send>(value: &T) -> Stowed<T> {
    Stowed::new(value).unwrap()
}

fn digest(spec: &Stowed<Shape>) -> String {
    let store = Store::<Pods>::new(Loopback::new()).unwrap();
    let pod = Pod {
        id: 1,
        meta: Meta::default(),
        spec: spec.clone(),
    };
    let pod = <Pod as Kind<Pods>>::wrap(pod.into());
    store.restore_objects(Version::ZERO, [pod]).unwrap();
    store.view().digest().to_string()
}

/// Members with the same bytes differed, and a set did not find the value that it had.
#[test]
fn the_same_bytes_have_the_same_digest_and_hash_in_each_shape() {
    let hasher = RandomState::new();
    for (shape, longer) in shapes(12).iter().zip(shapes(13)) {
        let spec = stow(shape);
        let longer = stow(&longer);
        assert_eq!(digest(&spec), digest(&spec), "{shape:?}");
        assert_eq!(hasher.hash_one(&spec), hasher.hash_one(&spec), "{shape:?}");
        assert_eq!(spec, spec.clone());
        assert_ne!(digest(&spec), digest(&longer));
        assert_ne!(hasher.hash_one(&spec), hasher.hash_one(&longer));
        assert_ne!(spec, longer);
    }
}

#[test]
fn the_order_of_a_whole_collection_is_no_part_of_the_value() {
    for (one, other) in whole_shapes(12).iter().zip(whole_shapes(12)) {
        assert_eq!(stow(one), stow(&other));
    }
}

/// Sorting each list would separate the keys from their values, and `modify_if_changed` would skip a write.
#[test]
fn maps_that_are_written_as_two_lists_differ_if_their_values_are_swapped() {
    type Tuples = HashMap<(u8, u8), u8>;

    lists! {
        keys(map: Tuples) = map.iter().map(|(key, value)| (key.0, key.1.min(*value)));
        values(map: Tuples) = map.values();
    }

    #[derive(Debug, Deserialize)]
    #[serde(from = "(Vec<(u8, u8)>, Vec<u8>)")]
    struct Columns(Tuples);

    impl Serialize for Columns {
        fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
            #[derive(Serialize)]
            struct Both<'a>(
                #[serde(serialize_with = "keys")] &'a Tuples,
                #[serde(serialize_with = "values")] &'a Tuples,
            );
            Both(&self.0, &self.0).serialize(out)
        }
    }

    impl From<(Vec<(u8, u8)>, Vec<u8>)> for Columns {
        fn from((keys, values): (Vec<(u8, u8)>, Vec<u8>)) -> Self {
            Self(keys.into_iter().zip(values).collect())
        }
    }

    let columns = |one, other| stow(&Columns([((1, 0), one), ((2, 0), other)].into()));
    for _ in 0..50 {
        assert_ne!(columns(3, 4), columns(4, 3));
    }
}

/// Members of different releases compare their digests. These are the ones of release 0.2.13.
#[test]
fn digests_that_were_stable_stay_the_same() {
    let sets = || (0..5).rev().map(|len| (0..len).collect()).collect();
    let mut stable = shapes(1);
    stable.extend([
        Shape::Converted((0..12).zip(0..).collect()),
        Shape::Whole((0..12).zip(0..).collect()),
        Shape::ConvertedSet((0..12).collect()),
        Shape::Sorted((0..12).collect()),
        Shape::ListOfSets(sets()),
    ]);
    assert_eq!(
        digest(&stow(&Shape::Nested(stow(&stable)))),
        "v2:b682ed3e1bbe5f69920f59028df86907"
    );
}
