//! What proxies, other releases and wrong routes answer.

use std::assert_matches;
use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode};
use futures_util::{StreamExt as _, stream};
use serde::Serialize;
use store_client::{Client, ClientError, RemoteCommand, RequestId};

use crate::service::*;

type Answer = (u16, &'static str, String);

/// Gives these answers in turn, and then status 403.
async fn scripted(answers: Vec<Answer>) -> u16 {
    let answers = Arc::new(Mutex::new(answers.into_iter()));
    listen(Router::new().fallback(move |_: Bytes| async move {
        let (status, kind, body) = answers.lock().unwrap().next().unwrap_or_else(|| html(403));
        (
            StatusCode::from_u16(status).unwrap(),
            [("content-type", kind)],
            body,
        )
    }))
    .await
}

fn html(status: u16) -> Answer {
    (status, "text/html", "<html>".to_owned())
}

fn json(body: &str) -> Answer {
    (200, "application/json; charset=utf-8", body.to_owned())
}

fn problem(status: u16, outcome: &str, more: &str) -> Answer {
    let body = format!(
        r#"{{"title":"","status":{status},"detail":"a\u001bb","code":"new","new":1,"outcome":"{outcome}"{more}}}"#
    );
    (status, "application/problem+json", body)
}

/// A result with the object `a` at version 1, and then `rest`.
fn events(rest: &str) -> Answer {
    let first = [
        r#""reset""#,
        r#""portion","changes":[{"put":"a","object":1}]"#,
        r#""complete","position":"1@1""#,
    ];
    (200, "text/event-stream", first.map(event).concat() + rest)
}

fn event(fields: &str) -> String {
    format!("data: {{\"type\":{fields}}}\n\n")
}

/// A transaction at version 2, which adds the object `b` before it makes this change.
fn change(change: &str) -> String {
    event(&format!(
        r#""changes","new":1,"changes":[{{"put":"b","object":2,"new":1}},{change}],"position":"2@1""#
    ))
}

#[derive(Serialize)]
struct Ping;

impl RemoteCommand for Ping {
    type Reply = u8;
    type Refusal = ();
}

#[tokio::test]
async fn an_error_says_what_has_become_of_the_command() {
    let done = || json(r#"{"value":7,"position":"2@1","new":1}"#);
    let (busy, full) = (
        || problem(503, "not-applied", ""),
        || problem(507, "not-applied", ""),
    );
    for (answers, expected) in [
        (
            vec![html(502), html(200), html(429), busy(), done()],
            "Ok(Committed { value: 7",
        ),
        (vec![html(429), busy(), full(), done()], "NotApplied(Status"),
        (vec![html(405), done()], "NotApplied(Status"),
        (vec![html(504), full()], "Unknown(Status"),
        (
            vec![problem(429, "not-applied", ""), done()],
            "NotApplied(Status",
        ),
        (vec![(502, "text/plain", " ".repeat(201)), done()], "Ok("),
        (vec![html(408)], "Unknown(Status"),
        (vec![problem(503, "unknown", ""), busy()], "Unknown(Status"),
        (vec![problem(400, "newer", "")], "Unknown(Status"),
        (
            vec![html(502), problem(503, "refused", r#","refusal":null"#)],
            "Refused(())",
        ),
        (
            vec![html(502), problem(409, "refused", r#","refusal":"Newer""#)],
            "NotApplied(Status",
        ),
        (vec![problem(500, "applied", "")], "UnreadableReply(Status"),
        (
            vec![json(r#"{"value":"7","position":"2@1"}"#)],
            "UnreadableReply(Undecodable",
        ),
        (vec![json("7"), done()], "Unknown(Undecodable"),
        (vec![json(&" ".repeat(201)), done()], "Unknown(TooLarge"),
    ] {
        let client = client_with(&[scripted(answers).await], |it| it.reply_bytes_max = 200);
        let shown = format!("{:?}", client.send(&RequestId::random(), &Ping).await);
        assert_has(&shown, expected);
        assert!(
            !shown.contains("<html>") && !shown.contains("{1b}"),
            "{shown}"
        );
    }
    // In a rolling upgrade, only some servers have the route.
    let port = scripted(vec![html(405), done()]).await;
    client_with(&[port, port], |_| {})
        .send(&RequestId::random(), &Ping)
        .await
        .unwrap();
}

/// A member `code` made the problem of a gateway pass for the service's own rejection.
#[tokio::test]
async fn the_failure_of_a_gateway_is_retried_whatever_its_body_has() {
    let with = |status, members: &str| {
        let body = format!(r#"{{"title":"","status":{status},"detail":"no upstream",{members}}}"#);
        (status, "application/problem+json", body)
    };
    for failure in [
        with(502, r#""code":"UPSTREAM_DOWN""#),
        with(504, r#""code":"UPSTREAM_DOWN""#),
        with(502, r#""code":"x","outcome":"error""#),
        with(502, r#""code":"x","outcome":"refused""#),
        with(502, &format!(r#""code":"{}""#, "x".repeat(200))),
    ] {
        let before = async |answer| {
            let port = scripted(vec![failure.clone(), answer]).await;
            client_with(&[port], |it| it.reply_bytes_max = 200)
        };
        let client = before(json(r#"{"value":7,"position":"2@1"}"#)).await;
        client.send(&RequestId::random(), &Ping).await.unwrap();
        before(events("")).await.mirror::<u8>("/").await.unwrap();
        let client = before(json(r#"{"objects":[3],"next":null}"#)).await;
        assert_eq!(client.list::<u8>("/").next().await, Some(Ok(3)));
    }
    let refusal = with(
        502,
        r#""code":"refused","outcome":"refused","refusal":null"#,
    );
    let client = client(scripted(vec![refusal]).await);
    let refused = client.send(&RequestId::random(), &Ping).await;
    assert_eq!(refused, Err(store_client::SendError::Refused(())));
}

#[tokio::test]
async fn a_gateway_gets_the_headers_of_each_attempt_and_its_advice_counts() {
    let arrivals = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&arrivals);
    let gateway = Router::new().fallback(async move |headers: HeaderMap, _: Bytes| {
        let token = headers["authorization"].to_str().unwrap().to_owned();
        let (status, body) = match &*token {
            "1" => (StatusCode::TOO_MANY_REQUESTS, "{}"),
            _ => (
                StatusCode::UNAUTHORIZED,
                r#"{"detail":"the token has expired"}"#,
            ),
        };
        seen.lock().unwrap().push((token, Instant::now()));
        (
            status,
            [
                ("content-type", "application/problem+json"),
                ("retry-after", "1"),
            ],
            body,
        )
    });
    let calls = AtomicUsize::new(0);
    let client = client(listen(gateway).await).headers(move || {
        ready(match calls.fetch_add(1, Relaxed) {
            0 => Err(std::io::Error::other("no token yet")),
            3 => Ok([("authorization", "sesame\n".to_owned())]),
            count => Ok([("authorization", count.to_string())]),
        })
    });
    let error = format!("{:?}", client.send(&RequestId::random(), &Ping).await);
    assert!(
        error.starts_with("Err(NotApplied") && error.contains("the token has expired"),
        "{error}"
    );
    let arrivals = arrivals.lock().unwrap().clone();
    assert!(arrivals.iter().map(|it| &it.0).eq(["1", "2"]));
    assert!(arrivals[1].1 - arrivals[0].1 >= Duration::from_secs(1));
    let error = client.mirror::<u8>("/").await.unwrap_err().to_string();
    assert!(
        error.contains("line break") && !error.contains("sesame"),
        "{error}"
    );
}

#[tokio::test]
async fn a_mirror_outlasts_pages_of_proxies_damage_and_unknown_events() {
    let unknown = event(r#""newer","changes":7,"position":[]"#)
        + ": comment\r\n\r\nevent: ping\ndata: pong\n\n";
    let answers = vec![
        html(502),
        events("data: {\"type\":\"cha\n\n"),
        html(200),
        html(404),
        events(
            &(change("{}").replace("type", "tpe")
                + &event(r#""heartbeat","elapsed_ms":0,"position":"2@1""#)),
        ),
        (
            200,
            "text/event-stream",
            change(r#"{"put":"without a result","object":3}"#),
        ),
        events(&(unknown + &change(r#"{"put":"c","object":3}"#))),
    ];
    let mirror = client(scripted(answers).await)
        .mirror::<u8>("/")
        .await
        .unwrap();
    let view = soon(mirror.wait_for(store_client::Version::new(2)))
        .await
        .unwrap();
    assert!(view.iter().eq([("a", &1), ("b", &2), ("c", &3)]));
}

#[tokio::test]
async fn a_mirror_ends_clearly_and_shows_no_part_of_the_transaction() {
    for (rest, expected) in [
        (
            change(r#"{"put":"c","object":"x"}"#),
            "cannot decode the object \"c\"",
        ),
        (change(r#"{"patch":"a"}"#), "no put and no delete"),
        (
            change(r#"{"put":"c","object":3}"#),
            "more than 389 bytes; ask for less, or raise the client's option `mirror_bytes_max`",
        ),
        (format!("data: {}", " ".repeat(201)), "`event_bytes_max`"),
    ] {
        // A replaced or deleted object no longer counts.
        let again = r#""changes","changes":[{"put":"a","object":1},{"put":"z","object":1},{"delete":"z"}],"position":"1@1""#;
        let port = scripted(vec![events(&(event(again).repeat(3) + &rest))]).await;
        let client = client_with(&[port], |it| {
            (it.event_bytes_max, it.mirror_bytes_max) = (200, 389);
        });
        let mirror = client.mirror::<u8>("/").await.unwrap();
        assert_has(
            &soon(mirror.wait_for(store_client::Version::new(2)))
                .await
                .unwrap_err(),
            expected,
        );
        assert!(mirror.view().iter().eq([("a", &1)]) && !mirror.is_current());
    }
}

#[tokio::test]
async fn a_silent_stream_goes_stale_and_is_given_up() {
    let port = listen(Router::new().fallback(async || {
        let (_, kind, text) = events(&event(r#""heartbeat","elapsed_ms":0,"position":"1@1""#));
        let text = stream::iter([Ok::<_, String>(text)]).chain(stream::pending());
        ([("content-type", kind)], Body::from_stream(text))
    }));
    let mut mirror = client(port.await).mirror::<u8>("/").await.unwrap();
    until(|| mirror.is_current()).await;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(15)).await;
    assert!(!mirror.is_current());
    while mirror.last_error().is_none() {
        mirror.changed().await.unwrap();
    }
    assert_has(&mirror.last_error().unwrap(), "the stream is silent");
    assert_has(&mirror.last_error().unwrap(), "a proxy buffers");
}

#[tokio::test]
async fn a_list_has_no_silent_gap_and_no_endless_loop() {
    let first = || json(r#"{"objects":[1,"x"],"next":"t"}"#);
    for (rest, expected) in [
        (
            vec![html(503), json(r#"{"objects":[3],"next":null}"#)],
            "Ok(3)",
        ),
        (vec![json(r#"{"objects":[3]}"#)], "missing field `next`"),
        (vec![first()], "repeated a page"),
        (
            vec![events(""), first()],
            "its content is `text/event-stream`",
        ),
        (vec![], "403"),
    ] {
        let items: Vec<_> = client(scripted([vec![first()], rest].concat()).await)
            .list::<u8>("/")
            .collect()
            .await;
        assert_matches!(
            items[..],
            [Ok(1), Err(ClientError::Undecodable(_)), _],
            "{items:?}"
        );
        assert_has(&format!("{:?}", items[2]), expected);
    }
}

#[tokio::test]
async fn a_wrong_url_fails_at_once_and_shows_no_password() {
    for urls in [
        &[][..],
        &["localhost:80"],
        &["http://me:sesame@a?b"],
        &["https://me:sesame@a"],
    ] {
        assert_matches!(Client::new(urls), Err(ClientError::Invalid(text)) if !text.contains("sesame"));
    }
    let client = Client::new([url(scripted(vec![]).await).replace("//", "//me:sesame@")]).unwrap();
    for (path, expected) in [
        ("events", "must begin with `/`"),
        ("/events?token=sesame", "status 403"),
    ] {
        let shown = format!(
            "{client:?} {}",
            client.mirror::<u8>(path).await.unwrap_err()
        );
        assert!(
            shown.contains(expected) && !shown.contains("sesame"),
            "{shown}"
        );
    }
}
