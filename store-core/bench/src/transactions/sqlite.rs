//! The system's `SQLite`, with cached statements. Threads share its one connection.

use std::sync::Mutex;

use rusqlite::{Connection, Row};

use super::{Database, Field, Fields, VALID};

const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS thing (id TEXT PRIMARY KEY, name TEXT UNIQUE, grp TEXT, node TEXT, note TEXT);
    CREATE INDEX IF NOT EXISTS by_group ON thing (grp);
    CREATE INDEX IF NOT EXISTS by_node ON thing (node);";

pub(crate) struct Sqlite(Mutex<Connection>);

impl Sqlite {
    pub(crate) fn on(connection: Connection) -> Self {
        connection.execute_batch(SCHEMA).expect(VALID);
        Self(Mutex::new(connection))
    }
}

impl Database for Sqlite {
    fn new() -> Self {
        Self::on(Connection::open_in_memory().expect(VALID))
    }

    fn insert(&self, objects: Vec<Fields>) {
        let mut connection = self.0.lock().expect(VALID);
        let tx = connection.transaction().expect(VALID);
        for object in objects {
            let insert = tx.prepare_cached("INSERT INTO thing VALUES (?, ?, ?, ?, ?)");
            let row = [
                object.id,
                object.name,
                object.group,
                object.node,
                object.note,
            ];
            insert.expect(VALID).execute(row).expect(VALID);
        }
        tx.commit().expect(VALID);
    }

    fn get(&self, id: &String) -> usize {
        let connection = self.0.lock().expect(VALID);
        let get = connection.prepare_cached("SELECT note FROM thing WHERE id = ?");
        get.expect(VALID).query_row([id], note_len).expect(VALID)
    }

    fn update(&self, id: &String, field: &Field) {
        let (statement, value) = match field {
            Field::Note(note) => ("UPDATE thing SET note = ? WHERE id = ?", note),
            Field::Node(node) => ("UPDATE thing SET node = ? WHERE id = ?", node),
        };
        let connection = self.0.lock().expect(VALID);
        let mut update = connection.prepare_cached(statement).expect(VALID);
        assert_eq!(update.execute([value, id]).expect(VALID), 1);
    }

    fn scan(&self, group: &String) -> usize {
        let connection = self.0.lock().expect(VALID);
        let scan = connection.prepare_cached("SELECT note FROM thing WHERE grp = ?");
        let mut scan = scan.expect(VALID);
        let lens = scan.query_map([group], note_len).expect(VALID);
        lens.filter(|len| *len.as_ref().expect(VALID) > 0).count()
    }
}

fn note_len(row: &Row<'_>) -> rusqlite::Result<usize> {
    Ok(row.get_ref(0)?.as_bytes()?.len())
}
