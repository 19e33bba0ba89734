//! The roll call before a force: asks what is at the address of a member. `recovery.rs` decides from the answers.
//!
//! The question takes the place of the greeting. So any member answers it, whatever its ID and its cluster, and it changes nothing there.
//! In particular, an empty member does not adopt the cluster that is about to end.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{fmt, io};

use tokio::time::timeout;

use crate::base::cluster_id::ClusterId;
use crate::base::codec::{Decoder, Encode as _, malformed};
use crate::base::types::LogId;
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::first_frame::answer_once;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::kind;
use crate::storage::log_store::log_id;
use crate::transport::failure::ConnectFailure;

/// An operator waits for the result.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What a member says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) id: u64,
    pub(crate) is_forcing: bool,
    /// The last entry of its log.
    pub(crate) last: Option<LogId>,
    /// The last entry that it knows to be committed.
    pub(crate) committed: Option<LogId>,
    /// A random number that tells running copies of one directory apart.
    instance: u64,
}

impl Answer {
    /// Whether this member has given the answer itself.
    pub(crate) fn is_from(&self, dialer: &Dialer) -> bool {
        self.instance == instance(dialer)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.cluster.map_or(0, |id| id.0).to_le_bytes());
        out.number(self.id);
        out.push(self.is_forcing.into());
        out.log_id(self.last.as_ref());
        out.log_id(self.committed.as_ref());
        out.number(self.instance);
    }

    /// Ignores what later releases append.
    fn decode(content: &[u8]) -> io::Result<Self> {
        let cut = || malformed("the answer to a roll call is cut off");
        let (cluster, rest) = content.split_first_chunk().ok_or_else(cut)?;
        let (cluster, mut from) = (u64::from_le_bytes(*cluster), Decoder(rest));
        Ok(Self {
            cluster: (cluster != 0).then_some(ClusterId(cluster)),
            id: from.number()?,
            is_forcing: from.flag()?,
            last: from.log_id()?,
            committed: from.log_id()?,
            instance: from.number()?,
        })
    }
}

fn instance(dialer: &Dialer) -> u64 {
    // The standard library's hasher has random keys.
    static PROCESS: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    PROCESS.hash_one(Arc::as_ptr(&dialer.peers))
}

/// What is at the address of a member.
pub(crate) enum Presence {
    /// A member that has a log.
    Answers(Answer),
    /// A member without a log.
    Empty,
    /// Something refuses this member, or gives no valid answer. It may still work with the others, for example if
    /// this member's certificate has expired.
    Refuses(io::Error),
    Unreachable(io::Error),
    /// This process could not even try to connect.
    NotAsked(io::Error),
}

impl fmt::Display for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answers(_) => f.write_str("runs"),
            Self::Empty => f.write_str("is empty, and does not count"),
            Self::Refuses(error) => write!(f, "may run ({error})"),
            Self::Unreachable(error) => write!(f, "is not reached, and does not count ({error})"),
            Self::NotAsked(error) => write!(f, "could not be asked ({error})"),
        }
    }
}

/// Returns this member's answer. It comes from memory, so a disk that hangs does not delay it.
pub(super) fn answer(dialer: &Dialer, is_forcing: bool) -> Frame {
    let log = &dialer.log;
    let committed = log.committed().map(|noted| Decoder(&noted).log_id());
    match committed.transpose() {
        Err(error) => Frame::failed(&error),
        Ok(committed) => {
            let answer = Answer {
                cluster: log.cluster().map(ClusterId),
                id: dialer.id,
                is_forcing,
                last: log.last().map(log_id),
                committed: committed.flatten(),
                instance: instance(dialer),
            };
            Frame::new(kind::ANSWER, |out| answer.encode(out))
        }
    }
}

/// Answers the roll calls of other forces, and refuses all other connections.
pub(crate) async fn answer_while_forcing(dialer: &Dialer) -> ! {
    let own = dialer.clone();
    let answer = move |kind| match kind {
        kind::ROLL_CALL => answer(&own, true),
        _ => Frame::failed(&io::Error::other("it is forcing a new cluster")),
    };
    answer_once(&*dialer.transport, Arc::new(answer)).await
}

/// Asks what is at the address of a member.
pub(crate) async fn roll_call(dialer: &Dialer, address: &str) -> Presence {
    let asked = async {
        let mut channel = connect(dialer, address).await?;
        let answer = call(&mut channel, Frame::new(kind::ROLL_CALL, |_| {})).await;
        Ok(answer.and_then(|content| Answer::decode(&content)))
    };
    match timeout(TIMEOUT, asked).await {
        Ok(Ok(Ok(Answer { last: None, .. }))) => Presence::Empty,
        Ok(Ok(Ok(answer))) => Presence::Answers(answer),
        // Something has accepted the connection. If it did not count, a force could split a cluster that works.
        Ok(Ok(Err(error))) => Presence::Refuses(error),
        Ok(Err(not_connected)) => not_connected,
        Err(late) => Presence::Unreachable(late.into()),
    }
}

async fn connect(dialer: &Dialer, address: &str) -> Result<Channel, Presence> {
    let connected = dialer.transport.connect(address).await;
    connected
        .map(Channel::new)
        .map_err(|error| match ConnectFailure::of(&error) {
            ConnectFailure::NotTried => Presence::NotAsked(error),
            ConnectFailure::Unreachable => Presence::Unreachable(error),
            ConnectFailure::Refused => Presence::Refuses(error),
        })
}

async fn call(channel: &mut Channel, request: Frame) -> io::Result<Vec<u8>> {
    channel.send(request).await?;
    let (kind, content) = channel.receive().await?;
    Frame::answer(kind, content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_keeps_its_format() {
        let recorded = include_bytes!("../../../tests/fixtures/roll-call-1");
        let answer = Answer {
            cluster: Some(ClusterId(0x03f9_c2d8_7be1_a465)),
            id: 2,
            is_forcing: true,
            last: Some(LogId::new_term_index(7, 300)),
            committed: Some(LogId::new_term_index(6, 5)),
            instance: 9,
        };
        let mut out = Vec::new();
        answer.encode(&mut out);
        assert_eq!((kind::ROLL_CALL, &out[..]), (17, &recorded[..]));
        out.extend(b"a later field");
        assert_eq!(Answer::decode(&out).unwrap(), answer);
    }
}
