//! A small schema for the tests: jobs and workers.
//!
//! The tables are not derived, because `fixtures/release-0.1.0` has their encoding.

#![allow(
    dead_code,
    missing_docs,
    unreachable_pub,
    reason = "each test uses only part of this module"
)]

pub mod manual;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use proposer::{Loopback, Payload};
use store_core::plumbing::Indexes;
use store_core::{DynObject, Encoding, Event, 
    Checked, CreateError, DecodeError, Index, Meta, Object, RuleError, Rules, Schema, StateView,
    Store, StoreOptions, Version, schema,
};

/// How long to wait for something that must happen: far longer than anything takes on a slow machine.
pub const PATIENCE: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    pub id: String,
    pub meta: Meta,
    pub name: String,
    pub worker: Option<String>,
    pub tags: Vec<String>,
    pub priority: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Worker {
    pub id: String,
    pub meta: Meta,
    pub host: String,
}

pub const BY_NAME: Index<Job, str> = Index::unique("name", |job, keys| keys.push(&job.name));
pub const BY_WORKER: Index<Job, str> = Index::non_unique("worker", |job, keys| {
    if let Some(worker) = &job.worker {
        keys.push(worker);
    }
});
pub const BY_TAG: Index<Job, str> = Index::non_unique("tag", |job, keys| {
    job.tags.iter().for_each(|tag| keys.push(tag));
});
pub const BY_PRIORITY: Index<Job, i64> =
    Index::non_unique("priority", |job, keys| keys.push(&job.priority));
pub const BY_HOST: Index<Worker, str> =
    Index::non_unique("host", |worker, keys| keys.push(&worker.host));

#[derive(Debug)]
pub struct Runner;

schema! {
    /// One object of any kind.
    pub enum AnyObject for Runner { Job with rules, Worker }
}

impl Schema for Runner {
    type Any = AnyObject;
}

/// Returns the object of an event in a form on which a test can match.
pub fn any(object: &DynObject) -> AnyObject {
    object.to_any::<Runner>().expect("it is of this schema")
}

/// Returns the changes that a log has.
pub fn changes_in(payload: &dyn Payload) -> Vec<Event> {
    Runner::def().decode_changes(&payload.to_vec()).unwrap()
}

/// The error of a rule.
#[derive(Debug, thiserror::Error)]
#[error("job {0} names worker {1}, which does not exist")]
pub struct NoSuchWorker(pub String, pub String);

impl Rules<Runner> for Job {
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, Runner>) -> Result<(), RuleError> {
        use store_core::Read as _;
        match change {
            Checked::Create(job) | Checked::Update(job) => match &job.worker {
                Some(worker)
                    if worker.starts_with('!') && state.get::<Worker>(worker).is_none() =>
                {
                    Err(RuleError::new(NoSuchWorker(job.id.clone(), worker.clone())))
                }
                _ => Ok(()),
            },
            Checked::Delete(_) => Ok(()),
        }
    }
}

/// Tells one empty tag from no tags.
const EMPTY_TAG: &str = "\u{1e}";

impl Object for Job {
    type Key = String;
    const TABLE: &'static str = "job";

    fn key(&self) -> &String {
        &self.id
    }
    fn meta(&self) -> Meta {
        self.meta
    }
    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }
    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME)
            .add(BY_WORKER)
            .add(BY_TAG)
            .add(BY_PRIORITY);
    }
    fn tombstone(&self) -> Option<Self> {
        Some(Self {
            id: self.id.clone(),
            meta: Meta::default(),
            name: String::new(),
            worker: None,
            tags: Vec::new(),
            priority: 0,
        })
    }
}

impl Encoding for Job {
    fn encode(&self, out: &mut Vec<u8>) {
        let tags = self.tags.iter();
        let tags = tags.map(|tag| if tag.is_empty() { EMPTY_TAG } else { tag });
        let tags = tags.collect::<Vec<_>>().join(",");
        let worker = self.worker.clone().unwrap_or("-".into());
        write_fields(
            &[
                &self.id,
                &meta_text(&self.meta),
                &self.name,
                &worker,
                &tags,
                &self.priority.to_string(),
            ],
            out,
        );
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let [id, meta, name, worker, tags, priority] = read_fields(bytes)?;
        Ok(Self {
            id,
            meta: meta_of(&meta)?,
            name,
            worker: (worker != "-").then_some(worker),
            tags: tags
                .split(',')
                .filter(|tag| !tag.is_empty())
                .map(|tag| tag.replace(EMPTY_TAG, ""))
                .collect(),
            priority: priority.parse()?,
        })
    }
}

impl Object for Worker {
    type Key = String;
    const TABLE: &'static str = "worker";

    fn key(&self) -> &String {
        &self.id
    }
    fn meta(&self) -> Meta {
        self.meta
    }
    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }
    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_HOST);
    }
}

impl Encoding for Worker {
    fn encode(&self, out: &mut Vec<u8>) {
        write_fields(&[&self.id, &meta_text(&self.meta), &self.host], out);
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let [id, meta, host] = read_fields(bytes)?;
        Ok(Self {
            id,
            meta: meta_of(&meta)?,
            host,
        })
    }
}

fn write_fields(fields: &[&str], out: &mut Vec<u8>) {
    out.extend_from_slice(fields.join("\u{1f}").as_bytes());
}

fn read_fields<const N: usize>(bytes: &[u8]) -> Result<[String; N], DecodeError> {
    let fields: Vec<String> = std::str::from_utf8(bytes)?
        .split('\u{1f}')
        .map(str::to_owned)
        .collect();
    fields
        .try_into()
        .map_err(|_| "wrong number of fields".into())
}

fn meta_text(meta: &Meta) -> String {
    let time = |time: Option<SystemTime>| {
        time.map_or("-".into(), |time| {
            time.duration_since(SystemTime::UNIX_EPOCH)
                .expect("the test clock is after 1970")
                .as_nanos()
                .to_string()
        })
    };
    format!(
        "{} {} {}",
        meta.version,
        time(meta.created),
        time(meta.updated)
    )
}

fn meta_of(text: &str) -> Result<Meta, DecodeError> {
    let [version, created, updated] = text
        .split(' ')
        .collect::<Vec<_>>()
        .try_into()
        .map_err(|_| "invalid metadata")?;
    let time = |text: &str| -> Result<Option<SystemTime>, DecodeError> {
        if text == "-" {
            return Ok(None);
        }
        Ok(Some(
            SystemTime::UNIX_EPOCH + Duration::from_nanos(text.parse()?),
        ))
    };
    Ok(Meta {
        version: Version::new(version.parse()?),
        created: time(created)?,
        updated: time(updated)?,
    })
}

pub fn job(id: &str) -> Job {
    Job {
        id: id.into(),
        meta: Meta::default(),
        name: format!("name-{id}"),
        worker: None,
        tags: Vec::new(),
        priority: 0,
    }
}

pub fn worker(id: &str) -> Worker {
    Worker {
        id: id.into(),
        meta: Meta::default(),
        host: format!("host-{id}"),
    }
}

/// Returns the number of cases for a property test: `PROPTEST_CASES` if it is set, otherwise `usual`. A number in the
/// test itself would override the variable.
pub fn cases(usual: u32) -> u32 {
    std::env::var("PROPTEST_CASES")
        .ok()
        .and_then(|cases| cases.parse().ok())
        .unwrap_or(usual)
}

/// A clock that advances by one second per call.
pub fn clock() -> Arc<dyn Fn() -> SystemTime + Send + Sync> {
    let seconds = AtomicU64::new(1_000);
    Arc::new(move || {
        SystemTime::UNIX_EPOCH + Duration::from_secs(seconds.fetch_add(1, Ordering::Relaxed))
    })
}

pub fn options() -> StoreOptions {
    StoreOptions {
        clock: clock(),
        ..StoreOptions::default()
    }
}

pub type LocalStore = Store<Runner>;

pub fn store() -> LocalStore {
    Store::with_options(Loopback::new(), options()).expect("a loopback always starts")
}

pub fn create(store: &Store<Runner>, jobs: impl IntoIterator<Item = Job>) -> Version {
    let jobs: Vec<Job> = jobs.into_iter().collect();
    let done = store.update(|tx| {
        for job in &jobs {
            tx.create(job.clone())?;
        }
        Ok::<_, CreateError>(())
    });
    done.expect("the jobs are new").version
}

pub fn ids<'a>(rows: impl Iterator<Item = &'a Arc<Job>>) -> Vec<&'a str> {
    rows.map(|job| job.id.as_str()).collect()
}

/// Returns the index and the error of each item that `batch_each` has not committed.
#[track_caller]
pub(crate) fn failures<E: std::fmt::Debug>(
    ended: Result<(), store_core::EachError<E>>,
) -> Vec<(usize, store_core::ItemError<E>)> {
    match ended {
        Ok(()) => Vec::new(),
        Err(store_core::EachError::Items(failed)) => failed
            .into_iter()
            .map(|item| (item.index, item.error))
            .collect(),
        Err(stopped) => panic!("{stopped:?}"),
    }
}
