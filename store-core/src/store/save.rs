//! Saves the state of a store as plain text.

use std::io::{self, Write};

use proposer::{LogPosition, Proposer};

use crate::object::error::NO_STATE;
use crate::saved::progress::Progress;
use crate::saved::save;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::store::Store;

/// # Saving
impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Writes the committed state **as plain text**, even if the log is encrypted, and returns its position. Commits continue meanwhile.
    ///
    /// Use it to feed a read replica. For a backup, prefer [`Store::backup`], which saves the newest state of a cluster, and encrypts it if
    /// the log is encrypted.
    ///
    /// # Errors
    /// If writing to `out` fails, or this program could not read an object back. Only objects of an earlier release can cause that.
    /// Also if this member [has no state](crate::Snapshot::has_state); nothing is written then.
    pub fn save(&self, out: impl Write) -> io::Result<LogPosition> {
        self.save_with(out, |_| {})
    }

    /// Like [`Store::save`], and reports its progress to `tell`. Prefer it for a progress bar.
    ///
    /// # Errors
    /// Like [`Store::save`].
    pub fn save_with(
        &self,
        mut out: impl Write,
        mut tell: impl FnMut(Progress),
    ) -> io::Result<LogPosition> {
        self.check_process().map_err(io::Error::other)?;
        if !self.has_state() {
            return Err(io::Error::other(NO_STATE));
        }
        save(&self.view(), &self.shared().unchecked, &mut out, &mut tell)
    }
}
