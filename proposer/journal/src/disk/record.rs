//! The encoding of the records in log files.
//!
//! Each file begins with its head (`head.rs`), followed by records. A record consists of a header of fixed size, the payload, and
//! a mark. Header and payload have separate checksums, so that a reader can verify a length before it uses it.
//!
//! The mark is not zero, so the last sector of a complete record is never all zeros. The checksum of a header covers its offset
//! in the file, so a copy of a record inside a payload is not mistaken for a record.
//!
//! In an encrypted file the payload is sealed, and its checksum covers the sealed bytes. So finding a torn end needs no key.
//!
//! Later releases may add kinds. An intact header of an unknown kind is not damage: a later release wrote it.

use std::error::Error;
use std::io::{self, Read};

use crate::disk::mode::Tampered;
use proposer::internal::cipher::{Cipher, SEAL_BYTES};
use proposer::{Epoch, Incarnation, LogPosition, Term, Version};

/// Every kind begins with these bytes.
const KIND_PREFIX: [u8; 2] = *b"ST";

/// How each kind is stored.
const KINDS: [(Kind, [u8; 4]); 9] = [
    (Kind::Entry, *b"STen"),
    (Kind::Lead, *b"STld"),
    (Kind::Group, *b"STgr"),
    (Kind::Membership, *b"STmc"),
    (Kind::Truncate, *b"STtr"),
    (Kind::Purge, *b"STpu"),
    (Kind::Vote, *b"STvt"),
    (Kind::Committed, *b"STcm"),
    (Kind::Cluster, *b"STcl"),
];

/// The last byte of a record.
pub(crate) const MARK: u8 = 0xA5;

/// Maximum size of a payload. A larger length in a header is damage.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 1 << 30;

/// One record of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) kind: Kind,
    /// Position of the log after the record.
    pub(crate) position: LogPosition,
    pub(crate) payload: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A transaction. In the log of a single node, it is committed.
    Entry,
    /// A node becomes the leader, in the term of the record's position.
    Lead,
    /// Several transactions. This and all following kinds occur only in a replicated log.
    Group,
    /// A change of the cluster's members.
    Membership,
    /// The entries from a [`Boundary`](super::head::Boundary) on are removed.
    Truncate,
    /// The entries before a [`Boundary`](super::head::Boundary) are no longer needed.
    Purge,
    /// The newest vote of this node.
    Vote,
    /// How far the log is known to be committed.
    Committed,
    /// The cluster that the node belongs to.
    Cluster,
}

impl Kind {
    /// Whether records of this kind are numbered.
    pub(crate) const fn is_entry(self) -> bool {
        matches!(
            self,
            Self::Entry | Self::Lead | Self::Group | Self::Membership
        )
    }
}

/// The header of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) kind: Kind,
    payload_bytes: usize,
    position: LogPosition,
    /// Offset of the record in its group, in bytes.
    pub(crate) in_group: u64,
    payload_checksum: u32,
}

impl Record {
    /// Adds a record to a group that begins at `offset` in the file. `payload` appends the payload.
    ///
    /// # Errors
    /// If the payload is too large. The group is then unchanged.
    pub(crate) fn put(
        group: &mut Vec<u8>,
        offset: u64,
        cipher: Option<&mut Cipher>,
        kind: Kind,
        position: LogPosition,
        payload: impl FnOnce(&mut Vec<u8>),
    ) -> io::Result<()> {
        let start = group.len();
        let body = start + Header::SIZE;
        group.resize(body, 0);
        payload(group);
        let payload_bytes = group.len().saturating_sub(body);
        if payload_bytes > PAYLOAD_BYTES_MAX || group.len() < body {
            group.truncate(start);
            let what = format!("a payload of {payload_bytes} bytes, {PAYLOAD_BYTES_MAX} at most");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        let mut header = Header {
            kind,
            payload_bytes,
            position,
            in_group: start as u64,
            payload_checksum: 0,
        };
        if let Some(cipher) = cipher {
            if start == 0 {
                cipher.reseed();
            }
            header.payload_bytes += SEAL_BYTES;
            cipher
                .seal(group, body, &header.context(offset + start as u64))
                .inspect_err(|_| group.truncate(start))?;
        }
        header.payload_checksum = crc32fast::hash(&group[body..]);
        let header = header.encode(offset + start as u64);
        group[start..body].copy_from_slice(&header);
        group.push(MARK);
        Ok(())
    }

    /// Like [`put`](Self::put) for a plain file, but adds only the header. The payload and the [`MARK`] must follow it in the file.
    pub(crate) fn put_header(
        group: &mut Vec<u8>,
        offset: u64,
        kind: Kind,
        position: LogPosition,
        payload: &[u8],
    ) {
        let header = Header {
            kind,
            payload_bytes: payload.len(),
            position,
            in_group: group.len() as u64,
            payload_checksum: crc32fast::hash(payload),
        };
        group.extend(header.encode(offset + header.in_group));
    }

    /// Reads the record at `offset` in the file.
    ///
    /// # Errors
    /// `UnexpectedEof` if the bytes end inside a record, `Unsupported` if its kind is unknown, `InvalidData` for any other damage.
    pub(crate) fn read(
        from: &mut impl Read,
        offset: u64,
        cipher: Option<&Cipher>,
    ) -> io::Result<Self> {
        let mut header = [0; Header::SIZE];
        // Read the kind first: a few bytes that do not begin like a header are damage, not a torn end.
        from.read_exact(&mut header[..4])?;
        if !header.starts_with(&KIND_PREFIX) {
            return Err(damage(format!(
                "no record begins with {:02x?}",
                &header[..4]
            )));
        }
        from.read_exact(&mut header[4..])?;
        let header = Header::decode(&header, offset)?;
        let len = header.payload_bytes + 1;
        let mut payload = Vec::with_capacity(len);
        from.take(len as u64).read_to_end(&mut payload)?;
        if payload.len() < len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mark = payload.pop();
        if crc32fast::hash(&payload) != header.payload_checksum || mark != Some(MARK) {
            let version = header.position.version;
            return Err(damage(format!(
                "the checksum of version {version} is wrong"
            )));
        }
        if let Some(cipher) = cipher {
            cipher
                .open(&mut payload, &header.context(offset))
                .ok_or(Tampered(offset))?;
        }
        Ok(Self {
            kind: header.kind,
            position: header.position,
            payload,
        })
    }
}

impl Header {
    /// Size in bytes: kind, payload length, position, offset in the group, payload checksum, header checksum.
    pub(crate) const SIZE: usize = 4 + 4 + 4 * 8 + 8 + 4 + 4;

    /// Returns the size of the whole record in bytes.
    pub(crate) const fn record_bytes(&self) -> usize {
        Self::SIZE + self.payload_bytes + 1
    }

    /// Returns the version of the log after the record.
    pub(crate) const fn version(&self) -> Version {
        self.position.version
    }

    fn encode(&self, offset: u64) -> [u8; Self::SIZE] {
        let mut header = self.without_checksums();
        header.put(self.payload_checksum.to_le_bytes());
        header.put_checksum(offset);
        header.into_bytes()
    }

    /// Returns what a sealed payload is bound to: the header, with the offset in place of the checksums.
    fn context(&self, offset: u64) -> [u8; Self::SIZE] {
        let mut header = self.without_checksums();
        header.put(offset.to_le_bytes());
        header.into_bytes()
    }

    fn without_checksums(&self) -> Fields<{ Self::SIZE }> {
        let mut header = Fields::new();
        let stored = KINDS.iter().find(|(kind, _)| *kind == self.kind);
        header.put(stored.expect("a stored form of each kind").1);
        let len = u32::try_from(self.payload_bytes).expect("a payload has at most 2^30 bytes");
        header.put(len.to_le_bytes());
        header.put_position(self.position);
        header.put(self.in_group.to_le_bytes());
        header
    }

    /// Decodes the header at `offset` in the file.
    ///
    /// # Errors
    /// `Unsupported` if it is intact but of an unknown kind, `InvalidData` if it is damaged.
    pub(crate) fn decode(bytes: &[u8; Self::SIZE], offset: u64) -> io::Result<Self> {
        let covered = Reader(bytes).checked(offset);
        let covered =
            covered.ok_or_else(|| damage("the checksum of a record's header is wrong"))?;
        let mut fields = Reader(covered);
        let stored = fields.take();
        let kind = KINDS.iter().find(|(_, kind)| *kind == stored);
        let (kind, _) = *kind.ok_or_else(|| {
            let kind = stored.escape_ascii();
            unsupported(format!(
                "a record is of kind {kind}, which a later release wrote"
            ))
        })?;
        let header = Self {
            kind,
            payload_bytes: u32::from_le_bytes(fields.take()) as usize,
            position: fields.log_position(),
            in_group: fields.number(),
            payload_checksum: u32::from_le_bytes(fields.take()),
        };
        if header.payload_bytes > PAYLOAD_BYTES_MAX + SEAL_BYTES {
            return Err(damage(format!(
                "a payload of {} bytes",
                header.payload_bytes
            )));
        }
        Ok(header)
    }

    /// Finds all intact headers in a part of a file that begins at `offset`. Returns each with its offset in the part.
    pub(crate) fn find(part: &[u8], offset: u64) -> impl Iterator<Item = (u64, Self)> {
        (0..)
            .zip(part.windows(Self::SIZE))
            .filter(|(_, bytes)| bytes.starts_with(&KIND_PREFIX))
            .filter_map(move |(at, bytes)| {
                let header = Self::decode(bytes.first_chunk()?, offset + at).ok()?;
                Some((at, header))
            })
    }
}

/// Encodes fields into an array of fixed size.
pub(crate) struct Fields<const SIZE: usize>([u8; SIZE], usize);

impl<const SIZE: usize> Fields<SIZE> {
    pub(crate) const fn new() -> Self {
        Self([0; SIZE], 0)
    }

    pub(crate) const fn into_bytes(self) -> [u8; SIZE] {
        self.0
    }

    pub(crate) fn put<const N: usize>(&mut self, field: [u8; N]) {
        self.0[self.1..][..N].copy_from_slice(&field);
        self.1 += N;
    }

    pub(crate) fn put_position(&mut self, position: LogPosition) {
        let LogPosition {
            version,
            epoch,
            term,
            incarnation,
        } = position;
        for number in [version.get(), epoch.get(), term.get(), incarnation.get()] {
            self.put(number.to_le_bytes());
        }
    }

    /// Adds a checksum of all fields before.
    pub(crate) fn put_checksum(&mut self, offset: u64) {
        self.put(checksum(&self.0[..self.1], offset).to_le_bytes());
    }
}

/// Decodes fields from bytes of sufficient length.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn take<const N: usize>(&mut self) -> [u8; N] {
        let (field, rest) = self
            .0
            .split_first_chunk()
            .expect("a field because the header is as long as its fields");
        self.0 = rest;
        *field
    }

    pub(crate) fn number(&mut self) -> u64 {
        u64::from_le_bytes(self.take())
    }

    pub(crate) fn log_position(&mut self) -> LogPosition {
        let mut number = || self.number();
        LogPosition {
            version: Version::new(number()),
            epoch: Epoch::new(number()),
            term: Term::new(number()),
            incarnation: Incarnation::new(number()),
        }
    }

    /// Returns the bytes before the checksum at the end, if the checksum is correct.
    pub(crate) fn checked(&self, offset: u64) -> Option<&'a [u8]> {
        let (covered, found) = self.0.split_last_chunk()?;
        (checksum(covered, offset).to_le_bytes() == *found).then_some(covered)
    }
}

/// Returns the checksum of bytes that begin at `offset` in the file.
fn checksum(covered: &[u8], offset: u64) -> u32 {
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(covered);
    checksum.update(&offset.to_le_bytes());
    checksum.finalize()
}

pub(crate) fn damage(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.into())
}

/// Returns the error for intact bytes that this release cannot read.
pub(crate) fn unsupported(what: impl Into<Box<dyn Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OFFSET: u64 = 1_000;

    fn record(kind: Kind) -> Record {
        Record {
            kind,
            position: LogPosition {
                version: Version::new(3),
                epoch: Epoch::new(2),
                term: Term::new(1),
                incarnation: Incarnation::new(4),
            },
            payload: b"a payload".to_vec(),
        }
    }

    fn encoded(record: &Record) -> Vec<u8> {
        let mut bytes = Vec::new();
        let payload = |out: &mut Vec<u8>| out.extend_from_slice(&record.payload);
        Record::put(
            &mut bytes,
            OFFSET,
            None,
            record.kind,
            record.position,
            payload,
        )
        .unwrap();
        bytes
    }

    #[test]
    fn a_record_round_trips() {
        for (kind, _) in KINDS {
            let record = record(kind);
            let bytes = encoded(&record);
            assert_eq!(Record::read(&mut &bytes[..], OFFSET, None).unwrap(), record);
            let header = Header::decode(bytes.first_chunk().unwrap(), OFFSET).unwrap();
            assert_eq!(header.record_bytes(), bytes.len());
        }
    }

    #[test]
    fn a_record_knows_its_offset_in_the_group() {
        let mut group = encoded(&record(Kind::Entry));
        let second = group.len();
        Record::put(
            &mut group,
            OFFSET,
            None,
            Kind::Entry,
            LogPosition::default(),
            |_| {},
        )
        .unwrap();
        let offset = OFFSET + second as u64;
        let header = Header::decode(group[second..].first_chunk().unwrap(), offset).unwrap();
        assert_eq!(header.in_group, second as u64);
    }

    #[test]
    fn a_record_copied_to_another_offset_is_damage() {
        let bytes = encoded(&record(Kind::Entry));
        for offset in [0, OFFSET - 1, OFFSET + 1, OFFSET << 32] {
            let error = Record::read(&mut &bytes[..], offset, None).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        }
    }

    #[test]
    fn an_intact_record_of_an_unknown_kind_is_not_damage() {
        let mut bytes = encoded(&record(Kind::Entry));
        bytes[..4].copy_from_slice(b"STxx");
        let checksum = checksum(&bytes[..Header::SIZE - 4], OFFSET);
        bytes[Header::SIZE - 4..Header::SIZE].copy_from_slice(&checksum.to_le_bytes());
        let error = Record::read(&mut &bytes[..], OFFSET, None).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Unsupported);
        assert!(error.to_string().contains("STxx"), "{error}");
    }

    #[test]
    fn a_cut_record_is_torn_and_a_flipped_bit_is_damage() {
        let bytes = encoded(&record(Kind::Entry));
        for len in 0..bytes.len() {
            let error = Record::read(&mut &bytes[..len], OFFSET, None).unwrap_err();
            assert_eq!(
                error.kind(),
                io::ErrorKind::UnexpectedEof,
                "cut to {len} bytes"
            );
        }
        for bit in 0..bytes.len() * 8 {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let error = Record::read(&mut &bytes[..], OFFSET, None).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "bit {bit}");
        }
    }
}
