//! Plays the example in the documentation of `engine/mod.rs`, so that it stays true.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
#[cfg(not(feature = "safe-memory"))]
use std::sync::atomic::Ordering;

use store_btree::testing::root_words;

use super::table::{Thing, thing};
use crate::engine::Table;

fn check_documented(lines: &[String]) {
    let lines = format!("//! {}\n", lines.join("\n//! "));
    assert!(
        include_str!("../mod.rs").contains(&lines),
        "the documentation of the engine must contain this:\n{lines}"
    );
}

/// Returns a table with three objects.
fn table(alive: &Arc<AtomicUsize>) -> Table<Thing> {
    let mut things = Table::new();
    for (id, name) in [("a", "job/1"), ("b", "job/2"), ("c", "node/7")] {
        things.create(thing(id, name, &[], alive)).unwrap();
    }
    things
}

/// Shows the leaf of the index by name, byte by byte. It must not have a prefix.
fn leaf(things: &Table<Thing>) -> Vec<String> {
    let words = root_words(things.tree(Some(0)));
    let page: Vec<u8> = words.iter().flat_map(|word| word.to_ne_bytes()).collect();
    let (len, room, first_tail) = (words[0] & 0xffff, words[0] >> 16, words[2]);
    assert_eq!(words[1], 0, "the first keys have nothing in common");
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let mut lines = Vec::new();
    let mut show = |at: usize, len: usize, meaning: &str| {
        let bytes = page[at..][..len].iter().map(|byte| format!("{byte:02x}"));
        let bytes = bytes.collect::<Vec<_>>().join(" ");
        lines.push(format!("{at:4}   {bytes:11}   {meaning}"));
    };
    show(0, 4, &format!("{len} keys, room for {room}"));
    show(4, 4, "length of the prefix");
    show(8, 4, "offset of the first tail");
    let (len, room) = (len as usize, room as usize);
    for array in 0..3 {
        for at in (3 + array * room..).take(len) {
            let meaning = match (array, words[at]) {
                (0, head) => format!("head {:?}", text(&head.to_be_bytes())),
                (1, mark @ 0..=4) => format!("mark: no tail, {mark} bytes in the head"),
                (1, mark) => format!("mark: the tail is at {mark}"),
                (_, slot) => format!("slot {slot}"),
            };
            show(4 * at, 4, &meaning);
        }
    }
    let mut at = first_tail as usize;
    while at < page.len() {
        let len = usize::from(page[at]);
        let tail = text(&page[at + 1..][..len]);
        show(at, 1 + len, &format!("tail {tail:?}"));
        at += 1 + len;
    }
    lines
}

#[test]
fn the_leaf_looks_like_this_before_and_after_an_insert() {
    let alive = Arc::default();
    let mut things = table(&alive);
    check_documented(&leaf(&things));
    things.create(thing("d", "node/8", &[], &alive)).unwrap();
    check_documented(&leaf(&things));
}

#[cfg(not(feature = "safe-memory"))]
#[test]
fn updates_copy_and_free_these_pages() {
    let alive = Arc::default();
    let snapshot = table(&alive);
    let mut things = snapshot.clone();
    let mut lines = vec![format!("{:36}  pages  objects  dead list", "")];
    let mut show = |step: &str, things: &Table<Thing>| {
        let pages = things.memory().all_versions_pages;
        let objects = alive.load(Ordering::Relaxed);
        let (dead_pages, dead_objects) = things.version.dead();
        lines.push(format!(
            "{step:36}  {pages:5}  {objects:7}  pages: {dead_pages}, objects: {dead_objects}"
        ));
    };
    // The addresses of the leaves of both trees.
    let leaves = |things: &Table<Thing>| {
        [None, Some(0)].map(|index| root_words(things.tree(index)).as_ptr())
    };
    let [by_id, by_name] = leaves(&snapshot);

    show("a transaction clones the table", &things);
    things.update(thing("c", "node/7", &[], &alive)).unwrap();
    show("it replaces node/7, keeping the name", &things);
    assert_eq!(leaves(&things), [by_id, by_name], "both trees are shared");
    things.update(thing("c", "node/9", &[], &alive)).unwrap();
    show("it renames the object to node/9", &things);
    assert_eq!(leaves(&things)[0], by_id, "the primary tree is shared");
    assert_ne!(leaves(&things)[1], by_name, "the index is copied");
    drop(snapshot);
    things.collect();
    show("the snapshot is dropped", &things);
    check_documented(&lines);
}
