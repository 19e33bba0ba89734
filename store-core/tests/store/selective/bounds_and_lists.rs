//! Lists of keys, and several bounds on one index.

use super::*;

/// Each object was checked against each key, so 1 000 keys took four million reads.
#[test]
fn a_list_of_keys_costs_its_length_in_any_place() {
    let table = Table::from_objects(skewed(8_000).map(Arc::new)).unwrap();
    let keys: Vec<_> = (0..500).map(|at| Counted(7_000 - 3 * at)).collect();
    let (list, done) = (
        || Item::BY_NUMBER.any_of(&keys),
        || Field::State.query(1..2),
    );
    for query in [list().and(done()), done().and(list())] {
        let (all, keys_read) = reads(|| works(&table, &query));
        assert!(keys_read < 3 * 6 * 500, "{keys_read} reads");
        assert!(
            all.iter()
                .all(|(found, work)| *found == 500 && work.objects < 4 * 500),
            "{all:?}"
        );
    }
    let others = done().and_not(list());
    assert_eq!(reads(|| table.count(others)), (7_460, 7_960));
    let apps = Item::BY_APP.any_of(&[7, 9, 7, 999].map(Counted));
    assert_eq!(reads(|| table.count(apps)), (80, 0));
}

/// Such a query read half of the table.
#[test]
fn two_bounds_cost_what_their_range_costs() {
    let table = Table::from_objects(skewed(8_000).map(Arc::new)).unwrap();
    for field in [Field::Id, Field::Number] {
        let (since, until) = (|| field.query(4_000..9_000), || field.query(0..4_020));
        let done = || Field::State.query(1..2);
        for (query, objects_max) in [
            (since().and(until()), 20),
            (until().and(done()).and(since()), 20),
            (until().and(since()).or(Field::App.query(999..1_000)), 20),
            (done().and(since()).filter(|_| true).and(until()), 120),
        ] {
            for (found, work) in
                [works(&table, &query), works(&table, &query.clone().rev())].concat()
            {
                assert!(
                    found == 20 && (20..=objects_max).contains(&work.objects),
                    "{query:?}: {work:?}"
                );
            }
        }
    }
    // A single key can still be intersected.
    let query = Field::State
        .query(1..2)
        .and(Field::App.query(0..99))
        .and(Field::App.query(7..8));
    assert!(
        works(&table, &query)
            .iter()
            .all(|(_, work)| !work.has_sorted)
    );
    // Each object meets these bounds with two different tags.
    assert_eq!(
        table.count(Field::Tags.query(10..99).and(Field::Tags.query(0..10))),
        8_000
    );
}

#[test]
fn a_deletion_notices_when_an_object_gets_a_second_key() {
    let store = store_of((0..3_000).map(|number| item(number, 0, 0, &[5])));
    let query = Field::Tags.query(5..99).and(Field::Tags.query(0..6));
    let mut deletion = pin!(store.delete_where_async(query));
    let mut poll = || {
        deletion
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
    };
    assert!(poll().is_pending());
    store
        .update(|tx| tx.create(item(9_000, 0, 0, &[1, 9])))
        .unwrap();
    while poll().is_pending() {}
    assert!(store.view().is_empty::<Item>());
}
