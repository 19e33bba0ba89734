//! The encoded form of what members store and send: votes, log positions, memberships and log entries.
//!
//! Numbers take seven bits a byte, lowest first. Decoding accepts any bytes without panicking, and allocates no more than they have.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use proposer::kit::WeakReplica;
use proposer::{Epoch, Incarnation, Payload, Proposal, ProposalId, Term, Version};

use crate::base::large::is_large;
use crate::base::types::{
    Entry, EntryContent, Group, LogId, Membership, SnapshotMeta, StoredMembership, Types, Vote,
};

const BLANK: u8 = 0;
const GROUP: u8 = 1;
const MEMBERSHIP: u8 = 2;
/// A group whose versions have leapt. It differs from `GROUP` only in this byte, which stored logs contain.
const LEAPT_GROUP: u8 = 3;

/// Appends encoded values.
pub(crate) trait Encode {
    fn number(&mut self, number: u64);
    fn bytes(&mut self, bytes: &[u8]);
    fn vote(&mut self, vote: &Vote);
    fn log_id(&mut self, id: Option<&LogId>);
    fn membership(&mut self, membership: &Membership);
    fn snapshot_meta(&mut self, meta: &SnapshotMeta);
    /// Leaves out the content of large entries. Returns that, each with the offset at which it belongs.
    fn append_request(&mut self, request: &AppendEntriesRequest<Types>) -> Vec<(usize, Bytes)>;
}

impl Encode for Vec<u8> {
    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.push(number.to_le_bytes()[0]);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.extend_from_slice(bytes);
    }

    fn vote(&mut self, vote: &Vote) {
        self.number(vote.leader_id.term);
        self.number(vote.leader_id.voted_for);
        self.push(vote.committed.into());
    }

    fn log_id(&mut self, id: Option<&LogId>) {
        self.push(id.is_some().into());
        if let Some(id) = id {
            self.number(id.leader_id.term);
            self.number(id.index);
        }
    }

    fn membership(&mut self, membership: &Membership) {
        let configs = membership.get_joint_config();
        self.number(configs.len() as u64);
        for voters in configs {
            self.number(voters.len() as u64);
            for id in voters {
                self.number(*id);
            }
        }
        self.number(membership.nodes().count() as u64);
        for (id, address) in membership.nodes() {
            self.number(*id);
            self.bytes(address.as_bytes());
        }
    }

    fn snapshot_meta(&mut self, meta: &SnapshotMeta) {
        self.log_id(meta.last_log_id.as_ref());
        self.log_id(meta.last_membership.log_id().as_ref());
        self.membership(meta.last_membership.membership());
    }

    fn append_request(&mut self, request: &AppendEntriesRequest<Types>) -> Vec<(usize, Bytes)> {
        let mut large = Vec::new();
        self.vote(&request.vote);
        self.log_id(request.prev_log_id.as_ref());
        self.log_id(request.leader_commit.as_ref());
        self.number(request.entries.len() as u64);
        for entry in &request.entries {
            self.log_id(Some(&entry.log_id));
            let content = encode_content(&entry.payload);
            if is_large(content.len()) {
                self.number(content.len() as u64);
                large.push((self.len(), content));
            } else {
                self.bytes(&content);
            }
        }
        large
    }
}

/// Returns the encoded content of a log entry.
pub(crate) fn encode_content(content: &EntryContent) -> Bytes {
    match content {
        EntryPayload::Blank => Bytes::from_static(&[BLANK]),
        EntryPayload::Normal(group) => group.encoded().clone(),
        EntryPayload::Membership(membership) => {
            let mut out = vec![MEMBERSHIP];
            out.membership(membership);
            out.into()
        }
    }
}

/// Returns the encoded content of a log entry with these proposals.
pub(crate) fn encode_group(proposals: &[Proposal]) -> Vec<u8> {
    // Five numbers of at most ten bytes each. Growing would copy the payloads.
    let size = |proposal: &Proposal| proposal.payload.encoded_len() + 50;
    let mut out = Vec::with_capacity(1 + proposals.iter().map(size).sum::<usize>());
    let has_leapt = proposals
        .last()
        .is_some_and(|last| last.id.version.has_leapt());
    out.push(if has_leapt { LEAPT_GROUP } else { GROUP });
    for Proposal { id, epoch, payload } in proposals {
        out.number(id.term.get());
        out.number(id.incarnation.get());
        out.number(id.version.get());
        out.number(epoch.get());
        out.number(payload.encoded_len() as u64);
        payload.encode(&mut out);
    }
    out
}

/// The payload of one proposal, in the bytes of its log entry.
#[derive(Clone)]
pub(crate) struct EncodedPayload(Bytes);

impl EncodedPayload {
    /// Returns the payloads of a group, in order.
    pub(crate) fn all_of(group: &Group) -> impl Iterator<Item = Self> {
        let proposals = Self::proposals_in(group.encoded()).expect("a group has its own encoding");
        proposals.into_iter().map(|proposal| proposal.payload)
    }

    /// Returns the proposals in the content of a log entry, if that is a group.
    pub(crate) fn proposals_in(bytes: &Bytes) -> Option<Vec<Proposal<Self>>> {
        let (mut from, mut proposals) = (Decoder(bytes), Vec::new());
        from.byte()
            .ok()
            .filter(|kind| [GROUP, LEAPT_GROUP].contains(kind))?;
        while !from.0.is_empty() {
            let (id, epoch, payload) = from.encoded_proposal().ok()?;
            let payload = Self(bytes.slice_ref(payload));
            proposals.push(proposer::Proposal { id, epoch, payload });
        }
        Some(proposals)
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl Payload for EncodedPayload {
    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }
}

/// Returns the content of a log entry that the bytes encode. Proposals stay encoded.
///
/// # Errors
/// If they encode none.
pub(crate) fn decode_content(bytes: Bytes) -> io::Result<EntryContent> {
    let mut from = Decoder(&bytes);
    let content = match from.byte()? {
        BLANK => EntryPayload::Blank,
        MEMBERSHIP => EntryPayload::Membership(from.membership()?),
        _ => return Ok(EntryPayload::Normal(Group::stored(bytes))),
    };
    from.end()?;
    Ok(content)
}

/// Reads what [`encode_group`] returns.
pub(crate) fn decode_group(bytes: &[u8], replica: &WeakReplica) -> io::Result<Vec<Proposal>> {
    let (mut from, mut proposals) = (Decoder(bytes), Vec::new());
    let kind = from.byte()?;
    if ![GROUP, LEAPT_GROUP].contains(&kind) {
        return Err(malformed(format!("unknown kind of log entry: {kind}")));
    }
    while !from.0.is_empty() {
        proposals.push(from.proposal(replica)?);
    }
    Ok(proposals)
}

/// Reads encoded values from the front of the bytes.
pub(crate) struct Decoder<'a>(pub(crate) &'a [u8]);

impl<'a> Decoder<'a> {
    pub(crate) fn byte(&mut self) -> io::Result<u8> {
        let (byte, rest) = self.0.split_first().ok_or_else(too_short)?;
        self.0 = rest;
        Ok(*byte)
    }

    pub(crate) fn number(&mut self) -> io::Result<u64> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if bits << shift >> shift != bits {
                break;
            }
            number |= bits << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(malformed("a number exceeds 64 bits"))
    }

    pub(crate) fn bytes(&mut self) -> io::Result<&'a [u8]> {
        let len = usize::try_from(self.number()?).map_err(|_| too_short())?;
        let (bytes, rest) = self.0.split_at_checked(len).ok_or_else(too_short)?;
        self.0 = rest;
        Ok(bytes)
    }

    pub(crate) fn text(&mut self) -> io::Result<String> {
        let text = std::str::from_utf8(self.bytes()?).map_err(malformed)?;
        Ok(text.to_owned())
    }

    pub(crate) fn flag(&mut self) -> io::Result<bool> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(malformed(format!("{other} is neither 0 nor 1"))),
        }
    }

    pub(crate) fn vote(&mut self) -> io::Result<Vote> {
        let mut vote = Vote::new(self.number()?, self.number()?);
        vote.committed = self.flag()?;
        Ok(vote)
    }

    pub(crate) fn log_id(&mut self) -> io::Result<Option<LogId>> {
        if !self.flag()? {
            return Ok(None);
        }
        Ok(Some(LogId::new_term_index(self.number()?, self.number()?)))
    }

    pub(crate) fn membership(&mut self) -> io::Result<Membership> {
        let mut configs = Vec::new();
        for _ in 0..self.number()? {
            let mut voters = BTreeSet::new();
            for _ in 0..self.number()? {
                voters.insert(self.number()?);
            }
            configs.push(voters);
        }
        let mut addresses = BTreeMap::new();
        for _ in 0..self.number()? {
            addresses.insert(self.number()?, self.text()?);
        }
        Membership::new(configs, addresses).map_err(malformed)
    }

    pub(crate) fn snapshot_meta(&mut self) -> io::Result<SnapshotMeta> {
        let last_log_id = self.log_id()?;
        let last_membership = StoredMembership::new(self.log_id()?, self.membership()?);
        Ok(SnapshotMeta {
            last_log_id,
            last_membership,
        })
    }

    /// Reads a request from a part of `message`. Proposals stay encoded, and only large entries keep the message in memory.
    pub(crate) fn append_request(
        &mut self,
        message: &Bytes,
    ) -> io::Result<AppendEntriesRequest<Types>> {
        let (vote, prev_log_id) = (self.vote()?, self.log_id()?);
        let leader_commit = self.log_id()?;
        let mut entries = Vec::new();
        for _ in 0..self.number()? {
            let log_id = self.log_id()?.ok_or_else(too_short)?;
            let payload = decode_content(match self.bytes()? {
                content if is_large(content.len()) => message.slice_ref(content),
                content => Bytes::copy_from_slice(content),
            })?;
            entries.push(Entry { log_id, payload });
        }
        Ok(AppendEntriesRequest {
            vote,
            prev_log_id,
            entries,
            leader_commit,
        })
    }

    fn proposal(&mut self, replica: &WeakReplica) -> io::Result<Proposal> {
        let (id, epoch, payload) = self.encoded_proposal()?;
        let payload = replica.decode(payload).map_err(malformed)?;
        Ok(Proposal { id, epoch, payload })
    }

    fn encoded_proposal(&mut self) -> io::Result<(ProposalId, Epoch, &'a [u8])> {
        let id = ProposalId {
            term: Term::new(self.number()?),
            incarnation: Incarnation::new(self.number()?),
            version: Version::new(self.number()?),
        };
        Ok((id, Epoch::new(self.number()?), self.bytes()?))
    }

    /// Checks that all bytes were read.
    pub(crate) fn end(&self) -> io::Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        Err(malformed(format!("{} bytes too many", self.0.len())))
    }
}

pub(crate) fn malformed(what: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn too_short() -> io::Error {
    malformed("the bytes end too early")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proposer::testing::Blob;

    #[test]
    fn numbers_keep_their_value() {
        for number in [0, 1, 127, 128, 300, 1 << 35, u64::MAX - 1, u64::MAX] {
            let mut out = Vec::new();
            out.number(number);
            let mut from = Decoder(&out);
            assert_eq!(from.number().unwrap(), number);
            from.end().unwrap();
        }
        assert!(Decoder(&[0xff; 11]).number().is_err());
    }

    fn request() -> AppendEntriesRequest<Types> {
        let proposal = |version| Proposal {
            id: ProposalId {
                term: Term::new(7),
                incarnation: Incarnation::new(2),
                version: Version::new(version),
            },
            epoch: Epoch::new(u64::MAX),
            payload: Blob::new(version, 300).into(),
        };
        let voters = BTreeSet::from([1, 2]);
        let addresses = [
            (1, "one".to_owned()),
            (2, "two".to_owned()),
            (3, "three".to_owned()),
        ];
        let membership = Membership::new(vec![voters], BTreeMap::from(addresses)).unwrap();
        let contents = [
            EntryPayload::Blank,
            EntryPayload::Normal(Group::new(vec![proposal(5), proposal(6)])),
            EntryPayload::Membership(membership),
        ];
        let entries = (9..).zip(contents).map(|(index, payload)| Entry {
            log_id: LogId::new_term_index(7, index),
            payload,
        });
        AppendEntriesRequest {
            vote: Vote::new_committed(7, 3),
            prev_log_id: Some(LogId::new_term_index(6, 8)),
            entries: entries.collect(),
            leader_commit: None,
        }
    }

    fn encoded(request: &AppendEntriesRequest<Types>) -> Vec<u8> {
        let mut out = Vec::new();
        for (at, content) in out.append_request(request).into_iter().rev() {
            out.splice(at..at, content);
        }
        out
    }

    fn decoded(message: &[u8]) -> io::Result<AppendEntriesRequest<Types>> {
        let message = Bytes::copy_from_slice(message);
        let mut from = Decoder(&message);
        let mut request = from.append_request(&message)?;
        for entry in &mut request.entries {
            if let EntryPayload::Normal(group) = &mut entry.payload {
                *group = group.decoded(&WeakReplica::default())?;
            }
        }
        from.end().map(|()| request)
    }

    #[test]
    fn a_request_keeps_its_content() {
        let request = request();
        let decoded = decoded(&encoded(&request)).unwrap();
        assert_eq!(format!("{decoded:?}"), format!("{request:?}"));
        let EntryPayload::Normal(group) = &decoded.entries[1].payload else {
            panic!("the second entry has proposals");
        };
        assert_eq!(
            Blob::of(&*group.proposals(&WeakReplica::default()).unwrap()[1].payload),
            Blob::new(6, 300)
        );
    }

    #[test]
    fn damaged_bytes_are_an_error_and_never_a_panic() {
        let out = encoded(&request());
        for cut in 0..out.len() {
            assert!(decoded(&out[..cut]).is_err(), "cut at {cut}");
            let mut changed = out.clone();
            changed[cut] ^= 0xff;
            let _ = decoded(&changed);
        }
    }
}
