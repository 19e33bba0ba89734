//! Two rules, on a service that has begun to drop receipts. The seed chooses the faults of the servers and the steps of the story.
//!
//! 1. While one listed server works, each call ends with its true result, and each mirror becomes current and stays so.
//! 2. A mirror shows what the server has, or says why it cannot.

use std::assert_matches;
use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use axum::routing::get;
use futures_util::future::join_all;
use proposer::testing::{Random, for_each_seed};
use statehouse::inspect::{Feed, command_route};
use statehouse::prelude::*;
use store_client::{ClientError, Version};
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::service::*;

const COMMAND: &str = "cargo test --workspace --test client -- recovery:: --include-ignored";
/// More than the commands of one story.
const RECEIPTS: usize = 500;

#[derive(Clone, Copy)]
enum Fault {
    BadGateway,
    LostAnswer,
    Frozen,
    /// Only its first request is this slow.
    Slow(Duration),
}

async fn faulty(routes: &Router, fault: Fault) -> u16 {
    let is_first = Arc::new(AtomicBool::new(true));
    let layer = from_fn(move |request: Request, next: Next| {
        let is_first = is_first.swap(false, SeqCst);
        async move {
            match fault {
                Fault::BadGateway => {}
                Fault::LostAnswer => drop(next.run(request).await),
                Fault::Frozen => pending().await,
                Fault::Slow(delay) => {
                    sleep(delay * is_first.into()).await;
                    return next.run(request).await;
                }
            }
            StatusCode::BAD_GATEWAY.into_response()
        }
    });
    listen(routes.clone().layer(layer)).await
}

async fn recover(mut random: Random) {
    let store = store();
    let commands = Commands::with_options(&store, keeping(RECEIPTS));
    for _ in 0..2 * RECEIPTS {
        commands
            .send(&RequestId::random(), &switch(1, 2, 0))
            .await
            .unwrap();
    }
    let feed = Feed::<Slot, _>::new(&store);
    let stream = get(async move |headers: HeaderMap| feed.stream(Query::all(), &headers));
    let routes = command_route(commands).route("/events", stream);
    let healthy = listen(routes.clone()).await;
    let faults = [Fault::BadGateway, Fault::LostAnswer, Fault::Frozen];
    let broken = join_all(faults.map(|fault| faulty(&routes, fault))).await;

    let calls = (1..=40).map(|mark| {
        let ports = [random.pick(&broken).unwrap(), healthy];
        let client = client_with(&ports, |_| {});
        let deadline = Duration::from_millis(500 + random.number() % 1_000);
        let (id, command) = (RequestId::random(), switch(1, 2, mark));
        soon(async move {
            loop {
                if let Ok(result) = timeout(deadline, client.send(&id, &command)).await {
                    break (mark, result.unwrap().version.get());
                }
            }
        })
    });
    let calls = join_all(calls);
    let delay = Duration::from_millis(9_500 + random.number() % 4_000);
    let mirror = async {
        let client = client(faulty(&routes, Fault::Slow(delay)).await);
        let mirror = client.mirror::<Slot>("/events").await.unwrap();
        until(|| mirror.is_current()).await;
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(11) {
            assert!(
                mirror.is_current(),
                "a mirror is stale after a slow connect"
            );
            sleep(Duration::from_millis(50)).await;
        }
    };
    let (results, ()) = tokio::join!(calls, mirror);
    let view = store.view();
    let runs = view.find(Query::<Run>::all().filter(|it| it.command.mark > 0));
    let mut runs: Vec<_> = runs.map(|it| (it.command.mark, it.version)).collect();
    runs.sort_unstable();
    assert_eq!(runs, results);
}

async fn follow_the_caller(mut random: Random) {
    let store = store();
    let commands = Commands::<Switch>::new(&store);
    // The slots that the caller's token may see, or `None` if it has expired.
    let grant = Arc::new(Mutex::new(Some(true)));
    let cut = Arc::new(Notify::new());
    let feed = Feed::<Slot, _>::new(&store).resumable(1);
    let (granted, cutting) = (Arc::clone(&grant), Arc::clone(&cut));
    let stream = get(async move |headers: HeaderMap| {
        let feed = feed.stop_on(cutting.notified_owned());
        let is_on = granted.lock().unwrap().ok_or(StatusCode::UNAUTHORIZED)?;
        Ok::<_, StatusCode>(feed.stream(Slot::BY_IS_ON.eq(&is_on), &headers))
    });
    let port = listen(Router::new().route("/events", stream)).await;
    let client = client_with(&[port, port], |it| it.timeout = Duration::from_secs(1));
    let mirror = loop {
        if let Ok(mirror) = client.mirror::<Slot>("/events").await {
            break mirror;
        }
    };
    let mut steps = vec![None, Some(true), Some(true), Some(false), Some(false)];
    while !steps.is_empty() {
        let step = steps.swap_remove(random.below(steps.len()));
        *grant.lock().unwrap() = step;
        cut.notify_waiters();
        let Some(is_on) = step else {
            let refusal = soon(mirror.wait_for(Version::new(u64::MAX))).await;
            assert_matches!(refusal, Err(ClientError::Status { status: 401, .. }));
            continue;
        };
        let on = random.number() % 6;
        let done = commands.send_without_id(&switch(on, on + 1, 0)).await;
        let version = done.unwrap().version;
        let view = store.view();
        let expected: Vec<_> = view
            .find(Slot::BY_IS_ON.eq(&is_on))
            .map(|it| it.id)
            .collect();
        until(|| {
            let shown = mirror.view();
            shown.position().version == version
                && shown.iter().map(|(_, it)| it.id).eq(expected.clone())
        })
        .await;
    }
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn calls_and_mirrors_recover_while_one_server_works() {
    for_each_seed(COMMAND, 1, |seed| {
        Runtime::new().unwrap().block_on(recover(Random::new(seed)));
    });
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_mirror_shows_what_the_server_has_or_says_why_it_cannot() {
    for_each_seed(COMMAND, 1, |seed| {
        Runtime::new()
            .unwrap()
            .block_on(follow_the_caller(Random::new(seed)));
    });
}
