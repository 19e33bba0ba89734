//! Reads log files without changing them.
//!
//! Distinguishes records, the end of the log, and damage. The end may be followed by zeros, or by part of an interrupted write.
//! Only the last file may have either; the caller checks this.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use crate::disk::files::{failed, open_file, paths_in};
use crate::disk::head::Head;
use crate::disk::mode::Mode;
use crate::disk::record::{Header, Record};
use crate::disk::torn;
use crate::disk::vault::Vault;
use proposer::internal::cipher::Cipher;
use proposer::internal::files::{FileResult as _, Operation};
use proposer::{NewerFormat, StartError, Version};

/// A log file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogFile {
    /// Files are numbered without gaps.
    pub(crate) number: u64,
    pub(crate) path: PathBuf,
}

impl LogFile {
    pub(crate) fn new(dir: &Path, number: u64) -> Self {
        let path = dir.join(format!("{number:020}.wal"));
        Self { number, path }
    }

    fn at(path: PathBuf) -> Result<Self, StartError> {
        let name = path.file_stem().and_then(|name| name.to_str());
        let digits = name.filter(|name| name.len() == 20);
        match digits.map(str::parse) {
            Some(Ok(number)) => Ok(Self { number, path }),
            _ => Err(StartError::Incompatible {
                path: path.display().to_string(),
                what: "this is not the name of a log file; move the file out of the directory"
                    .to_owned(),
            }),
        }
    }
}

/// Returns the log files, oldest first.
pub(crate) fn files(dir: &Path) -> Result<Vec<LogFile>, StartError> {
    let mut files = Vec::new();
    for path in paths_in(dir).map_err(failed(dir))? {
        if path.extension().is_some_and(|extension| extension == "wal") {
            files.push(LogFile::at(path)?);
        }
    }
    files.sort();
    Ok(files)
}

/// Adds to an error about damage the greatest version of all intact records after it. The reader already has the version `reached`.
pub(crate) fn with_loss(mut error: StartError, reached: Version) -> StartError {
    if let StartError::Damaged {
        path,
        offset,
        intact,
        lost,
        ..
    } = &mut error
    {
        *intact = reached.max(*intact);
        *lost = last_version_after(path.as_ref(), *offset).filter(|last| last > intact);
    }
    error
}

/// Returns the greatest version of all intact records after `offset`, in this file and later ones.
fn last_version_after(damaged: &Path, offset: u64) -> Option<Version> {
    let files = files(damaged.parent()?).ok()?;
    let last_of = |file: &LogFile| {
        let offset = if file.path == damaged { offset } else { 0 };
        let bytes = fs::read(&file.path).ok()?;
        let part = bytes.get(usize::try_from(offset).ok()?..)?;
        let headers = Header::find(part, offset);
        headers.map(|(_, header)| header.version()).max()
    };
    let later = files.iter().filter(|file| *file.path >= *damaged);
    later.filter_map(last_of).max()
}

/// Reads one log file from its beginning.
pub(crate) struct Scan {
    path: PathBuf,
    from: CountingReader,
    mode: Mode,
    /// Known once the head is read.
    cipher: Option<Cipher>,
    len: u64,
    /// Offset after the last record read.
    end: u64,
    ended: bool,
    /// The last version read, in this file or earlier ones.
    version: Version,
}

/// An item of a log file, with its offset.
#[derive(Debug)]
pub(crate) struct Found {
    /// Offset of the item, in bytes.
    pub(crate) offset: u64,
    pub(crate) what: Item,
}

#[derive(Debug)]
pub(crate) enum Item {
    Head(Head),
    Record(Record),
    /// The end of the log, before the end of the file.
    End {
        /// Number of bytes left by an interrupted write. Only zeros follow them.
        torn: u64,
    },
}

impl Scan {
    /// Opens a file; the log before it ends at version `after`.
    pub(crate) fn open(vault: &Vault, path: &Path, after: Version) -> Result<Self, StartError> {
        let file = open_file(path, File::options().read(true)).map_err(failed(path))?;
        let len = file
            .metadata()
            .during(Operation::Stat)
            .map_err(failed(path))?
            .len();
        Ok(Self {
            path: path.to_owned(),
            from: CountingReader {
                from: BufReader::with_capacity(1 << 18, file),
                read: 0,
            },
            mode: vault.mode(),
            cipher: None,
            len,
            end: 0,
            ended: false,
            version: after,
        })
    }

    /// Returns the error for damage at `offset`. [`with_loss`] completes it.
    pub(crate) fn damaged(&self, offset: u64, what: impl Into<String>) -> StartError {
        StartError::Damaged {
            path: self.path.display().to_string(),
            offset,
            what: what.into(),
            intact: self.version,
            lost: None,
        }
    }

    /// Returns the error for an intact record that this program cannot read or apply.
    pub(crate) fn incompatible(&self, what: impl Into<String>) -> StartError {
        StartError::Incompatible {
            path: self.path.display().to_string(),
            what: what.into(),
        }
    }

    /// Continues at the first intact header after the damage at `offset`, if there is one.
    pub(crate) fn skip_damage(&mut self, offset: u64) -> Result<(), StartError> {
        // The head says whether the records are encrypted, and with which key.
        if offset == 0 && self.mode.data_key().is_some() {
            return Ok(());
        }
        let after = offset + 1;
        let rest = self.from.rest_from(after).map_err(failed(&self.path))?;
        if let Some((at, _)) = Header::find(&rest, after).next() {
            (self.from.read, self.ended) = (after + at, false);
            let moved = self.from.from.seek(SeekFrom::Start(after + at));
            moved.map_err(failed(&self.path))?;
        }
        Ok(())
    }

    /// Returns the offset after the last record read.
    pub(crate) const fn end(&self) -> u64 {
        self.end
    }

    fn read(&mut self) -> Result<Option<Found>, StartError> {
        let offset = self.from.read;
        if offset == self.len {
            return Ok(None);
        }
        let read = match offset {
            0 => Head::read(&mut self.from, &self.mode).map(|(head, cipher)| {
                self.cipher = cipher;
                Item::Head(head)
            }),
            _ => Record::read(&mut self.from, offset, self.cipher.as_ref()).map(Item::Record),
        };
        let what = match read {
            Ok(item) => {
                self.end = self.from.read;
                self.version = self.version.max(match &item {
                    Item::Head(head) => head.point.accepted.version,
                    Item::Record(record) => record.position.version,
                    Item::End { .. } => Version::ZERO,
                });
                item
            }
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                return Err(self.unsupported(error));
            }
            // From the cipher. A crash cannot cause it, because the checksums are right.
            Err(error) if error.kind() == io::ErrorKind::Other => {
                return Err(failed(&self.path)(error));
            }
            Err(error) => match self.find_end(offset, &error).map_err(failed(&self.path))? {
                Some(end) => end,
                None => return Err(self.damaged(offset, error.to_string())),
            },
        };
        Ok(Some(Found { offset, what }))
    }

    fn unsupported(&self, error: io::Error) -> StartError {
        match error.downcast::<NewerFormat>() {
            Ok(source) => StartError::Format {
                path: self.path.display().to_string(),
                source,
            },
            Err(error) => self.incompatible(error.to_string()),
        }
    }

    /// Returns the end of the log, if that is why `offset` has no readable record.
    fn find_end(&mut self, offset: u64, error: &io::Error) -> io::Result<Option<Item>> {
        let why = error.kind();
        if !matches!(
            why,
            io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData
        ) {
            return Err(io::Error::new(
                why,
                format!(
                    "cannot read at offset {offset}: {error}; check the disk, and if a write to it has failed, mount it again"
                ),
            ));
        }
        let rest = self.from.rest_from(offset)?;
        let torn = torn::written(&rest);
        let is_end =
            torn == 0 || why == io::ErrorKind::UnexpectedEof || torn::is_torn(&rest, offset);
        let torn = torn as u64;
        Ok(is_end.then_some(Item::End { torn }))
    }
}

impl Iterator for Scan {
    type Item = Result<Found, StartError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let next = self.read().transpose();
        self.ended = !matches!(
            next,
            Some(Ok(Found {
                what: Item::Record(_) | Item::Head(_),
                ..
            }))
        );
        next
    }
}

struct CountingReader {
    from: BufReader<File>,
    read: u64,
}

impl CountingReader {
    fn rest_from(&mut self, offset: u64) -> io::Result<Vec<u8>> {
        self.from.seek(SeekFrom::Start(offset))?;
        let mut rest = Vec::new();
        self.from.read_to_end(&mut rest).during(Operation::Read)?;
        Ok(rest)
    }
}

impl Read for CountingReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(out)?;
        self.read += read as u64;
        Ok(read)
    }
}
