//! The ways to open a journal. They lock its directory, and leave the log to the start.

use std::io;
use std::path::{self, Path};

use crate::disk::state_dir::{NO_JOURNAL, has_data};
use crate::disk::vault::Vault;
use crate::journal::bootstrap::Source;
use crate::journal::{Journal, JournalOptions};
use proposer::{Key, StartError};

impl Journal {
    /// Locks the directory of an existing journal for this process. Reads no transaction before the start.
    ///
    /// It creates nothing, so a wrong path or a missing volume is an error. [`open_or_create`](Self::open_or_create) begins a journal.
    ///
    /// # Errors
    /// [`StartError::Incomplete`] if no journal has started in the directory. Also if the directory cannot be written to, or another
    /// process uses it.
    pub fn open(dir: impl AsRef<Path>, options: JournalOptions) -> Result<Self, StartError> {
        expect_created(dir.as_ref(), "open_or_create")?;
        Self::open_or_create(dir, options)
    }

    /// Like [`open`](Self::open), but begins an empty journal if the directory has none, and creates the directory if necessary.
    ///
    /// Use it for the first start of a service, and in tests.
    ///
    /// # Errors
    /// If the directory cannot be created or written to, or another process uses it.
    pub fn open_or_create(
        dir: impl AsRef<Path>,
        options: JournalOptions,
    ) -> Result<Self, StartError> {
        Self::in_vault(Vault::open(dir.as_ref(), None, &[])?, options)
    }

    /// Like [`open`](Self::open), but encrypts the log and the checkpoints. The start converts a plain directory. Needs the feature
    /// `encryption`.
    ///
    /// # Errors
    /// Also [`StartError::WrongKey`], which changes nothing on disk.
    pub fn open_encrypted(
        dir: impl AsRef<Path>,
        options: JournalOptions,
        key: &Key,
    ) -> Result<Self, StartError> {
        expect_created(dir.as_ref(), "open_or_create_encrypted")?;
        Self::open_or_create_encrypted(dir, options, key)
    }

    /// Like [`open_or_create`](Self::open_or_create), with the encryption of [`open_encrypted`](Self::open_encrypted).
    ///
    /// # Errors
    /// Also [`StartError::WrongKey`], which changes nothing on disk.
    pub fn open_or_create_encrypted(
        dir: impl AsRef<Path>,
        options: JournalOptions,
        key: &Key,
    ) -> Result<Self, StartError> {
        Self::in_vault(Vault::open(dir.as_ref(), Some(key), &[])?, options)
    }

    /// Lets a new journal begin with the state in a backup file, as `store_core::Store::backup` or `Store::save` writes it. Open the
    /// journal with [`open_or_create`](Self::open_or_create).
    ///
    /// Unlike a restore, this does not go through the log, so it has no limit on the size. The state gets a new epoch, and its version
    /// leaps. An encrypted backup must have the key of this journal.
    ///
    /// The start reads the file. It fails if the file is unusable, or if the directory has a state. So use this for one start only.
    ///
    /// # Salvaging a damaged journal
    /// `backup` may also be the directory of a stopped journal, which stays unchanged. The new journal then gets every transaction up to
    /// the first one that cannot be rebuilt. If that directory has a backup under the name `backup`, the log before the backup is not
    /// needed. [`JournalStats::salvaged`](crate::JournalStats::salvaged) and [`JournalStats::lost`](crate::JournalStats::lost) have the
    /// result.
    #[must_use]
    pub fn bootstrap_from(mut self, backup: impl AsRef<Path>) -> Self {
        self.backup = Some(Source::Path(backup.as_ref().to_owned()).into());
        self
    }

    /// Like [`bootstrap_from`](Self::bootstrap_from), for a backup that errors call `name`.
    #[doc(hidden)]
    #[must_use]
    pub fn bootstrap_from_stream(mut self, name: String, backup: Box<dyn io::Read + Send>) -> Self {
        self.backup = Some(Source::Stream(name, backup).into());
        self
    }
}

/// Fails unless a directory has data. The error names `creator`, the function that begins a journal.
fn expect_created(dir: &Path, creator: &str) -> Result<(), StartError> {
    if has_data(dir)? {
        return Ok(());
    }
    // A wrong working directory shows only in the absolute path.
    let dir = path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    Err(StartError::Incomplete {
        path: dir.display().to_string(),
        what: format!("{NO_JOURNAL}. To begin a new journal, call `Journal::{creator}`"),
    })
}
