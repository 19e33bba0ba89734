//! Rows that own their snapshot.

use super::*;

#[test]
fn they_return_what_find_returns_for_little_more_work() {
    for_each_seed(
        "cargo test --workspace --test store owned_rows",
        3,
        |seed| {
            let mut random = Generator(Random::new(seed));
            let view = random_store(&mut random).view();
            for _ in 0..60 {
                let query = random.model().query(false);
                let limit = 1 << random.below(20);
                for query in [query.clone().limit(limit), query.rev().limit(limit)] {
                    let (mut borrowed, mut owned) =
                        (view.find(query.clone()), view.find_owned(query.clone()));
                    let found: Vec<_> = owned.by_ref().collect();
                    assert_eq!(numbers(&found), numbers(borrowed.by_ref()), "{query:?}");
                    // After each pause, an intersection begins again with one batch.
                    let pauses = (found.len() + 1).ilog2() as usize + 2;
                    assert!(
                        owned.work().objects <= 3 * (borrowed.work().objects + 80 * pauses),
                        "{query:?}"
                    );
                    assert!(owned.next().is_none());
                }
            }
        },
    );
}

#[test]
fn they_outlive_their_store_on_another_thread_and_sort_only_once() {
    let store = skewed_store(8_000);
    let query = Field::State
        .query(1..2)
        .and(Field::Number.query(5_000..7_000));
    let mut rows = store.view().find_owned(query.clone());
    assert_eq!(rows.next().unwrap().number.0, 5_000);
    assert_eq!(store.delete_where(query).unwrap().count, 2_000);
    drop(store);
    let reader = std::thread::spawn(move || {
        assert!(rows.by_ref().map(|item| item.number.0).eq(5_001..7_000));
        rows.work()
    });
    let work = reader.join().unwrap();
    assert!(work.has_sorted && work.objects < 6_100, "{work:?}");
}

#[test]
fn they_do_not_search_for_rows_that_nobody_has_asked_for() {
    let query = Query::all().filter(|item: &Item| item.number.0 < 17);
    let mut rows = skewed_store(2_000).view().find_owned(query);
    assert_eq!(rows.by_ref().take(17).count(), 17);
    assert!(rows.work().objects < 200, "{:?}", rows.work());
}
