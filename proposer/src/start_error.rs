//! Why a proposer cannot start, and what to do about it.

use std::fmt;

use crate::advice::SALVAGE_ADVICE;
use crate::{NewerFormat, RestoreError, Version};

/// Why a proposer cannot start. Nothing on disk was changed.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The proposer was already started.
    #[error("the proposer was started before; a proposer serves one store")]
    Started,
    /// The declaration of the store's tables is invalid.
    #[error("the schema is invalid: {0}")]
    Schema(String),
    /// This program could decode the stored objects, but would lose or misread values, or finds a duplicate in a unique index. The text
    /// says what to do.
    #[error("{0}")]
    Refused(String),
    /// A file is damaged.
    #[error("{path}: damaged at offset {offset}: {what}; {} may be lost. {SALVAGE_ADVICE}", endangered(*intact, *lost))]
    Damaged {
        /// The file.
        path: String,
        /// Where the damage begins, in bytes from the beginning of the file.
        offset: u64,
        /// What is wrong there.
        what: String,
        /// The last version before the damage.
        intact: Version,
        /// The greatest version found after the damage, if any.
        lost: Option<Version>,
    },
    /// A file, or the end of one, is missing.
    #[error("{path}: {what}")]
    Incomplete {
        /// The file or directory where this was noticed.
        path: String,
        /// What is missing, and what to do.
        what: String,
    },
    /// A file is intact, but this program cannot read it, or rejects its content.
    #[error("{path}: {what}; nothing is damaged")]
    Incompatible {
        /// The file.
        path: String,
        /// What this program cannot read, and what to do.
        what: String,
    },
    /// A later release wrote the file.
    #[error("{path}: {source}")]
    Format {
        /// The file.
        path: String,
        /// The release that can read it.
        source: NewerFormat,
    },
    /// The replica rejected the checkpoint, and there is no other.
    #[error("{path}: {source}")]
    Restore {
        /// The file.
        path: String,
        /// Why it was rejected.
        source: RestoreError,
    },
    /// The directory is encrypted, and no key was given.
    #[error("{path}: the directory is encrypted; open it with its key")]
    MissingKey {
        /// The directory.
        path: String,
    },
    /// The directory is encrypted with another key.
    #[error("{path}: the directory is encrypted with another key; nothing is damaged")]
    WrongKey {
        /// The directory.
        path: String,
    },
    /// The key is right, but a part of a file was not written with it, or not at this place.
    #[error(
        "{path}: authentication fails at offset {offset}: the file was changed or replaced. {SALVAGE_ADVICE}"
    )]
    Tampered {
        /// The file.
        path: String,
        /// Where the part begins, in bytes from the beginning of the file.
        offset: u64,
    },
    /// The storage belongs to another member of a cluster.
    #[error(
        "{path}: belongs to member {owner}; check that this member has its own ID and path, and that its own volume is mounted. \
         Give a new member an empty directory. Never start a copy of a directory under its owner's ID, because that can lose writes"
    )]
    OtherMember {
        /// The directory.
        path: String,
        /// The ID of the member that has used it.
        owner: u64,
    },
    /// Another process uses the same directory.
    #[error("{path}: in use by {}", holder.map_or_else(|| "another process".to_owned(), |id| format!("process {id}")))]
    Locked {
        /// The lock file.
        path: String,
        /// The ID of the process that holds the lock, if known.
        holder: Option<u32>,
    },
    /// A file could not be read or written.
    #[cfg_attr(unix, error("{path}: {source}{}", crate::internal::files::file_error::advice_at_start(.source)))]
    #[cfg_attr(not(unix), error("{path}: {source}"))]
    Io {
        /// The file.
        path: String,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The log is in a database, and cannot be used.
    #[error("{place}: {what}")]
    Database {
        /// The server, the database and the schema. It contains no password.
        place: String,
        /// The kind of the problem.
        problem: DatabaseProblem,
        /// What is wrong, and what to do.
        what: String,
    },
}

/// Why a log in a database cannot be used. See [`StartError::Database`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DatabaseProblem {
    /// The URL, an option or a setting of the server is not acceptable.
    Settings,
    /// The server cannot be reached, or refuses a login or a statement. A later attempt may succeed.
    Unavailable,
    /// The log's tables do not exist.
    NoTables,
    /// The tables were to be created, but they exist.
    TablesExist,
    /// The key is missing or wrong, or the tables are not encrypted.
    Key,
    /// A row is damaged or missing.
    Damaged,
    /// The tables are intact, but this program cannot use their content.
    Incompatible,
    /// The backup from which the tables were to be created cannot be used.
    Backup,
}

impl StartError {
    /// Whether a file is damaged or missing, so that other files may replace it.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Damaged { .. }
                | Self::Incomplete { .. }
                | Self::Tampered { .. }
                | Self::Restore {
                    source: RestoreError::Damaged { .. },
                    ..
                }
        )
    }
}

/// Shows the same text as [`Display`](fmt::Display), because a `main` that returns the error prints this form.
impl fmt::Debug for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Names the versions that follow the damage.
fn endangered(intact: Version, lost: Option<Version>) -> String {
    let next = intact.next();
    match lost {
        Some(version) if version > next => format!("versions {next} to {version}"),
        Some(_) => format!("version {next}"),
        None => format!("everything after version {intact}"),
    }
}
