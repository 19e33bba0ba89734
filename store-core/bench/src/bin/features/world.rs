//! What the cases of one size share. Each part is built when a case first needs it, and outside of its time.

use std::cell::{Cell, OnceCell};
use std::path::PathBuf;
use std::sync::Arc;

use crate::meter::{Cost, mix, time};
use rusqlite::Connection;
use statehouse::prelude::*;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::logs::{Log, Replicas};
use crate::model::{Restart, TENANTS, Tables, Tenant, Workload, id, tenant, workload};
use crate::{Row, sql};

/// Services always have a quota, which makes the store count its size.
pub(crate) const QUOTA: Option<u64> = Some(1 << 40);

pub(crate) struct World {
    pub(crate) log: Log,
    pub(crate) size: usize,
    /// Its tasks end before the stores close.
    pub(crate) runtime: Runtime,
    /// For each replica: its commands, and the URL of its HTTP server.
    pub(crate) servers: OnceCell<Vec<(Commands<Restart>, String)>>,
    pub(crate) replicas: Replicas,
    is_loaded: Cell<bool>,
    db: OnceCell<Connection>,
    has_peers: bool,
    drawn: Cell<usize>,
    dir: TempDir,
}

impl World {
    /// Returns `None` if the machine cannot run this log.
    pub(crate) fn new(log: Log, size: usize, has_peers: bool) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        Some(Self {
            log,
            size,
            runtime: Runtime::new().unwrap(),
            servers: OnceCell::new(),
            replicas: log.open(dir.path())?,
            is_loaded: Cell::new(false),
            db: OnceCell::new(),
            has_peers,
            drawn: Cell::new(0),
            dir,
        })
    }

    /// Returns the number of calls for a case that makes `in_memory` of them without a disk.
    pub(crate) fn calls(&self, in_memory: usize) -> usize {
        if self.log == Log::Memory {
            in_memory
        } else {
            500
        }
    }

    /// The loaded store of the leader.
    pub(crate) fn store(&self) -> Store<Tables> {
        let store = self.replicas.stores[0].clone();
        if !self.is_loaded.replace(true) {
            self.load(|objects| insert(&prepared(store.clone()), objects));
            for replica in &self.replicas.stores {
                replica.wait_for(store.view().version()).wait().unwrap();
            }
        }
        store
    }

    /// The loaded `SQLite`. It is as durable as the log.
    pub(crate) fn db(&self) -> &Connection {
        self.db.get_or_init(|| self.load_db().1)
    }

    pub(crate) fn load_db(&self) -> (Cost, Connection) {
        let file = (self.log != Log::Memory).then(|| self.fresh("peer.db"));
        let db = sql::create(file.as_deref());
        let cost = self.load(|objects| sql::insert(&db, objects));
        db.execute_batch("ANALYZE").unwrap();
        (cost, db)
    }

    /// Passes all objects to `insert`, and returns its cost for each.
    pub(crate) fn load(&self, mut insert: impl FnMut(&[Workload])) -> Cost {
        const PART: usize = 200_000;
        let mut cost = Cost::default();
        for first in (0..self.size).step_by(PART) {
            let objects: Vec<_> = (first..self.size.min(first + PART)).map(workload).collect();
            cost += time(|| insert(&objects)).0;
        }
        cost.each(self.size)
    }

    pub(crate) fn objects(&self) -> Vec<Arc<Workload>> {
        self.store()
            .view()
            .find(Query::<Workload>::all())
            .cloned()
            .collect()
    }

    /// Returns the numbers of random objects.
    pub(crate) fn numbers(&self, count: usize) -> Vec<usize> {
        let first = self.drawn.replace(self.drawn.get() + count);
        (first..first + count)
            .map(|number| mix(!number) % self.size)
            .collect()
    }

    pub(crate) fn ids(&self, count: usize) -> Vec<String> {
        self.numbers(count).into_iter().map(id).collect()
    }

    /// Returns a path at which nothing exists.
    pub(crate) fn fresh(&self, name: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        _ = std::fs::remove_dir_all(&path).or_else(|_| std::fs::remove_file(&path));
        path
    }

    /// Returns a path that `make` has filled once.
    pub(crate) fn made(&self, name: &str, make: impl FnOnce(&PathBuf)) -> PathBuf {
        let path = self.dir.path().join(name);
        if !path.exists() {
            make(&path);
        }
        path
    }

    pub(crate) fn row(&self, ours: Cost, peer: impl FnOnce() -> Cost) -> Row {
        Row {
            ours,
            peer: self.has_peers.then(peer),
        }
    }
}

/// Sets the quota, and creates the missing tenants.
pub(crate) fn prepared(store: Store<Tables>) -> Store<Tables> {
    store.set_quota(QUOTA);
    let missing = (0..TENANTS)
        .map(tenant)
        .filter(|name| store.view().get::<Tenant>(name).is_none());
    let missing: Vec<_> = missing
        .map(|name| Tenant {
            name,
            meta: Meta::default(),
        })
        .collect();
    store
        .batch_each(&missing, |tx, it| tx.create(it.clone()).map(drop))
        .unwrap();
    store
}

pub(crate) fn insert(store: &Store<Tables>, objects: &[Workload]) {
    store
        .batch_each(objects, |tx, it| tx.create(it.clone()).map(drop))
        .unwrap();
}

/// Changes a field without an index, in a transaction of its own.
pub(crate) fn restart(store: &Store<Tables>, id: &str) -> statehouse::store::Version {
    store
        .update(|tx| tx.modify::<Workload>(id, |it| it.restarts += 1))
        .unwrap()
        .version
}
