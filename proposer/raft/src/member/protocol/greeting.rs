//! The first message of a connection: who speaks to whom, in which version of the protocol.
//!
//! | bytes | |
//! |---|---|
//! | 8 | [`MAGIC`] |
//! | 8 | the ID of the sender's cluster, little-endian; 0 if it belongs to none yet |
//! | .. | oldest and newest version that the sender speaks |
//! | .. | the IDs of the sender and of the member that it wants to reach |
//! | .. | the [formats](proposer::Replica::formats) in which the sender writes payloads, with their length |
//! | .. | the sender's [report](crate::shared::peers) |
//!
//! The answer has the version of the connection, the newest that both ends speak, and the formats and the report of the other end.
//! So later releases can be installed one member at a time.
//!
//! A cluster gets its ID when it begins, and new members adopt it. So a member that lost its disk and began a new cluster cannot disturb
//! the others.

use std::io;

use crate::base::codec::{Decoder, Encode, malformed};
use crate::member::protocol::frame::Frame;
use crate::member::protocol::kind;
use crate::storage::log::Log;

const MAGIC: [u8; 8] = *b"statraft";
/// Increase this with every change of the messages that older members cannot read. Speak the version before, too, so that a cluster
/// can be upgraded member by member.
const VERSION: u64 = 2;
const VERSION_MIN: u64 = 2;

/// An accepted greeting.
#[derive(Debug)]
pub(super) struct Greeting<'a> {
    /// The version of the connection.
    pub(super) version: u64,
    /// The formats in which the sender writes payloads.
    pub(super) formats: &'a [u8],
    pub(super) sender: u64,
    pub(super) report: &'a [u8],
}

/// Returns the greeting of member `id`, which belongs to this cluster and writes these formats, for member `peer`.
pub(super) fn greeting(
    id: u64,
    peer: u64,
    cluster: Option<u64>,
    formats: &[u8],
    report: &[u8],
) -> Frame {
    Frame::new(kind::GREETING, |out| {
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&cluster.unwrap_or(0).to_le_bytes());
        for number in [VERSION_MIN, VERSION, id, peer] {
            out.number(number);
        }
        out.bytes(formats);
        out.extend_from_slice(report);
    })
}

/// Reads a greeting. A new member adopts the cluster of the other end.
///
/// # Errors
/// If the greeting comes from another cluster, is not for member `this`, or the two members have no version in common.
pub(super) fn accept<'a>(greeting: &'a [u8], this: u64, log: &dyn Log) -> io::Result<Greeting<'a>> {
    let rest = greeting.strip_prefix(&MAGIC);
    let rest = rest.and_then(|rest| rest.split_first_chunk());
    let (cluster, rest) = rest.ok_or_else(|| malformed("the other end is not a member"))?;
    let mut from = Decoder(rest);
    let (oldest, newest) = (from.number()?, from.number()?);
    let version = newest.min(VERSION);
    if version < oldest.max(VERSION_MIN) {
        return Err(malformed(format!(
            "this member speaks versions {VERSION_MIN} to {VERSION} of the protocol, the other one {oldest} to {newest}; upgrade a \
             cluster by one release at a time"
        )));
    }
    let (id, to) = (from.number()?, from.number()?);
    if to != this {
        return Err(malformed(format!("this is member {this}, not {to}")));
    }
    let formats = from.bytes()?;
    match (u64::from_le_bytes(*cluster), log.cluster()) {
        (0, _) => {}
        (theirs, None) => log.save_cluster(theirs)?,
        (theirs, Some(own)) if theirs == own => {}
        _ => {
            return Err(malformed(format!(
                "member {this} belongs to another cluster than member {id}; keep both directories. Check the addresses, and that \
                 each member has its own volume and path. If one of them has lost its disk, replace it by a new member with a new ID, \
                 which gives up what it has accepted since"
            )));
        }
    }
    Ok(Greeting {
        version,
        formats,
        sender: id,
        report: from.0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::log::MemoryLog;

    fn greeting_of(cluster: u64, versions: [u64; 2], to: u64) -> Vec<u8> {
        let mut out = [MAGIC, cluster.to_le_bytes()].concat();
        for number in versions.into_iter().chain([1, to]) {
            out.number(number);
        }
        out.bytes(b"formats");
        out
    }

    #[test]
    fn both_ends_use_the_newest_version_that_they_have_in_common() {
        let log = MemoryLog::default();
        for versions in [[1, 2], [2, 2], [2, 9]] {
            let greeting = greeting_of(7, versions, 2);
            let accepted = accept(&greeting, 2, &log).unwrap();
            assert_eq!((accepted.version, accepted.formats), (2, &b"formats"[..]));
        }
    }

    #[test]
    fn a_greeting_for_another_member_or_release_is_refused() {
        let log = MemoryLog::default();
        let refusal = |greeting: &[u8]| accept(greeting, 2, &log).unwrap_err().to_string();
        assert_eq!(
            refusal(&greeting_of(7, [2, 2], 3)),
            "this is member 2, not 3"
        );
        assert_eq!(
            refusal(&greeting_of(7, [8, 9], 2)),
            "this member speaks versions 2 to 2 of the protocol, the other one 8 to 9; upgrade a cluster by one release at a time"
        );
        assert!(refusal(&greeting_of(7, [1, 1], 2)).contains("the other one 1 to 1"));
        assert_eq!(refusal(b"GET / HT"), "the other end is not a member");
        assert_eq!(log.cluster(), None);
    }

    #[test]
    fn a_new_member_adopts_the_cluster_and_refuses_others() {
        let log = MemoryLog::default();
        let greet = |cluster| accept(&greeting_of(cluster, [2, 2], 2), 2, &log).map(drop);
        greet(7).unwrap();
        greet(7).unwrap();
        let error = greet(8).unwrap_err().to_string();
        assert!(error.contains("belongs to another cluster"), "{error}");
        assert_eq!(log.cluster(), Some(7));
    }
}
