//! Backups: a checkpoint, either plain or sealed with a user's key. Both forms are streams, so they need no file.
//!
//! A sealed backup is a preamble with its checksum, and then parts, of which only the last is empty. Each part has a header with its
//! length and checksums. So a reader can tell a wrong key, damage and a missing end apart.
//!
//! An encrypted backup has the preamble of a journal's encrypted files and its CRC-32, and the user's key takes the place of the data key.
//! Sealed parts of up to 256 KiB of the checkpoint follow, and then an empty part. Each part is prefixed with its length, its CRC-32, and a
//! CRC-32 of these two (4 bytes each). The associated data is the number of the part (8 bytes). Nonces begin at random and count up. If the
//! checksums of the first part are right but its tag is wrong, the key is wrong.

use std::fs::File;
use std::io::{self, Cursor, Read, Write};
use std::path::Path;

use crate::encryption::cipher::{Cipher, Preamble, SEAL_BYTES};
use crate::encryption::key::Key;
#[cfg(unix)]
pub use crate::internal::files::{
    backup_files::{save_as, save_in, save_over_sealed},
    backup_rotation::{BEGIN_BYTES, PositionOf, is_sealed},
    durable::{create_file, replace_file},
};
use crate::internal::saved_header;
use crate::{Epoch, FirstState, Replica, RestoreError, Stamp, StartError, Version};

const STAMP: Stamp = Stamp::new(*b"STATEBAK", 1);
const PURPOSE: &str = "backup";
/// Maximum content of a part in bytes.
const PART_BYTES: usize = 1 << 18;
/// The length of a sealed part, and its checksum.
const HEADER: usize = 4 + 4;
const CHECKSUM: usize = 4;

/// Writes the state that `save` produces, sealed if there is a key.
///
/// # Errors
/// If `save` or `out` fails.
pub fn write<T>(
    out: &mut dyn Write,
    key: Option<&Key>,
    save: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    let Some(key) = key else { return save(out) };
    let cipher = Cipher::create(key, STAMP, PURPOSE)?;
    out.write_all(&with_checksum(&cipher.preamble))?;
    let mut sealing = Sealing {
        out,
        cipher,
        part: Vec::new(),
        parts: 0,
    };
    let saved = save(&mut sealing)?;
    if !sealing.part.is_empty() {
        sealing.write_part()?;
    }
    sealing.write_part()?;
    sealing.out.flush()?;
    Ok(saved)
}

/// Gives the state in a backup to `load`, and checks that nothing follows it. Also returns whether the backup is sealed.
///
/// # Errors
/// If `load` fails, the key is missing or wrong, or the backup is damaged.
pub fn read<T>(
    from: &mut dyn Read,
    key: Option<&Key>,
    load: impl FnOnce(&mut dyn Read) -> Result<T, RestoreError>,
) -> Result<(T, bool), RestoreError> {
    let mut magic = Vec::new();
    from.take(STAMP.magic.len() as u64)
        .read_to_end(&mut magic)?;
    if let Some(what) = other_file(&magic) {
        return Err(RestoreError::OtherFile(what.to_owned()));
    }
    let mut source = Source {
        from: &mut magic.as_slice().chain(from),
        offset: 0,
    };
    if magic != STAMP.magic {
        let loaded = load(&mut source)?;
        source.expect_end()?;
        return Ok((loaded, false));
    }
    let mut unsealing = Unsealing::begin(source, key)?;
    let loaded = load(&mut unsealing).and_then(|loaded| {
        if unsealing.read(&mut [0])? > 0 {
            let what = "the state ends before its last encrypted part";
            return Err(damaged(unsealing.source.offset, what));
        }
        unsealing.source.expect_end()?;
        Ok((loaded, true))
    });
    loaded.map_err(|error| match error {
        RestoreError::Io(error) => error.downcast().unwrap_or_else(RestoreError::Io),
        error => error,
    })
}

/// Returns the position of the backup that begins with these bytes, which may be its first `BEGIN_BYTES`. Returns `None` if it is damaged,
/// has another key, or is too new.
#[must_use]
pub fn position(mut begin: &[u8], key: Option<&Key>) -> Option<(Epoch, Version)> {
    let read = |from: &mut dyn Read| saved_header::read(|bytes| Ok(from.read_exact(bytes)?));
    let header = if begin.starts_with(&STAMP.magic) {
        let source = Source {
            from: &mut begin,
            offset: 0,
        };
        read(&mut Unsealing::begin(source, key).ok()?)
    } else {
        read(&mut begin)
    };
    header.ok().map(|at| (at.epoch, at.version))
}

/// Says what a file with this beginning is, and what to do with it, if users take such files for backups.
#[must_use]
pub fn other_file(begin: &[u8]) -> Option<&'static str> {
    const KNOWN: [(&[u8], &str); 6] = [
        (
            b"\x1f\x8b",
            "it is compressed with gzip; decompress it first",
        ),
        (
            b"\x28\xb5\x2f\xfd",
            "it is compressed with zstd; decompress it first",
        ),
        (
            b"\xfd7zXZ\0",
            "it is compressed with xz; decompress it first",
        ),
        (b"age-encr", "it is encrypted with age; decrypt it first"),
        (
            b"-----BEG",
            "it is armored text, as from `age --armor`; decrypt it first",
        ),
        (
            b"{\"export",
            "it is an export; `import` turns it into a backup",
        ),
    ];
    let found = KNOWN.iter().find(|(magic, _)| begin.starts_with(magic));
    found.map(|(_, what)| *what)
}

struct Sealing<'a> {
    out: &'a mut dyn Write,
    cipher: Cipher,
    part: Vec<u8>,
    /// Number of parts written. Each part is bound to its number.
    parts: u64,
}

impl Sealing<'_> {
    fn write_part(&mut self) -> io::Result<()> {
        self.cipher
            .seal(&mut self.part, 0, &self.parts.to_le_bytes())?;
        let len = u32::try_from(self.part.len()).map_err(io::Error::other)?;
        let header = [len, crc32fast::hash(&self.part)].map(u32::to_le_bytes);
        self.out.write_all(&with_checksum(header.as_flattened()))?;
        self.out.write_all(&self.part)?;
        self.part.clear();
        self.parts += 1;
        Ok(())
    }
}

impl Write for Sealing<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = bytes.len().min(PART_BYTES.saturating_sub(self.part.len()));
        self.part.extend_from_slice(&bytes[..len]);
        if self.part.len() == PART_BYTES {
            self.write_part()?;
        }
        Ok(len)
    }

    /// Does nothing, because the end of the backup flushes.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Unsealing<'a> {
    source: Source<'a>,
    cipher: Cipher,
    part: Cursor<Vec<u8>>,
    /// Number of parts read.
    parts: u64,
}

impl<'a> Unsealing<'a> {
    fn begin(mut source: Source<'a>, key: Option<&Key>) -> Result<Self, RestoreError> {
        let preamble: Preamble = source.checked()?;
        let stamp = preamble.first_chunk().and_then(Stamp::decode);
        let stamp = stamp.ok_or_else(|| damaged(0, "the checksum of a header is wrong"))?;
        stamp.check(STAMP.format)?;
        Ok(Self {
            source,
            cipher: Cipher::of(key.ok_or(RestoreError::MissingKey)?, preamble, PURPOSE)?,
            part: Cursor::default(),
            parts: 0,
        })
    }

    fn read_part(&mut self) -> Result<(), RestoreError> {
        let start = self.source.offset;
        let header = self.source.checked::<HEADER>()?;
        let (numbers, _) = header.as_chunks();
        let [len, checksum] = [0, 1].map(|place| u32::from_le_bytes(numbers[place]));
        if len as usize > PART_BYTES + SEAL_BYTES {
            return Err(damaged(start, "an encrypted part is too long"));
        }
        let mut part = vec![0; len as usize];
        self.source.fill(&mut part)?;
        if crc32fast::hash(&part) != checksum {
            return Err(damaged(start, "the checksum of an encrypted part is wrong"));
        }
        match self.cipher.open(&mut part, &self.parts.to_le_bytes()) {
            Some(()) => (self.part, self.parts) = (Cursor::new(part), self.parts + 1),
            None if self.parts == 0 => return Err(RestoreError::WrongKey),
            None => {
                return Err(damaged(
                    start,
                    "authentication fails: it was changed on purpose, or parts are missing",
                ));
            }
        }
        Ok(())
    }
}

impl Read for Unsealing<'_> {
    /// Wraps a [`RestoreError`] in its error.
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let len = self.part.get_ref().len() as u64;
        let has_ended = self.parts > 0 && len == 0;
        if self.part.position() == len && !has_ended {
            self.read_part().map_err(io::Error::other)?;
        }
        self.part.read(into)
    }
}

/// Counts the bytes of a backup, so that errors can give an offset.
struct Source<'a> {
    from: &'a mut dyn Read,
    offset: u64,
}

impl Source<'_> {
    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), RestoreError> {
        self.read_exact(bytes).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => damaged(self.offset, "it is cut off"),
            _ => RestoreError::Io(error),
        })
    }

    /// Reads bytes that are followed by their checksum.
    fn checked<const N: usize>(&mut self) -> Result<[u8; N], RestoreError> {
        let (start, mut bytes, mut checksum) = (self.offset, [0; N], [0; CHECKSUM]);
        self.fill(&mut bytes)?;
        self.fill(&mut checksum)?;
        if crc32fast::hash(&bytes).to_le_bytes() != checksum {
            return Err(damaged(start, "the checksum of a header is wrong"));
        }
        Ok(bytes)
    }

    fn expect_end(&mut self) -> Result<(), RestoreError> {
        let end = self.offset;
        match self.take(1).read_to_end(&mut Vec::new())? {
            0 => Ok(()),
            _ => Err(damaged(end, "further bytes follow after its end")),
        }
    }
}

impl Read for Source<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(into)?;
        self.offset += read as u64;
        Ok(read)
    }
}

fn with_checksum(bytes: &[u8]) -> Vec<u8> {
    [bytes, &crc32fast::hash(bytes).to_le_bytes()].concat()
}

fn damaged(offset: u64, what: &str) -> RestoreError {
    let what = what.to_owned();
    RestoreError::Damaged { offset, what }
}

/// Reads and checks a backup file, as the first state of a new history. Does not change the replica.
///
/// Logs a warning, because a forgotten setting and a missing volume would otherwise take a store back in time unnoticed.
///
/// # Errors
/// If the file cannot be read, or the replica rejects it.
pub fn first_state(
    file: &Path,
    key: Option<&Key>,
    replica: &dyn Replica,
) -> Result<FirstState, StartError> {
    let state = || {
        read(&mut io::BufReader::new(File::open(file)?), key, |saved| {
            replica.read_backup(saved)
        })
    };
    let path = file.display().to_string();
    let (state, _) = state().map_err(|source| StartError::Restore { path, source })?;
    // Only the logs of Unix start from a file.
    #[cfg(unix)]
    tracing::warn!(
        "starting from the backup {}, which has version {} in epoch {}, and no later writes. If this directory should have had data, stop, \
         and check that its volume is mounted. Otherwise remove the backup from the settings after this start",
        file.display(),
        state.origin().version,
        state.origin().epoch
    );
    Ok(state)
}
