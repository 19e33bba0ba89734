//! What an operator sees of both logs: the probes and the metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{RaftBuilder, RaftOptions, Storage};
use proposer_testing::in_own_process;
use serde::ser::Error as _;
use serde::{Deserialize, Serialize, Serializer};
use store_core::{Meta, Object, Schema, Store, schema};
use store_inspect::{Inspector, probes};
use tower::ServiceExt as _;

use crate::support::*;

/// Returns the status and the text of an answer.
fn get<S: Schema>(store: &Store<S>, path: &str) -> (u16, String) {
    let routes: Router = Inspector::new(store)
        .without_token()
        .router()
        .merge(probes(store));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    runtime.block_on(async {
        let answer = routes
            .oneshot(Request::get(path).body(Body::empty()).unwrap())
            .await
            .unwrap();
        let (status, text) = (
            answer.status().as_u16(),
            to_bytes(answer.into_body(), usize::MAX).await,
        );
        (status, String::from_utf8(text.unwrap().into()).unwrap())
    })
}

fn metric<S: Schema>(store: &Store<S>, name: &str) -> Option<u64> {
    let (_, text) = get(store, "/metrics");
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

fn await_ready(store: &Store<Jobs>) {
    until("readiness", || {
        (get(store, "/readyz").0 == 200).then_some(())
    });
}

/// `has_state` was the documented check. It is true right after a restart, so a rolling restart went on, and lost the quorum.
#[test]
fn a_member_is_ready_only_within_a_quorum_but_stays_live() {
    let cluster = in_memory(3, RaftOptions::default());
    cluster.assert_agreement(cluster.create("first"));
    for id in [cluster.follower().id, cluster.leader().id] {
        await_ready(&cluster.member(id).store);
        cluster.cut_off(id);
        let alone = cluster.member(id);
        assert!(alone.store.view().has_state());
        assert_eq!(
            get(&alone.store, "/readyz"),
            (
                503,
                "this member has not caught up with a leader\n".to_owned()
            )
        );
        assert_eq!(get(&alone.store, "/healthz").0, 200);
        cluster.reconnect(id);
        await_ready(&alone.store);
    }
}

#[test]
fn a_new_member_is_live_before_it_is_ready_and_its_missing_vote_shows() {
    let cluster = in_memory(1, RaftOptions::default());
    let (leader, new) = (
        cluster.leader(),
        cluster.restart_with(TWO, RaftBuilder::join).unwrap(),
    );
    assert_eq!(get(&new.store, "/healthz").0, 200);
    assert_eq!(
        get(&new.store, "/readyz"),
        (503, "this member has no state yet\n".to_owned())
    );
    leader.raft.add(TWO, &*new.address).wait().unwrap();
    let votes = || metric(&leader.store, "raft_member_voter{member=\"2\"}");
    assert_eq!(until("the new member", votes), 0);
    leader.raft.add_member(TWO, &*new.address).wait().unwrap();
    until("its vote", || votes().filter(|votes| *votes == 1));
    await_ready(&new.store);
}

#[test]
fn a_metric_names_the_cluster_and_the_epoch() {
    let cluster = in_memory(1, RaftOptions::default());
    cluster.create("first");
    let of = |member: Node| {
        let (id, epoch) = (
            member.raft.cluster_id().unwrap(),
            member.store.view().epoch(),
        );
        let name = format!("store_epoch_info{{cluster_id=\"{id}\",epoch=\"{epoch}\"}}");
        assert_eq!(metric(&member.store, &name), Some(1));
        name
    };
    assert_ne!(of(cluster.leader()), of(cluster.force(ONE).unwrap()));
}

/// Only a metric showed it.
#[test]
fn a_journal_logs_a_failing_checkpoint_once() {
    if !in_own_process("health::a_journal_logs_a_failing_checkpoint_once", &[]) {
        return;
    }
    let (dir, log) = (
        tempfile::tempdir().unwrap(),
        tempfile::NamedTempFile::new().unwrap(),
    );
    tracing_subscriber::fmt()
        .with_writer(Arc::new(log.reopen().unwrap()))
        .init();
    let journal = Arc::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap());
    let store = Store::<Jobs>::new(Arc::clone(&journal)).unwrap();
    store.update(|tx| tx.create(Job::new("first"))).unwrap();
    std::fs::create_dir(dir.path().join("state.part")).unwrap();
    let errors = [(); 2].map(|()| journal.compact_now().unwrap_err());
    let log = std::fs::read_to_string(log).unwrap();
    let line = format!(
        "cannot save the state, so the log keeps growing; retrying: {}",
        errors[0]
    );
    assert_eq!(log.matches(&line).count(), 1, "{log}");
}

static IS_BROKEN: AtomicBool = AtomicBool::new(false);

/// An object that cannot be saved while [`IS_BROKEN`] is set.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Page {
    #[key]
    number: u64,
    #[serde(serialize_with = "unless_broken")]
    text: String,
    meta: Meta,
}

schema! { struct Book { Page } }

fn unless_broken<S: Serializer>(text: &str, out: S) -> Result<S::Ok, S::Error> {
    if IS_BROKEN.load(Ordering::Relaxed) {
        return Err(S::Error::custom("broken"));
    }
    text.serialize(out)
}

/// Only `JournalStats` told of a failed checkpoint, and most programs keep no handle of their journal.
#[test]
fn both_logs_show_their_flushes_their_size_and_their_checkpoints() {
    let dir = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        history_entries_kept: 0,
        ..JournalOptions::default()
    };
    let journal = Arc::new(Journal::open_or_create(dir.path().join("journal"), options).unwrap());
    check_log(&Store::new(Arc::clone(&journal)).unwrap(), &|| {
        drop(journal.compact_now());
    });

    let storage = Storage::open(dir.path().join("member")).unwrap();
    let cluster = Cluster::<Book>::start_with(
        1,
        move |_, member| member.storage(storage.clone()),
        Store::new,
    );
    let member = cluster.leader();
    check_log(&member.store, &|| drop(member.raft.compact_now()));
}

fn check_log(store: &Store<Book>, compact: &dyn Fn()) {
    let reaches = |name, is_reached: fn(u64) -> bool| {
        until(name, || metric(store, name).filter(|it| is_reached(*it)))
    };
    for number in 0..3 {
        let (text, meta) = ("x".repeat(100_000), Meta::default());
        store
            .update(|tx| {
                tx.create(Page {
                    number,
                    text: text.clone(),
                    meta,
                })
            })
            .unwrap();
    }
    reaches("store_flush_duration_seconds_count", |flushes| flushes >= 3);
    reaches("store_log_bytes", |bytes| {
        (300_000..310_000).contains(&bytes)
    });
    assert_eq!(metric(store, "store_checkpoint_failing"), Some(0));

    IS_BROKEN.store(true, Ordering::Relaxed);
    compact();
    reaches("store_checkpoint_failing", |is_failing| is_failing == 1);
    reaches("store_checkpoint_failures_total", |failures| failures > 0);
    assert_eq!(metric(store, "store_checkpoint_timestamp_seconds"), None);
    assert!(
        get(store, "/api/overview")
            .1
            .contains("\"is_checkpoint_failing\":true")
    );
    // The service still works, and a restart would only take long.
    assert_eq!(
        (get(store, "/healthz").0, get(store, "/readyz").0),
        (200, 200)
    );

    IS_BROKEN.store(false, Ordering::Relaxed);
    reaches("store_checkpoint_failing", |is_failing| is_failing == 0);
    reaches("store_checkpoint_timestamp_seconds", |time| {
        time > 1_700_000_000
    });
    reaches("store_log_bytes", |bytes| bytes < 100_000);
}
