//! The path of a request: an optional version of the API, such as `/v1.47`, and segments.

use std::fmt;

use axum::http::HeaderValue;
use percent_encoding::percent_decode_str;

use crate::error::{Error, Result};

/// A version of Docker's API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ApiVersion(pub(crate) u32, pub(crate) u32);

impl ApiVersion {
    /// The first version with swarms.
    pub(crate) const OLDEST: Self = Self(1, 24);
    /// The lowest version of the API in which a service has limits on swap.
    pub(crate) const WITH_SWAP: Self = Self(1, 52);
    /// The lowest version of the API in which a network has a status.
    pub(crate) const WITH_NETWORK_STATUS: Self = Self(1, 52);
    /// The lowest version of the API in which events have the content type of JSON Lines.
    pub(crate) const WITH_JSON_LINES: Self = Self(1, 52);
    /// From the next version on, clients may expect to build images over HTTP/2 on this socket.
    pub(crate) const NEWEST: Self = Self(1, 52);

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (major, minor) = text.split_once('.')?;
        Some(Self(major.parse().ok()?, minor.parse().ok()?))
    }
}

impl fmt::Display for ApiVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

impl From<ApiVersion> for HeaderValue {
    fn from(version: ApiVersion) -> Self {
        Self::try_from(version.to_string())
            .expect("a valid header because it has only digits and a dot")
    }
}

/// Returns the version and the decoded segments of a path. Fails if the version is not supported.
pub(crate) fn split(path: &str) -> Result<(ApiVersion, Vec<String>)> {
    let mut segments = path.split_terminator('/').skip(1).peekable();
    let version = segments
        .peek()
        .and_then(|first| ApiVersion::parse(first.strip_prefix('v')?));
    let decoded = |segment| percent_decode_str(segment).decode_utf8_lossy().into_owned();
    let segments = segments.skip(version.iter().len()).map(decoded);
    let (oldest, newest) = (ApiVersion::OLDEST, ApiVersion::NEWEST);
    match version.unwrap_or(newest) {
        version if version > newest => Err(Error::invalid(format!(
            "client version {version} is too new. Maximum supported API version is {newest}"
        ))),
        version if version < oldest => Err(Error::invalid(format!(
            "client version {version} is too old. Minimum supported API version is {oldest}; upgrade the client"
        ))),
        version => Ok((version, segments.collect())),
    }
}

/// Whether an engine answers a `POST` to this path with a raw stream, even if the client asks for no upgrade.
pub(crate) fn is_raw_stream(path: &str) -> bool {
    split(path).is_ok_and(|(_, segments)| {
        matches!(&*segments, [kind, _, action] if matches!((&**kind, &**action), ("containers", "attach") | ("exec", "start")))
    })
}
