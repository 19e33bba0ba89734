//! Finding objects.

use store_core::{Query, Read as _};

use crate::reports::row::{
    BY_GROUP, BY_GROUP_AND_NUMBER, BY_GROUP_TAG_COLOUR, BY_NUMBER, Row, create, delete, ids, row,
    store,
};

/// hashicorp/go-memdb#194, #185: a prefix of a compound key over several values found only some, or an object many times.
#[test]
fn part_of_a_compound_key_finds_each_object_once() {
    let texts = |list: &[&str]| list.iter().map(|text| (*text).to_owned()).collect();
    let store = store();
    create(
        &store,
        [Row {
            tags: texts(&["a", "b", "c"]),
            colours: texts(&["red", "blue"]),
            ..row("one", "g", 1)
        }],
    );
    let view = store.view();
    for tag in ["a", "b", "c"] {
        let query = || BY_GROUP_TAG_COLOUR.prefix(&("g".to_owned(), tag.to_owned()));
        assert_eq!(ids(view.find(query())), ["one"]);
        assert_eq!(view.count(query()), 1);
    }
    let key = |group: &str| ((group.to_owned(), String::new()), String::new());
    let whole_group = BY_GROUP_TAG_COLOUR.range(&key("g")..&key("g\0"));
    assert_eq!(ids(view.find(whole_group)), ["one"]);
    assert_eq!(view.count(BY_GROUP_TAG_COLOUR.all()), 1);
}

/// cilium/statedb#75: zero bytes in keys mixed up the order, and what belongs to which key.
#[test]
fn zero_bytes_in_keys_keep_order_and_bounds() {
    let store = store();
    let rows = [
        ("b", "x"),
        ("a", "x\0"),
        ("a\0", "x"),
        ("a2", "x\u{1}"),
        ("c", "x\0y"),
        ("a\0b", "x"),
    ];
    create(
        &store,
        (0..)
            .zip(rows)
            .map(|(number, (id, group))| row(id, group, number)),
    );
    let view = store.view();
    let all = view.find(BY_GROUP.all());
    assert!(all.map(|row| (&row.group, &row.id)).is_sorted());
    assert_eq!(view.count(BY_GROUP.all()), rows.len());
    assert_eq!(ids(view.find(BY_GROUP.eq("x"))), ["a\0", "a\0b", "b"]);
}

/// surrealdb/surrealdb#7018: descending order with a limit, also over negative numbers.
#[test]
fn descending_order_is_the_reverse() {
    let store = store();
    let group = |number: i64| if number % 2 == 0 { "even" } else { "odd" };
    create(
        &store,
        (-5..5).map(|number| row(&format!("k{number}"), group(number), number)),
    );
    let view = store.view();
    let numbers = |query: Query<Row>| view.find(query).map(|row| row.number).collect::<Vec<_>>();
    let odd = BY_GROUP_AND_NUMBER.prefix(&"odd".to_owned());
    assert!(
        view.find(odd.rev().limit(2))
            .map(|row| row.number)
            .eq([3, 1])
    );
    let around_zero = BY_NUMBER.range(&-2..=&2).rev();
    assert_eq!(numbers(around_zero), [2, 1, 0, -1, -2]);
}

/// kubernetes/kubernetes#141399: pages skipped or repeated objects while others were deleted.
#[test]
fn pages_neither_skip_nor_repeat_objects_while_others_are_deleted() {
    let store = store();
    create(
        &store,
        (0..10).map(|number| row(&format!("k{number}"), "x", number)),
    );
    let view = store.view();
    let first = view.page_after(BY_GROUP.eq("x"), 3, None).unwrap();
    let token = first.next.unwrap();
    delete(&store, "k2");
    delete(&store, "k3");
    let second = view.page_after(BY_GROUP.eq("x"), 3, Some(&token)).unwrap();
    assert_eq!(ids(&second.objects), ["k3", "k4", "k5"]);
    // A later snapshot continues after the deleted object.
    let later = store.view().page_after(BY_GROUP.eq("x"), 3, Some(&token));
    assert_eq!(ids(&later.unwrap().objects), ["k4", "k5", "k6"]);
}
