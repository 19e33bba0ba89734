//! A control loop that gives jobs to workers, and removes workers whose heartbeats stop. Their jobs go to others.
//!
//! A change only tells the loop to look at the current state again. So it reaches the same result if it runs late or twice.
//!
//! `cargo run -p store-core --example reconcile`

use std::collections::HashMap;
use std::error::Error;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Meta, NoBatch, Object, Query, Read, Store, Watch, WatchEnd, WriteError, schema};

/// A worker without a heartbeat for this long is dead. Ten seconds suit a real network.
const TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Worker {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    name: String,
    meta: Meta,
    /// Empty while the job waits.
    #[index]
    worker: String,
}

schema! { struct Tables { Worker, Job } }

struct Cluster {
    store: Store<Tables>,
    /// The last heartbeat of each worker. Not in the store, because each change there goes through the log.
    heartbeats: Mutex<HashMap<String, Instant>>,
}

type Outcome = Result<(), Box<dyn Error + Send + Sync>>;

impl Cluster {
    /// Workers call this every now and then.
    fn heartbeat(&self, name: &str) -> Outcome {
        let mut heartbeats = self.heartbeats.lock().unwrap();
        heartbeats.insert(name.to_owned(), Instant::now());
        drop(heartbeats);
        self.store.update(|tx| {
            // A transaction without changes writes nothing to the log.
            if tx.get::<Worker>(name).is_none() {
                let (name, meta) = (name.to_owned(), Meta::default());
                tx.create(Worker { name, meta })?;
            }
            Ok::<_, WriteError>(())
        })?;
        Ok(())
    }

    fn remove_dead_workers(&self) -> Outcome {
        for worker in self.store.view().find(Query::<Worker>::all()) {
            let mut heartbeats = self.heartbeats.lock().unwrap();
            // After a restart, each worker gets the full time for its first heartbeat.
            let last = heartbeats.entry(worker.name.clone());
            if last.or_insert_with(Instant::now).elapsed() < TIMEOUT {
                continue;
            }
            heartbeats.remove(&worker.name);
            drop(heartbeats);
            self.store.update(|tx| {
                let jobs = tx.find(Job::BY_WORKER.eq(&worker.name)).cloned();
                for job in jobs.collect::<Vec<_>>() {
                    tx.modify::<Job>(&job.name, |job| job.worker.clear())?;
                }
                tx.delete::<Worker>(&worker.name)?;
                Ok::<_, WriteError>(())
            })?;
        }
        Ok(())
    }

    fn assign_jobs(&self) -> Outcome {
        self.store.update(|tx| {
            let waiting = tx.find(Job::BY_WORKER.eq("").limit(1_000));
            for job in waiting.cloned().collect::<Vec<_>>() {
                let workers = tx.find(Query::<Worker>::all());
                let idlest = workers.min_by_key(|worker| tx.count(Job::BY_WORKER.eq(&worker.name)));
                let Some(idlest) = idlest.cloned() else { break };
                tx.modify::<Job>(&job.name, |job| job.worker.clone_from(&idlest.name))?;
            }
            Ok::<_, WriteError>(())
        })?;
        Ok(())
    }

    /// Runs until the store is closed.
    fn control(&self) {
        loop {
            let mut changes = self.store.watch(Watch::everything());
            if let Err(error) = self.remove_dead_workers().and_then(|()| self.assign_jobs()) {
                eprintln!("trying again: {error}");
            }
            // The timeout notices workers that die while nothing changes.
            if let Err(NoBatch::Ended(WatchEnd::Closed | WatchEnd::Failed(_))) =
                changes.recv_timeout(TIMEOUT / 4)
            {
                return;
            }
        }
    }
}

fn main() -> Outcome {
    let cluster = Cluster {
        store: Store::new(Loopback::new())?,
        heartbeats: Mutex::default(),
    };
    let (store, meta) = (&cluster.store, Meta::default());
    cluster.heartbeat("ant")?;
    cluster.heartbeat("bee")?;
    for name in ["build", "test"] {
        let (name, worker) = (name.to_owned(), String::new());
        let job = Job { name, meta, worker };
        store.update(|tx| tx.create(job.clone()))?;
    }
    thread::scope(|scope| {
        scope.spawn(|| cluster.control());
        // The bee is dead. Wait until the ant has both jobs.
        let mut jobs = store.watch(Watch::table::<Job>());
        while store.view().count(Job::BY_WORKER.eq("ant")) < 2 {
            cluster.heartbeat("ant")?;
            let _ = jobs.recv_timeout(TIMEOUT / 4);
        }
        store.close();
        Ok(())
    })
}
