//! Chooses the log. Each setting must belong to that log, so none is ignored.

use std::path::{Path, PathBuf};

use crate::Result;
use crate::settings::{SOCKET, StoreSettings, named_log};

pub(super) enum Log<'a> {
    Journal(&'a Path),
    /// With its URL.
    #[cfg(feature = "postgres")]
    Postgres(&'a str),
    #[cfg(feature = "raft")]
    Member(super::member::Member<'a>),
}

impl StoreSettings {
    /// Returns the path of the socket for the subcommands, unless the service that listens there has another log than these settings name.
    ///
    /// # Errors
    /// If that service has another log, or does not answer. If no socket is named, also if the settings choose no log or contradict each
    /// other.
    ///
    /// # Blocking
    /// Asks that service. If the URL names other servers than that of the service, it also asks the database.
    pub fn socket(&self) -> Result<PathBuf> {
        let socket = self.socket_path()?;
        named_log::check(self, &socket)?;
        Ok(socket)
    }

    pub(super) fn socket_path(&self) -> Result<PathBuf> {
        if let Some(socket) = &self.flags.admin_socket {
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
        match (&self.flags.database_url, &self.flags.members[..]) {
            (None, []) => Ok(Log::Journal(
                self.flags
                    .data_dir
                    .as_deref()
                    .ok_or_else(|| self.no_log())?,
            )),
            #[cfg(feature = "postgres")]
            (Some(url), _) => Ok(Log::Postgres(&url.0)),
            #[cfg(not(feature = "postgres"))]
            (Some(_), _) => Err(self.lacks("postgres", "database-url").into()),
            #[cfg(feature = "raft")]
            (None, _) => Ok(Log::Member(super::member::Member::of(self))),
            #[cfg(not(feature = "raft"))]
            (None, _) => Err(self.lacks("raft", "members").into()),
        }
    }

    fn check(&self) -> Result {
        let name = |flag| self.prefix.both(flag);
        let dir = ("data-dir", self.flags.data_dir.is_some());
        let url = ("database-url", self.flags.database_url.is_some());
        let password = ("database-password", self.flags.database_password.is_some());
        let file = (
            "database-password-file",
            self.flags.database_password_file.is_some(),
        );
        let members = ("members", !self.flags.members.is_empty());
        for pair in [(url, members), (url, dir), (password, file)] {
            if let ((one, true), (other, true)) = pair {
                return Err(format!(
                    "{} contradicts {}; remove one of them, or override its variable with an empty flag",
                    name(one),
                    name(other)
                )
                .into());
            }
        }
        for pair in [
            (
                ("database-schema", self.flags.database_schema.is_some()),
                url,
            ),
            (password, url),
            (file, url),
            (
                (
                    "database-repair-seconds",
                    self.flags.database_repair_seconds.is_some(),
                ),
                url,
            ),
            (("address", self.flags.address.is_some()), members),
            (
                ("listen-members", self.flags.listen_members.is_some()),
                members,
            ),
            (("tls-dir", self.flags.tls_dir.is_some()), members),
            (("tls-name", self.flags.tls_name.is_some()), members),
            (("force", self.flags.force.is_some()), members),
        ] {
            if let ((one, true), (other, false)) = pair {
                return Err(
                    format!("{} needs {}; set both or neither", name(one), name(other)).into(),
                );
            }
        }
        Ok(())
    }

    fn no_log(&self) -> String {
        let [dir, url, members] =
            ["data-dir", "database-url", "members"].map(|it| self.prefix.either(it));
        format!(
            "no log is chosen; set {dir} for a journal, {url} for PostgreSQL, or {members} for a cluster"
        )
    }

    #[cfg(not(all(feature = "postgres", feature = "raft")))]
    fn lacks(&self, feature: &str, flag: &str) -> String {
        format!(
            "this program cannot use {}; build it with the feature `{feature}` of Statehouse, or choose another log",
            self.prefix.both(flag)
        )
    }
}
