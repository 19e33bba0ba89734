//! The cost of operations, in page reads: proportional to the height of the trees, not to their size.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use store_btree::testing;

use crate::engine::Table;
use crate::object::query::Query;

use super::table::{BY_GROUP, BY_NAME, Thing, thing};

/// Returns how many pages `f` reads. It fails in a build that does not count, because every bound would hold there.
#[expect(
    clippy::assertions_on_constants,
    reason = "the other tests of such a build must compile"
)]
fn count_page_reads(f: impl FnOnce()) -> usize {
    assert!(
        testing::COUNTS_PAGE_READS,
        "counting needs debug assertions, or the feature `store-btree/count-page-reads`"
    );
    testing::count_page_reads(f)
}

fn id(number: usize) -> String {
    format!("{number:05}")
}

/// Returns a table whose pages are nearly full, so that a delete merges none.
fn table(things: usize, alive: &Arc<AtomicUsize>) -> Table<Thing> {
    let thing = |number| thing(&id(number), &format!("n{}", id(number)), &[1], alive);
    Table::from_objects((0..things).map(thing)).unwrap()
}

/// Returns the height of the tree of an index, or of the primary tree for `None`.
fn height(table: &Table<Thing>, index: Option<usize>) -> usize {
    testing::height(table.tree(index))
}

/// A rollback that read every page below a copied one would give the same result, only slower. So this test counts.
///
/// It covers only the usual changes. Splits and merges move all children of a page. If a key moves far, a rollback also
/// reads the pages between its old and new position.
#[cfg(not(feature = "safe-memory"))]
#[test]
#[cfg_attr(not(debug_assertions), ignore = "needs the count: cargo xtask verify")]
fn a_rollback_reads_only_changed_pages() {
    /// Maximum height of the slot array for this many things.
    const SLOTS_HEIGHT: usize = 3;
    let alive = Arc::default();
    for things in [300, 10_000] {
        let mut held = table(things, &alive);
        let heights = [None, Some(0), Some(1)].map(|index| height(&held, index));
        let bound = SLOTS_HEIGHT + heights.iter().sum::<usize>();
        let check = |what: &str, held: &Table<Thing>, change: &dyn Fn(&mut Table<Thing>)| {
            let mut open = held.clone();
            change(&mut open);
            drop(open);
            let visits = count_page_reads(|| held.collect());
            assert!(
                (1..=bound).contains(&visits),
                "{what} of {things}: {visits} page reads, but the paths have {bound} pages"
            );
        };
        for at in (0..things).step_by(things / 10) {
            let named = |name: String| thing(&id(at), &name, &[1], &alive);
            let same = || named(format!("n{}", id(at)));
            check("an update", &held, &|open| {
                drop(open.update(same()).unwrap());
            });
            check("an update of a key", &held, &|open| {
                drop(open.update(named(format!("n{}a", id(at)))).unwrap());
            });
            check("a deletion", &held, &|open| {
                drop(open.delete(&id(at)).unwrap());
            });
            // Delete the object first, so that there is room for it.
            held.delete(&id(at)).unwrap();
            check("a creation", &held, &|open| open.create(same()).unwrap());
        }
        held.check_invariants();
    }
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "needs the count: cargo xtask verify")]
fn counting_reads_only_the_paths_to_both_ends() {
    let alive = Arc::default();
    for things in [300, 10_000] {
        let table = table(things, &alive);
        let prefixed = if things > 1_000 { 1_000 } else { things };
        let cases = [
            ("all", None, Query::all(), things),
            ("a key prefix", None, Query::key_prefix("00"), prefixed),
            ("one key of an index", Some(1), BY_GROUP.eq(&[1]), things),
            (
                "one key of a unique index",
                Some(0),
                BY_NAME.eq("n00042"),
                1,
            ),
            ("a limit", Some(1), BY_GROUP.eq(&[1]), 7),
        ];
        for (what, index, query, expected) in cases {
            let query = query.limit(if expected == 7 { 7 } else { usize::MAX });
            // Per end: two reads for each page on the path, and a few more in the leaf.
            let bound = 2 * (2 * height(&table, index) + 3);
            let visits = count_page_reads(|| assert_eq!(table.count(query), expected, "{what}"));
            assert!(
                visits <= bound,
                "{what} of {things}: {visits} page reads, expected at most {bound}"
            );
        }
    }
}

/// A scan of the larger key would give the same result, and read all its leaves.
#[test]
#[cfg_attr(not(debug_assertions), ignore = "needs the count: cargo xtask verify")]
fn an_intersection_reads_only_the_leaves_near_the_smaller_key() {
    const THINGS: usize = 30_000;
    let alive = Arc::default();
    let (is_large, is_small) = (
        |number: usize| number % 5 != 2,
        |number: usize| number % 1_999 < 2,
    );
    let things = (0..THINGS).map(|number| {
        let groups = [u8::from(is_large(number)), 2 + u8::from(is_small(number))];
        thing(&id(number), &id(number), &groups, &alive)
    });
    let table = Table::from_objects(things).unwrap();
    assert_eq!(height(&table, Some(1)), 3);
    let both = (0..THINGS).filter(|number| is_large(*number) && is_small(*number));
    let (mut expected, mut query): (Vec<_>, _) = (
        both.map(id).collect(),
        BY_GROUP.eq(&[1]).and(BY_GROUP.eq(&[3])),
    );
    for _ in ["forwards", "backwards"] {
        let found = || table.find(query.clone()).map(|thing| thing.id.clone());
        let visits = count_page_reads(|| assert_eq!(found().collect::<Vec<_>>(), expected));
        assert!(visits < 25 * expected.len(), "{visits} page reads");
        expected.reverse();
        query = query.rev();
    }
}

/// A get without a hint gives the same result, only slower. The keys differ in few bits, which a weak hash would not spread.
/// Full buckets drop some hints at each size that the table passes.
#[test]
#[cfg_attr(not(debug_assertions), ignore = "needs the count: cargo xtask verify")]
fn most_gets_do_not_search_the_tree() {
    let alive = Arc::default();
    let check = |what: &str, table: &Table<Thing>| {
        let reads_pages = |id: &String| count_page_reads(|| assert!(table.get(id).is_some())) > 0;
        let all = table.find(Query::all());
        let searched = all.filter(|thing| reads_pages(&thing.id)).count();
        assert!(
            searched * 4 < table.len(),
            "{what}: {searched} of {} gets search",
            table.len()
        );
    };
    check("loaded at once", &table(2_000, &alive));
    let mut table = Table::new();
    for number in 0..2_000 {
        let (id, before) = (id(number), table.memory().indexes[0].bytes);
        table.create(thing(&id, &id, &[], &alive)).unwrap();
        let grown = table.memory().indexes[0].bytes.saturating_sub(before);
        assert!(
            grown < 8 << 10,
            "insert {number} has written {grown} bytes of hints and pages"
        );
    }
    check("grown", &table);
    let reads_pages =
        |number: &_| count_page_reads(|| assert!(table.get(&id(*number)).is_some())) > 0;
    let searched = (1_056..1_088).filter(reads_pages).count();
    assert!(
        searched < 8,
        "the last resize has lost {searched} of 32 hints that were written meanwhile"
    );
    let full = table.memory().indexes[0].bytes;
    for number in 100..2_000 {
        table.delete(&id(number)).unwrap();
    }
    check("shrunk", &table);
    assert!(table.memory().indexes[0].bytes < full / 4);
}

/// All versions share the hints, so each sees those of the others.
#[test]
fn a_get_ignores_the_hints_of_other_versions() {
    let alive = Arc::default();
    let before = table(100, &alive);
    let mut after = before.clone();
    after.delete(&id(7)).unwrap();
    // The first object takes the slot of the deleted object. The second takes a slot that `before` does not have.
    for id in ["new", &id(7)] {
        after.create(thing(id, id, &[], &alive)).unwrap();
    }
    assert!(before.get("new").is_none());
    let [old, new] = [&before, &after].map(|table| table.get(&id(7)).unwrap());
    assert!(old.id == new.id && !Arc::ptr_eq(old, new));
}
