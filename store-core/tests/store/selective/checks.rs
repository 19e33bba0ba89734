//! Every reader checks an object against a list of n keys in O(log n), and computes its keys once for each index.

use std::iter;

use store_core::{ResultChange, Watch};

use super::*;

const OBJECTS: u32 = 600;
/// A query of this module names at most four indexes, and the primary key is needed for the place of an entry.
const KEYS_MAX: usize = 5;
/// It has at most this many lists and filters, if a list of pairs counts as the pair that an object matches.
const CHECKS_MAX: usize = 12;

/// Returns a list with an operand for each of many random objects, in a random form.
fn list(random: &mut Generator) -> Model {
    let key = |field, key| Model::Keys(field, key..key + 1);
    let (field, form) = (
        [Field::Id, Field::Number, Field::App][random.0.below(3)],
        random.below(4),
    );
    let numbers = (0..OBJECTS).filter(|_| random.0.one_in(2));
    let operand = |number| match form {
        0 => key(field, number),
        1 => Model::Keys(field, number..number + 2),
        2 => Model::And(vec![key(field, number), key(Field::State, number % 2)]),
        _ => Model::And(vec![key(field, number), Model::Filter(7)]),
    };
    Model::Or(numbers.map(operand).collect())
}

/// Returns a query with such a list in a random place.
fn model(random: &mut Generator) -> Model {
    let (state, list) = (Model::Keys(Field::State, 1..2), list(random));
    let both = match random.below(3) {
        0 => vec![list, state],
        1 => vec![state, list],
        _ => vec![state, Model::Not(Box::new(list))],
    };
    let other = Model::Keys(Field::Tags, 3..4);
    match random.below(3) {
        0 => Model::And(both),
        1 => Model::Or(vec![Model::And(both), other]),
        _ => Model::Or(vec![other, Model::And(both)]),
    }
}

fn items() -> impl Iterator<Item = Item> {
    (0..OBJECTS).map(|number| item(number, number % 2, number, &[number % 10]))
}

fn for_each_model(check: impl Fn(&Model, Query<Item>, usize)) {
    let all: Vec<_> = items().collect();
    for_each_seed(
        "cargo test --workspace --test store selective::checks",
        3,
        |seed| {
            let mut random = Generator(Random::new(seed));
            for _ in 0..6 {
                let model = model(&mut random);
                let found = all.iter().filter(|item| model.matches(item)).count();
                check(&model, model.query(false), found);
            }
        },
    );
}

#[test]
fn scans_in_both_directions_and_pages_make_few_checks() {
    let table = Table::from_objects(items().map(Arc::new)).unwrap();
    for_each_model(|model, query, expected| {
        for query in [query.clone(), query.rev()] {
            let (all, keys) = reads(|| works(&table, &query));
            let objects: usize = all.iter().map(|(_, work)| work.objects).sum();
            // Each search in a tree may compare a key with that of an object, which is no read of `QueryWork`.
            let searches = all.len() * 2 * OBJECTS as usize;
            assert!(
                keys <= KEYS_MAX * objects + searches,
                "{keys} keys, {all:?}, {model:?}"
            );
            for (found, work) in all {
                assert_eq!(found, expected, "{model:?}");
                assert!(work.objects <= 3 * OBJECTS as usize, "{work:?}, {model:?}");
                assert!(
                    work.checks <= CHECKS_MAX * work.objects,
                    "{work:?}, {model:?}"
                );
            }
        }
    });
}

#[test]
fn a_deletion_computes_few_keys() {
    for_each_model(|model, query, expected| {
        let store = store_of(items());
        let (deleted, keys) = reads(|| store.delete_where(query).unwrap().count);
        assert_eq!(deleted, expected, "{model:?}");
        // Deleting an object computes all its keys again.
        assert!(
            keys <= 5 * KEYS_MAX * OBJECTS as usize,
            "{keys} keys, {model:?}"
        );
    });
}

/// A `Feed` and a `Reconciler` consist of a watch and its results.
#[test]
fn a_watch_and_its_results_compute_each_key_once() {
    for_each_model(|model, query, expected| {
        let store = store_of(items());
        let write = || {
            let all = |tx: &mut store_core::WriteTx<'_, Tables>| {
                items().try_for_each(|item| tx.upsert(item).map(drop))
            };
            reads(|| store.update(all).unwrap()).1
        };
        let alone = write();
        let mut watch = store.watch(Watch::query(query.clone()));
        // For the old and the new object: once to find the watch, and once to check its query.
        let (keys, keys_max) = (write() - alone, 2 * KEYS_MAX * OBJECTS as usize);
        assert!(keys <= 2 * keys_max, "{keys} keys in the commit, {model:?}");
        let batch = watch.try_recv().unwrap();
        let is_change = |it: &ResultChange<'_, Item>| matches!(it, ResultChange::Changed { .. });
        let (changed, keys) = reads(|| batch.results(&query).filter(is_change).count());
        assert_eq!((batch.events().len(), changed), (expected, expected));
        assert!(
            keys <= 2 * KEYS_MAX * expected,
            "{keys} keys in the results, {model:?}"
        );
    });
}

#[test]
fn a_query_forgets_what_it_has_prepared_when_it_gets_another_operand() {
    let store = store_of(iter::empty());
    let mut watch = store.watch(Watch::table::<Item>());
    store
        .update(|tx| items().take(9).try_for_each(|it| tx.create(it).map(drop)))
        .unwrap();
    let (batch, query) = (
        watch.try_recv().unwrap(),
        Item::BY_APP.any_of(&[1, 2].map(Counted)),
    );
    assert_eq!(batch.results(&query).count(), 2);
    let (wider, narrower) = (
        query.clone().or(Field::App.query(5..9)),
        query.filter(|it| it.app.0 == 1),
    );
    assert_eq!(
        [wider, narrower].map(|query| batch.results(&query).count()),
        [6, 1]
    );
}

#[test]
fn pairs_with_one_common_key_are_looked_up_by_the_other() {
    let table = Table::from_objects(items().map(Arc::new)).unwrap();
    let pair = |app| Field::State.query(1..2).and(Field::App.query(app..app + 1));
    let mut rows = table.find(Query::all().and_not(Query::any_of((0..OBJECTS).map(pair))));
    assert_eq!(rows.by_ref().count(), 300);
    assert!(
        rows.work().checks <= 3 * OBJECTS as usize,
        "{:?}",
        rows.work()
    );
}

#[test]
fn all_objects_as_an_operand_cost_nothing() {
    let table = Table::from_objects(items().map(Arc::new)).unwrap();
    // A scan would compute the keys of each object, for the second bound.
    let query = Query::all()
        .and(Field::App.query(10..999))
        .and(Query::all());
    let query = query.and(Field::App.query(0..500).or(Field::App.query(0..20)));
    let (count, keys) = reads(|| table.count(query));
    assert!(count == 490 && keys <= 4, "{count} objects, {keys} keys");
}

#[test]
fn bounds_with_several_ranges_are_merged() {
    let table = Table::from_objects(items().map(Arc::new)).unwrap();
    let any = |ranges: [Range<u32>; 2]| Query::any_of(ranges.map(|it| Field::App.query(it)));
    let (since, until) = (any([100..300, 400..600]), any([0..105, 300..405]));
    let later = Field::Number
        .query(0..OBJECTS)
        .and(since.clone())
        .and(until.clone());
    for (query, objects_max) in [(since.and(until), 10), (later, 100)] {
        for (found, work) in works(&table, &query) {
            assert!(
                found == 10 && work.objects <= objects_max,
                "{query:?}: {work:?}"
            );
        }
    }
}
