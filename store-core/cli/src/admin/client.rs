//! The connection of a command to the service, and its errors.

use std::io::ErrorKind::{BrokenPipe, ConnectionReset, NotConnected};
use std::io::{self, BufReader, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use crate::Result;
use crate::admin::message::{self, Answer, Request};
use crate::admin::status::Status;

/// A service that runs answers `status`, and tells the position of a backup, at once. The other commands take as long as the state is large.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Connects, and sends a request. Returns the stream of its answers.
pub(super) fn send(socket: &Path, request: &Request) -> Result<BufReader<UnixStream>> {
    let stream = UnixStream::connect(socket).map_err(|error| {
        let advice = match error.kind() {
            io::ErrorKind::PermissionDenied => "run the command as the user of the service",
            _ => "run the command beside the service and with its settings, once the service has started",
        };
        format!("cannot reach the service at {}: {error}; {advice}", socket.display())
    })?;
    begin(stream, request)
}

/// Asks for the status. Returns `None` if the socket cannot be reached.
pub(crate) fn status(socket: &Path) -> Result<Option<Box<Status>>> {
    let Ok(stream) = UnixStream::connect(socket) else {
        return Ok(None);
    };
    match message::receive(&mut begin(stream, &Request::Status)?).map_err(unanswered)? {
        Answer::Status(status) => Ok(Some(status)),
        Answer::Failed(why) => Err(why.into()),
        _ => Err(unexpected().into()),
    }
}

fn begin(stream: UnixStream, request: &Request) -> Result<BufReader<UnixStream>> {
    let is_quick = matches!(request, Request::Status | Request::PositionOf);
    stream.set_read_timeout(is_quick.then_some(STATUS_TIMEOUT))?;
    // A service that refuses the connection has said why, which the next read shows.
    let _ = message::send(&stream, request);
    Ok(BufReader::new(stream))
}

/// Sends a backup, and closes this half of the connection.
pub(super) fn upload(backup: &mut dyn Read, mut to: &UnixStream) -> io::Result<()> {
    match io::copy(backup, &mut to).and_then(|_| to.shutdown(Shutdown::Write)) {
        // A service that stops reading has said why, which the next read shows.
        Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset | NotConnected) => Ok(()),
        sent => sent,
    }
}

pub(super) fn unanswered(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => io::Error::other(
            "the service has ended before its answer; repeat the command, if necessary on another member",
        ),
        io::ErrorKind::WouldBlock => io::Error::other(format!(
            "the service has not answered within {STATUS_TIMEOUT:?}; its process may be paused"
        )),
        _ => error,
    }
}

pub(super) fn unexpected() -> io::Error {
    io::Error::other(
        "the answer of the service does not fit the request; use the program that it runs",
    )
}
