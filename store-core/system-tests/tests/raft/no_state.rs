//! A member that waits to be added has no state. Everything that can wait or fail does so, and nothing shows its empty tables.

use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, Uri};
use axum::response::IntoResponse as _;
use futures_util::FutureExt as _;
use proposer::Loopback;
use store_core::plumbing::WaitTimeoutError;
use store_core::{
    BackupError, Followed, HistoryError, PageError, Query, Read as _, Store, Version, Watch,
    WatchEnd, check_backup,
};
use store_inspect::{HttpError, Inspector, query_page};
use tower::ServiceExt as _;

use crate::support::{Cluster, FOUR, Job, Jobs, PATIENCE};

fn get(router: &Router, path: &str) -> (u16, String) {
    let request = Request::get(path).body(Body::empty()).unwrap();
    let response = router
        .clone()
        .oneshot(request)
        .now_or_never()
        .unwrap()
        .unwrap();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).now_or_never();
    (
        status,
        String::from_utf8(body.unwrap().unwrap().into()).unwrap(),
    )
}

/// Code that removes the resources without an object would have removed all.
fn assert_refuses_queries(store: &Store<Jobs>) {
    let view = store.view();
    let all = Query::<Job>::all;
    assert_eq!(
        HttpError::from(store.try_view().unwrap_err())
            .into_response()
            .status(),
        503
    );
    assert_eq!(view.table_sizes().count(), 0);
    let queries: [&dyn Fn(); 6] = [
        &|| _ = view.get::<Job>("a"),
        &|| _ = view.find(all()),
        &|| _ = view.find_owned(all()),
        &|| _ = view.count(all()),
        &|| _ = view.is_empty::<Job>(),
        &|| view.for_each(drop),
    ];
    for query in queries {
        let refusal = catch_unwind(AssertUnwindSafe(query)).unwrap_err();
        assert!(
            refusal
                .downcast_ref::<&str>()
                .unwrap()
                .contains("`try_view`")
        );
    }
    assert!(store.delete_where(all()).is_err());
}

/// A proxy was told that it had no backends, and a stale backup replaced a good file by an empty one.
#[test]
fn nothing_is_served_until_the_member_has_a_state() {
    let cluster = Cluster::<Jobs>::start_with(1, |_, member| member, Store::new);
    let (leader, dir) = (cluster.leader(), tempfile::tempdir().unwrap());
    let [first, last] = ["a", "b"].map(|id| {
        leader.store.update(|tx| tx.create(Job::new(id))).unwrap();
        leader.store.view().position()
    });
    let file = dir.path().join("nightly");
    leader.store.backup().to_file(&file).wait().unwrap();

    let member = cluster.restart(FOUR);
    let (store, all) = (&member.store, Query::<Job>::all);
    let (view, router) = (
        store.view(),
        Inspector::new(store)
            .table::<Job>()
            .without_token()
            .router(),
    );
    assert!(!view.clone().has_state());
    assert_refuses_queries(store);
    let saved = store.backup().allow_stale().to_file(&file).wait();
    assert_matches!(saved, Err(BackupError::NoState));
    let kept = check_backup::<Jobs>(std::fs::File::open(&file).unwrap(), None);
    assert_eq!(kept.unwrap().objects(), 2);
    let mut bytes = Vec::new();
    assert!(store.save(&mut bytes).is_err() && bytes.is_empty());
    for page in [
        view.page_after(all(), 1, None),
        view.page_by_index(all(), 1, None),
    ] {
        assert_eq!(page.unwrap_err(), PageError::NoState);
    }
    let empty = Store::<Jobs>::new(Loopback::new()).unwrap().view();
    assert!(empty.has_state() && empty.digest() != view.digest());
    assert_eq!(view.digest().to_string(), "no state");
    let resumed = store.watch_from(first, Watch::everything()).map(drop);
    for ended in [resumed, store.position_of(Version::ZERO).map(drop)] {
        assert_matches!(ended, Err(HistoryError::NoState));
    }
    let waited = store.wait_for(Version::ZERO).wait_timeout(Duration::ZERO);
    assert_eq!(waited, Err(WaitTimeoutError::Timeout));
    assert_eq!(get(&router, "/api/tables/job").0, 503);
    let page = query_page(store, all(), &Uri::default()).now_or_never();
    assert_eq!(page.unwrap().into_response().status(), 503);
    assert!(get(&router, "/api/overview").1.contains(r#""tables":[]"#));
    let metrics = get(&router, "/metrics").1;
    assert!(metrics.contains("store_has_state 0") && !metrics.contains("store_objects{"));
    assert!(!metrics.contains("store_epoch_info{"));
    let mut follows =
        [None, Some(first)].map(|after| store.follow(Watch::everything()).after(after));
    for follow in &mut follows {
        assert!(follow.recv_async().now_or_never().is_none());
    }

    std::thread::scope(|scope| {
        scope.spawn(|| {
            leader
                .raft
                .add_member(FOUR, &*member.address)
                .wait()
                .unwrap();
        });
        store
            .wait_for(Version::ZERO)
            .wait_timeout(PATIENCE)
            .unwrap();
        assert_eq!(store.try_view().unwrap().len::<Job>(), 2);
    });
    let [whole, resumed] = follows.map(|mut follow| follow.recv().unwrap());
    assert_matches!(whole, Followed::Snapshot(view) if view.has_state() && view.len::<Job>() == 2);
    assert_eq!(resumed.position(), last);
    assert_eq!(store.view().digest(), leader.store.view().digest());
    assert_eq!(get(&router, "/api/tables/job").0, 200);
    assert!(!view.has_state(), "a snapshot never changes");
}

#[test]
fn the_wait_for_a_state_ends_with_the_store() {
    let cluster = Cluster::<Jobs>::start_with(1, |_, member| member, Store::new);
    let member = cluster.restart(FOUR);
    let mut follow = member.store.follow(Watch::everything());
    assert!(follow.recv_async().now_or_never().is_none());
    let state = member.store.wait_for(Version::ZERO);
    member.store.close();
    assert!(state.wait().is_err());
    assert_eq!(follow.recv().unwrap_err(), WatchEnd::Closed);
}
