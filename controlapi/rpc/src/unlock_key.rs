//! The key that unlocks managers, in Docker's notation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use store_objects::wire::GetUnlockKeyRequest;
use tonic::Request;
use tonic::metadata::MetadataValue;

const PREFIX: &str = "SWMKEY-1-";

/// Programs read at most this many bytes of a file with a key. A key has 52.
pub const TEXT_BYTES_MAX: u64 = 512;

/// The message with which a locked manager answers every call.
pub const LOCKED: &str = "this manager is locked; run `statectl cluster unlock` on its machine";

/// The header of `GetUnlockKey` with the key that the client has kept, which may be empty.
///
/// The previous key works until a client has received the new one. A request without this header counts as the receipt. A client with
/// this header asks for the key, shows or stores it, and then asks again with that key in the header.
pub const KEPT_HEADER: &str = "statehouse-kept-key";

/// Returns a request for the key from a client that has kept this key, or none.
#[must_use]
pub fn request(kept: Option<&str>) -> Request<GetUnlockKeyRequest> {
    let mut request = Request::new(GetUnlockKeyRequest {});
    let kept = kept.and_then(|kept| kept.parse().ok());
    let mut kept = kept.unwrap_or_else(|| MetadataValue::from_static(""));
    kept.set_sensitive(true);
    request.metadata_mut().insert(KEPT_HEADER, kept);
    request
}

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
