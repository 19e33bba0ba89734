//! Checks the invariants of a table by reading all of it.

use store_btree::check_tree;

use crate::engine::table_view::{Share, TableView};
use crate::object::Object;
use crate::object::key::key_set::KeySet;

use super::Table;

/// Checks all invariants of a table.
///
/// # Panics
/// If an invariant does not hold. The message names it.
pub(super) fn check_table<O: Object>(table: &Table<O>) {
    let (name, def) = (O::TABLE, table.def());
    check_trees(name, &table.view(), &def.names(), &|slot, keys| {
        let object = table.row(slot);
        let is_valid = def.fill_keys(object, keys).is_ok();
        assert!(is_valid, "{name}: a stored object has valid keys");
        let is_found = table.slot_of(object.key()) == Some(slot);
        assert!(is_found, "{name}: no hint leads to another slot");
    });
}

/// `fill_keys` computes the keys of the object in a slot.
fn check_trees(
    name: &str,
    table: &TableView<'_>,
    indexes: &[&str],
    fill_keys: &dyn Fn(u32, &mut KeySet),
) {
    let mut expected = vec![0; indexes.len()];
    let (mut rows, mut repeats) = (0, expected.clone());
    let mut keys = KeySet::default();
    table.for_each_batch(Share::ALL, &mut |slots| {
        for &slot in slots {
            rows += 1;
            fill_keys(slot, &mut keys);
            assert_eq!(
                table.slot(None, keys.primary()),
                Some(slot),
                "{name}: the primary key leads to the slot of its object"
            );
            for (index, key) in keys.iter() {
                assert_eq!(
                    table.slot(Some(index), key),
                    Some(slot),
                    "{name}: every key of an object is in index {}",
                    indexes[index]
                );
                expected[index] += 1;
            }
            keys.repeats().for_each(|index| repeats[index] += 1);
        }
    });
    assert_eq!(
        rows,
        table.tree(None).len,
        "{name}: the table length is the number of objects"
    );
    check_tree(table.tree(None), &table.full_keys(None));
    for (index, index_name) in indexes.iter().enumerate() {
        let tree = table.tree(Some(index));
        assert_eq!(
            tree.len, expected[index],
            "{name}: index {index_name} has no entry without an object"
        );
        assert_eq!(
            tree.repeats, repeats[index],
            "{name}: index {index_name} counts the further keys of its objects"
        );
        check_tree(tree, &table.full_keys(Some(index)));
    }
}
