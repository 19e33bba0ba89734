//! Commands and their errors, through the ready route.

use std::assert_matches;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::{Html, IntoResponse as _};
use proposer_testing::{Flow, PostgresServer, Proxy};
use statehouse::inspect::command_route;
use statehouse::postgres::{Database, PostgresOptions};
use statehouse::prelude::*;
use store_client::{Client, ClientError, SendError, StoreRefusal};

use crate::service::*;

#[tokio::test]
async fn any_id_gets_its_typed_reply_or_refusal_once() {
    let store = store();
    let (port, commands) = serve(&store, keeping(100)).await;
    let client = Client::new([url(port) + "/below/7/"]).unwrap();
    for id in ["a", "a/../b?c#d", "%61", "ü \n+", "..."] {
        let (id, command) = (id.parse().unwrap(), switch(1, 2, 0));
        assert_eq!(
            client.send(&id, &command).await.unwrap(),
            commands.send(&id, &command).await.unwrap()
        );
    }
    let send = async |id: &str| {
        client
            .send(&id.parse().unwrap(), &switch(3, 3, 0))
            .await
            .unwrap_err()
    };
    assert_eq!(
        send("b").await,
        SendError::Refused(StoreRefusal::not_found::<Slot>(&3))
    );
    assert_matches!(send("a").await, SendError::NotApplied(ClientError::Status { code: Some(code), .. }) if code == "id-reused");
    assert_matches!(
        send("..").await,
        SendError::NotApplied(ClientError::Invalid(_))
    );
    assert_eq!(store.view().len::<Run>(), 5);
}

async fn current_mirror(client: &Client) -> store_client::Mirror<Slot> {
    let mirror = client.mirror("/events").await.unwrap();
    until(|| mirror.is_current()).await;
    mirror
}

#[tokio::test]
async fn a_lost_answer_is_repeated_only_while_its_receipt_is_kept() {
    for later_commands in 0..4 {
        let store = store();
        let (port, commands) = serve(&store, keeping(3)).await;
        let proxy = Proxy::new(port, Duration::ZERO);
        let (client, id, command) = (client(proxy.port()), RequestId::random(), switch(1, 2, 0));
        // This gives the client a version, so that its next attempt runs.
        let _mirror = current_mirror(&client).await;
        proxy.set(Flow::NoAnswers);
        let (result, ()) = tokio::join!(client.send(&id, &command), async {
            until(|| store.view().len::<Run>() == 1).await;
            for _ in 0..later_commands {
                commands.send(&RequestId::random(), &command).await.unwrap();
            }
            proxy.cut();
            proxy.set(Flow::Open);
        });
        match later_commands {
            ..3 => assert_eq!(result.unwrap().version.get(), 1),
            _ => assert_matches!(
                result,
                Err(SendError::Unknown(ClientError::Status { status: 412, .. }))
            ),
        }
        assert_eq!(store.view().len::<Run>(), 1 + later_commands);
        // The client's version is now older than all receipts, but no attempt of this call is in doubt.
        client.send(&RequestId::random(), &command).await.unwrap();
        assert_eq!(commands.stats().unavailable, 0);
    }
}

#[tokio::test]
async fn a_command_without_an_id_is_repeated_and_leaves_no_receipt() {
    let store = store();
    let proxy = Proxy::new(serve(&store, keeping(9)).await.0, Duration::ZERO);
    let (client, command) = (client(proxy.port()), switch(1, 2, 0));
    proxy.set(Flow::NoAnswers);
    let (result, ()) = tokio::join!(client.send_repeatable(&command), async {
        until(|| store.view().len::<Run>() == 1).await;
        proxy.cut();
        proxy.set(Flow::Open);
    });
    assert_eq!(result.unwrap().version.get(), 2);
    let refused = client.send_repeatable(&switch(1, 1, 0)).await;
    assert_matches!(refused, Err(SendError::Refused(_)));
    let view = store.view();
    assert_eq!((view.version().get(), view.len::<Receipt>()), (2, 0));
}

#[tokio::test]
async fn a_server_that_is_down_is_passed_over_and_leaves_no_doubt() {
    // It has the port, but takes no connection.
    let down = tokio::net::TcpSocket::new_v4().unwrap();
    down.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let (down, (up, _)) = (
        down.local_addr().unwrap().port(),
        serve(&store(), keeping(9)).await,
    );
    let (id, command) = (RequestId::random(), switch(1, 2, 0));
    client_with(&[down, down, up], |_| {})
        .send(&id, &command)
        .await
        .unwrap();
    let result = client_with(&[down], |it| it.timeout = Duration::from_secs(3))
        .send(&id, &command)
        .await;
    assert_matches!(
        result,
        Err(SendError::NotApplied(ClientError::Connection(_)))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_may_be_as_large_as_a_follower_can_receive() {
    let Some(server) = PostgresServer::start("") else {
        return;
    };
    server.sql("create role jobs login password 'x'; create schema authorization jobs");
    let (mut log, mut options) = (PostgresOptions::default(), keeping(9));
    (log.payload_bytes_max, log.lease, log.timeout) = (8 << 20, PATIENCE, PATIENCE);
    (options.reply_bytes_max, options.timeout) = (usize::MAX, PATIENCE);
    let database = Database::new(
        &format!("postgres://jobs:x@127.0.0.1:{}/postgres", server.port()),
        "jobs",
    )
    .unwrap()
    .options(log);
    serve(&Store::new(database.create()).unwrap(), options.clone()).await;
    let (follower, commands) = serve(&Store::new(database.open()).unwrap(), options).await;
    let send = async |reply_bytes| {
        client(follower)
            .send(
                &RequestId::random(),
                &Switch {
                    reply_bytes,
                    ..switch(1, 2, 0)
                },
            )
            .await
    };
    let max = commands.options().reply_bytes_max;
    assert_eq!(send(max - 5).await.unwrap().value.len(), max - 5);
    assert_has(
        &send(max - 4).await.unwrap_err(),
        "4128769 bytes, and the maximum is 4128768",
    );
}

#[tokio::test]
async fn answers_keep_their_form_and_only_a_client_that_asks_gets_json() {
    const JSON: &str = "application/json";
    let (store, mut options) = (store(), keeping(1));
    options.command_bytes_max = 32;
    let (base, http) = (
        url(serve(&store, options).await.0),
        reqwest::Client::builder().no_proxy().build().unwrap(),
    );
    let put = |id: &str, body: String| {
        http.put(format!("{base}/requests/{id}"))
            .header("content-type", JSON)
            .body(body)
    };
    let send = |id, command: Switch| put(id, serde_json::to_string(&command).unwrap());
    let mut shown = String::new();
    let mut show = async |request: reqwest::RequestBuilder, accept| {
        let response = request.header("accept", accept).send().await.unwrap();
        _ = write!(
            shown,
            "{} {:?} ",
            response.status().as_u16(),
            response.headers()["content-type"]
        );
        _ = writeln!(
            shown,
            "{}",
            response
                .text()
                .await
                .unwrap()
                .replace(&format!("@{}", store.view().epoch()), "@EPOCH")
        );
    };
    show(send("a", switch(1, 2, 0)), JSON).await;
    for accept in [
        "*/*",
        "application/json; q=0.0",
        "text/html, Application/Problem+JSON;q=0.5",
    ] {
        show(send("b", switch(1, 1, 0)), accept).await;
        show(http.get(format!("{base}/slots?limit=0")), accept).await;
    }
    for request in [
        send("b", switch(1, 2, 0)),
        send("c", switch(1, 2, 0)).header("statehouse-since", "0"),
        send("c", switch(1, 2, 0)).header("statehouse-since", "x"),
        send("c", switch(1, 2, u64::MAX)),
        send(
            "c",
            Switch {
                reply_bytes: 65_535,
                ..switch(1, 2, 0)
            },
        ),
        put("c", " ".repeat(129)),
    ] {
        show(request, JSON).await;
    }
    show(
        send("c", switch(1, 2, 0)).header("statehouse-since", "ask"),
        JSON,
    )
    .await;
    store.close();
    show(send("c", switch(1, 2, 0)), JSON).await;
    assert_eq!(shown, include_str!("../fixtures/answers-1.txt"));
}

/// A second call ran the command again once other clients had evicted its receipt.
#[tokio::test]
async fn a_later_call_never_repeats_a_command() {
    let store = store();
    let (port, commands) = serve(&store, keeping(2)).await;
    let (id, command) = (RequestId::random(), switch(1, 2, 0));
    client(port).send(&id, &command).await.unwrap();
    for _ in 0..5 {
        commands.send(&RequestId::random(), &command).await.unwrap();
    }
    // This server knows only the table, like a new leader.
    let (other_port, _) = serve(&store, keeping(2)).await;
    let text = || id.as_str().parse().unwrap();
    for (port, id, expected) in [
        (port, id.clone(), "receipt-expired"),
        (port, text(), "already-run"),
        (other_port, text(), "unprotected"),
    ] {
        let ended = client(port).send(&id, &command).await.unwrap_err();
        assert_matches!(&ended, SendError::Unknown(ClientError::Status { code: Some(code), .. }) if code == expected);
    }
    // A restarted script takes a fresh version for its stored ID.
    let request = reqwest::Client::new().post(format!("{}/requests/{id}", url(port)));
    let request = request
        .header("content-type", "application/json")
        .header("statehouse-since", "6");
    let repeated = request
        .body(serde_json::to_vec(&command).unwrap())
        .send()
        .await;
    assert_eq!(repeated.unwrap().status(), 412);
    assert_eq!(store.view().len::<Run>(), 6);

    // The advice of the refusal, as a script follows it.
    let script = || {
        let request = reqwest::Client::new().post(url(other_port) + "/requests/r1");
        request
            .header("content-type", "application/json")
            .body(serde_json::to_vec(&command).unwrap())
    };
    let refused = script().send().await.unwrap();
    assert_eq!(refused.status(), 428);
    assert_has(
        &refused.text().await.unwrap(),
        "Only if the ID is new, send it with the header `statehouse-since: 6`",
    );
    assert_eq!(
        script()
            .header("statehouse-since", "6")
            .send()
            .await
            .unwrap()
            .status(),
        200
    );
    assert_eq!(script().send().await.unwrap().status(), 200);
    assert_eq!(store.view().len::<Run>(), 7);
}

/// Behind an nginx with an error page, commands that were stored ended as `NotApplied`.
#[tokio::test]
async fn the_error_page_of_a_proxy_does_not_prove_that_nothing_ran() {
    for (status, pages) in [502, 404, 405, 302, 403, 429]
        .into_iter()
        .flat_map(|it| [(it, 1), (it, 3)])
    {
        let (store, left) = (store(), Arc::new(AtomicU8::new(pages)));
        let proxy = from_fn(move |request: Request, inner: Next| {
            let left = Arc::clone(&left);
            async move {
                let answer = inner.run(request).await;
                if answer.status() == 200
                    && left
                        .try_update(Relaxed, Relaxed, |it| it.checked_sub(1))
                        .is_ok()
                {
                    return (StatusCode::from_u16(status).unwrap(), Html("<h1>")).into_response();
                }
                answer
            }
        });
        let port = listen(command_route(Commands::<Switch>::new(&store)).layer(proxy)).await;
        let sent = client(port)
            .send(&RequestId::random(), &switch(1, 2, 0))
            .await;
        assert_eq!(store.view().len::<Run>(), 1);
        assert!(
            sent.is_ok() || pages > 1 && matches!(sent, Err(SendError::Unknown(_))),
            "{status}: {sent:?}"
        );
    }
}

#[tokio::test]
async fn a_wrong_url_or_token_fails_without_a_retry() {
    let (store, requests) = (store(), Arc::new(AtomicU8::new(0)));
    let counted = Arc::clone(&requests);
    let guard = from_fn(move |request: Request, inner: Next| {
        counted.fetch_add(1, Relaxed);
        let is_private = request.uri().path().starts_with("/private");
        async move {
            if is_private {
                StatusCode::UNAUTHORIZED.into_response()
            } else {
                inner.run(request).await
            }
        }
    });
    let port = listen(command_route(Commands::<Switch>::new(&store)).layer(guard)).await;
    for (path, expected) in [("/typo", 404), ("/private", 401)] {
        let sent = Client::new([url(port) + path])
            .unwrap()
            .send(&RequestId::random(), &switch(1, 2, 0))
            .await;
        assert_matches!(sent, Err(SendError::NotApplied(ClientError::Status { status, .. })) if status == expected);
        assert_eq!(requests.swap(0, Relaxed), 1);
    }
}

/// A client took the number after the `@`, which then vouched for a late retry.
#[tokio::test]
async fn a_version_that_the_store_never_had_is_refused() {
    let store = store();
    let (port, commands) = serve(&store, keeping(3)).await;
    let done = commands
        .send(&RequestId::random(), &switch(1, 2, 0))
        .await
        .unwrap();
    let body = serde_json::to_string(&switch(1, 2, 0)).unwrap();
    for (since, status, runs) in [(done.epoch.get(), 412, 1), (2, 412, 1), (1, 200, 2)] {
        let request = reqwest::Client::new()
            .post(url(port) + "/requests/r1")
            .header("statehouse-since", since);
        let answer = request
            .header("content-type", "application/json")
            .body(body.clone())
            .send()
            .await
            .unwrap();
        assert_eq!(
            (answer.status().as_u16(), store.view().len::<Run>()),
            (status, runs)
        );
    }
}
