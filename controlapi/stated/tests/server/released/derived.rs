//! Tables of `#[derive(Object)]`: in a journal, in the log of a member, and as a checkpoint.
//!
//! Each directory has a compacted state, and a log that continues it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Storage};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stated_testing::until;
use store_core::{Meta, Object, Query, Read as _, Schema, Snapshot, Store, schema};

use crate::released::{Member, copy_of, exported, fixtures, read_json, record};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct JobRun {
    #[key]
    id: u64,
    meta: Meta,
    #[unique]
    name: String,
    #[index]
    tags: Vec<String>,
    state: State,
    limits: BTreeMap<String, Option<f64>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum State {
    Waiting,
    Failed { code: i32 },
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "ports", format = 2)]
struct Port {
    #[key]
    address: (String, u16),
    meta: Meta,
    banner: Vec<u8>,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { JobRun, Port } }
impl Schema for Tables {
    type Any = AnyObject;
}

fn job(id: u64) -> JobRun {
    JobRun {
        id,
        meta: Meta::default(),
        name: format!("Größe {id}"),
        tags: vec!["night".to_owned()],
        state: State::Waiting,
        limits: [("cpu".to_owned(), Some(0.5)), ("disk".to_owned(), None)].into(),
    }
}

/// Returns all objects, with their versions and times.
fn objects(view: &Snapshot<Tables>) -> Value {
    let jobs = view.find(Query::<JobRun>::all()).map(|job| json!(**job));
    let ports = view.find(Query::<Port>::all()).map(|port| json!(**port));
    jobs.chain(ports).collect()
}

fn journal(dir: &Path) -> Arc<Journal> {
    Arc::new(Journal::open_or_create(dir.join("journal"), JournalOptions::default()).unwrap())
}

async fn member(dir: &Path) -> Member<Tables> {
    let storage = Storage::open(dir.join("member")).unwrap();
    let member = Member::open(storage, 1, "one", &InProcess::new());
    until("it leads", async || member.leads()).await;
    member
}

/// Writes a short history, and lists the resulting objects in `list`.
async fn fill(store: &Store<Tables>, compact: impl AsyncFnOnce(), list: &Path) {
    for id in 1..=3 {
        store.update(|tx| tx.create(job(id))).unwrap();
    }
    compact().await;
    let port = Port {
        address: ("ant".to_owned(), 80),
        meta: Meta::default(),
        banner: vec![0, 255],
    };
    store.update(|tx| tx.create(port.clone())).unwrap();
    let mut failed = JobRun::clone(store.view().get::<JobRun>(&2).unwrap());
    failed.state = State::Failed { code: -9 };
    store.update(|tx| tx.update(failed.clone())).unwrap();
    store.update(|tx| tx.delete::<JobRun>(&3)).unwrap();
    fs::write(list, objects(&store.view()).to_string()).unwrap();
}

/// Compares the store with `list`, creates a job and closes the store. Returns the objects after that.
fn check_and_write(store: &Store<Tables>, list: &Path) -> Value {
    assert_eq!(objects(&store.view()), read_json(list));
    assert_eq!(store.view().count(JobRun::BY_TAGS.eq("night")), 2);
    store.update(|tx| tx.create(job(4))).unwrap();
    store.check_invariants();
    let written = objects(&store.view());
    store.close();
    written
}

async fn check(dir: &Path) {
    for (source, list) in [
        ("journal", "journal.json"),
        ("member", "member.json"),
        ("saved", "journal.json"),
    ] {
        assert_eq!(
            exported::<Tables>(&dir.join(source), None).0,
            read_json(&dir.join(list))
        );
    }

    let open = || Store::new(journal(dir)).unwrap();
    let written = check_and_write(&open(), &dir.join("journal.json"));
    assert_eq!(objects(&open().view()), written);

    let written = check_and_write(&member(dir).await.store, &dir.join("member.json"));
    assert_eq!(objects(&member(dir).await.store.view()), written);

    let restored = Store::new(Loopback::new()).unwrap();
    restored
        .restore(File::open(dir.join("saved")).unwrap())
        .unwrap();
    check_and_write(&restored, &dir.join("journal.json"));
}

#[tokio::test]
async fn derived_tables_of_releases_open() {
    for fixture in fixtures("derived") {
        check(copy_of(&fixture).path()).await;
    }
}

#[tokio::test]
async fn derived_tables_of_today_open() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    {
        let log = journal(dir);
        let store = Store::new(Arc::clone(&log)).unwrap();
        fill(
            &store,
            async || assert!(log.compact_now().is_ok()),
            &dir.join("journal.json"),
        )
        .await;
        store
            .save(File::create(dir.join("saved")).unwrap())
            .unwrap();
        store.close();
        let Member { store, raft } = member(dir).await;
        fill(
            &store,
            async || raft.compact_now().await.unwrap(),
            &dir.join("member.json"),
        )
        .await;
        store.close();
    }
    record(dir, "derived");
    check(dir).await;
}
