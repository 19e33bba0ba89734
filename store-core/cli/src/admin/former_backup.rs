//! Both halves of the question which position the backup has that a new one would replace.
//!
//! The command writes the file, but only the service has the key. So the command sends the beginning of an encrypted file to the service.

use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

use proposer::internal::backup::{self, BEGIN_BYTES};
use proposer::{Epoch, Key, Version};

use crate::Result;
use crate::admin::client;
use crate::admin::message::{self, Answer, Request};

/// Returns the position of the backup that begins with these bytes. Returns `None` if the service at `socket` does not tell it either.
pub(super) fn position(socket: &Path, begin: &[u8]) -> Option<(Epoch, Version)> {
    backup::position(begin, None).or_else(|| ask(socket, begin))
}

fn ask(socket: &Path, mut begin: &[u8]) -> Option<(Epoch, Version)> {
    let mut from = client::send(socket, &Request::PositionOf).ok()?;
    loop {
        match message::receive(&mut from).ok()? {
            Answer::Ready => client::upload(&mut begin, from.get_ref()).ok()?,
            Answer::Position { epoch, version } => {
                return Some((Epoch::new(epoch), Version::new(version)));
            }
            _ => return None,
        }
    }
}

/// Reads the beginning of a backup from the stream, and returns its position.
pub(super) fn answer(key: Option<&Key>, stream: &UnixStream) -> Result<Answer> {
    message::send(stream, &Answer::Ready)?;
    let mut begin = Vec::new();
    io::copy(&mut stream.take(BEGIN_BYTES), &mut begin)?;
    let (epoch, version) = backup::position(&begin, key).ok_or("the service cannot read it")?;
    Ok(Answer::Position {
        epoch: epoch.get(),
        version: version.get(),
    })
}
