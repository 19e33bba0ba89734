//! Protects the bytes in a row with a checksum, and with the cipher of all logs if there is a key.
//!
//! Both cover the row's numbers and the service, so a row cannot stand in for another. Each row has a key of its own, derived from a random
//! salt, so instances need not agree on nonces.

use std::borrow::Cow;

use proposer::internal::cipher::{Cipher, Preamble};
use proposer::{Key, Stamp};

use crate::error::{Error, Result};
use crate::tables::FORMAT;

const STAMP: Stamp = Stamp::new(*b"STATESQL", FORMAT);

#[derive(Clone)]
pub(crate) struct Seal {
    /// The random ID of the tables.
    pub(crate) service: i64,
    pub(crate) key: Option<Key>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    Checksum,
    Authentication,
}

impl Flaw {
    pub(crate) fn of(self, row: &str) -> Error {
        Error::damaged(match self {
            Self::Checksum => format!("{row} is damaged: its checksum is wrong"),
            Self::Authentication => {
                format!("{row} fails its authentication: it was changed or replaced")
            }
        })
    }
}

impl Seal {
    /// Returns the bytes to store.
    pub(crate) fn close(&self, purpose: &str, numbers: &[i64], content: &[u8]) -> Result<Vec<u8>> {
        let place = self.place(purpose, numbers);
        let mut bytes = Vec::with_capacity(content.len() + 2 * size_of::<Preamble>());
        if let Some(key) = &self.key {
            let sealed = Cipher::create(key, STAMP, purpose).and_then(|mut cipher| {
                bytes.extend_from_slice(&cipher.preamble);
                bytes.extend_from_slice(content);
                cipher.seal(&mut bytes, size_of::<Preamble>(), &place)
            });
            sealed.map_err(|error| Error::unavailable(format!("cannot encrypt: {error}")))?;
        } else {
            bytes.extend_from_slice(content);
        }
        bytes.extend(checksum(&place, &bytes));
        Ok(bytes)
    }

    /// Returns the content of stored bytes.
    pub(crate) fn open<'a>(
        &self,
        purpose: &str,
        numbers: &[i64],
        stored: &'a [u8],
    ) -> std::result::Result<Cow<'a, [u8]>, Flaw> {
        let place = self.place(purpose, numbers);
        let intact = stored.split_last_chunk();
        let intact = intact.filter(|(bytes, sum)| checksum(&place, bytes) == **sum);
        let (bytes, _) = intact.ok_or(Flaw::Checksum)?;
        let Some(key) = &self.key else {
            return Ok(Cow::Borrowed(bytes));
        };
        let opened = bytes.split_first_chunk().and_then(|(preamble, sealed)| {
            let cipher = Cipher::of(key, *preamble, purpose).ok()?;
            let mut content = sealed.to_vec();
            cipher.open(&mut content, &place).map(|()| content)
        });
        opened.map(Cow::Owned).ok_or(Flaw::Authentication)
    }

    fn place(&self, purpose: &str, numbers: &[i64]) -> Vec<u8> {
        let numbers = [self.service].into_iter().chain(numbers.iter().copied());
        purpose
            .bytes()
            .chain(numbers.flat_map(i64::to_le_bytes))
            .collect()
    }
}

fn checksum(place: &[u8], bytes: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(place);
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}

/// Returns a random number above zero.
pub(crate) fn random() -> i64 {
    let number = getrandom::u64().expect("the system has random numbers");
    (number >> 1).cast_signed().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_of_a_row_or_of_its_place_is_noticed() {
        for key in [None, Some(Key::from([7; 32]))] {
            let seal = Seal { service: 1, key };
            let stored = seal.close("log", &[5], b"content").unwrap();
            assert_eq!(*seal.open("log", &[5], &stored).unwrap(), *b"content");
            assert_eq!(
                stored.windows(7).any(|it| it == b"content"),
                seal.key.is_none()
            );
            for bit in 0..stored.len() * 8 {
                let mut changed = stored.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(seal.open("log", &[5], &changed), Err(Flaw::Checksum));
                assert!(seal.open("log", &[5], &stored[..bit / 8]).is_err());
            }
            let other = Seal {
                service: 2,
                ..seal.clone()
            };
            assert!(other.open("log", &[5], &stored).is_err());
            assert!(seal.open("log", &[6], &stored).is_err());
            assert!(seal.open("mail", &[5], &stored).is_err());
        }
    }

    #[test]
    fn a_new_checksum_does_not_move_an_encrypted_row() {
        let seal = Seal {
            service: 1,
            key: Some(Key::from([7; 32])),
        };
        let mut stored = seal.close("log", &[5], b"content").unwrap();
        stored.truncate(stored.len() - 4);
        stored.extend(checksum(&seal.place("log", &[6]), &stored));
        assert_eq!(seal.open("log", &[6], &stored), Err(Flaw::Authentication));
    }
}
