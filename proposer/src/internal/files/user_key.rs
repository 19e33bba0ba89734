//! The file in which a user keeps a key: its 32 bytes, which `--key-file` of `store-cli` reads, too.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use crate::encryption::key::Key;
use crate::internal::files::durable::create_file;

impl Key {
    /// Writes the key to a new file that only its owner can read. The file is on disk when this returns.
    ///
    /// # Errors
    /// If the file exists, because it may have the only copy of another key. Also if the disk fails.
    pub fn to_file(&self, path: impl AsRef<Path>) -> io::Result<()> {
        let path = path.as_ref();
        create_file(path, |out| out.write_all(self.as_bytes())).map_err(|error| at(path, &error))
    }

    /// Reads a key that [`to_file`](Self::to_file) has written.
    ///
    /// # Errors
    /// If the file cannot be read, or does not have exactly 32 bytes.
    pub fn from_file(path: impl AsRef<Path>) -> io::Result<Self> {
        let path = path.as_ref();
        let read = || {
            let mut bytes = Vec::new();
            File::open(path)?.take(33).read_to_end(&mut bytes)?;
            <[u8; 32]>::try_from(bytes).map_err(|_| {
                let what =
                    "a key has exactly 32 bytes; name the file that `Key::to_file` has written";
                io::Error::new(io::ErrorKind::InvalidData, what)
            })
        };
        read().map(Self::from).map_err(|error| at(path, &error))
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_key_file_is_private_and_is_never_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let (path, key) = (dir.path().join("key"), Key::from([7; 32]));
        key.to_file(&path).unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let error = Key::from([8; 32]).to_file(&path).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(Key::from_file(&path).unwrap(), key);
        assert_eq!(dir.path().read_dir().unwrap().count(), 1);
        for len in [0, 31, 33] {
            fs::write(&path, vec![7; len]).unwrap();
            let error = Key::from_file(&path).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        }
    }
}
