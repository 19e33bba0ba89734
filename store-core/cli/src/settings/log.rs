//! Chooses the log. Each setting must belong to that log, so none is ignored.

use std::path::{Path, PathBuf};

use crate::Result;
use crate::settings::values::given;
use crate::settings::{SOCKET, StoreSettings};

const NO_LOG: &str = "no log is chosen; set `--data-dir` or DATA_DIR for a journal, `--database-url` or DATABASE_URL for PostgreSQL, or \
    `--members` or MEMBERS for a cluster";

pub(super) enum Log<'a> {
    Journal(&'a Path),
    /// With its URL.
    #[cfg(feature = "postgres")]
    Postgres(&'a str),
    #[cfg(feature = "raft")]
    Member(super::member::Member<'a>),
}

impl StoreSettings {
    /// Returns the path of the socket for the subcommands.
    ///
    /// # Errors
    /// If no socket is named, and the settings choose no log or contradict each other.
    pub fn socket(&self) -> Result<PathBuf> {
        if let Some(socket) = &self.admin_socket {
            return Ok(socket.clone());
        }
        Ok(match self.log()? {
            Log::Journal(dir) => dir.join(SOCKET),
            #[cfg(feature = "postgres")]
            Log::Postgres(_) => SOCKET.into(),
            #[cfg(feature = "raft")]
            Log::Member(member) => member.dir.join(SOCKET),
        })
    }

    pub(super) fn log(&self) -> Result<Log<'_>> {
        self.check()?;
        match (&self.database_url, &self.members[..]) {
            (None, []) => Ok(Log::Journal(self.data_dir.as_deref().ok_or(NO_LOG)?)),
            #[cfg(feature = "postgres")]
            (Some(url), _) => Ok(Log::Postgres(&url.0)),
            #[cfg(not(feature = "postgres"))]
            (Some(_), _) => Err(lacks("postgres", "database-url").into()),
            #[cfg(feature = "raft")]
            (None, _) => Ok(Log::Member(super::member::Member::of(self))),
            #[cfg(not(feature = "raft"))]
            (None, _) => Err(lacks("raft", "members").into()),
        }
    }

    fn check(&self) -> Result {
        let dir = ("data-dir", self.data_dir.is_some());
        let url = ("database-url", self.database_url.is_some());
        let password = ("database-password", self.database_password.is_some());
        let file = (
            "database-password-file",
            self.database_password_file.is_some(),
        );
        let members = ("members", !self.members.is_empty());
        for pair in [(url, members), (url, dir), (password, file)] {
            if let ((one, true), (other, true)) = pair {
                return Err(format!(
                    "{} contradicts {}; remove one of them",
                    name(one),
                    name(other)
                )
                .into());
            }
        }
        for pair in [
            (("database-schema", self.database_schema.is_some()), url),
            (password, url),
            (file, url),
            (("address", self.address.is_some()), members),
            (("listen-members", self.listen_members.is_some()), members),
            (("tls-dir", self.tls_dir.is_some()), members),
            (("tls-name", self.tls_name.is_some()), members),
            (("force", given(self.force.as_deref()).is_some()), members),
        ] {
            if let ((one, true), (other, false)) = pair {
                return Err(
                    format!("{} needs {}; set both or neither", name(one), name(other)).into(),
                );
            }
        }
        Ok(())
    }
}

/// Names a setting as a flag and as a variable.
fn name(flag: &str) -> String {
    format!("`--{flag}` ({})", flag.to_uppercase().replace('-', "_"))
}

#[cfg(not(all(feature = "postgres", feature = "raft")))]
fn lacks(feature: &str, flag: &str) -> String {
    format!(
        "this program cannot use {}; build it with the feature `{feature}` of Statehouse, or choose another log",
        name(flag)
    )
}
