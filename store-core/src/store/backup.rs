//! Saves a backup on a thread of its own: the newest state, encrypted if the log is.

use std::io::{self, Write};
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::{fmt, thread};

use proposer::Key;
use proposer::internal::backup;

use crate::object::error::NO_STATE;
use crate::saved::check::BackupReport;
use crate::saved::save;
use crate::schema::Schema;
use crate::schema::def::SchemaDef;
use crate::store::read::ViewError;
use crate::store::{Core, Store};
use crate::view::snapshot::AnySnapshot;
use crate::wait::sync::{Mutex, lock};
use crate::wait::ticket::{Ticket, Verdict};

/// # Backups
impl<S: Schema> Store<S> {
    /// Prepares a backup, on any member of a cluster. It contains everything that was committed before, and is encrypted with the key of
    /// this member's log, if that has one. A thread of its own writes it, while commits continue.
    ///
    /// ```
    /// # use store_core::{Schema, Store, check_backup};
    /// async fn nightly<S: Schema>(store: &Store<S>, key: &proposer::Key) -> Result<(), Box<dyn std::error::Error>> {
    ///     let saved = store.backup().to_file("nightly.backup").await?;
    ///     // Later, in any program with the same schema:
    ///     assert_eq!(check_backup::<S>(std::fs::File::open("nightly.backup")?, Some(key))?, saved);
    ///     Ok(())
    /// }
    /// ```
    ///
    /// For a schedule, end with [`Backup::to_dir`], which keeps the newest backups. [`Store::restore`] puts a backup into a running store.
    pub fn backup(&self) -> Backup<S> {
        Backup {
            request: Request {
                store: Arc::clone(&self.core),
                key: None,
                allows_stale: false,
            },
            schema: PhantomData,
        }
    }
}

/// A backup that is not saved yet. See [`Store::backup`].
#[must_use = "call `to_file`, `to_dir` or `to_writer` to save it"]
pub struct Backup<S: Schema> {
    request: Request,
    schema: PhantomData<fn() -> S>,
}

struct Request {
    store: Arc<Core>,
    key: Option<Key>,
    allows_stale: bool,
}

impl<S: Schema> Backup<S> {
    /// Encrypts the backup with this key, instead of the log's.
    ///
    /// Needs the feature `encryption` of `proposer`, which `proposer-raft` enables.
    pub fn key(mut self, key: &Key) -> Self {
        self.request.key = Some(key.clone());
        self
    }

    /// Saves the state that this member has, without asking a leader. That works without a majority, but may lack recent transactions.
    ///
    /// A member that [has no state](crate::Snapshot::has_state) fails with [`BackupError::NoState`].
    pub const fn allow_stale(mut self) -> Self {
        self.request.allows_stale = true;
        self
    }

    /// Begins to write the backup to a file that only its owner can read.
    ///
    /// The backup gets its path once it is complete and on disk. Until then, it has a name that ends with `.part`. If its process is
    /// killed, the next backup into that directory removes it. The backup never replaces a better file:
    ///
    /// | the file at `path` is | result |
    /// |---|---|
    /// | empty, or a backup of the same epoch with no greater version | it is replaced |
    /// | a backup of another epoch, as after a restore | it is kept as `PATH.EPOCH` |
    /// | a backup whose position cannot be read, as after a change of the key | it is kept as `PATH.kept` |
    /// | a later backup of the same epoch, or one with data while this store has never had a transaction | the backup fails |
    /// | no backup, a symbolic link or a device | the backup fails |
    ///
    /// A kept file gets a further number if its name is taken. A warning in the log names it, and no backup removes it.
    ///
    /// This method exists only on Unix, because it relies on the mode of the file and on a flush of its directory. On Windows, open a file
    /// yourself, and pass it to [`Backup::to_writer`].
    #[cfg(unix)]
    pub fn to_file(self, path: impl AsRef<std::path::Path>) -> PendingBackup<BackupReport> {
        self.request.into_file(path.as_ref().to_owned())
    }

    /// Begins to write the backup to a new file in a directory, which it creates if necessary. The result has the file's path. Prefer this
    /// to [`Backup::to_file`] for a schedule.
    ///
    /// The file is called `EPOCH-TIME-vVERSION.backup`, with the time in UTC. Once it is complete, the `keep` backups of its epoch with
    /// the greatest versions stay, and the others are removed. A stale new backup stays in addition, until the next one. Backups of other
    /// epochs stay, too, so a store that was restored, or that began empty by mistake, displaces no earlier backup.
    ///
    /// Like `to_file`, this method exists only on Unix.
    #[cfg(unix)]
    pub fn to_dir(
        self,
        dir: impl AsRef<std::path::Path>,
        keep: std::num::NonZeroUsize,
    ) -> PendingBackup<(PathBuf, BackupReport)> {
        self.request.into_dir(dir.as_ref().to_owned(), keep)
    }

    /// Begins to write the backup to a stream. The result contains the stream again.
    ///
    /// If the stream is a file, the backup is durable only after you have called `sync_all` on it.
    pub fn to_writer<W: Write + Send + 'static>(
        self,
        mut out: W,
    ) -> PendingBackup<(W, BackupReport)> {
        self.request.begin(move |content| {
            let report = content.write(&mut out).map_err(BackupError::Io)?;
            Ok((out, report))
        })
    }
}

impl Request {
    #[cfg(unix)]
    fn into_file(self, path: PathBuf) -> PendingBackup<BackupReport> {
        self.begin(move |content| {
            let position_of = |begin: &[u8]| {
                let with = |key| backup::position(begin, key);
                with(content.key()).or_else(|| with(content.key_of_log.as_ref()))
            };
            let saved = backup::save_as(&path, &position_of, |out| content.write_file(out));
            let (_, report) = saved.map_err(|source| BackupError::File { path, source })?;
            Ok(report)
        })
    }

    #[cfg(unix)]
    fn into_dir(
        self,
        path: PathBuf,
        keep: std::num::NonZeroUsize,
    ) -> PendingBackup<(PathBuf, BackupReport)> {
        self.begin(move |content| {
            let saved = backup::save_in(&path, keep, |out| content.write_file(out));
            saved.map_err(|source| BackupError::File { path, source })
        })
    }

    fn begin<T: Send + 'static>(
        self,
        write: impl FnOnce(&Content) -> Result<T, BackupError> + Send + 'static,
    ) -> PendingBackup<T> {
        let outcome = Arc::new(Outcome {
            result: Mutex::new(None),
            ticket: Ticket::default(),
        });
        if let Err(reason) = self.store.check_process() {
            outcome.set(Ok(Err(BackupError::Io(io::Error::other(reason)))));
            return PendingBackup(outcome);
        }
        let work = move || {
            let state = if self.allows_stale {
                self.store.view()
            } else {
                self.store.view_latest().wait()?
            };
            if !state.has_state {
                return Err(BackupError::NoState);
            }
            let content = Content {
                schema: self.store.shared.schema,
                state,
                chosen_key: self.key,
                key_of_log: self.store.proposer.key(),
            };
            // A slow stream must not keep the store open.
            drop(self.store);
            write(&content)
        };
        let of_thread = Arc::clone(&outcome);
        let thread = proposer::internal::threads::builder("backup");
        let spawned = thread.spawn(move || of_thread.set(catch_unwind(AssertUnwindSafe(work))));
        if let Err(error) = spawned.map_err(proposer::internal::threads::not_started) {
            outcome.set(Ok(Err(BackupError::Io(error))));
        }
        PendingBackup(outcome)
    }
}

impl<S: Schema> fmt::Debug for Backup<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup")
            .field("key", &self.request.key)
            .field("allows_stale", &self.request.allows_stale)
            .finish_non_exhaustive()
    }
}

/// Why a backup was not saved.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The member could not confirm that it has the newest state. [`Backup::allow_stale`] saves its state anyway.
    #[error("no backup was saved: {0}")]
    View(#[from] ViewError),
    /// The member [has no state](crate::Snapshot::has_state). An existing file is unchanged.
    #[error("no backup was saved: {NO_STATE}")]
    NoState,
    /// The file could not be written. If a [better file](Backup::to_file) has its path, `source` is of the kind `AlreadyExists`.
    #[error("cannot write the backup {}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
    /// The stream could not be written, the thread could not be started, or the caller is a forked child.
    #[error("cannot write the backup: {0}")]
    Io(io::Error),
}

/// A handle to wait for a backup, with [`PendingBackup::wait`] or `.await`. It works with any executor.
///
/// Dropping it does not cancel the backup.
#[must_use = "the backup may fail"]
pub struct PendingBackup<T>(Arc<Outcome<T>>);

struct Outcome<T> {
    result: Mutex<Option<thread::Result<Result<T, BackupError>>>>,
    /// Completed when there is a result.
    ticket: Ticket,
}

impl<T> Outcome<T> {
    fn set(&self, result: thread::Result<Result<T, BackupError>>) {
        *lock(&self.result) = Some(result);
        self.ticket.complete(Verdict::Committed);
    }

    fn take(&self) -> Result<T, BackupError> {
        let result = lock(&self.result).take();
        let result = result.expect("a result, because a finished future is not polled again");
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

impl<T> PendingBackup<T> {
    /// Waits until the backup is written.
    ///
    /// # Errors
    /// If the member cannot confirm that it has the newest state, or writing fails.
    ///
    /// # Panics
    /// If the stream or the encoding of an object has panicked.
    pub fn wait(self) -> Result<T, BackupError> {
        self.0.ticket.wait();
        self.0.take()
    }
}

impl<T> Future for PendingBackup<T> {
    type Output = Result<T, BackupError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.ticket.poll(context).map(|_| self.0.take())
    }
}

impl<T> fmt::Debug for PendingBackup<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PendingBackup").finish_non_exhaustive()
    }
}

/// The state that a backup saves, and the keys that it knows. An earlier backup may have either key.
struct Content {
    schema: &'static SchemaDef,
    state: AnySnapshot,
    chosen_key: Option<Key>,
    key_of_log: Option<Key>,
}

impl Content {
    /// Returns the key for writing.
    fn key(&self) -> Option<&Key> {
        self.chosen_key.as_ref().or(self.key_of_log.as_ref())
    }

    fn write(&self, out: &mut dyn Write) -> io::Result<BackupReport> {
        backup::write(out, self.key(), |out| {
            save(&self.state.root, out, &mut |_| {})
        })?;
        let is_encrypted = self.key().is_some();
        Ok(BackupReport::of(self.schema, &self.state, is_encrypted))
    }

    /// Like [`Content::write`], and returns the position by which files are compared.
    #[cfg(unix)]
    fn write_file(
        &self,
        out: &mut dyn Write,
    ) -> io::Result<(proposer::Epoch, proposer::Version, BackupReport)> {
        let report = self.write(out)?;
        Ok((report.epoch, report.version, report))
    }
}
