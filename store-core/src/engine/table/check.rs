//! Checks the invariants of a table by reading all of it.

use crate::engine::btree::check::check_tree;
use crate::object::Object;
use crate::object::key_set::KeySet;

use super::Table;

/// Checks all invariants of a table.
///
/// # Panics
/// If an invariant does not hold. The message names it.
pub(super) fn check_table<O: Object>(table: &Table<O>) {
    let name = O::TABLE;
    let mut expected = vec![0; table.def().indexes().len()];
    let (mut rows, mut repeats) = (0, expected.clone());
    let mut keys = KeySet::default();
    table.for_each_row(&mut |slot, object| {
        rows += 1;
        assert!(
            table.def().fill_keys(object, &mut keys).is_ok(),
            "{name}: a stored object has valid keys"
        );
        assert_eq!(
            table.slot(keys.primary()),
            Some(slot),
            "{name}: the primary key leads to the slot of its object"
        );
        assert_eq!(
            table.slot_of(object.key()),
            Some(slot),
            "{name}: no hint leads to another slot"
        );
        for (index, key) in keys.iter() {
            let full = table.full_keys(Some(index));
            let found = table.tree(Some(index)).get(key, 0, &full);
            assert_eq!(
                found,
                Some(slot),
                "{name}: every key of an object is in index {}",
                table.def().indexes()[index].name
            );
            expected[index] += 1;
        }
        keys.repeats().for_each(|index| repeats[index] += 1);
    });
    assert_eq!(
        rows,
        table.len(),
        "{name}: the table length is the number of objects"
    );
    check_tree(table.tree(None), &table.full_keys(None));
    for (index, expected) in expected.into_iter().enumerate() {
        let index_name = table.def().indexes()[index].name;
        assert_eq!(
            table.tree(Some(index)).len,
            expected,
            "{name}: index {index_name} has no entry without an object"
        );
        assert_eq!(
            table.tree(Some(index)).repeats,
            repeats[index],
            "{name}: index {index_name} counts the further keys of its objects"
        );
        check_tree(table.tree(Some(index)), &table.full_keys(Some(index)));
    }
}
