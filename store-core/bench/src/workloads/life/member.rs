//! The process of a journal, an instance or a member, in the directory of its scenario.

use std::fs::{self, File};
use std::io::BufReader;
use std::ops::Range;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use proposer_journal::{Journal, JournalOptions};
use proposer_postgres::Database;
use proposer_raft::{MemberId, Raft};
use store_core::{AbortReason, Query, Read as _, Store, TransactionError, Version, Watch, WriteTx};

use super::{INSTANCE, JOURNAL, MEMBERS, mib};
use crate::clock::float;
use crate::transactions::VALID;
use crate::worker;
use crate::workloads::pods::node;
use crate::workloads::pods::stowed::{StowedPod, StowedPods, report_status};

type Pods = Store<StowedPods>;

const WRITERS: usize = 64;
/// The pods in one transaction of a load.
const GROUP: usize = 100;
/// The transactions between the starts of two stalled watchers. A hundred of them would keep more than their limit.
const STALL_EVERY: u64 = 200;
const CATCH_UP_TIME: Duration = Duration::from_mins(5);

pub(crate) fn serve(role: &str) -> Result<()> {
    if role == JOURNAL {
        let log = Arc::new(Journal::open_or_create(role, JournalOptions::default())?);
        let store = Store::new(Arc::clone(&log))?;
        return answer(&store, &|| Ok(log.compact_now().map(drop)?));
    }
    if role == INSTANCE {
        let log = Arc::new(Database::new(&fs::read_to_string(role)?, "pods")?.open());
        let store = Store::new(Arc::clone(&log))?;
        return answer(&store, &|| Ok(log.compact_now()?));
    }
    let id = |id: &str| MemberId::new(id.parse().expect(VALID));
    let members = MEMBERS.map(|it| (id(it), format!("127.0.0.1:2642{it}")));
    let log = Arc::new(
        Raft::builder(id(role))
            .members(&members)
            .dir(role)
            .open_or_create()?,
    );
    let store = Store::new(Arc::clone(&log))?;
    answer(&store, &|| Ok(log.compact_now().wait()?))
}

/// Most requests are answered with the size of the state.
fn answer(store: &Pods, compact: &dyn Fn() -> Result<()>) -> Result<()> {
    worker::serve(|request, number| {
        match request {
            "memory" => return Ok(worker::resident_bytes()? / f64::from(1 << 20)),
            "peak" => return take_peak(),
            "leads" => return leads(store).map(f64::from),
            "load" => return load(store, 0..number).map(float),
            "quota" => store.set_quota(Some((number as u64) << 20)),
            "update" => update(store, number)?,
            "replace" => {
                let pods = store.delete_where(Query::<StowedPod>::all())?.count;
                // Their names have the same length, so they take as much.
                load(store, pods..2 * pods)?;
            }
            "stall" => stall(store.clone(), number),
            "backup" => drop(store.backup().to_file("backup").wait()?),
            "restore" => drop(store.restore(BufReader::new(File::open("backup")?))?),
            "compact" => compact()?,
            "size" => {}
            _ => bail!("unknown request `{request}`"),
        }
        Ok(mib(store.stats().state_bytes.unwrap_or(0).try_into()?))
    })
}

/// Returns the highest resident memory since the last call, in MiB.
fn take_peak() -> Result<f64> {
    let peak = worker::figure_in("/proc/self/status", "VmHWM:")?;
    fs::write("/proc/self/clear_refs", "5")?;
    Ok(peak / 1_024.0)
}

/// Waits until the store has all committed writes. A single read gives up before a large state has arrived.
fn leads(store: &Pods) -> Result<bool> {
    let began = Instant::now();
    while let Err(error) = store.view_latest().wait() {
        if began.elapsed() > CATCH_UP_TIME || store.failure().is_some() {
            return Err(error.into());
        }
        thread::sleep(Duration::from_millis(100));
    }
    Ok(store.leading_term().is_some())
}

/// Creates these pods, or those that fit into the quota. Returns how many the store has then.
fn load(store: &Pods, numbers: Range<usize>) -> Result<usize> {
    for first in numbers.step_by(GROUP) {
        let pods: Vec<_> = (first..first + GROUP).map(StowedPod::new).collect();
        let create = |tx: &mut WriteTx<'_, StowedPods>| {
            pods.iter()
                .try_for_each(|pod| tx.create(pod.clone()).map(drop))
        };
        match store.update(create) {
            Err(TransactionError::Aborted(AbortReason::OverQuota { .. })) => break,
            created => drop(created?),
        }
    }
    Ok(store.view().len::<StowedPod>())
}

/// Updates the pods in turn, this many times in all.
fn update(store: &Pods, updates: usize) -> Result<()> {
    let names: Vec<_> = (store.view().find(Query::<StowedPod>::all()))
        .map(|pod| pod.name.clone())
        .collect();
    let write = |first| {
        let mut own = (first..updates).step_by(WRITERS);
        own.try_for_each(|number| report_status(store, &names[number % names.len()]))
    };
    thread::scope(|scope| {
        let spawn = |first| scope.spawn(move || write(first));
        let writers: Vec<_> = (0..WRITERS).map(spawn).collect();
        writers
            .into_iter()
            .try_for_each(|it| it.join().expect(VALID))
    })
}

/// Starts watches one by one during the next writes, and never reads them. Half of them watch everything, and half one node.
fn stall(store: Pods, watches: usize) {
    thread::spawn(move || {
        let mut version = store.view().version().get();
        for number in 0..watches {
            let watch = match number % 2 {
                0 => Watch::everything(),
                _ => Watch::query(StowedPod::BY_NODE.eq(&node(number))),
            };
            std::mem::forget(store.watch(watch));
            version += STALL_EVERY;
            store.wait_for(Version::new(version)).wait().expect(VALID);
        }
    });
}
