//! The format of the file `data-key`: the key of all other files, sealed with the user's key.
//!
//! Its checksum tells damage from a wrong key.

use std::io;

use crate::disk::mode::{DataKeyError, Mode};
use crate::disk::record::unsupported;
use proposer::Key;
use proposer::Stamp;
use proposer::internal::cipher::Cipher;

pub(crate) const NAME: &str = "data-key";
const STAMP: Stamp = Stamp::new(*b"STATEKEY", 1);

/// Returns the content of the file. `is_complete` says that no plain file is left.
pub(crate) fn encode(user: &Key, data: &Key, is_complete: bool) -> io::Result<Vec<u8>> {
    let mut cipher = Cipher::create(user, STAMP, NAME)?;
    let mut bytes = [&cipher.preamble[..], data.as_bytes(), &[is_complete.into()]].concat();
    cipher.seal(&mut bytes, cipher.preamble.len(), &[])?;
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    Ok(bytes)
}

/// Returns the mode of the directory; `None` if the key is wrong.
pub(crate) fn decode(user: &Key, bytes: &[u8]) -> io::Result<Option<Mode>> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, DataKeyError::Damaged);
    let stamp = bytes
        .first_chunk()
        .and_then(Stamp::decode)
        .ok_or_else(damaged)?;
    stamp.check(STAMP.format).map_err(unsupported)?;
    let intact = bytes
        .split_last_chunk()
        .filter(|(covered, checksum)| crc32fast::hash(covered).to_le_bytes() == **checksum);
    let (preamble, sealed) = intact
        .and_then(|(covered, _)| covered.split_first_chunk())
        .ok_or_else(damaged)?;
    let mut content = sealed.to_vec();
    if Cipher::of(user, *preamble, NAME)?
        .open(&mut content, &[])
        .is_none()
    {
        return Ok(None);
    }
    match content.split_first_chunk() {
        Some((data, [0])) => Ok(Some(Mode::Encrypting(Key::from(*data)))),
        Some((data, [1])) => Ok(Some(Mode::Encrypted(Key::from(*data)))),
        _ => Err(damaged()),
    }
}
