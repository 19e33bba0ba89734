//! Saves the state of a store as plain text. An encrypted store does that only if the caller says so.

use std::io::{self, Write};

use proposer::LogPosition;

use crate::object::error::NO_STATE;
use crate::saved::progress::Progress;
use crate::saved::save;
use crate::schema::Schema;
use crate::store::Store;

const ENCRYPTED: &str = "nothing was saved, because the log is encrypted, and `save` writes plain text; call `Store::backup` for an \
    encrypted copy, or `Store::save_plain` for a plain one";

/// # Saving
impl<S: Schema> Store<S> {
    /// Writes the committed state as plain text, and returns its position. Commits continue meanwhile.
    ///
    /// Use it to feed a read replica. For a backup, prefer [`Store::backup`], which saves the newest state of a cluster, and encrypts it if
    /// the log is encrypted.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] if the log is encrypted; nothing is written then. [`Store::save_plain`] saves such a store.
    ///
    /// If writing to `out` fails. Also if this member [has no state](crate::Snapshot::has_state); nothing is written then.
    pub fn save(&self, out: impl Write) -> io::Result<LogPosition> {
        self.check_process().map_err(io::Error::other)?;
        if self.core.proposer.key().is_some() {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, ENCRYPTED));
        }
        self.save_plain(out)
    }

    /// Like [`Store::save`], but writes plain text even if the log is encrypted.
    ///
    /// # Errors
    /// Like [`Store::save`] on a plain log.
    pub fn save_plain(&self, out: impl Write) -> io::Result<LogPosition> {
        self.save_plain_with(out, |_| {})
    }

    /// For `stated`: like [`Store::save_plain`], and reports its progress to `tell`.
    #[doc(hidden)]
    pub fn save_plain_with(
        &self,
        mut out: impl Write,
        mut tell: impl FnMut(Progress),
    ) -> io::Result<LogPosition> {
        self.check_process().map_err(io::Error::other)?;
        if !self.core.has_state() {
            return Err(io::Error::other(NO_STATE));
        }
        save(&self.core.view().root, &mut out, &mut tell)
    }
}
