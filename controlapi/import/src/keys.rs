//! The keys with which a manager encrypts its log and snapshots. They stand in headers of the PEM file with its TLS key.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crypto_secretbox::aead::Aead as _;
use crypto_secretbox::{KeyInit as _, XSalsa20Poly1305};
use prost::Message as _;
use store_objects::wire::MaybeEncryptedRecord;
use store_objects::wire::maybe_encrypted_record::Algorithm;

use crate::error::Error;
use crate::files;

/// The header of the current key, and that of the next one. During a rotation, entries are encrypted with either.
const HEADERS: [&str; 2] = ["raft-dek:", "raft-dek-pending:"];

pub(crate) struct Keys {
    ciphers: Vec<XSalsa20Poly1305>,
    /// Whether they were encrypted with the unlock key.
    pub(crate) are_locked: bool,
}

impl Keys {
    /// Reads the keys. `None` if the file has none, like that of a worker.
    pub(crate) fn read(path: &Path, unlock_key: Option<&[u8; 32]>) -> Result<Option<Self>, Error> {
        let text = files::read(path)?;
        let text = String::from_utf8_lossy(&text);
        let damaged = || Error::damaged(path, 0, "its header `raft-dek` is not a key");
        let value = |line| {
            HEADERS
                .iter()
                .find_map(|header| str::strip_prefix(line, header))
        };
        let (mut ciphers, mut are_locked) = (Vec::new(), false);
        for value in text.lines().filter_map(value) {
            let bytes = STANDARD.decode(value.trim()).map_err(|_| damaged())?;
            let record = MaybeEncryptedRecord::decode(&*bytes).map_err(|_| damaged())?;
            let key = match Algorithm::try_from(record.algorithm).map_err(|_| damaged())? {
                Algorithm::None => record.data,
                Algorithm::FernetAes128Cbc => return Err(Error::Fips),
                Algorithm::SecretboxSalsa20Poly1305 => {
                    are_locked = true;
                    let cipher = XSalsa20Poly1305::new(unlock_key.ok_or(Error::Locked)?.into());
                    open(&cipher, &record).ok_or(Error::WrongKey)?
                }
            };
            ciphers.push(XSalsa20Poly1305::new_from_slice(&key).map_err(|_| damaged())?);
        }
        Ok((!ciphers.is_empty()).then_some(Self {
            ciphers,
            are_locked,
        }))
    }

    /// Decrypts the content of an entry or a snapshot, which begins at `offset` in the file `path`.
    pub(crate) fn decrypt(
        &self,
        sealed: &[u8],
        path: &Path,
        offset: usize,
    ) -> Result<Vec<u8>, Error> {
        let record = MaybeEncryptedRecord::decode(sealed);
        let record = record.map_err(|error| Error::damaged(path, offset, error))?;
        if record.algorithm == i32::from(Algorithm::FernetAes128Cbc) {
            return Err(Error::Fips);
        }
        // The checksum was right, so the bytes are as they were written.
        let what = "the key file for this log is missing: `certificates/swarm-node.key` is of another manager or another time";
        let plain = self.ciphers.iter().find_map(|cipher| open(cipher, &record));
        plain.ok_or_else(|| Error::missing(path, what))
    }
}

fn open(cipher: &XSalsa20Poly1305, record: &MaybeEncryptedRecord) -> Option<Vec<u8>> {
    let nonce: [u8; 24] = record.nonce.as_slice().try_into().ok()?;
    cipher.decrypt(&nonce.into(), &*record.data).ok()
}
