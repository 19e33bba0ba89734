//! Reads the directory of a stopped journal or member with the readers of a start, and changes no byte.

use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use super::recover::{recover, salvage};
use super::state::State;
use super::{SharedEntry, advise, read};
use crate::disk::record::Kind;
use crate::disk::state_dir::{StateDir, has_log};
use crate::disk::vault::Vault;
use crate::erased::{Decode, Replica};
use crate::sync::lock;
use crate::{JournalOptions, Key, StartError, Version, journal};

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
            .find(|dir| has_log(dir))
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
        replica: &Replica,
        decode: Decode,
        last: Option<Version>,
    ) -> Result<Version, StartError> {
        let (found, _) =
            journal::recover::recover(&self.0, &JournalOptions::default(), replica, decode, last)?;
        Ok(found.saved)
    }

    /// Verifies the log, and finds its entries.
    #[must_use]
    pub fn log(&self) -> StoppedLog<'_> {
        let (state, error) = match recover(&self.0, 0) {
            Ok(found) => (found.state, None),
            Err(error) => (salvage(&self.0), Some(advise(error))),
        };
        StoppedLog {
            dir: &self.0,
            entries: state.purged.next..state.end.next,
            state: Mutex::new(state),
            error,
        }
    }
}

impl StoppedLog<'_> {
    /// Whether a member has voted here. A journal never does.
    pub fn has_vote(&self) -> bool {
        lock(&self.state).notes.get(Kind::Vote).is_some()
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
