//! Replaces a small file of the state directory that only its owner may read.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use proposer::log::{flush_dir, flush_file};

/// Writes the file durably. After a crash, it has either the old or the new content, and the next call reuses the temporary file.
pub fn replace(dir: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let part = dir.join(name).with_extension("part");
    let mut file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&part)?;
    file.write_all(content)?;
    flush_file(&file)?;
    fs::rename(part, dir.join(name))?;
    flush_dir(dir)
}
