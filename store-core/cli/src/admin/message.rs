//! What a command and the service send each other: one request, and then its answers. Each is a line of JSON.
//!
//! The program's file may have been upgraded while the service runs. So both ends ignore fields that they do not know, and the service
//! refuses requests that it does not know.

use std::io::{self, BufRead, Read as _, Write};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::admin::status::Status;
use crate::objects;

/// Room for the largest object of a `put`, as a string.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// How long a command waits for a new member to answer. A pod must start, and the DNS of Kubernetes caches its old address for 30 s.
pub(super) const NEW_MEMBER_WAIT_SECONDS: u64 = 120;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Status,
    Backup {
        allow_stale: bool,
        /// Asks for an [`Answer::Position`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        with_position: bool,
    },
    Add {
        id: u64,
        address: String,
        /// How long to wait for the new member to answer. It also asks for [`Answer::Waiting`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        wait_seconds: Option<u64>,
    },
    Remove {
        id: u64,
    },
    Replace {
        old: u64,
        new: u64,
        address: String,
        /// As for [`Request::Add`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        wait_seconds: Option<u64>,
    },
    HandOver,
    /// After [`Answer::Ready`], the command sends the backup, and closes its half of the connection.
    Restore {
        is_confirmed: bool,
        key: Option<[u8; 32]>,
    },
    /// With a backup, it goes on like [`Request::Restore`].
    Init {
        has_backup: bool,
    },
    /// Asks for the position of a backup. Its beginning follows as for [`Request::Restore`]. Release 0.2.14 refuses this request.
    PositionOf,
    Compact,
    Rewrite {
        table: String,
    },
    /// Its output comes as [`Answer::Piece`].
    Objects(objects::Request),
}

/// The last answer is `Status`, `Done` or `Failed`, or the `Position` that [`Request::PositionOf`] asks for.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Answer {
    /// This many bytes of a backup or of the output follow the line.
    Piece(u64),
    /// Follows the last piece of a backup.
    Position {
        epoch: u64,
        version: u64,
    },
    /// The service waits for the backup.
    Ready,
    /// A text that shows this backup beside the current state.
    Comparison(String),
    /// A text that says what the service is waiting for.
    Waiting(String),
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

    /// Reads and writes the requests in a fixture, and then its answers.
    fn assert_kept(recorded: &str, requests: usize) {
        let (mut from, mut again) = (recorded.as_bytes(), Vec::new());
        for _ in 0..requests {
            send(&mut again, &receive::<Request>(&mut from).unwrap()).unwrap();
        }
        while !from.is_empty() {
            send(&mut again, &receive::<Answer>(&mut from).unwrap()).unwrap();
        }
        assert_eq!(String::from_utf8(again).unwrap(), recorded);
        let end = receive::<Answer>(&mut from).unwrap_err();
        assert_eq!(end.kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn messages_keep_their_format() {
        assert_kept(include_str!("../../tests/fixtures/admin-1.jsonl"), 6);
        assert_kept(include_str!("../../tests/fixtures/admin-1-init.jsonl"), 2);
        assert_kept(include_str!("../../tests/fixtures/admin-1-builds.jsonl"), 2);
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-objects.jsonl"),
            5,
        );
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-cascade.jsonl"),
            1,
        );
        assert_kept(include_str!("../../tests/fixtures/admin-1-place.jsonl"), 1);
        assert_kept(include_str!("../../tests/fixtures/admin-1-repair.jsonl"), 0);
        assert_kept(include_str!("../../tests/fixtures/admin-1-epochs.jsonl"), 1);
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-position-of.jsonl"),
            1,
        );
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-waiting.jsonl"),
            2,
        );
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-instances.jsonl"),
            1,
        );
        assert_kept(
            include_str!("../../tests/fixtures/admin-1-restore.jsonl"),
            2,
        );
    }
}
