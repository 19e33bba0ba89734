//! `surrealmx` with default options. It stores bytes, so a row is its joined fields, and each index entry is a key of its own.

use super::{Database, Field, Fields, VALID};

pub(super) struct Surrealmx(surrealmx::Database);

/// Joins the parts of a key or a row. No part contains the separator.
fn join(parts: &[&str]) -> Vec<u8> {
    parts.join("/").into_bytes()
}

/// Returns the name, the group, the node and the note.
fn split(row: &[u8]) -> [&str; 4] {
    let mut fields = str::from_utf8(row).expect(VALID).split('/');
    [(); 4].map(|()| fields.next().expect(VALID))
}

fn note_len(row: &[u8]) -> usize {
    row.rsplit(|byte| *byte == b'/').next().expect(VALID).len()
}

impl Database for Surrealmx {
    fn new() -> Self {
        Self(surrealmx::Database::new())
    }

    fn insert(&self, objects: Vec<Fields>) {
        let mut tx = self.0.transaction(true);
        for Fields {
            id,
            name,
            group,
            node,
            note,
        } in objects
        {
            // `put` fails if the key exists.
            let row = join(&[&name, &group, &node, &note]);
            tx.put(join(&["r", &id]), row).expect(VALID);
            tx.put(join(&["u", &name]), id.as_str()).expect(VALID);
            tx.set(join(&["g", &group, &id]), "").expect(VALID);
            tx.set(join(&["n", &node, &id]), "").expect(VALID);
        }
        tx.commit().expect(VALID);
    }

    fn get(&self, id: &String) -> usize {
        let found = self.0.with_value(join(&["r", id]), note_len);
        found.expect(VALID).expect(VALID)
    }

    fn update(&self, id: &String, field: &Field) {
        let (mut tx, key) = (self.0.transaction(true), join(&["r", id]));
        let old = tx.get(&key[..]).expect(VALID).expect(VALID);
        let [name, group, node, text] = split(&old);
        let row = match field {
            Field::Note(new) => join(&[name, group, node, new]),
            Field::Node(new) => {
                tx.del(join(&["n", node, id])).expect(VALID);
                tx.set(join(&["n", new, id]), "").expect(VALID);
                join(&[name, group, new, text])
            }
        };
        tx.set(key, row).expect(VALID);
        tx.commit().expect(VALID);
    }

    fn scan(&self, group: &String) -> usize {
        let tx = self.0.transaction(false);
        let (start, end) = (join(&["g", group, ""]), join(&["g", group, "~"]));
        let entries = tx.keys(&start[..]..&end[..], None, None).expect(VALID);
        let has_note = |entry: &[u8]| {
            let found = tx.with_value([b"r/", &entry[start.len()..]].concat(), note_len);
            found.expect(VALID).expect(VALID) > 0
        };
        entries.iter().filter(|entry| has_note(entry)).count()
    }
}
