//! The header of a checkpoint: a [`Stamp`], the position, and a checksum. With it, a client can compare backups without a store.
//!
//! Release 0.1.0 wrote format 1. Its header has only the magic bytes and the format in place of the stamp.

use std::io::{self, Write};

use crate::{Epoch, Incarnation, LogPosition, RestoreError, Stamp, Term, Version};

const MAGIC: [u8; 8] = *b"STATEHSE";
const FORMAT: u32 = 2;
/// Size of the header that this release writes, in bytes.
pub const SIZE: usize = Stamp::SIZE + 4 * 8 + 4;
/// Size of the header in format 1.
const SIZE_1: usize = 8 + 4 + 4 * 8 + 4;

/// Writes the header of a state at this position.
///
/// # Errors
/// If `out` fails.
pub fn write(position: LogPosition, out: &mut dyn Write) -> io::Result<()> {
    let mut header = Vec::with_capacity(SIZE);
    header.extend_from_slice(&Stamp::new(MAGIC, FORMAT).encode());
    let LogPosition {
        epoch,
        version,
        term,
        incarnation,
    } = position;
    for number in [epoch.get(), version.get(), term.get(), incarnation.get()] {
        header.extend_from_slice(&number.to_le_bytes());
    }
    header.extend_from_slice(&crc32fast::hash(&header).to_le_bytes());
    out.write_all(&header)
}

/// Returns the position in a header. `fill` reads the next bytes of the checkpoint.
///
/// # Errors
/// If `fill` fails, or the header is damaged or too new.
pub fn read(
    mut fill: impl FnMut(&mut [u8]) -> Result<(), RestoreError>,
) -> Result<LogPosition, RestoreError> {
    let mut header = [0; SIZE];
    let (begin, rest) = header.split_at_mut(SIZE_1);
    fill(begin)?;
    if begin[..8] != MAGIC {
        return Err(damaged("it does not begin like a checkpoint or a backup"));
    }
    let wrong = || damaged("the checksum of the header is wrong");
    let (header, numbers) = if begin[8..12] == 1_u32.to_le_bytes() {
        (&*begin, 12)
    } else {
        fill(rest)?;
        let stamp = header.first_chunk().and_then(Stamp::decode);
        stamp.ok_or_else(wrong)?.check(FORMAT)?;
        (&header[..], Stamp::SIZE)
    };
    let (fields, checksum) = header.split_at(header.len() - 4);
    if crc32fast::hash(fields).to_le_bytes() != checksum {
        return Err(wrong());
    }
    let (numbers, _) = fields[numbers..].as_chunks();
    let [epoch, version, term, incarnation] =
        [0, 1, 2, 3].map(|place| u64::from_le_bytes(numbers[place]));
    if epoch.max(version).max(term).max(incarnation) > u64::MAX / 2 {
        return Err(damaged("a number in the header is impossibly large"));
    }
    Ok(LogPosition {
        epoch: Epoch::new(epoch),
        version: Version::new(version),
        term: Term::new(term),
        incarnation: Incarnation::new(incarnation),
    })
}

fn damaged(what: &str) -> RestoreError {
    let what = what.to_owned();
    RestoreError::Damaged { offset: 0, what }
}
