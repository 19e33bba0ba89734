//! The pods in a SQL database, as JSON text. A client changes that text outside of any lock, and retries if the version has changed.

use std::hint::black_box;
use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;

use super::{Clients, PODS, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::{Loaded, sharing};
use crate::workloads::open_sqlite;
use crate::workloads::postgresql::connect;

const CREATE: &str = "CREATE TABLE pod (name text PRIMARY KEY, node text, version int, pod text, status text); \
    CREATE INDEX by_node ON pod (node)";
const INSERT: &str = "INSERT INTO pod VALUES ($1, $2, 0, $3, $4)";
const READ: &str = "SELECT pod, status FROM pod WHERE name = $1";

/// Which column has the status.
pub(in crate::workloads) struct Layout {
    is_status_apart: bool,
    select: &'static str,
    update: &'static str,
}

pub(in crate::workloads) const WHOLE: Layout = Layout {
    is_status_apart: false,
    select: "SELECT pod, version FROM pod WHERE name = $1",
    update: "UPDATE pod SET pod = $1, version = version + 1 WHERE name = $2 AND version = $3",
};

pub(in crate::workloads) const STATUS: Layout = Layout {
    is_status_apart: true,
    select: "SELECT status, version FROM pod WHERE name = $1",
    update: "UPDATE pod SET status = $1, version = version + 1 WHERE name = $2 AND version = $3",
};

impl Layout {
    fn row(&self, number: usize) -> Result<(String, String, String, Option<String>)> {
        let mut pod = pod(number);
        let status = pod.status.take_if(|_| self.is_status_apart);
        let status = status.as_ref().map(serde_json::to_string).transpose()?;
        Ok((
            name(number),
            node(number),
            serde_json::to_string(&pod)?,
            status,
        ))
    }

    fn reported(&self, json: &str) -> Result<String> {
        if self.is_status_apart {
            let mut status = serde_json::from_str(json)?;
            report(&mut status);
            return Ok(serde_json::to_string(&status)?);
        }
        let mut pod: Pod = serde_json::from_str(json)?;
        report(pod.status.as_mut().expect(VALID));
        Ok(serde_json::to_string(&pod)?)
    }
}

fn parse(pod: &str, status: Option<&str>) -> Result<()> {
    let mut pod: Pod = serde_json::from_str(pod)?;
    if let Some(status) = status {
        pod.status = serde_json::from_str(status)?;
    }
    black_box(pod);
    Ok(())
}

pub(in crate::workloads) fn sqlite(dir: &Path, layout: &'static Layout) -> Result<Clients> {
    let mut db = open_sqlite(dir)?;
    let tx = db.transaction()?;
    tx.execute_batch(CREATE)?;
    for number in 0..PODS {
        tx.prepare_cached(INSERT)?.execute(layout.row(number)?)?;
    }
    tx.commit()?;
    let db = Arc::new(Mutex::new(db));
    let reading = Arc::clone(&db);
    let readers = sharing(move || {
        let (pod, status): (String, Option<String>) = (reading.lock().expect(VALID))
            .prepare_cached(READ)?
            .query_row([random_name()], |row| row.try_into())?;
        parse(&pod, status.as_deref())
    });
    let writers = sharing(move || {
        let (name, db) = (random_name(), || db.lock().expect(VALID));
        loop {
            let (json, version): (String, i32) = db()
                .prepare_cached(layout.select)?
                .query_row([&name], |row| row.try_into())?;
            let json = layout.reported(&json)?;
            if db()
                .prepare_cached(layout.update)?
                .execute((json, &name, version))?
                == 1
            {
                return Ok(());
            }
        }
    });
    Ok((writers, Some(readers)))
}

pub(in crate::workloads) fn postgresql(dir: &Path, layout: &'static Layout) -> Result<Clients> {
    let (dir, mut db) = (dir.to_owned(), connect(dir)?);
    let mut tx = db.transaction()?;
    tx.batch_execute(CREATE)?;
    let insert = tx.prepare(INSERT)?;
    for number in 0..PODS {
        let (name, node, pod, status) = layout.row(number)?;
        tx.execute(&insert, &[&name, &node, &pod, &status])?;
    }
    tx.commit()?;
    db.batch_execute("ANALYZE; CHECKPOINT")?;
    let reading = dir.clone();
    let readers: Loaded = Box::new(move || {
        let mut db = connect(&reading)?;
        let read = db.prepare(READ)?;
        Ok(Box::new(move || {
            let row = db.query_one(&read, &[&random_name()])?;
            parse(row.get(0), row.get(1))
        }))
    });
    let writers: Loaded = Box::new(move || {
        let mut db = connect(&dir)?;
        let (select, update) = (db.prepare(layout.select)?, db.prepare(layout.update)?);
        Ok(Box::new(move || {
            let name = random_name();
            loop {
                let row = db.query_one(&select, &[&name])?;
                let (json, version): (_, i32) = (layout.reported(row.get(0))?, row.get(1));
                if db.execute(&update, &[&json, &name, &version])? == 1 {
                    return Ok(());
                }
            }
        }))
    });
    Ok((writers, Some(readers)))
}
