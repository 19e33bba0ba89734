//! Mirrors and pages of the library's routes.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse as _;
use axum::routing::get;
use futures_util::TryStreamExt as _;
use proposer_testing::{Flow, Proxy};
use statehouse::inspect::Feed;
use statehouse::prelude::*;
use store_client::{ClientError, Mirror, MirrorChange, MirrorView};

use crate::service::*;

fn ids(view: &MirrorView<Slot>) -> Vec<u64> {
    view.iter().map(|(_, slot)| slot.id).collect()
}

#[tokio::test]
async fn a_mirror_follows_reconnects_and_ends_with_its_last_handle() {
    for path in ["/events", "/resumable"] {
        let store = store();
        let (port, _) = serve(&store, keeping(9)).await;
        let proxy = Proxy::new(port, Duration::ZERO);
        let send = async |on, off| {
            client(port)
                .send(&RequestId::random(), &switch(on, off, 0))
                .await
                .unwrap()
                .version
        };
        send(1, 0).await;
        let mut mirror = client(proxy.port()).mirror::<Slot>(path).await.unwrap();
        let first = mirror.view();
        assert_eq!(
            ids(&soon(mirror.wait_for(send(2, 0).await)).await.unwrap()),
            [1, 2]
        );
        until(|| mirror.is_current()).await;

        proxy.set(Flow::Refused);
        proxy.cut();
        while mirror.is_current() {
            soon(mirror.changed()).await.unwrap();
        }
        assert_matches!(mirror.last_error(), Some(ClientError::Connection(_)));
        let missed = send(3, 2).await;
        proxy.set(Flow::Open);
        let last = soon(mirror.wait_for(missed)).await.unwrap();
        assert_eq!((ids(&first), ids(&last)), (vec![1], vec![1, 3]));
        let has_resumed = std::ptr::eq(first.get("1").unwrap(), last.get("1").unwrap());
        assert_eq!(has_resumed, path == "/resumable");

        let clone = mirror.clone();
        drop(mirror);
        soon(clone.wait_for(send(4, 0).await)).await.unwrap();
        until(|| clone.is_current() && clone.last_error().is_none()).await;
        drop(clone);
        until(|| store.stats().watches == 0).await;
    }
}

#[tokio::test]
async fn a_restore_replaces_the_whole_result_and_pages_have_each_object() {
    let (store, mut backup) = (store(), Vec::new());
    let (port, commands) = serve(&store, keeping(9)).await;
    for on in 1..=1_100 {
        commands.send_without_id(&switch(on, 0, 0)).await.unwrap();
        if on == 1 {
            store.save(&mut backup).unwrap();
        }
    }
    let listed: Vec<_> = client(port)
        .list("/slots?limit=300")
        .map_ok(|slot: Slot| slot.id)
        .try_collect()
        .await
        .unwrap();
    assert!(listed.into_iter().eq(1..=1_100));
    let token = store
        .view()
        .page_after(Slot::BY_IS_ON.eq(&true), 1_000, None)
        .unwrap()
        .next
        .unwrap();
    let rest: Vec<Slot> = client(port)
        .list(&format!("/slots?after={token}&limit=30"))
        .try_collect()
        .await
        .unwrap();
    assert_eq!(rest.len(), 100);
    let mirror = client(port).mirror::<Slot>("/resumable").await.unwrap();
    assert_eq!(mirror.view().len(), 1_100);
    assert_eq!(
        ids(&soon(mirror.wait_for(store.restore(&*backup).unwrap()))
            .await
            .unwrap()),
        [1]
    );
}

#[tokio::test]
async fn a_new_whole_result_gives_only_its_differences() {
    let store = store();
    let (port, commands) = serve(&store, keeping(9)).await;
    let send = async |on, off| commands.send_without_id(&switch(on, off, 0)).await.unwrap();
    send(1, 0).await;
    send(2, 0).await;
    let proxy = Proxy::new(port, Duration::ZERO);
    let mut mirror = client(proxy.port())
        .mirror::<Slot>("/events")
        .await
        .unwrap();
    assert_eq!(soon(mirror.next_changes()).await.unwrap().len(), 2);
    proxy.set(Flow::Refused);
    proxy.cut();
    send(3, 1).await;
    proxy.set(Flow::Open);
    let changes = soon(mirror.next_changes()).await.unwrap();
    std::assert_matches!(&changes[..], [MirrorChange::Removed(old), MirrorChange::Added(new)] if (old.id, new.id) == (1, 3));
}

/// Lets minutes pass in steps, so that the sockets keep up. Panics if a mirror is not current in between.
async fn stay_current(mirrors: &[Mirror<Slot>], minutes: u32) {
    for _ in 0..minutes * 60 * 2 {
        tokio::time::pause();
        tokio::time::advance(Duration::from_millis(500)).await;
        tokio::time::resume();
        for _ in 0..50 {
            tokio::task::yield_now().await;
        }
        assert!(mirrors.iter().all(Mirror::is_current));
    }
}

/// All mirrors stayed with the server that had been restarted first.
#[tokio::test]
async fn resumable_mirrors_return_to_a_server_that_can_continue_them() {
    const DOWN: u64 = 0;
    let (store, revision) = (store(), Arc::new(AtomicU64::new(DOWN)));
    let (steady, commands) = serve(&store, keeping(9)).await;
    commands.send_without_id(&switch(1, 0, 0)).await.unwrap();
    // Each open stream of the restarted server holds a clone.
    let streams = Arc::new(());
    let (shown, of_route, of_stream) = (
        store.clone(),
        Arc::clone(&revision),
        Arc::downgrade(&streams),
    );
    let stream = async move |headers: HeaderMap| match of_route.load(SeqCst) {
        DOWN => StatusCode::BAD_GATEWAY.into_response(),
        revision => {
            let held = of_stream.upgrade();
            let feed = Feed::new(&shown).resumable(revision);
            let feed = feed.while_valid::<Slot>(&1, move |_| held.is_some());
            feed.stream(Slot::BY_IS_ON.eq(&true), &headers)
        }
    };
    let restarted = listen(Router::new().route("/resumable", get(stream))).await;
    let mut mirrors = Vec::new();
    for _ in 0..30 {
        let client = client_with(&[steady, restarted], |_| {});
        mirrors.push(client.mirror::<Slot>("/resumable").await.unwrap());
    }
    until(|| mirrors.iter().all(Mirror::is_current)).await;
    let views = Vec::from_iter(mirrors.iter().map(Mirror::view));
    let has_own_objects = |(mirror, view): (&Mirror<Slot>, &MirrorView<Slot>)| {
        std::ptr::eq(mirror.view().get("1").unwrap(), view.get("1").unwrap())
    };
    // The server is down, then has another release, and then has the same one.
    for next in [DOWN, 2, 1] {
        revision.store(next, SeqCst);
        stay_current(&mirrors, 5).await;
        assert!(mirrors.iter().zip(&views).all(has_own_objects));
    }
    let moved = Arc::strong_count(&streams) - 1;
    assert!((1..30).contains(&moved), "{moved}");
}
