//! Which files of a directory are encrypted, and the errors for a file that does not fit.

use std::io;

use proposer::Key;
use proposer::Stamp;
use proposer::internal::cipher::{Cipher, Preamble};

/// Which files of a directory are encrypted, and their data key.
#[derive(Clone, Debug, Default)]
pub enum Mode {
    /// None.
    #[default]
    Plain,
    /// New files, and some of the others.
    Encrypting(Key),
    /// All. A plain file is an error.
    Encrypted(Key),
    /// Some, but no new files.
    Decrypting(Key),
}

impl Mode {
    pub(crate) const fn data_key(&self) -> Option<&Key> {
        match self {
            Self::Plain => None,
            Self::Encrypting(key) | Self::Encrypted(key) | Self::Decrypting(key) => Some(key),
        }
    }

    fn key_of_new_files(&self) -> Option<&Key> {
        self.data_key()
            .filter(|_| !matches!(self, Self::Decrypting(_)))
    }

    /// Whether a file with this cipher needs no conversion.
    pub(crate) fn fits(&self, cipher: Option<&Cipher>) -> bool {
        self.key_of_new_files() == cipher.map(|cipher| &cipher.source)
    }

    /// Returns the cipher of a new file, if it needs one.
    pub(crate) fn new_cipher(&self, stamp: Stamp, purpose: &str) -> io::Result<Option<Cipher>> {
        self.key_of_new_files()
            .map(|key| Cipher::create(key, stamp, purpose))
            .transpose()
    }

    /// Returns the cipher of an existing file. A plain one has no preamble.
    pub(crate) fn cipher(
        &self,
        preamble: Option<Preamble>,
        purpose: &str,
    ) -> io::Result<Option<Cipher>> {
        match (preamble, self.data_key()) {
            (None, _) if matches!(self, Self::Encrypted(_)) => Err(Tampered(0).into()),
            (None, _) => Ok(None),
            (Some(preamble), Some(key)) => Cipher::of(key, preamble, purpose).map(Some),
            (Some(_), None) => Err(io::Error::other(DataKeyError::Missing)),
        }
    }
}

/// The part at this offset is not authentic.
#[derive(Debug, thiserror::Error)]
#[error("authentication fails at offset {0}: the file was changed or replaced")]
pub(crate) struct Tampered(pub(crate) u64);

impl From<Tampered> for io::Error {
    /// Not `InvalidData`, which the log may take for a torn end.
    fn from(error: Tampered) -> Self {
        Self::other(error)
    }
}

/// The file `data-key` cannot be used. The text has the advice for a single node.
#[derive(Debug, thiserror::Error)]
#[error(
    "{}. Keep the directory. If you have a copy of its file `data-key`, put that back. Otherwise nothing in it can be read, so start an empty \
     directory from your newest backup, which needs only your key, and gives up all later writes",
    self.what()
)]
pub(crate) enum DataKeyError {
    Missing,
    Damaged,
}

impl DataKeyError {
    pub(crate) const fn what(&self) -> &'static str {
        match self {
            Self::Missing => "it is encrypted, but the file `data-key` is missing",
            Self::Damaged => "the file is damaged",
        }
    }
}
