//! What a command and the service send each other: one request, and then its answers. Each is a line of JSON.
//!
//! The program's file may have been upgraded while the service runs. So both ends ignore fields that they do not know, and the service
//! refuses requests that it does not know.

use std::io::{self, BufRead, Read as _, Write};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::admin::status::Status;

/// Far more than any request, or the status of a cluster.
const LINE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Status,
    Backup { allow_stale: bool },
    Add { id: u64, address: String },
    Remove { id: u64 },
    Replace { old: u64, new: u64, address: String },
    HandOver,
}

/// Each answer but `Piece` is the last one.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Answer {
    /// This many bytes of a backup follow the line.
    Piece(u64),
    Status(Box<Status>),
    /// A text for the operator.
    Done(String),
    Failed(String),
}

pub(super) fn send(mut out: impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    out.write_all(&line)
}

/// Fails with `UnexpectedEof` if the connection ends first.
pub(super) fn receive<T: DeserializeOwned>(from: &mut impl BufRead) -> io::Result<T> {
    let mut line = Vec::new();
    from.take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
    Ok(serde_json::from_slice(&line)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Six requests, and then four answers.
    const FORMAT_1: &str = include_str!("../../tests/fixtures/admin-1.jsonl");

    #[test]
    fn messages_keep_their_format() {
        let (mut from, mut again) = (FORMAT_1.as_bytes(), Vec::new());
        for _ in 0..6 {
            send(&mut again, &receive::<Request>(&mut from).unwrap()).unwrap();
        }
        for _ in 0..4 {
            send(&mut again, &receive::<Answer>(&mut from).unwrap()).unwrap();
        }
        assert_eq!(String::from_utf8(again).unwrap(), FORMAT_1);
        let end = receive::<Answer>(&mut from).unwrap_err();
        assert_eq!(end.kind(), io::ErrorKind::UnexpectedEof);
    }
}
