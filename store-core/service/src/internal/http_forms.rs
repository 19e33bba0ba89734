//! The forms of commands and errors in HTTP. `store-inspect` writes them and `store-client` reads them, so they cannot disagree.

use serde::{Deserialize, Serialize};

/// A command's request ID follows this.
pub const PATH: &str = "/requests/";
/// The path for commands without an ID.
pub const PATH_WITHOUT_ID: &str = "/requests";
/// The header with a version from before the first attempt that may have applied a command.
pub const SINCE: &str = "statehouse-since";
/// With this header, [`SINCE`] covers only the attempts that the client knows of, because its ID may be a retry.
pub const MAYBE_RETRY: &str = "statehouse-maybe-retry";
/// The value of [`SINCE`] with which a client asks for a version. No release runs such a request.
pub const ASK: &str = "ask";
/// The header with which a member of a cluster answers a command: [`LEADER`] or [`FOLLOWER`].
pub const ROLE: &str = "statehouse-role";
pub const LEADER: &str = "leader";
/// This server forwards commands.
pub const FOLLOWER: &str = "follower";
/// The header with the code of an error. Only an answer with it proves that the service, and no proxy, has turned a request down.
pub const CODE: &str = "statehouse-code";
/// The code of a malformed request.
pub const BAD_REQUEST: &str = "bad-request";
/// The code of a command's refusal.
pub const REFUSED: &str = "refused";
/// The code of a refusal of which only the text is known.
pub const UNREADABLE_REFUSAL: &str = "unreadable-refusal";
/// The media type of a [`Problem`].
pub const PROBLEM: &str = "application/problem+json";

/// The answer to an applied command.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply<V> {
    pub value: V,
    /// As `VERSION@EPOCH`.
    pub position: String,
}

/// Problem details, as in RFC 9457. Their `type` is the default, `about:blank`, so `title` is the phrase of the status.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Problem<R> {
    pub title: String,
    pub status: u16,
    pub detail: String,
    pub code: String,
    /// A client decides by this field, so it needs no list of the codes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<R>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max: Option<u64>,
    /// A newer value for [`SINCE`], if the client's value is too old.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
}

impl<R> Problem<R> {
    /// Whether a command has refused the request. The program chooses the status of such a problem.
    pub fn is_refusal(&self) -> bool {
        matches!(
            (&*self.code, self.outcome),
            (REFUSED, Some(Outcome::Refused)) | (UNREADABLE_REFUSAL, Some(Outcome::NotApplied))
        )
    }
}

/// What one request has done with its command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Applied,
    Refused,
    NotApplied,
    #[serde(other)]
    Unknown,
}
