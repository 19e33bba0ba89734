//! The same data in `SQLite`: JSON in a column, the same indexes, and a table for the labels. Reads return typed objects.

use std::path::Path;

use rusqlite::{Connection, Params, params};
use serde::de::DeserializeOwned;

use crate::model::{TENANTS, Workload, tenant};

const SCHEMA: &str = "
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON; PRAGMA cache_size = -1000000;
    PRAGMA temp_store = MEMORY;
    CREATE TABLE tenant (name TEXT PRIMARY KEY);
    CREATE TABLE workload (row INTEGER PRIMARY KEY, id TEXT UNIQUE, tenant TEXT REFERENCES tenant ON DELETE CASCADE,
        name TEXT UNIQUE, phase INT, priority INT, body TEXT);
    CREATE INDEX by_tenant ON workload (tenant);
    CREATE INDEX queue ON workload (phase, priority DESC);
    CREATE TABLE label (row INT REFERENCES workload ON DELETE CASCADE, key TEXT, value TEXT, PRIMARY KEY (row, key)) WITHOUT ROWID;
    CREATE INDEX by_label ON label (key, value);
    CREATE TABLE lease (id TEXT PRIMARY KEY, holder TEXT, until INT);
    CREATE INDEX by_until ON lease (until);
    CREATE TABLE rollout (id INTEGER PRIMARY KEY, body TEXT);
    CREATE TABLE receipt (id TEXT PRIMARY KEY, reply TEXT);";

pub(crate) fn create(file: Option<&Path>) -> Connection {
    let db = file
        .map_or_else(Connection::open_in_memory, Connection::open)
        .unwrap();
    db.set_prepared_statement_cache_capacity(64);
    db.execute_batch(SCHEMA).unwrap();
    add_tenants(&db);
    db
}

pub(crate) fn add_tenants(db: &Connection) {
    for number in 0..TENANTS {
        run(
            db,
            "INSERT OR IGNORE INTO tenant VALUES (?)",
            [tenant(number)],
        );
    }
}

pub(crate) fn run(db: &Connection, sql: &str, values: impl Params) -> usize {
    db.prepare_cached(sql).unwrap().execute(values).unwrap()
}

pub(crate) fn transaction<T>(db: &Connection, work: impl FnOnce() -> T) -> T {
    run(db, "BEGIN", []);
    let result = work();
    run(db, "COMMIT", []);
    result
}

/// Inserts a thousand objects in each transaction.
pub(crate) fn insert(db: &Connection, objects: &[Workload]) {
    for part in objects.chunks(1_000) {
        transaction(db, || {
            for it in part {
                let values = params![
                    it.id,
                    it.tenant,
                    it.name,
                    it.phase as u8,
                    it.priority,
                    json(it)
                ];
                run(
                    db,
                    "INSERT INTO workload VALUES (NULL, ?, ?, ?, ?, ?, ?)",
                    values,
                );
                let row = db.last_insert_rowid();
                for (key, value) in &it.labels {
                    run(
                        db,
                        "INSERT INTO label VALUES (?, ?, ?)",
                        params![row, key, value],
                    );
                }
            }
        });
    }
}

pub(crate) fn find(db: &Connection, sql: &str, values: impl Params) -> Vec<Workload> {
    decode(db, sql, values)
}

/// Returns the objects of a query whose first column is `body`.
pub(crate) fn decode<T: DeserializeOwned>(
    db: &Connection,
    sql: &str,
    values: impl Params,
) -> Vec<T> {
    let mut statement = db.prepare_cached(sql).unwrap();
    let rows = statement.query_map(values, |row| {
        Ok(serde_json::from_str(row.get_ref(0)?.as_str()?).unwrap())
    });
    rows.unwrap().map(Result::unwrap).collect()
}

/// Returns the first column of a query.
pub(crate) fn numbers(db: &Connection, sql: &str, values: impl Params) -> Vec<i64> {
    let mut statement = db.prepare_cached(sql).unwrap();
    statement
        .query_map(values, |row| row.get(0))
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

pub(crate) fn get(db: &Connection, id: &str) -> Workload {
    find(db, "SELECT body FROM workload WHERE id = ?", [id]).remove(0)
}

/// Reads an object, changes a field without an index, and writes it.
pub(crate) fn restart(db: &Connection, id: &str) -> u64 {
    let mut it = get(db, id);
    it.restarts += 1;
    run(
        db,
        "UPDATE workload SET body = ? WHERE id = ?",
        params![json(&it), id],
    );
    it.restarts
}

pub(crate) fn json(object: &Workload) -> String {
    serde_json::to_string(object).unwrap()
}
