//! A list of watches costs what a list of queries costs, and selects what its watches select one by one.

use std::collections::BTreeMap;
use std::iter;

use store_core::{Event, Subscription, Version, Watch};

use super::*;

const OBJECTS: u32 = 300;

fn write(store: &Store<Tables>, shift: u32) -> Version {
    let all = |tx: &mut store_core::WriteTx<'_, Tables>| {
        let mut items = (0..OBJECTS).map(|it| item(it, it % 2, it + shift, &[it % 10]));
        items.try_for_each(|item| tx.upsert(item).map(drop))
    };
    store.update(all).unwrap().version
}

/// Returns a watch that selects few objects, and sometimes consists of others.
fn watch(random: &mut Random) -> Watch<Tables> {
    let field = [Field::Id, Field::Number, Field::App][random.below(3)];
    let key = u32::try_from(random.below(2 * OBJECTS as usize)).unwrap();
    let query = field.query(key..key + 1);
    let is_even = |event: &Event| event.of::<Item>().unwrap().object().state.0 == 0;
    match random.below(7) {
        0 => Watch::query(query.and(Field::State.query(1..2))),
        1 => Watch::query(query.or(Field::App.query(key + 7..key + 9))),
        2 => watch(random).filter(is_even),
        3 => Watch::any_of([watch(random), watch(random)]),
        _ => Watch::query(query),
    }
}

/// Returns the numbers of the objects in each transaction.
fn received(
    watches: impl IntoIterator<Item = Subscription<Tables>>,
) -> BTreeMap<Version, BTreeSet<u32>> {
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    for mut watch in watches {
        for batch in iter::from_fn(|| watch.try_recv().ok()) {
            let numbers = batch
                .iter()
                .map(|it| it.of::<Item>().unwrap().object().number.0);
            all.entry(batch.version()).or_default().extend(numbers);
        }
    }
    all
}

/// Each operand computed the keys again, so 1 000 watches and changes took half a million calls.
#[test]
fn a_list_of_watches_computes_each_key_once_and_selects_the_union() {
    for_each_seed(
        "cargo test --workspace --test store watch_lists",
        4,
        |seed| {
            let random = &mut Random::new(seed);
            let watches: Vec<_> = (0..200).map(|_| watch(random)).collect();
            let list = Watch::any_of(watches.clone()).filter(|_| true);
            let store = store_of(iter::empty());
            let start = store.view().position();
            write(&store, 0);
            let (version, alone) = reads(|| write(&store, 1));
            let live = store.watch(list.clone());
            let (_, keys) = reads(|| write(&store, 2));
            // Four indexes, for the old and the new object: once to find the watch, and once to check it.
            let keys_max = 16 * OBJECTS as usize;
            assert!(keys <= alone + keys_max, "{keys} keys in the commit");
            assert!(!store.delete_where(Query::<Item>::all()).unwrap().more);

            let resume = |watch| store.watch_from(start, watch).unwrap();
            let mut expected = received(watches.into_iter().map(resume));
            let (resumed, keys) = reads(|| received([resume(list)]));
            assert!(keys <= 2 * keys_max, "{keys} keys in the history");
            assert_eq!(resumed, expected);
            assert_eq!(received([live]), expected.split_off(&version.next()));
        },
    );
}
