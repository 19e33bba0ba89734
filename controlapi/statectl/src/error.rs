//! The errors of all commands, with exit codes and hints.
//!
//! A report starts with `error:`, and ends with a `hint:` line if the user can do something. Errors of the server contain the
//! name of the gRPC code.

use std::error::Error as _;
use std::fmt::Write as _;
use std::iter::successors;
use std::path::PathBuf;
use std::{fmt, io};

use controlapi_rpc::unlock_key::LOCKED;
use store_objects::limits::ID_PREFIX_CHARS_MIN;
use store_objects::phrases::{OUT_OF_SEQUENCE, VERSIONS_OUT_OF_ORDER, WAS_DEMOTED};
use tonic::{Code, Status, TimeoutExpired};
use tonic_types::StatusExt as _;

use crate::exit::Exit;
use crate::printable::printable;

/// Hint for a request whose result is unknown.
const LOOK_FIRST: &str = "the server may have made the change; check before you try again";
/// Hint for a connection that ends without a response.
const OTHER_API: &str =
    "If this repeats, the address may be that of another API, such as the socket for `docker`";

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The command line is invalid.
    #[error("{0}")]
    Usage(String),

    /// A file cannot be read.
    #[error("cannot read {path}: {source}")]
    Unreadable {
        /// The file, as the user wrote it.
        path: String,
        /// The error of the operating system.
        source: io::Error,
    },

    /// A file cannot be written.
    #[error("cannot write {path}: {source}")]
    Unwritable {
        /// The file, as the user wrote it.
        path: String,
        /// The error of the operating system.
        source: io::Error,
    },

    /// A file or document is not a valid spec.
    #[error("{path} is not a valid spec: {source}")]
    NotASpec {
        /// The file, as the user wrote it.
        path: String,
        /// The mistake, with its position if the parser knows it.
        source: Box<dyn std::error::Error + Send + Sync>,
    },

    /// The files contain several mistakes, so nothing was applied.
    #[error("nothing was applied:{}", Mistakes(.0))]
    Mistakes(Vec<Error>),

    /// A service refers to an object that does not exist.
    #[error(
        "{place}: the service refers to the {noun} {name}, which exists neither in the cluster nor in the files"
    )]
    MissingReference {
        /// File, document and line of the service.
        place: String,
        /// The kind of object.
        noun: &'static str,
        /// Its name or id.
        name: String,
    },

    /// Objects of this kind cannot be updated.
    #[error("{noun} {reference} exists with another spec, and a {noun} cannot be updated")]
    Immutable {
        /// The kind of object.
        noun: &'static str,
        /// Its name.
        reference: String,
    },

    /// Some objects could not be applied.
    #[error("{applied} of {total} objects were applied:{}", Failures(.failures))]
    NotApplied {
        /// File, document and line of these objects, and the errors.
        failures: Vec<(String, Error)>,
        /// Number of objects that were applied.
        applied: usize,
        /// Number of objects in the files.
        total: usize,
    },

    /// No object has this name or ID.
    #[error("{noun} {reference} not found")]
    NotFound {
        /// The kind of object.
        noun: &'static str,
        /// The name or ID that the user wrote.
        reference: String,
    },

    /// No object has this name or ID, and the text is too short to stand for the ID that starts like this.
    #[error(
        "{noun} {reference} not found; a prefix of an ID needs at least {ID_PREFIX_CHARS_MIN} characters"
    )]
    ShortPrefix {
        /// The kind of object.
        noun: &'static str,
        /// The text that the user wrote.
        reference: String,
    },

    /// No leader has confirmed that the manager's state is current.
    #[error(transparent)]
    Stale(Box<Error>),

    /// Several objects have this name, or an ID that starts like this.
    #[error("{noun} {reference} is ambiguous ({} matches found):{}", .candidates.len(), Lines(.candidates))]
    Ambiguous {
        /// The kind of object.
        noun: &'static str,
        /// The name or ID that the user wrote.
        reference: String,
        /// IDs and names of these objects.
        candidates: Vec<(String, String)>,
    },

    /// A command should change several objects, but could not look up one of them.
    #[error(transparent)]
    NoneChanged(Box<Error>),

    /// Another client changed the object first.
    #[error(
        "{noun} {reference} was changed by somebody else: version {expected} was expected, version {stored} is stored (Aborted)"
    )]
    Conflict {
        /// The kind of object.
        noun: &'static str,
        /// The name or ID that the user wrote.
        reference: String,
        /// The version that the user expected.
        expected: u64,
        /// The version that the server has.
        stored: u64,
    },

    /// Other clients changed the object during every attempt.
    #[error(
        "{noun} {reference} is being changed by others; {attempts} attempts failed, version {stored} is stored (Aborted)"
    )]
    Busy {
        /// The kind of object.
        noun: &'static str,
        /// The name or ID that the user wrote.
        reference: String,
        /// Number of attempts.
        attempts: u32,
        /// The version that the server has.
        stored: u64,
    },

    /// No server accepts connections at the address.
    #[error("cannot reach the server at {host}: {source}")]
    Unreachable {
        /// The path of the socket, or the address.
        host: String,
        /// The error of the operating system.
        source: io::Error,
    },

    /// A remote port needs a certificate.
    #[error("the remote port needs a certificate")]
    NoCertificate,

    /// The cluster has no unlock key.
    #[error(
        "autolock is off, so there is no unlock key; `statectl cluster update --autolock true` creates one"
    )]
    NoUnlockKey,

    /// The program `age` cannot be started, or has failed.
    #[error("{0}")]
    Age(String),

    /// No key could be generated.
    #[error("cannot generate a key: {0}")]
    Key(String),

    /// The file with the certificate cannot be used.
    #[error("cannot use the certificate {}: {source}", .path.display())]
    Certificate {
        /// The path of the file.
        path: PathBuf,
        /// What is wrong with it.
        source: io::Error,
    },

    /// No server address was given, and there is no default.
    #[error("no server address: {0}")]
    NoDefaultPath(#[from] controlapi_rpc::NoDefaultPath),

    /// The connection ended before the response arrived.
    #[error("lost the connection to the server: {0}")]
    Broken(String),

    /// The response did not arrive in time.
    #[error("the server did not answer in time")]
    TimedOut,

    /// A command that changes nothing has got no response.
    #[error(transparent)]
    UnansweredRead(Box<Error>),

    /// The tasks of a service do not run.
    #[error("{0}")]
    NotConverged(String),

    /// A watch was interrupted and could not be resumed.
    #[error("the watch was interrupted, and {attempts} attempts to resume it failed: {}", Said(.last))]
    WatchLost {
        /// Number of attempts.
        attempts: u32,
        /// The error of the last attempt.
        last: Box<Status>,
    },

    /// The server returned an error.
    #[error("{}", Said(.0))]
    Status(Box<Status>),

    /// The output cannot be written.
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),

    /// The response cannot be converted to JSON.
    #[error("cannot convert the response to JSON: {0}")]
    Json(#[from] serde_json::Error),

    /// The response cannot be converted to YAML.
    #[error("cannot convert the response to YAML: {0}")]
    Yaml(#[from] serde_saphyr::SerializeError),
}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        // Only a status that this process created has a source.
        match successors(status.source(), |&error| error.source()).last() {
            None => Self::Status(Box::new(status)),
            Some(cause) if cause.is::<TimeoutExpired>() => Self::TimedOut,
            Some(cause) => Self::Broken(cause.to_string()),
        }
    }
}

impl Error {
    /// Marks the error of a command that changes nothing, so that its hint speaks of no change.
    pub(crate) fn of_read(self) -> Self {
        match &self {
            Self::Broken(_) | Self::TimedOut => {}
            Self::Status(status) if status.code() == Code::DeadlineExceeded => {}
            _ => return self,
        }
        Self::UnansweredRead(Box::new(self))
    }

    /// Returns the exit code.
    #[must_use]
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Usage(_)
            | Self::Unreadable { .. }
            | Self::NotASpec { .. }
            | Self::Mistakes(_)
            | Self::NoCertificate
            | Self::Certificate { .. }
            | Self::MissingReference { .. } => Exit::Usage,
            Self::NotFound { .. } | Self::ShortPrefix { .. } | Self::Ambiguous { .. } => {
                Exit::NotFound
            }
            Self::NoneChanged(cause) | Self::Stale(cause) | Self::UnansweredRead(cause) => {
                cause.exit()
            }
            Self::Conflict { .. } | Self::Busy { .. } => Exit::Conflict,
            Self::Unreachable { .. }
            | Self::NoDefaultPath(_)
            | Self::Broken(_)
            | Self::TimedOut
            | Self::WatchLost { .. } => Exit::Unreachable,
            Self::Immutable { .. }
            | Self::Unwritable { .. }
            | Self::NotConverged(_)
            | Self::Key(_)
            | Self::NoUnlockKey
            | Self::Age(_)
            | Self::Output(_)
            | Self::Json(_)
            | Self::Yaml(_) => Exit::Failed,
            Self::NotApplied { failures, .. } => failures
                .first()
                .map_or(Exit::Failed, |(_, error)| error.exit()),
            Self::Status(status) => match status.code() {
                Code::NotFound => Exit::NotFound,
                Code::AlreadyExists | Code::Aborted => Exit::Conflict,
                Code::Unavailable | Code::DeadlineExceeded => Exit::Unreachable,
                _ if is_conflict(status) => Exit::Conflict,
                _ => Exit::Failed,
            },
        }
    }

    /// Returns the text for stderr.
    #[must_use]
    pub(crate) fn report(&self) -> String {
        let mut report = format!("error: {self}\n");
        if let Some(hint) = self.hint() {
            _ = writeln!(report, "hint: {hint}");
        }
        report
    }

    /// Returns what the user can do.
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NotFound { noun, .. } | Self::ShortPrefix { noun, .. } => {
                return Some(format!("run `statectl {noun} ls` to list all {noun}s"));
            }
            Self::Ambiguous { .. } => "use the full ID",
            Self::Stale(_) => {
                "`statectl cluster status` shows the managers; --allow-stale uses this manager's last state, which may be old"
            }
            Self::NoneChanged(cause) => {
                return Some(format!("nothing was changed; {}", cause.hint()?));
            }
            Self::Conflict {
                noun, reference, ..
            } => {
                return Some(format!(
                    "check the new version with `statectl {noun} inspect {reference}`, then try again"
                ));
            }
            Self::Busy { .. } => "try again",
            Self::Immutable { .. } => "remove it and apply again, or choose another name",
            Self::NotApplied { failures, .. } => {
                return failures.first().and_then(|(_, error)| error.hint());
            }
            Self::NoCertificate | Self::Certificate { .. } => {
                "on the server's machine, `statectl cluster certificate NAME > FILE` writes one; name it with --certificate or \
                 STATE_CERTIFICATE"
            }
            Self::Unreachable { host, source } => match source.kind() {
                io::ErrorKind::NotFound if !host.contains('/') => {
                    "an address without a scheme is the path of a socket; write a remote port as tcp://HOST:PORT"
                }
                io::ErrorKind::PermissionDenied => {
                    "the socket belongs to another user; run this command as that user"
                }
                io::ErrorKind::InvalidInput if cfg!(target_os = "linux") => {
                    "the path of a socket has at most 107 bytes, and no NUL"
                }
                io::ErrorKind::InvalidInput => {
                    "the path of a socket has at most 103 bytes, and no NUL"
                }
                _ => {
                    "start the server with `stated` and its usual options, or pass its address with --host or STATE_HOST"
                }
            },
            Self::Broken(_) => return Some(format!("{LOOK_FIRST}. {OTHER_API}")),
            Self::UnansweredRead(cause) => match **cause {
                Self::Broken(_) => return Some(format!("try again. {OTHER_API}")),
                _ => "try again, or allow more time with --timeout",
            },
            Self::TimedOut => LOOK_FIRST,
            Self::NoDefaultPath(_) => "pass `--host unix:///PATH`, or set STATE_HOST",
            Self::WatchLost { .. } => "list the objects, then watch again",
            Self::Status(status) => return status_hint(status).map(Into::into),
            Self::Usage(_)
            | Self::Unreadable { .. }
            | Self::Unwritable { .. }
            | Self::NotConverged(_)
            | Self::NotASpec { .. }
            | Self::Mistakes(_)
            | Self::MissingReference { .. }
            | Self::Key(_)
            | Self::NoUnlockKey
            | Self::Age(_)
            | Self::Output(_)
            | Self::Json(_)
            | Self::Yaml(_) => {
                return None;
            }
        };
        Some(hint.into())
    }
}

/// Whether the server rejected an update because the object has a newer version.
pub(super) fn is_conflict(status: &Status) -> bool {
    // The code differs: SwarmKit's is Unknown, Statehouse's is Aborted.
    status.message().starts_with(OUT_OF_SEQUENCE)
}

/// Returns what the user can do about an error of the server.
fn status_hint(status: &Status) -> Option<&'static str> {
    match status.code() {
        Code::Unavailable if status.message() == LOCKED => None,
        Code::Unavailable => {
            let info = status.get_details_error_info();
            // Without a quorum or with a disk that hangs, the message itself says what to do.
            let is_temporary =
                info.is_none_or(|info| !matches!(&*info.reason, "NO_QUORUM" | "FLUSH_OVERDUE"));
            is_temporary
                .then_some("the server is starting, stopping or without a leader; try again")
        }
        Code::DeadlineExceeded => Some(LOOK_FIRST),
        Code::AlreadyExists => Some("choose another name, or update the existing object"),
        Code::OutOfRange if status.message().starts_with(VERSIONS_OUT_OF_ORDER) => {
            Some("the server has no such version yet; omit --from to watch from now on")
        }
        Code::OutOfRange => {
            Some("the server no longer has these changes; list the objects, then watch again")
        }
        Code::PermissionDenied if status.message().contains(WAS_DEMOTED) => None,
        Code::PermissionDenied | Code::Unauthenticated => Some("you do not have the permission"),
        _ => None,
    }
}

/// Formats the server's message with the name of its code.
pub(super) struct Said<'a>(pub(super) &'a Status);

impl fmt::Display for Said<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (code, message) = (self.0.code(), printable(self.0.message()));
        if message.is_empty() {
            write!(f, "{code} ({code:?})")
        } else {
            write!(f, "{message} ({code:?})")
        }
    }
}

/// Formats errors, one per line.
struct Mistakes<'a>(&'a [Error]);

impl fmt::Display for Mistakes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|error| write!(f, "\n  {error}"))
    }
}

/// Formats places and errors, one pair per line.
struct Failures<'a>(&'a [(String, Error)]);

impl fmt::Display for Failures<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(place, error)| write!(f, "\n  {place}: {error}"))
    }
}

/// Formats IDs and names, one pair per line.
struct Lines<'a>(&'a [(String, String)]);

impl fmt::Display for Lines<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(id, name)| write!(f, "\n  {id}  {}", printable(name)))
    }
}

#[cfg(test)]
mod tests;
