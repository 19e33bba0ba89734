//! The public handle of a journal: the only part that knows the type of the payloads.

use std::marker::PhantomData;
use std::path::{self, Path};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use crate::disk::state_dir::{NO_JOURNAL, has_data};
use crate::disk::vault::Vault;
use crate::journal::bootstrap::Source;
use crate::journal::writer::caller;
use crate::journal::{AnyJournal, JournalOptions, JournalStats};
use proposer::Key;
use proposer::internal::erased::{self, PayloadType};
use proposer::internal::files::system_error;
use proposer::internal::lock;
use proposer::process::Process;
use proposer::{
    Change, HistoryError, LogPosition, LogStats, Payload, Proposal, Proposer, Rejected, Replica,
    StartError, Version,
};

/// A write-ahead log in a directory, for a single node, which is always the leader.
///
/// ```
/// # use proposer::testing::Blob;
/// # use proposer_journal::{Journal, JournalOptions};
/// # let dir = tempfile::tempdir()?;
/// // Pass the journal to `Store::new`, which infers the type of the payload, and replays the log.
/// let journal = Journal::<Blob>::open_or_create(&dir, JournalOptions::default())?;
/// assert!(Journal::<Blob>::open_or_create(&dir, JournalOptions::default()).is_err()); // The directory is locked.
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// Each transaction is on disk before it is applied. Transactions that queue up while the disk is busy share the next `fsync` (group
/// commit). A background thread writes checkpoints so that the log can be compacted. `docs/journal.md` in the
/// repository describes crash recovery and disk use.
///
/// Only one process can use a directory at a time. Dropping a journal stops it.
///
/// The start opens the log, which then belongs to that process. In a forked child, all calls fail, and stopping or dropping the journal
/// touches no file. So a daemon forks first, and then opens the journal and its store.
pub struct Journal<T: Payload>(AnyJournal, PhantomData<fn() -> T>);

impl<T: Payload> Journal<T> {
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

    #[doc(hidden)]
    pub fn in_vault(vault: Arc<Vault>, options: JournalOptions) -> Result<Self, StartError> {
        let journal = AnyJournal::in_vault(vault, options, PayloadType::of::<T>().decode)?;
        Ok(Self(journal, PhantomData))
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
    /// needed. [`JournalStats::salvaged`] and [`JournalStats::lost`] have the result.
    #[must_use]
    pub fn bootstrap_from(mut self, backup: impl AsRef<Path>) -> Self {
        self.0.backup = Some(Source::Path(backup.as_ref().to_owned()).into());
        self
    }

    /// Like [`bootstrap_from`](Self::bootstrap_from), for a backup that errors call `name`.
    #[doc(hidden)]
    #[must_use]
    pub fn bootstrap_from_stream(mut self, name: String, backup: Box<dyn io::Read + Send>) -> Self {
        self.0.backup = Some(Source::Stream(name, backup).into());
        self
    }

    /// Returns the journal's counters.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        self.0.stats()
    }

    /// Saves the state, removes the part of the log that is no longer needed, and returns the position of the checkpoint.
    ///
    /// # Errors
    /// If the journal is not running, or the state cannot be written. The log is then unchanged.
    ///
    /// # Blocking
    /// Blocks until the state is on disk. Commits continue meanwhile.
    pub fn compact_now(&self) -> io::Result<LogPosition> {
        self.0.compact_now()
    }

    /// Changes the key, encrypts a plain directory, or with `None` decrypts it. Changing the key rewrites one small file.
    ///
    /// # Errors
    /// If the journal is not running, or the disk has no room for a copy of the largest file. Call it again then. After an error or a
    /// crash, either the old or the new key opens the directory.
    ///
    /// # Blocking
    /// Blocks until all files are converted. Commits continue meanwhile.
    pub fn set_key(&self, key: Option<&Key>) -> io::Result<()> {
        self.0.set_key(key).map_err(system_error)
    }
}

impl<T: Payload> Proposer<T> for Journal<T> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        self.0.start(erased::replica(replica))
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        erased::propose(proposal, |proposal| self.0.propose(proposal))
    }

    fn commit_on_this_thread(&self, submit: &mut dyn FnMut()) {
        caller::commit(&self.0.shared, &self.0.writer, submit);
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.first_changes_between(after, through, usize::MAX)
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        let changes = self.0.first_changes_between(after, through, bytes)?;
        Ok(erased::typed_changes(&changes))
    }

    fn overdue_flush(&self) -> Option<Duration> {
        self.0.overdue_flush()
    }

    fn log_stats(&self) -> Option<LogStats> {
        self.0.check_process().ok()?;
        Some(lock(&self.0.shared.log_stats).clone())
    }

    fn payload_bytes_max(&self) -> Option<usize> {
        Some(self.0.shared.options.payload_limit(false))
    }

    fn key(&self) -> Option<Key> {
        self.0.shared.state_dir.vault.key()
    }

    fn process(&self) -> Option<Process> {
        self.0.process.get().copied()
    }

    fn stop(&self) {
        self.0.stop();
    }
}

impl<T: Payload> fmt::Debug for Journal<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal")
            .field("dir", &self.0.shared.state_dir.path())
            .field("stats", &self.stats())
            .finish_non_exhaustive()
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
