//! The file with a manager's certificate, in its state directory.
//!
//! It exists if the directory belongs to a manager, or is about to. The server needs it before it has read the store: to
//! know which member of the log it is, and to reach the others.

use std::path::{Path, PathBuf};
use std::{fs, io};

use controlapi_authority::Credentials;
use proposer::internal::files::flush_dir;
use proposer_journal::internal::Vault;

pub const NAME: &str = "manager.pem";

/// Returns the path of the file in a state directory.
pub fn path_in(state_dir: &Path) -> PathBuf {
    state_dir.join(NAME)
}

/// Reads the file. `None` if there is none.
///
/// # Errors
/// If it cannot be read, or is damaged.
pub fn read(vault: &Vault) -> io::Result<Option<Credentials>> {
    let Some(text) = vault.read(NAME)? else {
        return Ok(None);
    };
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the file is damaged");
    str::from_utf8(&text)
        .ok()
        .and_then(Credentials::read)
        .ok_or_else(damaged)
        .map(Some)
}

/// Reads the file, and removes it durably.
pub fn take(vault: &Vault) -> io::Result<Option<Credentials>> {
    let credentials = read(vault)?;
    fs::remove_file(path_in(vault.dir()))?;
    flush_dir(vault.dir())?;
    Ok(credentials)
}

/// Writes the file. After a crash, the file has either the old or the new content.
pub fn write(vault: &Vault, credentials: &Credentials) -> io::Result<()> {
    vault.write(NAME, &credentials.text())
}
