//! Both halves of an `init` of members. The other logs need no running service for it.

use std::io::{self, BufReader, Read, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Instant;

use proposer_raft::Raft;

use crate::admin::client::{self, upload};
use crate::admin::message::{self, Answer, NEW_MEMBER_WAIT_SECONDS, Request};
use crate::terminal::printable;
use crate::{Result, input};

const UNKNOWN: &str = "the member has ended before its answer, and its log says why. Repeating the command is safe: it fails if the cluster exists";

/// Asks the member at `socket` to found its cluster, and returns its report.
pub(crate) fn request(socket: &Path, backup: Option<&Path>) -> Result<String> {
    let mut backup = backup.zip(backup.map(input::open_backup).transpose()?);
    let has_backup = backup.is_some();
    let (mut from, mut shown) = (
        client::send(socket, &Request::Init { has_backup })?,
        String::new(),
    );
    loop {
        match message::receive(&mut from).map_err(|_| UNKNOWN)? {
            Answer::Ready => {
                let (path, mut backup) = backup.take().ok_or_else(client::unexpected)?;
                upload(&mut backup, from.get_ref())
                    .map_err(|error| input::unreadable(path, &error))?;
            }
            Answer::Waiting(text) if text == shown => {}
            Answer::Waiting(text) => {
                _ = writeln!(io::stderr(), "{}", printable(&text));
                shown = text;
            }
            Answer::Done(text) => return Ok(text),
            Answer::Failed(why) => return Err(why.into()),
            _ => return Err(client::unexpected().into()),
        }
    }
}

/// Founds the cluster. A command that has ended takes no message, which cancels its request.
pub(super) fn carry_out(raft: &Raft, has_backup: bool, stream: &UnixStream) -> io::Result<()> {
    if has_backup {
        message::send(stream, &Answer::Ready)?;
    }
    let (mut backup, mut waits_since) = (BufReader::new(stream), None);
    let tell = |text| message::send(stream, &Answer::Waiting(text)).is_ok();
    raft.init(
        has_backup.then_some(&mut backup as &mut dyn Read),
        &mut |awaited| {
            let Some(awaited) = awaited else {
                waits_since = None;
                return tell("all members answer".to_owned());
            };
            let waited = waits_since.get_or_insert_with(Instant::now).elapsed();
            waited.as_secs() < NEW_MEMBER_WAIT_SECONDS
                && tell(format!(
                    "waiting up to {NEW_MEMBER_WAIT_SECONDS} s for {awaited}"
                ))
        },
    )
}
