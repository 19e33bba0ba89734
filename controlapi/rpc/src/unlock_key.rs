//! The key that unlocks managers, in Docker's notation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

const PREFIX: &str = "SWMKEY-1-";

/// Programs read at most this many bytes of a file with a key. A key has 52.
pub const TEXT_BYTES_MAX: u64 = 512;

/// The message with which a locked manager answers every call.
pub const LOCKED: &str = "this manager is locked; run `statectl cluster unlock` on its machine";

/// A text is not an unlock key. The error does not quote it, because it may be most of one.
#[derive(Debug, thiserror::Error)]
#[error(
    "this is not an unlock key, which is {PREFIX} and 43 more characters; `statectl cluster unlock-key` shows it on a manager that is not locked"
)]
#[non_exhaustive]
pub struct NotAKey;

/// Returns the text of a key.
#[must_use]
pub fn text(key: &[u8]) -> String {
    format!("{PREFIX}{}", STANDARD_NO_PAD.encode(key))
}

/// Reads a key. Ignores white space around it.
///
/// # Errors
/// If the text has another form.
pub fn parse(text: &str) -> Result<[u8; 32], NotAKey> {
    let encoded = text.trim().strip_prefix(PREFIX).ok_or(NotAKey)?;
    STANDARD_NO_PAD
        .decode(encoded)
        .ok()
        .and_then(|key| key.try_into().ok())
        .ok_or(NotAKey)
}
