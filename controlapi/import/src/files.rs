//! The files of a swarm's directory: their names, their size limit, and Docker's locks on them.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use prost::bytes::Bytes;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;

use crate::error::Error;

pub(crate) const LOG: &str = "raft/wal-v3-encrypted";
pub(crate) const SNAPSHOTS: &str = "raft/snap-v3-encrypted";

/// Protobuf allows no larger message.
const FILE_BYTES_MAX: u64 = 2 << 30;

/// A file whose name consists of two numbers: a sequence number or a term, and the index of an entry.
pub(crate) struct Numbered {
    pub(crate) first: u64,
    pub(crate) index: u64,
    pub(crate) path: PathBuf,
}

/// Lists the files with this extension in the order of their numbers. A directory that does not exist has none.
pub(crate) fn numbered(dir: &Path, extension: &str) -> Result<Vec<Numbered>, Error> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(failed(dir))?,
    };
    let parse = |path: PathBuf| {
        let name = path.file_name()?.to_str()?.strip_suffix(extension)?;
        let number = |digits| u64::from_str_radix(digits, 16).ok();
        let (first, index) = name.split_once('-')?;
        let (first, index) = (number(first)?, number(index)?);
        Some(Numbered { first, index, path })
    };
    let mut files = Vec::new();
    for entry in entries {
        files.extend(parse(entry.map_err(failed(dir))?.path()));
    }
    files.sort_by_key(|file| (file.first, file.index));
    Ok(files)
}

/// Returns the content of a file.
pub(crate) fn read(path: &Path) -> Result<Bytes, Error> {
    let metadata = fs::metadata(path).map_err(|error| match (error.kind(), path.parent()) {
        (io::ErrorKind::NotFound, Some(dir)) => {
            let name = path.file_name().unwrap_or_default().display();
            Error::missing(dir, format!("the file {name} is missing"))
        }
        _ => failed(path)(error),
    })?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        let what = io::Error::other("it is not a regular file of at most 2 GiB");
        return Err(failed(path)(what));
    }
    let mut bytes = Vec::with_capacity(metadata.len().try_into().unwrap_or_default());
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes))
        .map_err(failed(path))?;
    Ok(bytes.into())
}

/// Whether a Docker Engine runs on the directory of a swarm.
///
/// It looks at Docker's file locks instead of asking the engine, because systemd starts a stopped engine for each request.
///
/// # Errors
/// If the log cannot be opened.
pub fn is_in_use(dir: &Path) -> Result<bool, Error> {
    // Opening a pipe would block.
    let newest = numbered(&dir.join(LOG), ".wal")?.pop();
    if let Some(Numbered { path, .. }) = newest.filter(|file| file.path.is_file()) {
        // Closing the file releases the lock again.
        let file = File::open(&path).map_err(failed(&path))?;
        if let Err(Errno::AGAIN | Errno::ACCESS) =
            fcntl_lock(file, FlockOperation::NonBlockingLockShared)
        {
            return Ok(true);
        }
    }
    // An engine that waits for the unlock key has not opened its log. But every engine locks this database in its data root.
    let volumes = dir.with_file_name("volumes/metadata.db");
    let is_locked = |file: File| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
    Ok(dir.ends_with("swarm") && File::open(volumes).is_ok_and(is_locked))
}

pub(crate) fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |source| Error::Io {
        path: path.to_owned(),
        source,
    }
}
