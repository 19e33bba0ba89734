//! Resuming watches after a restore of the state.
//!
//! In SwarmKit's API, the version to resume from does not say which history it belongs to. So the server must recognize
//! versions from before the restore by the first version of the current history. Otherwise, a client would receive the
//! events of one history as the continuation of another.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use controlapi_rpc::watch_server::Watch;
use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use stated::{WatchService, shutdown};
use store_core::{Read as _, Store};
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{Node, Version, WatchMessage, WatchRequest};
use store_objects::{Id, Orchestration};
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Status};

fn node(id: &str) -> Node {
    Node {
        id: id.to_owned(),
        ..Node::default()
    }
}

fn create(store: &Store<Orchestration>, id: &str) {
    store.update(|tx| tx.create(node(id))).unwrap();
}

/// Returns the versions and ids that a client receives at once when it resumes from a version.
async fn resumed(store: &Store<Orchestration>, version: u64) -> Result<Vec<(u64, usize)>, Status> {
    let (_sender, shutdown) = shutdown();
    let request = WatchRequest {
        entries: vec![WatchEntry {
            kind: "node".to_owned(),
            action: 7,
            filters: Vec::new(),
        }],
        resume_from: Some(Version { index: version }),
        include_old_object: false,
    };
    let service = WatchService::new(store.clone(), shutdown);
    let mut messages = service.watch(Request::new(request)).await?.into_inner();
    assert_eq!(messages.next().await.unwrap()?, WatchMessage::default());
    let mut all = Vec::new();
    loop {
        let next = poll_fn(|context| match pin!(messages.next()).poll(context) {
            Poll::Ready(message) => Poll::Ready(message),
            Poll::Pending => Poll::Ready(None),
        })
        .await;
        match next {
            Some(message) => {
                let message = message?;
                let version = message.version.unwrap().index;
                all.push((version, message.events.len()));
            }
            None => return Ok(all),
        }
    }
}

/// Restores the state of another store, and returns the version of the restore.
fn restore(store: &Store<Orchestration>) -> u64 {
    let other = Store::<Orchestration>::new(Loopback::new()).unwrap();
    create(&other, "x");
    create(&other, "y");
    let mut saved = Vec::new();
    other.save(&mut saved).unwrap();
    store.restore(saved.as_slice()).unwrap().get()
}

/// Checks which versions a watch can resume from, if the current history begins at `first`.
async fn check(store: &Store<Orchestration>, first: u64) {
    let current = store.view().version().get();
    for version in (0..20).chain(first - 20..first) {
        let status = resumed(store, version)
            .await
            .expect_err("the version is from before the restore");
        assert_eq!(status.code(), Code::OutOfRange, "{version}: {status}");
        assert!(
            status
                .message()
                .starts_with("requested index is unavailable due to compaction; "),
            "{status}"
        );
    }
    for version in first..=current {
        let sent = resumed(store, version).await.unwrap();
        let expected: Vec<_> = (version + 1..=current)
            .map(|version| (version, 1))
            .collect();
        assert_eq!(sent, expected, "from {version}");
    }
    assert_eq!(
        resumed(store, current + 1).await.unwrap_err().code(),
        Code::OutOfRange
    );
}

#[tokio::test]
async fn a_watch_cannot_resume_from_before_a_restore() {
    let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
    for id in ["a", "b", "c"] {
        create(&store, id);
    }
    let first = restore(&store);
    create(&store, "d");
    create(&store, "e");
    check(&store, first).await;
    let again = restore(&store);
    create(&store, "f");
    check(&store, again).await;
    assert!(store.view().get::<Node>(Id::new("f")).is_some());
}

#[tokio::test]
async fn a_watch_cannot_resume_from_before_a_restore_after_a_restart_either() {
    let directory = tempfile::tempdir().unwrap();
    let open = || {
        let journal = Journal::open_or_create(directory.path(), JournalOptions::default()).unwrap();
        Store::<Orchestration>::new(journal).unwrap()
    };
    let store = open();
    create(&store, "a");
    create(&store, "b");
    let first = restore(&store);
    create(&store, "c");
    check(&store, first).await;
    store.close();
    drop(store);
    check(&open(), first).await;
}
