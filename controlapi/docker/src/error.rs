//! Errors in Docker's form: an HTTP status and `{"message": TEXT}`.
//!
//! Clients match on texts, so a text begins with Docker's where there is one. Details follow after `; `.

use std::fmt;

use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use controlapi_rpc::unlock_key::LOCKED;
use store_objects::phrases::OUT_OF_SEQUENCE;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// Texts quote the request, so they are cut after this many bytes.
const TEXT_BYTES_MAX: usize = 2_000;

const SWARM_LOCKED: &str = "Swarm is encrypted and needs to be unlocked; this manager is locked until you run `docker swarm unlock`";

/// The commands that the server's texts advise, and their counterparts for users of this API.
const COMMANDS: [(&str, &str); 6] = [
    ("`statectl cluster join-token", "`docker swarm join-token"),
    ("`statectl cluster rotate-root", "`docker swarm ca --rotate"),
    ("`statectl cluster unlock", "`docker swarm unlock"),
    ("`statectl node demote", "`docker node demote"),
    ("`statectl node promote", "`docker node promote"),
    ("`statectl node rm", "`docker node rm"),
];

const NO_LEADER: &str = "rpc error: code = Unknown desc = The swarm does not have a leader. \
    It's possible that too few managers are online. Make sure more than half of the managers are online.";

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// Why a request has failed.
#[derive(Debug)]
pub(crate) struct Error {
    status: StatusCode,
    text: String,
    /// The member of the body that is wrong, such as `.Mounts[0].Type`.
    member: String,
}

impl Error {
    pub(crate) fn new(status: StatusCode, text: impl Into<String>) -> Self {
        let mut text = text.into();
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        for (ours, dockers) in COMMANDS {
            text = text.replace(ours, dockers);
        }
        Self {
            status,
            text,
            member: String::new(),
        }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn not_found(text: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    pub(crate) fn unsupported(text: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_IMPLEMENTED, text)
    }

    pub(crate) fn unavailable(text: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    /// Adds the next outer step of the path to the wrong member.
    pub(crate) fn within(mut self, step: fmt::Arguments<'_>) -> Self {
        self.member = format!("{step}{}", self.member);
        self
    }

    /// For an object that the body refers to. With the status 404, clients would conclude that the object in the path is gone.
    pub(crate) fn of_reference(mut self) -> Self {
        if self.is_not_found() {
            self.status = StatusCode::BAD_REQUEST;
        }
        self
    }

    /// Names a manager by the ID of the engine beside it, which is the only ID that clients see.
    pub(crate) fn of_pair(mut self, manager: &str, engine: &str) -> Self {
        self.text = self.text.replace(manager, engine);
        self
    }

    pub(crate) const fn status(&self) -> StatusCode {
        self.status
    }

    pub(crate) fn is_locked(&self) -> bool {
        self.text == SWARM_LOCKED
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.member.trim_start_matches('.') {
            "" => f.write_str(&self.text),
            member => write!(f, "{} (in {member})", self.text),
        }
    }
}

impl std::error::Error for Error {}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        if status.message() == LOCKED {
            return Self::unavailable(SWARM_LOCKED);
        }
        if has_reason(&status, &["NOT_LEADER", "NO_QUORUM"]) {
            let text = format!("{NO_LEADER} ({})", status.message());
            return Self::new(StatusCode::INTERNAL_SERVER_ERROR, text);
        }
        // Scripts recognize a version conflict by Docker's status and text, and docker-py by the end of that text.
        let text = match status.message() {
            text if text.starts_with(OUT_OF_SEQUENCE) => OUT_OF_SEQUENCE,
            text => text,
        };
        let code = match status.code() {
            Code::Aborted => Code::Unknown,
            code => code,
        };
        let http = match code {
            Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
                StatusCode::BAD_REQUEST
            }
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists => StatusCode::CONFLICT,
            Code::ResourceExhausted if has_reason(&status, &["NO_SPACE", "OVER_QUOTA"]) => {
                StatusCode::INSUFFICIENT_STORAGE
            }
            Code::ResourceExhausted => StatusCode::PAYLOAD_TOO_LARGE,
            Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
            Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            Code::Ok
            | Code::Cancelled
            | Code::Unknown
            | Code::DeadlineExceeded
            | Code::Aborted
            | Code::Internal
            | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(http, format!("rpc error: code = {code:?} desc = {text}"))
    }
}

impl From<prost::DecodeError> for Error {
    fn from(error: prost::DecodeError) -> Self {
        Status::internal(error.to_string()).into()
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let body = serde_json::json!({ "message": self.to_string() });
        (
            self.status,
            [(CONTENT_TYPE, "application/json")],
            format!("{body}\n"),
        )
            .into_response()
    }
}

fn has_reason(status: &Status, reasons: &[&str]) -> bool {
    let info = status.get_details_error_info();
    info.is_some_and(|info| reasons.contains(&&*info.reason))
}

#[cfg(test)]
mod tests {
    use tonic_types::ErrorDetails;

    use super::*;

    /// Both had the status 413, which tells a client that its request can never succeed.
    #[test]
    fn a_full_disk_is_not_a_request_that_is_too_large() {
        for (reason, expected) in [("NO_SPACE", 507), ("OVER_QUOTA", 507), ("TOO_LARGE", 413)] {
            let details = ErrorDetails::with_error_info(reason, "", []);
            let status = Status::with_error_details(Code::ResourceExhausted, "", details);
            assert_eq!(Error::from(status).status, expected);
        }
    }
}
