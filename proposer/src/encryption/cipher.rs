//! Seals the parts of one file: records of the log, or chunks of other files.
//!
//! Each file has its own key, derived from a random salt. A sealed part is ciphertext, tag and nonce. Nonces never depend on anything
//! stored, so a truncation, a crash or a copy cannot repeat one: see `proposer/journal/src/disk/mod.rs`.

use std::io;

use crate::Stamp;
use crate::encryption::aead::{Aead, Nonce, Tag, random};
use crate::encryption::key::Key;

/// Bytes that sealing adds to a part.
pub const SEAL_BYTES: usize = size_of::<Tag>() + size_of::<Nonce>();

/// The beginning of an encrypted file: its stamp and 32 random bytes. Together they are the salt of its key.
pub type Preamble = [u8; Stamp::SIZE + 32];

/// The key of one file.
#[derive(Debug)]
pub struct Cipher {
    /// The salt, which is stored before the sealed parts.
    pub preamble: Preamble,
    /// The key that this one is derived from.
    pub source: Key,
    aead: Aead,
    /// Its low 96 bits are the last nonce.
    counter: Option<u128>,
}

impl Cipher {
    /// Returns the cipher of a new file.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn create(key: &Key, stamp: Stamp, purpose: &str) -> io::Result<Self> {
        let mut preamble: Preamble = random()?;
        preamble[..Stamp::SIZE].copy_from_slice(&stamp.encode());
        Self::of(key, preamble, purpose)
    }

    /// Returns the cipher of an existing file.
    ///
    /// # Errors
    /// Without the feature `encryption`.
    pub fn of(key: &Key, preamble: Preamble, purpose: &str) -> io::Result<Self> {
        Ok(Self {
            aead: Aead::derive(key.as_bytes(), &preamble, purpose)?,
            preamble,
            source: key.clone(),
            counter: None,
        })
    }

    /// Makes the next nonce random. Those after it count up, which saves a system call for each.
    pub const fn reseed(&mut self) {
        self.counter = None;
    }

    /// Seals the bytes from `start` on, and binds them to `context`.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn seal(&mut self, bytes: &mut Vec<u8>, start: usize, context: &[u8]) -> io::Result<()> {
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
    pub fn open(&self, part: &mut Vec<u8>, context: &[u8]) -> Option<()> {
        let (text, nonce) = part.split_last_chunk_mut()?;
        let len = self.aead.open(*nonce, context, text)?;
        part.truncate(len);
        Some(())
    }
}
