//! Reads the bearer token of a request.

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use ring::digest::{SHA256, digest};

/// Returns the token of the header `Authorization: Bearer TOKEN`. It is never empty.
///
/// As RFC 9110 says, the scheme may have any case, and several spaces may follow it.
#[must_use]
pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let token = token.trim_matches(' ');
    (scheme.eq_ignore_ascii_case("Bearer") && !token.is_empty()).then_some(token)
}

/// Returns the SHA-256 of a token in lowercase hexadecimal digits, as `sha256sum` prints it. Store this in place of the token, so that neither
/// the log nor a backup has a secret. It suits random tokens, but no passwords.
#[must_use]
pub fn token_hash(token: &str) -> String {
    hex::encode(digest(&SHA256, token.as_bytes()))
}
