//! Reads the directory of a stopped journal or member with the readers of a start, and changes no byte.

use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use super::recover::{recover, salvage};
use super::state::State;
use super::{SharedEntry, advise, read};
use crate::disk::files::failed;
use crate::disk::log_end::LogEnd;
use crate::disk::read::LogFiles;
use crate::disk::record::Kind;
use crate::disk::saved;
use crate::disk::state_dir::{StateDir, has_log};
use crate::disk::survey::{finding, survey};
use crate::disk::vault::Vault;
use crate::{JournalOptions, journal};
use proposer::internal::lock;
use proposer::{Key, Replica, RestoreError, StartError, Version};

/// A directory in which no log can start while this value lives.
#[derive(Debug)]
pub struct StoppedDir(StateDir);

/// The log of a directory as a member reads it, up to its first error.
pub struct StoppedLog<'a> {
    dir: &'a StateDir,
    state: Mutex<State>,
    /// Why a member would not start.
    pub error: Option<StartError>,
    /// The indexes of its entries.
    pub entries: Range<u64>,
}

impl StoppedDir {
    /// Opens a directory with a log, or that of a member which has its storage in `log`.
    ///
    /// # Errors
    /// If it has no log, is in use, or needs another key.
    pub fn open(dir: &Path, key: Option<&Key>) -> Result<Self, StartError> {
        let Some(dir) = [dir.to_owned(), dir.join("log")]
            .into_iter()
            .find(|dir| has_log(dir) || saved::list(dir).is_ok_and(|states| !states.is_empty()))
        else {
            let what = "it has no log that this user can read; name the directory of a journal or a member, or a backup".to_owned();
            return Err(StartError::Incomplete {
                path: dir.display().to_string(),
                what,
            });
        };
        StateDir::read_only(Vault::open(&dir, key, &[])?).map(Self)
    }

    /// Returns the path and the keys.
    #[must_use]
    pub fn vault(&self) -> &Vault {
        &self.0.vault
    }

    /// Replays a journal until it ends or has reached `last`. Returns the version at which the replay has begun.
    ///
    /// # Errors
    /// Like the start of a journal. The replica then has what precedes the error.
    pub fn replay_journal(
        &self,
        replica: &dyn Replica,
        last: Option<Version>,
    ) -> Result<Version, StartError> {
        let (found, _) =
            journal::recover::recover(&self.0, &JournalOptions::default(), replica, last)?;
        Ok(found.saved)
    }

    /// Like [`replay_journal`](Self::replay_journal), but goes on after damage, and stops before the first transaction that it cannot
    /// rebuild.
    ///
    /// # Errors
    /// If a file cannot be read, or the replica rejects its content.
    pub fn salvage_journal(
        &self,
        replica: &dyn Replica,
        last: Option<Version>,
    ) -> Result<Version, StartError> {
        Ok(journal::salvage::salvage(&self.0, replica, last)?.first)
    }

    /// Verifies the log, and finds its entries.
    #[must_use]
    pub fn log(&self) -> StoppedLog<'_> {
        let (state, error) = match recover(&self.0, 0) {
            Ok(found) => (found.state, None),
            Err(error) => (salvage(&self.0, None).0, Some(advise(error))),
        };
        StoppedLog::new(&self.0, state, error)
    }

    /// Lists the files that are damaged, also those that a start does not need. `verify` checks the checkpoint of a journal.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn damaged_files(
        &self,
        verify: fn(&mut dyn io::Read) -> Result<(), RestoreError>,
    ) -> Result<Vec<String>, StartError> {
        let (vault, dir) = (self.vault(), self.0.path());
        let mut findings = survey(vault, &LogFiles::find(&self.0)?.list(), |_, _| Ok(true))?;
        for (_, path) in saved::list(dir).map_err(failed(dir))? {
            findings.extend(match saved::read(vault, &path, verify) {
                Ok(()) => None,
                Err(RestoreError::Io(error)) => Some(finding(&path, error)),
                Err(error) => Some(finding(&path, error)),
            });
        }
        let end = LogEnd::damaged_file(&self.0);
        findings.extend(end.map(|path| finding(&path, "it is damaged")));
        Ok(findings)
    }
}

impl<'a> StoppedLog<'a> {
    fn new(dir: &'a StateDir, state: State, error: Option<StartError>) -> Self {
        Self {
            dir,
            entries: state.purged.next..state.end.next,
            state: Mutex::new(state),
            error,
        }
    }

    /// After an error, reads the log again, without the files that a checkpoint replaces. That state ends before the entry `next`.
    #[must_use]
    pub fn after_state(self, next: u64) -> Self {
        if !self.error.as_ref().is_some_and(StartError::is_damage) {
            return self;
        }
        let (state, is_whole) = salvage(self.dir, Some(next));
        Self::new(self.dir, state, self.error.filter(|_| !is_whole))
    }

    /// Whether a member has voted here. A journal never does.
    pub fn has_vote(&self) -> bool {
        lock(&self.state).notes.get(Kind::Vote).is_some()
    }

    /// Like [`RaftLog::cluster`](super::RaftLog::cluster).
    pub fn cluster(&self) -> Option<u64> {
        lock(&self.state).cluster()
    }

    /// Like [`RaftLog::committed`](super::RaftLog::committed).
    pub fn committed(&self) -> Option<Arc<[u8]>> {
        lock(&self.state).notes.get(Kind::Committed).cloned()
    }

    /// Like [`RaftLog::read_shared`](super::RaftLog::read_shared).
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        read::entries(self.dir, &self.state, range, bytes)
    }
}

impl fmt::Debug for StoppedLog<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoppedLog").field(&self.entries).finish()
    }
}
