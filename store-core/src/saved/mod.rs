//! Checkpoints: a whole snapshot, encoded as bytes.
//!
//! A checkpoint consists of a [header](saved_header), frames of about a megabyte, each with its length
//! and checksum, and an empty frame followed by the number of records. The frames contain the records of the schema, one after
//! the other. With the orchestration schema, they form one `StoreSnapshot` message.
//!
//! Release 0.2 also wrote a second section of the same form, which repeats the marked records of the first one in a later format.
//!
//! Format 1 has only magic and format in place of the stamp. Release 0.1.0 also numbered the tables instead of naming them;
//! `Schema::NUMBERED_TABLES` reads such data.
//!
//! Each record has exactly the bytes that the log committed, whichever release saves it. A marked record is one whose format number is
//! padded with a zero digit.
//!
//! A Raft state wraps a checkpoint: the stamp, the index of the last entry (8 bytes), a length (4 bytes) with that entry's ID and the
//! members, the checkpoint, and a CRC-32. In a cluster that was bootstrapped from a backup, the first Raft state takes the place of
//! entry 0.
//!
//! A plain backup is a checkpoint. Nothing may follow after its end.

pub(crate) mod check;
pub(crate) mod digest;
pub(crate) mod loaded;
mod merge;
pub(crate) mod progress;

use std::io::{self, BufRead as _, Read, Write};
use std::{iter, thread};

use proposer::internal::ahead::Ahead;
use proposer::internal::saved_header;
use proposer::{DecodeError, LogPosition, RestoreError, Version};

use crate::saved::loaded::{BadRecord, Loaded, Reader};
use crate::saved::progress::{Progress, Tell};
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::Indexing;
use crate::schema::read_back;
use crate::view::snapshot::Root;

/// Size of the header of a frame: length and checksum.
const FRAME_HEADER: usize = 4 + 4;
/// Size of the end after the last frame: number of objects and checksum.
const TRAILER: usize = 8 + 4;
/// A frame ends with the record that reaches this size in bytes. Records are never split.
const FRAME_BYTES: usize = 1 << 20;
/// Maximum size of a frame in bytes. A larger length is damage, because objects have at most a few megabytes.
const FRAME_BYTES_MAX: u32 = 1 << 30;
/// Other threads decode the frames after this many.
const FRAMES_UNTHREADED: usize = 8;

/// Writes a snapshot.
///
/// # Errors
/// If writing to `out` fails, or the record of an object cannot be reproduced.
pub(crate) fn save(
    Root { position, tables }: &Root,
    out: &mut dyn Write,
    tell: Tell<'_>,
) -> io::Result<LogPosition> {
    saved_header::write(*position, out)?;
    let mut progress = Progress {
        objects: 0,
        bytes: saved_header::SIZE as u64,
        objects_total: tables.objects() as u64,
    };
    let mut frame = Vec::with_capacity(FRAME_BYTES + FRAME_BYTES / 4);
    if let Some(builds) = &tables.builds {
        builds.write(&mut frame);
    }
    let mut add = |slot, object: DynObject| {
        let written = read_back::write_record(&object, tables.residue(slot, &object), &mut frame);
        written.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        progress.objects += 1;
        if frame.len() >= FRAME_BYTES {
            write_frame(&frame, out)?;
            progress.bytes += (FRAME_HEADER + frame.len()) as u64;
            tell(progress);
            frame.clear();
        }
        io::Result::Ok(())
    };
    let mut result = Ok(());
    tables.for_each(&mut |slot, object| {
        if result.is_ok() {
            result = add(slot, object);
        }
    });
    result?;
    if !frame.is_empty() {
        write_frame(&frame, out)?;
        progress.bytes += (FRAME_HEADER + frame.len()) as u64;
    }
    write_frame(&[], out)?;
    let records = (progress.objects + u64::from(tables.builds.is_some())).to_le_bytes();
    out.write_all(&records)?;
    out.write_all(&crc32fast::hash(&records).to_le_bytes())?;
    out.flush()?;
    progress.bytes += (FRAME_HEADER + TRAILER) as u64;
    tell(progress);
    Ok(*position)
}

fn write_frame(body: &[u8], out: &mut dyn Write) -> io::Result<()> {
    let len = u32::try_from(body.len()).map_err(|_| {
        io::Error::new(
            io::ErrorKind::InvalidInput,
            "an object is larger than 4 GiB",
        )
    })?;
    out.write_all(&len.to_le_bytes())?;
    out.write_all(&crc32fast::hash(body).to_le_bytes())?;
    out.write_all(body)
}

/// Reads a checkpoint.
///
/// # Errors
/// If it is damaged, or this program cannot read it.
pub(crate) fn load(
    reader: Reader<'_>,
    from: &mut dyn Read,
    mode: Indexing,
) -> Result<Root, RestoreError> {
    let mut from = CountingReader { from, offset: 0 };
    let position = read_header(&mut from)?;
    let mut loaded = Loaded::new(reader);
    read_section(
        &mut from,
        &|frame| reader.decode_frame(frame),
        &mut |records| Ok(loaded.add_frame(records)),
    )?;
    if loaded.awaits_repetitions() {
        let start = from.offset;
        // Each record depends on one of the first section, so this thread decodes them.
        let add = &mut |frame: Vec<u8>| loaded.read_repeated(&frame);
        read_section(&mut from, &|frame| Ok(frame.to_vec()), add)?;
        if loaded.awaits_repetitions() {
            return Err(damaged(start, "its second section lacks objects"));
        }
    }
    let tables = loaded.into_tables(position.version, mode);
    let tables = tables.map_err(RestoreError::Object)?;
    Ok(Root { position, tables })
}

/// Verifies the checksums of a checkpoint, and decodes nothing.
///
/// # Errors
/// If it is damaged.
pub(crate) fn verify(from: &mut dyn Read) -> Result<(), RestoreError> {
    let mut buffered = io::BufReader::new(from);
    let mut from = CountingReader {
        from: &mut buffered,
        offset: 0,
    };
    read_header(&mut from)?;
    loop {
        while read_frame(&mut from)?.is_some() {}
        let (start, count) = (from.offset, from.array::<8>()?);
        if crc32fast::hash(&count) != from.u32()? {
            return Err(damaged(start, "the checksum of its end is wrong"));
        }
        let offset = from.offset;
        if buffered.fill_buf()?.is_empty() {
            return Ok(());
        }
        from = CountingReader {
            from: &mut buffered,
            offset,
        };
    }
}

/// Reads frames of records, and their end. `decode` may run on other threads. `add` gets its results in order, and returns the number of
/// records in each.
fn read_section<T: Send>(
    from: &mut CountingReader<'_>,
    decode: &(dyn Fn(&[u8]) -> Result<T, DecodeError> + Sync),
    add: &mut dyn FnMut(T) -> Result<u64, DecodeError>,
) -> Result<(), RestoreError> {
    let (mut objects, mut read) = (0_u64, Ok(()));
    let jobs = iter::from_fn(|| {
        let frame = read_frame(from).map_err(|error| read = Err(error)).ok()??;
        Some(move || decode(&frame))
    });
    thread::scope(|scope| {
        let (mut ahead, mut jobs) = (Ahead::new(scope, FRAMES_UNTHREADED), jobs.fuse());
        while let Some(decoded) = ahead.next_of(&mut jobs) {
            let added = decoded.and_then(&mut *add);
            objects += added.map_err(|error| {
                RestoreError::Incompatible(match error.downcast_ref::<BadRecord>() {
                    Some(record) => format!("in record {}, {error}", objects + record.before + 1),
                    None => error.to_string(),
                })
            })?;
        }
        Ok::<_, RestoreError>(())
    })?;
    // An error in an earlier frame comes first.
    read?;
    let start = from.offset;
    let count: [u8; 8] = from.array()?;
    if crc32fast::hash(&count) != from.u32()? || u64::from_le_bytes(count) != objects {
        return Err(damaged(
            start,
            format!("it has {objects} objects, but its end gives another number"),
        ));
    }
    Ok(())
}

/// Reads the records of a frame; `None` after the last one.
fn read_frame(from: &mut CountingReader<'_>) -> Result<Option<Vec<u8>>, RestoreError> {
    let start = from.offset;
    let (len, checksum) = (from.u32()?, from.u32()?);
    if len > FRAME_BYTES_MAX {
        return Err(damaged(
            start,
            format!("a frame has a length of {len} bytes; the maximum is {FRAME_BYTES_MAX}"),
        ));
    }
    let records = from.bytes(len as usize)?;
    if crc32fast::hash(&records) != checksum {
        return Err(damaged(start, "the checksum of a frame is wrong"));
    }
    Ok((len > 0).then_some(records))
}

fn read_header(from: &mut CountingReader<'_>) -> Result<LogPosition, RestoreError> {
    saved_header::read(|bytes| from.fill(bytes))
}

/// Returns the error for a checkpoint above whose version no other can leap.
pub(crate) fn too_large(version: Version) -> RestoreError {
    RestoreError::Incompatible(format!(
        "its version, {version}, is too large to continue from"
    ))
}

fn damaged(offset: u64, what: impl Into<String>) -> RestoreError {
    RestoreError::Damaged {
        offset,
        what: what.into(),
    }
}

/// Counts the bytes that it reads, so that errors can give an offset.
struct CountingReader<'a> {
    from: &'a mut dyn Read,
    offset: u64,
}

impl CountingReader<'_> {
    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), RestoreError> {
        self.from
            .read_exact(bytes)
            .map_err(|error| match error.kind() {
                io::ErrorKind::UnexpectedEof => damaged(self.offset, "it is cut off"),
                _ => RestoreError::Io(error),
            })?;
        self.offset += bytes.len() as u64;
        Ok(())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], RestoreError> {
        let mut bytes = [0; N];
        self.fill(&mut bytes)?;
        Ok(bytes)
    }

    fn u32(&mut self) -> Result<u32, RestoreError> {
        self.array().map(u32::from_le_bytes)
    }

    /// Reads `len` bytes. Does not allocate `len` bytes in advance, because a damaged length may be huge.
    fn bytes(&mut self, len: usize) -> Result<Vec<u8>, RestoreError> {
        let mut bytes = Vec::with_capacity(len.min(FRAME_BYTES * 2));
        let read = (&mut *self.from).take(len as u64).read_to_end(&mut bytes)?;
        self.offset += read as u64;
        if read < len {
            Err(damaged(self.offset, "it is cut off"))
        } else {
            Ok(bytes)
        }
    }
}
