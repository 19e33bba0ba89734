//! Files that are written once, such as checkpoints: plain, or sealed in chunks.
//!
//! Each chunk is bound to its offset. Only the last one is shorter than the others, so a file that was cut is not authentic.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, OnceLock};

use crate::disk::files::erase;
use crate::disk::mode::{Mode, Tampered};
use crate::disk::record::unsupported;
use proposer::Stamp;
use proposer::internal::cipher::{Cipher, Preamble, SEAL_BYTES};
use proposer::internal::files::{FileResult as _, Operation};
use proposer::internal::files::{flush_data, flush_file};
use proposer::process::Process;

const STAMP: Stamp = Stamp::new(*b"STATEENC", 1);
/// Content of a chunk in bytes. It stays in the processor's cache between the read and its use.
const CHUNK: usize = 1 << 18;
/// A file is flushed after each portion of this many bytes. The flushes of a log on the same disk would otherwise wait for all of it.
pub(super) const PORTION: u64 = 16 * CHUNK as u64;
const SEALED_CHUNK: u64 = (CHUNK + SEAL_BYTES) as u64;
const PREAMBLE: u64 = size_of::<Preamble>() as u64;

/// A complete file.
#[derive(Debug)]
pub struct StoredFile {
    file: File,
    cipher: Option<Cipher>,
    bytes: u64,
    /// The process whose drop erases the file. A forked child must leave it to the readers in its parent.
    erased_by: OnceLock<Process>,
}

/// A file that is being written. Discard it after an error.
pub struct NewFile {
    stored: StoredFile,
    chunk: Vec<u8>,
}

impl StoredFile {
    /// Opens a file that was written for this purpose.
    ///
    /// # Errors
    /// If it cannot be read, or its end is not authentic.
    pub fn open(file: File, mode: &Mode, purpose: &str) -> io::Result<Arc<Self>> {
        let mut bytes = file.metadata().during(Operation::Stat)?.len();
        let mut begin: Preamble = [0; _];
        if bytes >= PREAMBLE {
            file.read_exact_at(&mut begin, 0).during(Operation::Read)?;
        }
        let stamp = begin
            .first_chunk()
            .and_then(Stamp::decode)
            .filter(|stamp| stamp.magic == STAMP.magic);
        if let Some(stamp) = stamp {
            stamp.check(STAMP.format).map_err(unsupported)?;
            let (full, rest) = (
                (bytes - PREAMBLE) / SEALED_CHUNK,
                (bytes - PREAMBLE) % SEALED_CHUNK,
            );
            bytes = full * CHUNK as u64
                + rest
                    .checked_sub(SEAL_BYTES as u64)
                    .ok_or(Tampered(bytes - rest))?;
        }
        let cipher = mode.cipher(stamp.map(|_| begin), purpose)?;
        let stored = Self {
            file,
            cipher,
            bytes,
            erased_by: OnceLock::new(),
        };
        stored.read_chunk(bytes, &mut Vec::new())?;
        Ok(Arc::new(stored))
    }

    /// Returns the size of the content.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether the file needs no conversion.
    #[must_use]
    pub fn fits(&self, mode: &Mode) -> bool {
        mode.fits(self.cipher.as_ref())
    }

    /// Overwrites the file once its last reader is done. It must have been replaced durably.
    pub fn erase_on_drop(&self) {
        self.erased_by.get_or_init(Process::current);
    }

    /// Reads a part of the content.
    #[must_use]
    pub fn read(self: &Arc<Self>, part: Range<u64>) -> impl BufRead + Send + use<> {
        Part {
            file: Arc::clone(self),
            left: part.start..part.end.min(self.bytes),
            chunk: Vec::new(),
            unread: 0..0,
        }
    }

    /// Reads the chunk with the byte `at` of the content. Returns the place of that byte in it.
    fn read_chunk(&self, at: u64, chunk: &mut Vec<u8>) -> io::Result<usize> {
        let begin = at - at % CHUNK as u64;
        let len = at_most_a_chunk(self.bytes - begin);
        if let Some(cipher) = &self.cipher {
            let offset = PREAMBLE + at / CHUNK as u64 * SEALED_CHUNK;
            chunk.resize(len + SEAL_BYTES, 0);
            self.file
                .read_exact_at(chunk, offset)
                .during(Operation::Read)?;
            cipher
                .open(chunk, &begin.to_le_bytes())
                .ok_or(Tampered(offset))?;
        } else {
            chunk.resize(len, 0);
            self.file
                .read_exact_at(chunk, begin)
                .during(Operation::Read)?;
        }
        Ok(at_most_a_chunk(at - begin))
    }
}

impl Drop for StoredFile {
    fn drop(&mut self) {
        if self.erased_by.get().is_some_and(|it| it.is_current()) {
            erase(&self.file);
        }
    }
}

impl NewFile {
    /// Begins to write to an empty file.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn begin(mut file: File, mode: &Mode, purpose: &str) -> io::Result<Self> {
        let cipher = mode.new_cipher(STAMP, purpose)?;
        if let Some(cipher) = &cipher {
            file.write_all(&cipher.preamble)?;
        }
        Ok(Self {
            stored: StoredFile {
                file,
                cipher,
                bytes: 0,
                erased_by: OnceLock::new(),
            },
            chunk: Vec::new(),
        })
    }

    /// Ends the file, and makes its content durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn finish(mut self) -> io::Result<Arc<StoredFile>> {
        self.write_chunk()?;
        flush_file(&self.stored.file)?;
        Ok(Arc::new(self.stored))
    }

    fn write_chunk(&mut self) -> io::Result<()> {
        let begin = self.stored.bytes;
        self.stored.bytes += self.chunk.len() as u64;
        if let Some(cipher) = &mut self.stored.cipher {
            cipher.reseed();
            cipher.seal(&mut self.chunk, 0, &begin.to_le_bytes())?;
        }
        let written = self.stored.file.write_all(&self.chunk);
        self.chunk.clear();
        written
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = bytes.len().min(CHUNK.saturating_sub(self.chunk.len()));
        self.chunk.extend_from_slice(&bytes[..len]);
        if self.chunk.len() == CHUNK {
            self.write_chunk()?;
            if self.stored.bytes.is_multiple_of(PORTION) {
                // Not simulated: it keeps the flushes of the log short.
                flush_data(&self.stored.file)?;
            }
        }
        Ok(len)
    }

    /// Does nothing, because a short chunk would end the file.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Debug for NewFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.stored.fmt(f)
    }
}

struct Part {
    file: Arc<StoredFile>,
    /// What remains to be read of the content.
    left: Range<u64>,
    chunk: Vec<u8>,
    /// What remains to be read of the chunk.
    unread: Range<usize>,
}

impl BufRead for Part {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.unread.is_empty() && !self.left.is_empty() {
            let at = self.file.read_chunk(self.left.start, &mut self.chunk)?;
            self.unread = at..CHUNK.min(at + at_most_a_chunk(self.left.end - self.left.start));
        }
        Ok(&self.chunk[self.unread.clone()])
    }

    fn consume(&mut self, bytes: usize) {
        self.unread.start += bytes;
        self.left.start += bytes as u64;
    }
}

impl Read for Part {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(into)?;
        self.consume(read);
        Ok(read)
    }
}

fn at_most_a_chunk(bytes: u64) -> usize {
    usize::try_from(bytes).map_or(CHUNK, |bytes| bytes.min(CHUNK))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_read_from_any_offset_and_cannot_be_moved_or_cut() {
        let mode = Mode::Encrypted([1; 32].into());
        let file = tempfile::tempfile().unwrap();
        let content = &b"seven b".repeat(CHUNK)[..2 * CHUNK];
        let mut new = NewFile::begin(file.try_clone().unwrap(), &mode, "test").unwrap();
        new.write_all(content).unwrap();
        new.finish().unwrap();
        let read = |purpose, from: usize| {
            let mut all = Vec::new();
            StoredFile::open(file.try_clone()?, &mode, purpose)?
                .read(from as u64..u64::MAX)
                .read_to_end(&mut all)
                .map(|_| all)
        };
        for from in [0, 1, CHUNK - 1, CHUNK, 2 * CHUNK] {
            assert!(read("test", from).unwrap() == content[from..]);
        }
        assert!(read("another purpose", 0).is_err());
        let mut first = vec![0; CHUNK + SEAL_BYTES];
        file.read_exact_at(&mut first, PREAMBLE).unwrap();
        file.write_all_at(&first, PREAMBLE + SEALED_CHUNK).unwrap();
        assert!(read("test", 0).is_err());
        for rest in [SEAL_BYTES as u64, 0] {
            file.set_len(PREAMBLE + SEALED_CHUNK + rest).unwrap();
            assert!(read("test", 0).is_err());
        }
    }
}
