//! The file with a manager's certificate, in its state directory.
//!
//! It exists if the directory belongs to a manager, or is about to. The server needs it before it has read the store: to
//! know which member of the log it is, and to reach the others.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use control_authority::Credentials;
use proposer::log::{flush_dir, flush_file};

/// Returns the path of the file in a state directory.
pub(crate) fn path_in(state_dir: &Path) -> PathBuf {
    state_dir.join("manager.pem")
}

/// Reads the file. `None` if there is none.
///
/// # Errors
/// If it cannot be read, or is damaged.
pub(crate) fn read(path: &Path) -> io::Result<Option<Credentials>> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the file is damaged");
    Credentials::read(&text).ok_or_else(damaged).map(Some)
}

/// Reads the file, and removes it durably.
pub(crate) fn take(path: &Path) -> io::Result<Option<Credentials>> {
    let credentials = read(path)?;
    fs::remove_file(path)?;
    flush_dir(path.parent().unwrap_or(Path::new(".")))?;
    Ok(credentials)
}

/// Writes the file, and its directory if necessary. After a crash, the file has either the old or the new content.
pub(crate) fn write(path: &Path, credentials: &Credentials) -> io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    DirBuilder::new()
        .mode(0o700)
        .recursive(true)
        .create(directory)?;
    let part = path.with_extension("part");
    let mut options = OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(&part)?;
    file.write_all(&credentials.text())?;
    flush_file(&file)?;
    fs::rename(&part, path)?;
    flush_dir(directory)
}
