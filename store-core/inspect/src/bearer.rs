//! Reads the bearer token of a request.

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;

/// Returns the token of the header `Authorization: Bearer TOKEN`. It is never empty.
///
/// As RFC 9110 says, the scheme may have any case, and several spaces may follow it.
#[must_use]
pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let token = token.trim_matches(' ');
    (scheme.eq_ignore_ascii_case("Bearer") && !token.is_empty()).then_some(token)
}
