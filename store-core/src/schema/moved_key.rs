//! Finds the tables whose primary key a program has moved to another field.
//!
//! The log finds each object by its key. With another key, an update that gave one object the value of another would replace that one.

use crate::engine::Share;
use crate::object::fit::bytes::{entries, split_mark, text};
use crate::schema::builds::Builds;
use crate::schema::codec::Record;
use crate::schema::kind_def::KindDef;
use crate::schema::refusal::Refusal;
use crate::schema::tables::Tables;

pub(super) fn find(tables: &Tables, builds: &Builds, refusal: &mut Refusal<'_>) {
    for ((table, format), key) in &builds.keys {
        let Some(kind) = tables.kinds().iter().find(|kind| kind.table() == table) else {
            continue;
        };
        // A table that is encoded by hand names no key.
        if key.is_empty() || kind.key_field.is_empty() || is_same_name(key, kind.key_field) {
            continue;
        }
        if has_moved(tables, kind, *format, key) {
            refusal.add_moved_key(kind, key);
        }
    }
}

/// Release 0.3 listed a key without serde's `rename_all`, so the case and the separators do not count.
fn is_same_name(one: &str, other: &str) -> bool {
    let letters = |name: &str| name.replace(['_', '-'], "").to_lowercase();
    letters(one) == letters(other)
}

/// Returns the value of a top-level field of a record.
fn field<'a>(record: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let mut entries = entries(split_mark(record).1)?.into_iter();
    Some(
        entries
            .find(|(key, _)| text(key).is_some_and(|it| is_same_name(it, name)))?
            .1,
    )
}

/// Whether the key of a record with this format is not the value of its field `key`. If all are, the field was only renamed.
fn has_moved(tables: &Tables, kind: &KindDef, format: u32, key: &str) -> bool {
    let mut has_moved = false;
    tables
        .any(kind.ordinal)
        .scan(Share::ALL, &mut |slot, object| {
            let is_other = |record: Record<'_>| {
                record.format == format
                    && field(record.body, key).is_none_or(|stored| {
                        Some(stored) != field(&object.encoded(), kind.key_field)
                    })
            };
            has_moved = has_moved
                || Record::stored(&object, tables.residue(slot, &object), is_other)
                    .is_ok_and(|it| it);
        });
    has_moved
}
