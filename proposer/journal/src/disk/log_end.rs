//! The file `log-end`, which says how far the log was durable when the file was last written.
//!
//! Without it, a log that something has cut or overwritten at its end looks like one whose last write was interrupted. The log
//! must reach at least the noted end, because nothing ever removes a durable record from it. A file that is missing or damaged
//! notes no end, so it never prevents a start.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use crate::disk::files::open_file;
use crate::disk::record::{Fields, Reader};
use crate::disk::state_dir::{LOG_END, StateDir};
use crate::disk::torn;
use proposer::internal::SALVAGE_ADVICE;
use proposer::internal::files::flush_file;
use proposer::{Stamp, StartError, Version};

/// The type of the file in its [`Stamp`].
const MAGIC: [u8; 8] = *b"STATEEND";
const FORMAT: u32 = 1;

/// Size in bytes: stamp, file, offset, version, checksum. It fits into one sector, which the disk writes as a whole.
const SIZE: usize = Stamp::SIZE + 3 * 8 + 4;

/// The end of the log. Later ends are greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogEnd {
    /// The number of the last log file.
    pub(crate) file: u64,
    /// The offset after its last record, in bytes.
    pub(crate) bytes: u64,
    /// The version of the last entry.
    pub(crate) version: Version,
}

impl LogEnd {
    /// Returns the end that was noted last, if any.
    pub(crate) fn noted(state_dir: &StateDir) -> Option<Self> {
        let bytes = fs::read(path(state_dir)).ok()?;
        Self::decode(bytes.first_chunk()?)
    }

    /// Returns the path of the file if it is damaged. A power loss can leave it empty, or with only zeros.
    pub(crate) fn damaged_file(state_dir: &StateDir) -> Option<PathBuf> {
        let is_written = fs::read(path(state_dir)).is_ok_and(|bytes| torn::written(&bytes) > 0);
        (is_written && Self::noted(state_dir).is_none()).then(|| path(state_dir))
    }

    /// Returns the error for a log that ends before this noted end, at version `found`.
    pub(crate) fn missing(self, state_dir: &StateDir, found: Version) -> StartError {
        let noted = self.version;
        StartError::Incomplete {
            path: state_dir.log_path().display().to_string(),
            what: format!(
                "the log ends at version {found}, but it was on disk up to version {noted}: its end was removed or overwritten. \
                 {SALVAGE_ADVICE}"
            ),
        }
    }

    fn encode(self) -> [u8; SIZE] {
        let mut fields = Fields::new();
        fields.put(Stamp::new(MAGIC, FORMAT).encode());
        for number in [self.file, self.bytes, self.version.get()] {
            fields.put(number.to_le_bytes());
        }
        fields.put_checksum(0);
        fields.into_bytes()
    }

    fn decode(bytes: &[u8; SIZE]) -> Option<Self> {
        let stamp = Stamp::decode(bytes.first_chunk()?)?;
        let fields = Reader(bytes).checked(0)?;
        let mut fields = Reader(&fields[Stamp::SIZE..]);
        let end = Self {
            file: fields.number(),
            bytes: fields.number(),
            version: Version::new(fields.number()),
        };
        ((stamp.magic, stamp.format) == (MAGIC, FORMAT)).then_some(end)
    }
}

/// Notes the end of the log.
#[derive(Debug)]
pub(crate) struct EndNote {
    /// `None` if the file could not be opened.
    file: Option<File>,
    noted: LogEnd,
}

impl EndNote {
    pub(crate) fn open(state_dir: &StateDir) -> Self {
        let options = &mut File::options();
        let options = options.write(true).create(true).truncate(false);
        Self {
            file: open_file(&path(state_dir), options).ok(),
            noted: LogEnd::default(),
        }
    }

    /// Notes that the log is durable up to `end`. Does not flush the note: the kernel writes it within about 30 seconds.
    ///
    /// Ignores errors, for example of a full disk. The previous note remains true.
    pub(crate) fn write(&mut self, end: LogEnd) {
        if end != self.noted
            && let Some(file) = &self.file
            && file.write_all_at(&end.encode(), 0).is_ok()
        {
            self.noted = end;
        }
    }

    /// Makes the last note durable.
    pub(crate) fn flush(&self) {
        if let Some(file) = &self.file {
            // Not simulated: the note only helps to detect damage.
            // After an error, the previous note remains true.
            let _ = flush_file(file);
        }
    }
}

fn path(state_dir: &StateDir) -> PathBuf {
    state_dir.path().join(LOG_END)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_noted_end_is_read_back_unless_it_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let state_dir = StateDir::lock(dir.path()).unwrap();
        assert_eq!(LogEnd::noted(&state_dir), None);
        let mut note = EndNote::open(&state_dir);
        assert_eq!(LogEnd::noted(&state_dir), None);
        for file in [7, 8] {
            let end = LogEnd {
                file,
                bytes: 1_000,
                version: Version::new(3),
            };
            note.write(end);
            assert_eq!(LogEnd::noted(&state_dir), Some(end));
        }
        let whole = fs::read(path(&state_dir)).unwrap();
        for bit in 0..whole.len() * 8 {
            let mut bytes = whole.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            fs::write(path(&state_dir), bytes).unwrap();
            assert_eq!(LogEnd::noted(&state_dir), None, "bit {bit}");
        }
    }
}
