//! Commands and replies that JSON or the route cannot take.

use std::assert_matches;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use statehouse::inspect::{command_route, command_route_without_id};
use statehouse::prelude::*;
use statehouse::service::Refusal;
use store_client::{ClientError, SendError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{pause, resume, sleep};

use crate::service::{Tables, assert_has, client, listen, soon, store};

#[derive(Serialize, Deserialize)]
enum Ask {
    Invert(f64),
    RefuseWithInverse(f64),
    Flag(bool),
    Note(String),
    Any(serde_json::Value),
    Pay { amount: u8 },
    Report { load: u8 },
}

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("the limit is {0:?}")]
struct Limit(Option<f64>);

impl Refusal for Limit {}

impl TypedCommand for Ask {
    type Schema = Tables;
    type Reply = Option<f64>;
    type Error = Limit;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<Option<f64>, ExecuteError<Limit>> {
        match self {
            Self::Invert(number) => Ok(Some(number.recip())),
            Self::RefuseWithInverse(number) => Err(Limit(Some(number.recip())).into()),
            Self::Flag(_) | Self::Note(_) | Self::Any(_) | Self::Pay { .. } => Ok(None),
            Self::Report { load } => Ok(Some(f64::from(*load))),
        }
    }

    fn drops_unknown_fields(&self) -> bool {
        matches!(self, Self::Report { .. })
    }
}

async fn serve() -> u16 {
    let commands = Commands::<Ask>::new(&store());
    listen(command_route(commands.clone()).merge(command_route_without_id(commands))).await
}

/// Sends the whole body before it reads the answer, as simple clients do.
async fn post(port: u16, path: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    soon(stream.write_all(request.as_bytes())).await.unwrap();
    let mut answer = String::new();
    soon(stream.read_to_string(&mut answer)).await.unwrap();
    answer
}

/// Both arrived as `None`.
#[tokio::test]
async fn an_infinite_number_in_a_reply_or_a_refusal_is_an_error() {
    let client = client(serve().await);
    let send = async |command| client.send(&RequestId::random(), &command).await;
    assert_eq!(send(Ask::Invert(2.0)).await.unwrap().value, Some(0.5));
    assert_eq!(send(Ask::Flag(true)).await.unwrap().value, None);
    let reply = send(Ask::Invert(0.0)).await;
    assert_matches!(reply, Err(SendError::UnreadableReply(_)));
    let refused = send(Ask::RefuseWithInverse(2.0)).await;
    assert_eq!(refused, Err(SendError::Refused(Limit(Some(0.5)))));
    let refused = send(Ask::RefuseWithInverse(0.0)).await.unwrap_err();
    assert_has(&refused, "not applied");
    assert_has(&refused, "the limit is Some(inf)");
}

/// The server reset the connection, so the outcome was sometimes unknown.
#[tokio::test]
async fn a_command_far_above_the_limit_gets_its_refusal() {
    let (port, note) = (serve().await, "x".repeat(20 << 20));
    for path in ["/requests", "/requests/a"] {
        let answer = post(port, path, &format!(r#"{{"Note":"{note}"}}"#)).await;
        assert_has(&answer, "413 Payload Too Large");
    }
    let sent = client(port)
        .send(&RequestId::random(), &Ask::Note(note))
        .await;
    assert_matches!(
        sent,
        Err(SendError::NotApplied(ClientError::Status {
            status: 413,
            ..
        }))
    );
}

/// Decoding it took 330 MB.
#[tokio::test]
async fn a_command_with_more_values_than_can_fit_is_not_decoded() {
    let port = serve().await;
    for (item, count, expected) in [
        (r#"{"a":0}"#, 500_000, "more than 1048576 values"),
        ("[ ]", 600_000, "200 OK"),
        (r#""\",,,,,,,,,,,,""#, 70_000, "200 OK"),
    ] {
        let body = format!(r#"{{"Any":[{}]}}"#, vec![item; count].join(","));
        assert_has(&post(port, "/requests", &body).await, expected);
    }
}

#[tokio::test]
async fn a_command_may_begin_with_a_byte_order_mark() {
    let answer = post(serve().await, "/requests", "\u{feff}{\"Flag\":true}").await;
    assert_has(&answer, "200 OK");
}

/// The command paid.
#[tokio::test]
async fn a_command_with_an_unknown_field_is_refused_unless_that_field_is_empty() {
    let port = serve().await;
    for (value, status) in [
        ("true", 422),
        ("[0]", 422),
        ("null", 200),
        ("false", 200),
        ("0", 200),
        ("\"\"", 200),
        ("{}", 200),
    ] {
        let body = format!(r#"{{"Pay":{{"amount":10,"dry_run":{value}}}}}"#);
        let answer = post(port, "/requests", &body).await;
        assert_has(&answer, &format!("HTTP/1.1 {status}"));
        assert_eq!(
            answer.contains("`Pay.dry_run` is unknown"),
            status == 422,
            "{answer}"
        );
    }
}

/// The answer had the whole text.
#[tokio::test]
async fn the_error_of_a_malformed_command_quotes_little() {
    let body = format!(r#"{{"Flag":"{}"}}"#, "é".repeat(3 << 19));
    let answer = post(serve().await, "/requests", &body).await;
    assert!(answer.len() < 1_000, "{}", answer.len());
    assert_has(&answer, "Flag: invalid type: string");
    assert_has(&answer, "expected a boolean at line 1 column");
}

#[tokio::test]
async fn a_command_may_drop_its_unknown_fields() {
    let answer = post(
        serve().await,
        "/requests",
        r#"{"Report":{"load":3,"disk":7}}"#,
    )
    .await;
    assert_has(&answer, r#"{"value":3.0,"#);
}

/// After a rollback, all heartbeats were turned down, and the service showed nothing.
#[tokio::test]
async fn requests_that_are_turned_down_count_and_steady_misfits_are_a_problem() {
    let store = store();
    let commands = Commands::<Ask>::new(&store);
    let port = listen(command_route_without_id(commands.clone())).await;
    let skip = async |seconds| {
        pause();
        sleep(Duration::from_secs(seconds)).await;
        resume();
    };
    let later_field = r#"{"Pay":{"amount":1,"dry_run":"secret"}}"#;
    for (body, interval, named) in [
        ("", 0, None), // A client's search for the leader, which does not count.
        ("no JSON", 0, None),
        (later_field, 10, None),
        (later_field, 1, Some("`Pay.dry_run`")),
        (r#"{"Later":"secret"}"#, 1, Some("`Later`")),
        (r#"{"Flag":"secret"}"#, 1, Some("`Flag`")),
    ] {
        for _ in 0..12 {
            skip(interval).await;
            post(port, "/requests", body).await;
        }
        let problems = Vec::from_iter(store.health().iter().map(ToString::to_string));
        assert_eq!(problems.len(), usize::from(named.is_some()), "{body}");
        if let Some(named) = named {
            assert_has(&problems[0], named);
            assert!(!problems[0].contains("secret"), "{problems:?}");
        }
        skip(61).await;
        assert_eq!(store.health(), []);
    }
    assert_eq!(commands.stats().turned_down, 60);
}
