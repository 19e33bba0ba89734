//! redb and fjall, which store bytes. A row is its joined fields, and each index entry is a key of its own.

use std::path::Path;

use anyhow::Result;
use fjall::{Keyspace, KeyspaceCreateOptions, PersistMode};
use redb::{ReadableDatabase as _, ReadableTable as _, TableDefinition};

use super::Durable;
use crate::transactions::{Fields, VALID};

const TABLE: TableDefinition<'_, &str, &str> = TableDefinition::new("thing");

pub(super) struct Redb(redb::Database);

/// Writers never share an object, so it gets plain batches, which are cheaper than its transactions.
pub(super) struct Fjall(fjall::Database, Keyspace);

impl Redb {
    pub(super) fn open(path: &Path) -> Result<Self> {
        Ok(Self(redb::Database::create(path)?))
    }

    fn write(&self, write: impl FnOnce(&mut redb::Table<'_, &'static str, &'static str>)) {
        let tx = self.0.begin_write().expect(VALID);
        write(&mut tx.open_table(TABLE).expect(VALID));
        tx.commit().expect(VALID);
    }
}

impl Durable for Redb {
    fn load(&self, objects: Vec<Fields>) {
        self.write(|table| {
            for (key, value) in objects.into_iter().flat_map(entries) {
                table.insert(&*key, &*value).expect(VALID);
            }
        });
    }

    fn note_len(&self, id: &String) -> usize {
        let tx = self.0.begin_read().expect(VALID);
        let table = tx.open_table(TABLE).expect(VALID);
        let row = table.get(&*format!("r{id}")).expect(VALID);
        split(row.expect(VALID).value()).1.len()
    }

    fn set_note(&self, id: &String, note: String) {
        let key = format!("r{id}");
        self.write(|table| {
            let row = [
                split(table.get(&*key).expect(VALID).expect(VALID).value()).0,
                &note,
            ]
            .join("\0");
            table.insert(&*key, &*row).expect(VALID);
        });
    }
}

impl Fjall {
    pub(super) fn open(path: &Path) -> Result<Self> {
        let database = fjall::Database::builder(path).open()?;
        let things = database.keyspace("thing", KeyspaceCreateOptions::default)?;
        Ok(Self(database, things))
    }

    fn row(&self, id: &str) -> String {
        let row = self.1.get(format!("r{id}")).expect(VALID).expect(VALID);
        String::from_utf8(row.to_vec()).expect(VALID)
    }

    fn write(&self, entries: impl IntoIterator<Item = (String, String)>) {
        let mut batch = self.0.batch().durability(Some(PersistMode::SyncData));
        for (key, value) in entries {
            batch.insert(&self.1, key, value);
        }
        batch.commit().expect(VALID);
    }
}

impl Durable for Fjall {
    fn load(&self, objects: Vec<Fields>) {
        self.write(objects.into_iter().flat_map(entries));
    }

    fn note_len(&self, id: &String) -> usize {
        split(&self.row(id)).1.len()
    }

    fn set_note(&self, id: &String, note: String) {
        self.write([(format!("r{id}"), [split(&self.row(id)).0, &note].join("\0"))]);
    }
}

fn entries(object: Fields) -> [(String, String); 4] {
    let id = &object.id;
    [
        (format!("u{}", object.name), id.clone()),
        (format!("g{}/{id}", object.group), String::new()),
        (format!("n{}/{id}", object.node), String::new()),
        (
            format!("r{id}"),
            [object.name, object.group, object.node, object.note].join("\0"),
        ),
    ]
}

/// Returns the other fields of a row, and its note.
fn split(row: &str) -> (&str, &str) {
    row.rsplit_once('\0').expect(VALID)
}
