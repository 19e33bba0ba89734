//! Why a call has failed. No error has a password from a URL, or a character that controls a terminal.

use std::error::Error as _;
use std::fmt::{self, Write as _};

/// A server's text is cut after this many characters.
const TEXT_CHARS_MAX: usize = 1_000;

/// Why a call has failed. After retries, it is the error of the last attempt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// A URL, a path, an option or a command cannot be used. Nothing was sent.
    #[error("{0}")]
    Invalid(String),
    /// A server cannot be reached, is silent, or has ended its answer early.
    #[error("{0}")]
    Connection(String),
    /// A server or a proxy has answered with an error, or with another type of content.
    #[error("{url} has answered with status {status}: {detail}")]
    #[non_exhaustive]
    Status {
        /// The URL of the request, without its login and its query.
        url: String,
        /// The HTTP status.
        status: u16,
        /// The stable code, such as `over-quota`, if the server has sent problem details.
        code: Option<String>,
        /// The server's text.
        detail: String,
    },
    /// An answer or an object does not fit its type.
    #[error("{0}")]
    Undecodable(String),
    /// An answer or a mirror exceeds a limit of the [options](crate::ClientOptions).
    #[error(
        "the server has sent more than {max} bytes; ask for less, or raise the client's option `{option}`"
    )]
    #[non_exhaustive]
    TooLarge {
        /// The name of the option.
        option: &'static str,
        /// Its value.
        max: usize,
    },
}

impl ClientError {
    pub(crate) fn connection(error: reqwest::Error) -> Self {
        let place = error.url().map_or_else(|| "the server".to_owned(), place);
        let error = error.without_url();
        let (mut text, mut cause) = (format!("{place}: {error}"), error.source());
        while let Some(next) = cause {
            _ = write!(text, ": {next}");
            cause = next.source();
        }
        Self::Connection(printable(&text))
    }

    pub(crate) fn undecodable(what: &str, cause: impl fmt::Display) -> Self {
        Self::Undecodable(printable(&format!(
            "cannot decode {what}: {cause}; check that the client's types fit the server's release, and that serde can read them from JSON"
        )))
    }
}

pub(crate) fn place(url: &reqwest::Url) -> String {
    url.origin().ascii_serialization() + url.path()
}

pub(crate) fn printable(text: &str) -> String {
    let kept = text.trim().chars().take(TEXT_CHARS_MAX);
    kept.map(|it| if it.is_control() { ' ' } else { it })
        .collect()
}
