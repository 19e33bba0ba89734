//! Seals the parts of one file: records of the log, or chunks of other files.
//!
//! Each file has its own key, derived from a random salt. A sealed part is ciphertext, tag and nonce. Nonces never depend on anything
//! stored, so a truncation, a crash or a copy cannot repeat one: see `docs/formats.md`.

use std::io;

use crate::Stamp;
use crate::disk::aead::{Aead, Nonce, Tag, random};
use crate::disk::key::Key;

/// Bytes that sealing adds to a part.
pub(crate) const SEAL_BYTES: usize = size_of::<Tag>() + size_of::<Nonce>();

/// The beginning of an encrypted file: its stamp and 32 random bytes. Together they are the salt of its key.
pub(crate) type Preamble = [u8; Stamp::SIZE + 32];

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
#[error("{}; restore `data-key` from a backup of this directory", self.what())]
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

/// The key of one file.
#[derive(Debug)]
pub(crate) struct Cipher {
    pub(crate) preamble: Preamble,
    /// The key that this one is derived from.
    source: Key,
    aead: Aead,
    /// Its low 96 bits are the last nonce.
    counter: Option<u128>,
}

impl Cipher {
    /// Returns the cipher of a new file.
    pub(crate) fn create(key: &Key, stamp: Stamp, purpose: &str) -> io::Result<Self> {
        let mut preamble: Preamble = random()?;
        preamble[..Stamp::SIZE].copy_from_slice(&stamp.encode());
        Self::of(key, preamble, purpose)
    }

    /// Returns the cipher of an existing file.
    pub(crate) fn of(key: &Key, preamble: Preamble, purpose: &str) -> io::Result<Self> {
        Ok(Self {
            aead: Aead::derive(key.as_bytes(), &preamble, purpose)?,
            preamble,
            source: key.clone(),
            counter: None,
        })
    }

    /// Makes the next nonce random. Those after it count up, which saves a system call for each.
    pub(crate) const fn reseed(&mut self) {
        self.counter = None;
    }

    /// Seals the bytes from `start` on, and binds them to `context`.
    pub(crate) fn seal(
        &mut self,
        bytes: &mut Vec<u8>,
        start: usize,
        context: &[u8],
    ) -> io::Result<()> {
        let counter = match self.counter {
            Some(last) => last.wrapping_add(1),
            None => u128::from_le_bytes(random()?),
        };
        self.counter = Some(counter);
        let [nonce @ .., _, _, _, _] = counter.to_le_bytes();
        let tag = self.aead.seal(nonce, context, &mut bytes[start..])?;
        bytes.extend_from_slice(&tag);
        bytes.extend_from_slice(&nonce);
        Ok(())
    }

    /// Replaces a sealed part with its content. `None` if it is not authentic.
    #[must_use]
    pub(crate) fn open(&self, part: &mut Vec<u8>, context: &[u8]) -> Option<()> {
        let (text, nonce) = part.split_last_chunk_mut()?;
        let len = self.aead.open(*nonce, context, text)?;
        part.truncate(len);
        Some(())
    }
}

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
