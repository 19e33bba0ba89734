//! Checkpoints: a whole snapshot, encoded as bytes.
//!
//! A checkpoint consists of a [header](saved_header), frames of about a megabyte, each with its length
//! and checksum, and an empty frame followed by the number of objects. The frames contain the records of the schema, one after
//! the other. With the orchestration schema, they form one `StoreSnapshot` message.
//!
//! While a table has only objects that were converted from an earlier format, the frames contain their
//! [originals](crate::schema::originals), with a mark. A second section of the same form then follows, with the converted objects in the
//! same order. Release 0.2.2 stops before it.

pub(crate) mod check;
pub(crate) mod digest;
pub(crate) mod inspection;
pub(crate) mod loaded;
pub(crate) mod progress;
pub(crate) mod unchecked;

use std::any::Any;
use std::io::{self, BufRead as _, Read, Write};
use std::{iter, thread};

use proposer::internal::ahead::Ahead;
use proposer::internal::saved_header;
use proposer::{DecodeError, LogPosition, RestoreError, Version};

use crate::object::error::RuleError;
use crate::saved::loaded::{BadRecord, Keep, Loaded, decode_frame};
use crate::saved::progress::{Progress, Tell};
use crate::saved::unchecked::Unchecked;
use crate::schema::codec::Record;
use crate::schema::originals::Originals;
use crate::schema::tables::Tables;
use crate::schema::{AnyObject as _, Schema, kind_of, read_back};
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;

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
/// If writing to `out` fails, or an object could not be read back.
pub(crate) fn save<S: Schema>(
    snapshot: &Snapshot<S>,
    unchecked: &Unchecked,
    out: &mut dyn Write,
    tell: Tell<'_>,
) -> io::Result<LogPosition> {
    let position = snapshot.log_position();
    saved_header::write(position, out)?;

    let records = unchecked.records_of(position.version);
    let originals = originals_to_save(snapshot.tables().0);
    let original =
        |object: &S::Any| originals.get(object.ordinal(), || (kind_of::<S>(object).key)(object));
    let mut progress = Progress {
        objects: 0,
        bytes: saved_header::SIZE as u64,
        objects_total: snapshot.objects(),
    };
    let mut report = |objects: u64, bytes: usize| {
        progress.objects = progress.objects.max(objects);
        progress.bytes += bytes as u64;
        tell(progress);
    };
    write_section(
        snapshot,
        out,
        &mut report,
        &|object, frame| match original(object) {
            Some(original) => {
                Record::of_original(kind_of::<S>(object).table(), original).write(frame);
                Ok(true)
            }
            None => records.write::<S>(object, frame).map(|()| true),
        },
    )?;
    if !originals.is_empty() {
        write_section(
            snapshot,
            out,
            &mut report,
            &|object, frame| match original(object) {
                Some(_) => records.write::<S>(object, frame).map(|()| true),
                None => Ok(false),
            },
        )?;
    }
    unchecked.pass(position.version);
    Ok(position)
}

/// Returns the originals of each table in which all objects have one.
///
/// Leaves out records that this program would not read any more, or that are not in the encoding of its checkpoints.
fn originals_to_save<S: Schema>(tables: &Tables<S>) -> Originals {
    let mut originals = tables.originals.clone();
    originals.retain(&|ordinal, len, first| {
        let (kind, mut bytes) = (&S::kinds()[ordinal], Vec::new());
        Record::of_original(kind.table(), first).write(&mut bytes);
        let Ok(Some(object)) = S::read_record(&mut bytes.as_slice()) else {
            return false;
        };
        // An extension reads such records of inherited tables, but its base may write others.
        bytes.clear();
        len == (kind.len)(tables)
            && read_back::write_record::<S>(&object, &mut bytes).is_ok()
            && Record::peek::<S>(&bytes).is_some()
    });
    originals
}

/// Appends the record of an object to a frame. Returns false if the section has none for this object.
type WriteRecord<'a, S> = &'a dyn Fn(&<S as Schema>::Any, &mut Vec<u8>) -> Result<bool, RuleError>;

/// Like [`WriteRecord`], for one object of any schema.
type WriteOne<'a> = &'a dyn Fn(&mut Vec<u8>) -> Result<bool, RuleError>;

type AddOne<'a> = &'a mut dyn FnMut(WriteOne<'_>);

/// Writes frames of records, and their end. `report` gets the number of records so far, and the bytes since its last call.
fn write_section<S: Schema>(
    snapshot: &Snapshot<S>,
    out: &mut dyn Write,
    report: &mut dyn FnMut(u64, usize),
    write_record: WriteRecord<'_, S>,
) -> io::Result<()> {
    write_erased_section(out, report, &|add| {
        snapshot.for_each(|object| add(&|frame| write_record(&object, frame)));
    })
}

/// Does the work of [`write_section`], without a type parameter.
fn write_erased_section(
    out: &mut dyn Write,
    report: &mut dyn FnMut(u64, usize),
    for_each_object: &dyn Fn(AddOne<'_>),
) -> io::Result<()> {
    let mut frame = Vec::with_capacity(FRAME_BYTES + FRAME_BYTES / 4);
    let mut records = 0_u64;
    let mut add = |write_record: WriteOne<'_>| {
        let is_written = write_record(&mut frame);
        records += u64::from(
            is_written.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?,
        );
        if frame.len() >= FRAME_BYTES {
            write_frame(&frame, out)?;
            report(records, FRAME_HEADER + frame.len());
            frame.clear();
        }
        io::Result::Ok(())
    };
    let mut result = Ok(());
    for_each_object(&mut |object| {
        if result.is_ok() {
            result = add(object);
        }
    });
    result?;
    let mut bytes = FRAME_HEADER + TRAILER;
    if !frame.is_empty() {
        write_frame(&frame, out)?;
        bytes += FRAME_HEADER + frame.len();
    }
    write_frame(&[], out)?;
    let count = records.to_le_bytes();
    out.write_all(&count)?;
    out.write_all(&crc32fast::hash(&count).to_le_bytes())?;
    out.flush()?;
    report(records, bytes);
    Ok(())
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

/// Builds the tables from the objects of each kind.
type Fill<S> = fn(&[Vec<<S as Schema>::Any>], Version) -> Result<Tables<S>, String>;

/// Reads a checkpoint.
///
/// # Errors
/// If it is damaged, or this program cannot read it.
pub(crate) fn load<S: Schema>(
    from: &mut dyn Read,
    keep: Keep<'_, S>,
    fill: Fill<S>,
) -> Result<(LogPosition, Tables<S>), RestoreError> {
    let mut from = CountingReader { from, offset: 0 };
    let position = read_header(&mut from)?;
    let mut loaded = Loaded::<S>::new();
    read_section(
        &mut from,
        &|frame| decode_frame::<S>(frame, keep),
        &mut |records| Ok(loaded.add_frame(records)),
    )?;
    if loaded.awaits_repetitions() {
        let start = from.offset;
        // Each record depends on one of the first section, so this thread decodes them.
        read_section(&mut from, &|frame| Ok(frame.to_vec()), &mut |frame: Vec<
            u8,
        >| {
            loaded.read_repeated(&frame, keep)
        })?;
        if loaded.awaits_repetitions() {
            return Err(damaged(start, "its second section lacks objects"));
        }
    }
    let mut tables = fill(&loaded.kinds, position.version).map_err(RestoreError::Object)?;
    tables.originals = loaded.originals;
    Ok((position, tables))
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
/// records in each. `report` gets the number of records so far, and the offset.
fn read_section<T: Send + 'static>(
    from: &mut CountingReader<'_>,
    decode: &(dyn Fn(&[u8]) -> Result<T, DecodeError> + Sync),
    add: &mut dyn FnMut(T) -> Result<u64, DecodeError>,
) -> Result<(), RestoreError> {
    read_erased_section(
        from,
        &|frame| Ok(Box::new(decode(frame)?)),
        &mut |decoded| add(*decoded.downcast().expect("the result of `decode`")),
    )
}

/// A decoded frame of any type.
type AnyFrame = Box<dyn Any + Send>;

/// Does the work of [`read_section`]. The code for threads is large, so this function has no type parameter.
fn read_erased_section(
    from: &mut CountingReader<'_>,
    decode: &(dyn Fn(&[u8]) -> Result<AnyFrame, DecodeError> + Sync),
    add: &mut dyn FnMut(AnyFrame) -> Result<u64, DecodeError>,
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
            objects += added.map_err(|error| match error.downcast() {
                Ok(not_kept) => *not_kept,
                Err(error) => RestoreError::Incompatible(match error.downcast_ref::<BadRecord>() {
                    Some(record) => format!("in record {}, {error}", objects + record.before + 1),
                    None => error.to_string(),
                }),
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
