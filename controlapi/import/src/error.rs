//! Why a directory cannot be read.

use std::io;
use std::path::{Path, PathBuf};

/// Why the directory of a swarm cannot be read. Each text says what to do.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The operating system cannot read a file.
    #[error("cannot read {}: {source}{}", path.display(), advice(source))]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The directory has neither a log nor a certificate.
    #[error(
        "{} is not the directory of a swarm: it has no folder `certificates`; Docker keeps that in `swarm` under its data root, usually /var/lib/docker/swarm",
        .0.display()
    )]
    NoSwarm(PathBuf),
    /// The directory is that of a worker.
    #[error(
        "{} is the directory of a worker, which does not have the swarm's state; use the directory of a manager",
        .0.display()
    )]
    Worker(PathBuf),
    /// The swarm has autolock, and there is no key.
    #[error("the swarm is locked, and needs the key that `docker swarm unlock-key` prints")]
    Locked,
    /// The swarm has autolock with another key.
    #[error(
        "the unlock key does not unlock this swarm; a manager that was down while the key was rotated needs the previous one"
    )]
    WrongKey,
    /// The swarm uses another cipher.
    #[error("the swarm runs in FIPS mode, whose encryption this release cannot read")]
    Fips,
    /// A file is missing.
    #[error("{} is incomplete: {what}; use a complete copy, or the directory of another manager", path.display())]
    Missing {
        /// The directory that lacks it.
        path: PathBuf,
        /// What is missing.
        what: String,
    },
    /// A file is damaged.
    #[error(
        "{} is damaged at byte {offset}: {what}; use a backup, or the directory of another manager. If Docker starts on this directory, let it, stop it, and try again",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Where the damaged record begins.
        offset: usize,
        /// What is wrong there.
        what: String,
    },
    /// The state has something that this release would lose.
    #[error(
        "{object} has {what}, which this release does not know and would lose; a newer Docker has probably written it. Use a newer release, or remove that setting in Docker"
    )]
    Unknown {
        /// The kind and ID of the object, or another part of the state.
        object: String,
        /// The field.
        what: String,
    },
}

impl Error {
    pub(crate) fn damaged(path: &Path, offset: usize, what: impl std::fmt::Display) -> Self {
        Self::Damaged {
            path: path.to_owned(),
            offset,
            what: what.to_string(),
        }
    }

    pub(crate) fn missing(path: &Path, what: impl Into<String>) -> Self {
        Self::Missing {
            path: path.to_owned(),
            what: what.into(),
        }
    }
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => "; only root may read Docker's files",
        _ => "",
    }
}
