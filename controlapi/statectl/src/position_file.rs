//! `FILE.position` has the epoch and the version of the sealed backup `FILE`, which only the owner of the private key could read there.
//!
//! It also has the MAC from the header of `age`, which differs in each file. So it never speaks for another backup at that path.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use proposer::{Epoch, Version};
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Content {
    statehouse_position: u32,
    mac: String,
    epoch: u64,
    version: u64,
}

fn path_beside(backup: &Path) -> PathBuf {
    backup.with_added_extension("position")
}

fn content_beside(backup: &Path) -> Option<Content> {
    serde_json::from_slice(&fs::read(path_beside(backup)).ok()?).ok()
}

/// Returns the MAC of the sealed file that begins with these bytes.
fn mac(begin: &[u8]) -> Option<&str> {
    let mut lines = begin.split(|byte| *byte == b'\n');
    str::from_utf8(lines.find_map(|line| line.strip_prefix(b"--- "))?).ok()
}

/// Returns the position of the sealed file at `backup`, which begins with these bytes.
pub(crate) fn read(backup: &Path, begin: &[u8]) -> Option<(Epoch, Version)> {
    let content = content_beside(backup)?;
    (content.statehouse_position == FORMAT && content.mac == mac(begin)?)
        .then(|| (Epoch::new(content.epoch), Version::new(content.version)))
}

/// Removes the file beside a backup, unless something else has its name.
pub(crate) fn remove(backup: &Path) -> io::Result<()> {
    let path = path_beside(backup);
    // It is not flushed, because its loss only keeps one more backup. So a power loss may leave it empty.
    if content_beside(backup).is_some() || fs::metadata(&path).is_ok_and(|it| it.len() == 0) {
        fs::remove_file(path)?;
    }
    Ok(())
}

/// Notes the position of a new sealed file. The former note must be removed.
pub(crate) fn write(
    backup: &Path,
    begin: &[u8],
    (epoch, version): (Epoch, Version),
) -> io::Result<()> {
    let content = Content {
        statehouse_position: FORMAT,
        mac: mac(begin).ok_or(io::ErrorKind::InvalidData)?.to_owned(),
        epoch: epoch.get(),
        version: version.get(),
    };
    let mut file = File::create_new(path_beside(backup))?;
    file.write_all((serde_json::to_string(&content)? + "\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIXTURE: &str =
        "{\"statehouse_position\":1,\"mac\":\"c2VhbA\",\"epoch\":7,\"version\":42}\n";
    const SEALED: &[u8] = b"age-encryption.org/v1\n-> X25519 a\nb\n--- c2VhbA\n\xff\xfe";

    #[test]
    fn a_position_is_stored_in_format_1_and_holds_only_for_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let (backup, position) = (dir.path().join("b"), (Epoch::new(7), Version::new(42)));
        write(&backup, SEALED, position).unwrap();
        assert_eq!(fs::read_to_string(path_beside(&backup)).unwrap(), FIXTURE);
        assert_eq!(read(&backup, SEALED), Some(position));
        assert_eq!(read(&backup, b"age-encryption.org/v1\n--- b3RoZXI\n"), None);
    }

    #[test]
    fn another_file_with_that_name_stays() {
        let dir = tempfile::tempdir().unwrap();
        let backup = dir.path().join("b");
        fs::write(path_beside(&backup), "mine").unwrap();
        remove(&backup).unwrap();
        write(&backup, SEALED, (Epoch::new(7), Version::new(42))).unwrap_err();
        assert_eq!(fs::read_to_string(path_beside(&backup)).unwrap(), "mine");
    }
}
