//! Resumes a watch after its connection has ended, from the last version that it received.
//!
//! The number of attempts is limited. It is counted anew after a watch has received something or has lasted for a while. So a
//! watch survives a restart of the server, but ends if the server does not come back.

#[cfg(test)]
mod tests;

use std::time::Duration;

use controlapi_rpc::statehouse::VERSION_HEADER;
use store_objects::wire::{Version, WatchMessage, WatchRequest};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status, Streaming};
use tonic_types::StatusExt as _;

use crate::connect::Client;
use crate::error::{Error, Said};

/// Limits on attempts to resume a watch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    /// Maximum number of attempts in a row without success.
    pub(super) attempts_max: u32,
    /// Pause before the first attempt. It doubles with each attempt.
    pub(super) pause: Duration,
    /// A watch that has lasted this long counts as a success, even if it has received nothing.
    pub(super) steady: Duration,
}

/// Half a minute in total: enough for a server with a large state to restart.
pub(super) const PATIENCE: Patience = Patience {
    attempts_max: 8,
    pause: Duration::from_millis(100),
    steady: Duration::from_secs(10),
};

/// News for the user of a watch.
pub(super) enum News<'a> {
    /// The watch has started. It receives every change from now on.
    Watching,
    /// The changes of a transaction.
    Message(&'a WatchMessage),
    /// The watch was interrupted and will resume. Contains a message for the user.
    Broken(String),
    /// The watch has resumed.
    Resumed,
}

/// Watches until an error occurs that another attempt cannot fix.
pub(super) async fn follow(
    client: &mut Client,
    mut request: WatchRequest,
    patience: Patience,
    mut tell: impl FnMut(News<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut end = watch(client, &mut request, News::Watching, &mut tell).await?;
    if !end.began {
        return Err(end.status.into());
    }
    let mut attempts = 0;
    loop {
        if !is_passing(end.status.code()) {
            return Err(end.status.into());
        }
        attempts = if end.brought_something || end.held_for > patience.steady {
            1
        } else {
            attempts + 1
        };
        if attempts > patience.attempts_max {
            return Err(Error::WatchLost {
                attempts: patience.attempts_max,
                last: Box::new(end.status),
            });
        }
        let place = match request.resume_from {
            Some(version) => format!("resuming after version {}", version.index),
            None => {
                "starting again; changes in the meantime are missed, because no version is known yet"
                    .into()
            }
        };
        let count = format!("attempt {attempts} of {}", patience.attempts_max);
        tell(News::Broken(format!(
            "the watch was interrupted: {}; {place} ({count})",
            Said(&end.status)
        )))?;
        sleep(patience.pause * 2_u32.pow(attempts - 1)).await;
        end = watch(client, &mut request, News::Resumed, &mut tell).await?;
    }
}

/// The result of one watch request.
struct End {
    status: Status,
    /// Whether the server accepted it.
    began: bool,
    /// How long it lasted.
    held_for: Duration,
    /// Whether it received any changes.
    brought_something: bool,
}

/// Watches until the stream ends. Stores the last version in the request, to resume from there.
async fn watch(
    client: &mut Client,
    request: &mut WatchRequest,
    begun: News<'_>,
    tell: &mut impl FnMut(News<'_>) -> Result<(), Error>,
) -> Result<End, Error> {
    let refused = |status| End {
        status,
        began: false,
        held_for: Duration::ZERO,
        brought_something: false,
    };
    let sent = client.freshness.request(request.clone());
    let mut stream = match client.watch.watch(sent).await {
        Ok(answer) => {
            let header = answer.metadata().get(VERSION_HEADER);
            let index = header.and_then(|index| index.to_str().ok()?.parse().ok());
            request.resume_from = request.resume_from.or(index.map(|index| Version { index }));
            answer.into_inner()
        }
        Err(status) => return Ok(refused(status)),
    };
    // The server sends an empty message first.
    if let Err(status) = next(&mut stream).await {
        return Ok(refused(status));
    }
    tell(begun)?;
    let since = Instant::now();
    let mut brought_something = false;
    loop {
        match next(&mut stream).await {
            Ok(message) => {
                tell(News::Message(&message))?;
                request.resume_from = message.version.or(request.resume_from);
                brought_something = true;
            }
            Err(status) => {
                request.resume_from = sent_until(&status).or(request.resume_from);
                return Ok(End {
                    status,
                    began: true,
                    held_for: since.elapsed(),
                    brought_something,
                });
            }
        }
    }
}

/// Returns the next message, or the status with which the stream ended.
async fn next(stream: &mut Streaming<WatchMessage>) -> Result<WatchMessage, Status> {
    stream
        .message()
        .await?
        .ok_or_else(|| Status::unavailable("the server ended the watch"))
}

/// Returns the last version that the server has sent completely, if the status contains it.
fn sent_until(end: &Status) -> Option<Version> {
    let info = end.get_error_details().error_info()?.clone();
    let index = info.metadata.get("resume_from")?.parse().ok()?;
    Some(Version { index })
}

/// Whether another attempt can succeed.
fn is_passing(code: Code) -> bool {
    match code {
        // The server is stopping, the leader has changed, this client was too slow, or the connection broke.
        Code::Unavailable
        | Code::Aborted
        | Code::ResourceExhausted
        | Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Internal
        | Code::Unknown => true,
        Code::Ok
        | Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::DataLoss
        | Code::Unauthenticated => false,
    }
}
