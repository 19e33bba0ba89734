//! Asks whether another member still runs, before a new cluster is forced.
//!
//! The greeting names no cluster and reports no positions. Otherwise an empty member would adopt the cluster that is about to end, and
//! stop because it has forgotten its log.

use std::time::Duration;
use std::{fmt, io};

use proposer::log::is_out_of_descriptors;
use tokio::time::timeout;

use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::greeting::greeting;
use crate::member::protocol::probe::Answer;
use crate::member::protocol::{is_unknown_kind, kind};
use crate::shared::peers::write_blank_report;

/// An operator waits for the result.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What is at the address of a member.
pub(crate) enum Presence {
    Runs,
    /// The member runs, but has lost its log.
    Empty,
    /// Something refuses this member. It may still work with the others, for example if this member's certificate has expired.
    Refuses(io::Error),
    Unreachable(io::Error),
}

impl Presence {
    /// Whether the member counts for the quorum.
    pub(crate) const fn may_run(&self) -> bool {
        matches!(self, Self::Runs | Self::Refuses(_))
    }
}

impl fmt::Display for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Runs => f.write_str("runs"),
            Self::Empty => f.write_str("is empty, and does not count"),
            Self::Refuses(error) => write!(f, "may run ({error})"),
            Self::Unreachable(error) => write!(f, "is not reached, and does not count ({error})"),
        }
    }
}

pub(crate) async fn roll_call(dialer: &Dialer, peer: u64, address: &str) -> Presence {
    let mut has_greeted = false;
    let asked = async {
        let mut channel = match dialer.transport.connect(address).await {
            Ok(connection) => Channel::new(connection),
            Err(error) if leaves_doubt(&error) => return Presence::Refuses(error),
            Err(error) => return Presence::Unreachable(error),
        };
        match probe(&mut channel, dialer, peer, &mut has_greeted).await {
            Ok(answer) if answer.membership.is_none() => Presence::Empty,
            Err(error) if !is_unknown_kind(&error) => Presence::Refuses(error),
            // Release 0.2.9 refuses probes.
            _ => Presence::Runs,
        }
    };
    match timeout(TIMEOUT, asked).await {
        Ok(presence) => presence,
        // A member answers a probe only once its disk has stored its vote.
        Err(_) if has_greeted => Presence::Runs,
        Err(late) => Presence::Unreachable(late.into()),
    }
}

/// Whether a connection has failed [in its handshake](crate::Transport::connect), or this process could not even try.
fn leaves_doubt(error: &io::Error) -> bool {
    let is_refusal = matches!(
        error.kind(),
        io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied
    );
    // A firewall, too, denies permission.
    is_refusal && error.raw_os_error().is_none() || is_out_of_descriptors(error)
}

async fn probe(
    channel: &mut Channel,
    dialer: &Dialer,
    peer: u64,
    has_greeted: &mut bool,
) -> io::Result<Answer> {
    let mut call = async |request| {
        channel.send(request).await?;
        let (kind, content) = channel.receive().await?;
        Frame::answer(kind, content)
    };
    let mut report = Vec::new();
    write_blank_report(&dialer.transport.address(), &mut report);
    call(greeting(dialer.id, peer, None, &dialer.formats, &report)).await?;
    *has_greeted = true;
    Answer::decode(&call(Frame::new(kind::PROBE, |_| {})).await?)
}
