//! The pods in a SQL database, as JSON text. A client changes that text outside of any lock, and retries if the version has changed.

use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;

use super::{PODS, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::{Loaded, sharing};
use crate::workloads::open_sqlite;
use crate::workloads::postgresql::connect;

const CREATE: &str = "CREATE TABLE pod (name text PRIMARY KEY, node text, version int, pod text); CREATE INDEX by_node ON pod (node)";
const INSERT: &str = "INSERT INTO pod VALUES ($1, $2, 0, $3)";
const SELECT: &str = "SELECT pod, version FROM pod WHERE name = $1";
const UPDATE: &str =
    "UPDATE pod SET pod = $1, version = version + 1 WHERE name = $2 AND version = $3";

fn row(number: usize) -> Result<[String; 3]> {
    Ok([
        name(number),
        node(number),
        serde_json::to_string(&pod(number))?,
    ])
}

fn reported(json: &str) -> Result<String> {
    let mut pod: Pod = serde_json::from_str(json)?;
    report(pod.status.as_mut().expect(VALID));
    Ok(serde_json::to_string(&pod)?)
}

pub(in crate::workloads) fn sqlite(dir: &Path) -> Result<Loaded> {
    let mut db = open_sqlite(dir)?;
    let tx = db.transaction()?;
    tx.execute_batch(CREATE)?;
    for number in 0..PODS {
        tx.prepare_cached(INSERT)?.execute(row(number)?)?;
    }
    tx.commit()?;
    let db = Arc::new(Mutex::new(db));
    Ok(sharing(move || {
        let (name, db) = (random_name(), || db.lock().expect(VALID));
        loop {
            let (json, version): (String, i32) = db()
                .prepare_cached(SELECT)?
                .query_row([&name], |row| row.try_into())?;
            let json = reported(&json)?;
            if db()
                .prepare_cached(UPDATE)?
                .execute((json, &name, version))?
                == 1
            {
                return Ok(());
            }
        }
    }))
}

pub(in crate::workloads) fn postgresql(dir: &Path) -> Result<Loaded> {
    let (dir, mut db) = (dir.to_owned(), connect(dir)?);
    let mut tx = db.transaction()?;
    tx.batch_execute(CREATE)?;
    let insert = tx.prepare(INSERT)?;
    for number in 0..PODS {
        let [name, node, json] = row(number)?;
        tx.execute(&insert, &[&name, &node, &json])?;
    }
    tx.commit()?;
    db.batch_execute("ANALYZE; CHECKPOINT")?;
    Ok(Box::new(move || {
        let mut db = connect(&dir)?;
        let (select, update) = (db.prepare(SELECT)?, db.prepare(UPDATE)?);
        Ok(Box::new(move || {
            let name = random_name();
            loop {
                let row = db.query_one(&select, &[&name])?;
                let (json, version): (_, i32) = (reported(row.get(0))?, row.get(1));
                if db.execute(&update, &[&json, &name, &version])? == 1 {
                    return Ok(());
                }
            }
        }))
    }))
}
