//! The head of each log file: its format, the release that wrote it, and the position of the log before it.

use std::io::{self, Read};

use crate::disk::mode::{Mode, Tampered};
use crate::disk::record::{Fields, Kind, Reader, damage, unsupported};
use proposer::internal::cipher::{Cipher, Preamble, SEAL_BYTES};
use proposer::{LogPosition, Stamp, Term};

/// The type of the file in its [`Stamp`].
const MAGIC: [u8; 8] = *b"STATELOG";

/// The format that this release writes without encryption.
pub(crate) const FORMAT: u32 = 3;

/// The format of an encrypted file: a preamble, the head of a plain file, and a seal of that head. Numbered apart from the plain formats,
/// which it wraps.
const ENCRYPTED: u32 = 101;
const PURPOSE: &str = "log";

/// The format of release 0.1.0, which this release still reads. Its records are the same.
const FORMAT_2: u32 = 2;

/// A position in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LogPoint {
    /// The last entry.
    pub(crate) accepted: LogPosition,
    /// The greatest term in which this node has led. In a replicated log, the term of the last entry.
    pub(crate) led: Term,
    /// The index of the next entry: the number of entries and leaderships so far. Does not include files of format 2.
    pub(crate) index: u64,
}

/// Where a replicated log ends or begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Boundary {
    /// The index of the entry after it.
    pub(crate) next: u64,
    /// The term of the entry before it; zero if there is none.
    pub(crate) term: Term,
}

/// The head of a file, after reading.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) point: LogPoint,
    /// The format of the file, apart from its encryption.
    pub(crate) format: u32,
}

impl LogPoint {
    /// Size in bytes: stamp, position, term, index, checksum.
    pub(crate) const SIZE: usize = Stamp::SIZE + 4 * 8 + 8 + 8 + 4;

    fn encode(&self, format: u32) -> Vec<u8> {
        let mut head = Fields::<{ Self::SIZE }>::new();
        if format == FORMAT_2 {
            head.put(MAGIC);
            head.put(format.to_le_bytes());
        } else {
            head.put(Stamp::new(MAGIC, format).encode());
        }
        head.put_position(self.accepted);
        head.put(self.led.get().to_le_bytes());
        if format != FORMAT_2 {
            head.put(self.index.to_le_bytes());
        }
        head.put_checksum(0);
        head.into_bytes()[..Head::size(format)].to_vec()
    }

    /// Advances the position past a record in a file of this format.
    pub(crate) fn pass(&mut self, kind: Kind, position: LogPosition, format: u32) {
        if !kind.is_entry() {
            return;
        }
        self.led = self.led.max(position.term);
        if kind == Kind::Entry {
            self.accepted = position;
        }
        if format > FORMAT_2 {
            self.index += 1;
        }
    }

    /// Moves the end of a replicated log to a boundary.
    pub(crate) const fn move_to(&mut self, end: Boundary) {
        self.index = end.next;
        self.led = end.term;
    }

    /// Moves the end of a replicated log to a boundary, unless it is already behind it.
    pub(crate) const fn skip_to(&mut self, begin: Boundary) {
        if begin.next > self.index {
            self.move_to(begin);
        }
    }

    /// Returns the end of a replicated log.
    pub(crate) const fn boundary(&self) -> Boundary {
        Boundary {
            next: self.index,
            term: self.led,
        }
    }
}

impl Boundary {
    pub(crate) fn encode(self) -> [u8; 16] {
        let mut fields = Fields::new();
        fields.put(self.next.to_le_bytes());
        fields.put(self.term.get().to_le_bytes());
        fields.into_bytes()
    }

    /// Decodes the payload of a record.
    pub(crate) fn decode(payload: &[u8]) -> Option<Self> {
        let mut fields = Reader(payload.first_chunk::<16>()?);
        Some(Self {
            next: fields.number(),
            term: Term::new(fields.number()),
        })
    }
}

impl Head {
    /// Number of bytes before the format ends.
    const FORMAT_ENDS: usize = MAGIC.len() + 4;
    /// Size of the head in format 2: magic bytes, format, position, term, checksum.
    const SIZE_2: usize = Self::FORMAT_ENDS + 4 * 8 + 8 + 4;

    const fn size(format: u32) -> usize {
        if format == FORMAT_2 {
            Self::SIZE_2
        } else {
            LogPoint::SIZE
        }
    }

    /// Returns the beginning of a new file, and the cipher of its records.
    pub(crate) fn encode(&self, mode: &Mode) -> io::Result<(Vec<u8>, Option<Cipher>)> {
        let plain = self.point.encode(self.format);
        let Some(mut cipher) = mode.new_cipher(Stamp::new(MAGIC, ENCRYPTED), PURPOSE)? else {
            return Ok((plain, None));
        };
        let mut bytes = [&cipher.preamble[..], &plain].concat();
        let end = bytes.len();
        cipher.seal(&mut bytes, end, &plain)?;
        Ok((bytes, Some(cipher)))
    }

    /// Reads the head of a file, and returns it with the cipher of its records.
    ///
    /// # Errors
    /// `UnexpectedEof` if the bytes end inside the head, `Unsupported` with a [`NewerFormat`](proposer::NewerFormat) if a later
    /// release wrote it, `InvalidData` for any other damage.
    pub(crate) fn read(from: &mut impl Read, mode: &Mode) -> io::Result<(Self, Option<Cipher>)> {
        let mut preamble: Preamble = [0; _];
        let (begin, rest) = preamble.split_at_mut(Self::FORMAT_ENDS);
        from.read_exact(begin)?;
        let mut plain = [0; LogPoint::SIZE];
        if !Stamp::new(MAGIC, ENCRYPTED).encode().starts_with(begin) {
            let head = Self::read_plain(&mut (&*begin).chain(from), &mut plain)?;
            return Ok((head, mode.cipher(None, PURPOSE)?));
        }
        from.read_exact(rest)?;
        let head = Self::read_plain(from, &mut plain)?;
        let mut seal = vec![0; SEAL_BYTES];
        from.read_exact(&mut seal)?;
        let cipher = mode.cipher(Some(preamble), PURPOSE)?;
        cipher
            .as_ref()
            .and_then(|cipher| cipher.open(&mut seal, &plain[..Self::size(head.format)]))
            .ok_or(Tampered(0))?;
        Ok((head, cipher))
    }

    fn read_plain(from: &mut impl Read, bytes: &mut [u8; LogPoint::SIZE]) -> io::Result<Self> {
        let (begin, rest) = bytes.split_at_mut(Self::FORMAT_ENDS);
        from.read_exact(begin)?;
        if begin[..8] != MAGIC {
            return Err(damage("the file does not begin like a log file"));
        }
        let damaged = || damage("the head of the file is damaged");
        if begin[8..] == FORMAT_2.to_le_bytes() {
            from.read_exact(&mut rest[..Self::SIZE_2 - Self::FORMAT_ENDS])?;
            let covered = Reader(&bytes[..Self::SIZE_2]).checked(0);
            let mut fields = Reader(&covered.ok_or_else(damaged)?[Self::FORMAT_ENDS..]);
            return Ok(Self {
                point: LogPoint {
                    accepted: fields.log_position(),
                    led: Term::new(fields.number()),
                    index: 0,
                },
                format: FORMAT_2,
            });
        }
        from.read_exact(rest)?;
        let stamp = bytes.first_chunk().and_then(Stamp::decode);
        let stamp = stamp.ok_or_else(damaged)?;
        stamp.check(FORMAT).map_err(unsupported)?;
        let covered = Reader(bytes).checked(0).ok_or_else(damaged)?;
        let mut fields = Reader(&covered[Stamp::SIZE..]);
        Ok(Self {
            point: LogPoint {
                accepted: fields.log_position(),
                led: Term::new(fields.number()),
                index: fields.number(),
            },
            format: stamp.format,
        })
    }
}
