//! The key of an encrypted directory.

use std::{fmt, io};

use crate::encryption::aead::random;

/// A key that encrypts a directory or a backup: 32 random bytes, never a password. Using it needs the feature `encryption`.
///
/// Keep it on another disk. Without it, nobody can read the directory.
#[derive(Clone, PartialEq, Eq)]
pub struct Key([u8; 32]);

impl Key {
    /// Returns a new key.
    ///
    /// # Errors
    /// If the operating system has no random numbers.
    pub fn generate() -> io::Result<Self> {
        random().map(Self)
    }

    /// Returns the bytes, to store them.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl From<[u8; 32]> for Key {
    fn from(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(..)")
    }
}
