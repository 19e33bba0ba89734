//! Where a member keeps its log and its checkpoints.

pub(crate) mod adoption;
pub(crate) mod alignment;
pub(crate) mod checkpoints;
pub(crate) mod driver;
pub(crate) mod first_state;
pub(crate) mod growth;
pub(crate) mod log;
pub(crate) mod log_store;
mod members;
pub(crate) mod owner;
pub(crate) mod replay;
pub(crate) mod state_machine;
pub(crate) mod stopped;

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::Path;
use std::sync::Arc;

use proposer::internal::files::{create_dir, system_error};
use proposer::process::Process;
use proposer::{Key, MemberId, StartError};
use proposer_journal::JournalOptions;
use proposer_journal::internal::{
    ADVICE, EntryKind, RaftLog, Vault, advise, damaged, failed, io_failed,
};

use crate::base::cluster_id::ClusterId;
use crate::shared::intake::DiskState;
use crate::shared::stored_positions::Stored;
use crate::storage::checkpoints::Checkpoints;
use crate::storage::log::{Log, MemoryLog};
use crate::storage::owner::Owner;

/// The subdirectory for checkpoints.
const STATES: &str = "states";
/// The file that says what each member has stored.
const STORED: &str = "stored";

/// The log and the checkpoints of one member. Clones have the same content.
///
/// A storage belongs to the process that has opened it. A forked child cannot start a member on it.
#[derive(Clone)]
pub struct Storage {
    pub(crate) log: Arc<dyn Log>,
    /// The same log, if it is on disk.
    pub(crate) disk: Option<Arc<RaftLog>>,
    /// The keys of its directory, if it is on disk.
    pub(crate) vault: Option<Arc<Vault>>,
    pub(crate) states: Arc<Checkpoints>,
    pub(crate) stored: Arc<Stored>,
    pub(crate) owner: Arc<Owner>,
    /// For error messages.
    pub(crate) name: String,
    pub(crate) process: Process,
}

impl Storage {
    /// Opens the storage in a directory, and creates it if necessary. Only one process can use a directory at a time.
    ///
    /// [`RaftBuilder::dir`](crate::RaftBuilder::dir) does this for you. Call it to keep the storage apart from that directory.
    ///
    /// In the directory of a [`Journal`](proposer_journal::Journal), [`take_over_from`](crate::RaftBuilder::take_over_from) continues with its state.
    ///
    /// # Errors
    /// If another process uses the directory, or what it contains is damaged or incomplete. Nothing is changed then.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, StartError> {
        Self::open_with(dir.as_ref(), None)
    }

    /// Like [`open`](Self::open), but encrypts the log and the checkpoints. Converts a plain directory. Each member may have its own key.
    ///
    /// # Errors
    /// Also [`StartError::WrongKey`].
    pub fn open_encrypted(dir: impl AsRef<Path>, key: &Key) -> Result<Self, StartError> {
        Self::open_with(dir.as_ref(), Some(key))
    }

    pub(crate) fn open_with(dir: &Path, key: Option<&Key>) -> Result<Self, StartError> {
        Self::in_vault(&Vault::open(dir, key, &[]).map_err(advise)?)
    }

    /// Whether a directory has files that only a member writes. Reads none of them, so they may be damaged.
    #[doc(hidden)]
    #[must_use]
    pub fn has_files_in(dir: &Path) -> bool {
        dir.join(STORED).exists() || dir.join(STATES).join(checkpoints::NAME).exists()
    }

    #[doc(hidden)]
    pub fn in_vault(vault: &Arc<Vault>) -> Result<Self, StartError> {
        let dir = vault.dir();
        let states = dir.join(STATES);
        let log = RaftLog::in_vault(vault, &JournalOptions::default());
        let is_journal = !states.is_dir() && !Self::has_files_in(dir);
        let log = Arc::new(log.map_err(|error| {
            if is_journal {
                for_journal(error)
            } else {
                error
            }
        })?);
        if !states.is_dir() {
            create_dir(&states).map_err(failed(&states))?;
        }
        let file = states.join(checkpoints::NAME);
        let owner = Owner::open(states.clone()).map_err(failed(&states))?;
        let saved = Checkpoints::open(Some(states), Some(Arc::clone(&log)));
        let saved = saved.map_err(failed(&file)).map_err(advise)?;
        check_complete(&log, &saved, &file)?;
        saved.set_key(vault.key().as_ref()).map_err(failed(dir))?;
        Ok(Self {
            log: Arc::clone(&log) as Arc<dyn Log>,
            disk: Some(log),
            vault: Some(Arc::clone(vault)),
            states: Arc::new(saved),
            stored: Arc::new(Stored::open(dir.join(STORED))),
            owner: Arc::new(owner),
            name: dir.display().to_string(),
            process: Process::current(),
        })
    }

    /// Returns an empty storage that lasts as long as its clones: for tests, and for members that may lose their state with their
    /// process.
    ///
    /// A member that comes back with an empty storage is a new member and needs a new ID, because it may have forgotten a vote.
    ///
    /// # Errors
    /// If the directory for temporary files cannot be used.
    pub fn in_memory() -> io::Result<Self> {
        Ok(Self {
            log: Arc::new(MemoryLog::default()),
            disk: None,
            vault: None,
            states: Arc::new(Checkpoints::open(None, None)?),
            stored: Arc::default(),
            owner: Arc::default(),
            name: "the storage in memory".to_owned(),
            process: Process::current(),
        })
    }

    /// Returns whether no member has used the storage yet, nor a [`Journal`](proposer_journal::Journal).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.log.last().is_none()
    }

    /// Whether it has a log, or the checkpoint with which one is about to begin.
    pub(crate) fn has_data(&self) -> bool {
        !self.is_empty() || self.states.newest().is_some()
    }

    /// Like [`Raft::cluster_id`](crate::Raft::cluster_id), but needs no member.
    #[doc(hidden)]
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.log.cluster().map(ClusterId)
    }

    /// Returns the address that the log has for a member. Reads the whole log.
    #[doc(hidden)]
    pub fn address_of(&self, member: MemberId) -> io::Result<Option<String>> {
        self.process.check().map_err(io::Error::other)?;
        let members = self.read_members(&mut |_| {})?;
        Ok(members.and_then(|members| members.get_node(&member.get()).cloned()))
    }

    /// Like [`Raft::set_key`](crate::Raft::set_key), but needs no running member.
    ///
    /// # Errors
    /// If the storage is in memory, or the disk fails or is full.
    pub fn set_key(&self, key: Option<&Key>) -> io::Result<()> {
        self.process.check().map_err(io::Error::other)?;
        self.states.set_key(key).map_err(system_error)
    }

    /// Fails if another member has used the storage. If none has, records that it belongs to this one.
    pub(crate) fn claim(&self, member: u64) -> Result<(), StartError> {
        let path = || self.name.clone();
        let io = |error| io_failed(path().as_ref(), error);
        if self.log.vote().is_none() && (self.is_empty() || self.is_journal().map_err(io)?) {
            return self.owner.set(member).map_err(io);
        }
        match self.owner.id() {
            Some(owner) if owner != member => Err(StartError::OtherMember {
                path: path(),
                owner,
            }),
            _ => Ok(()),
        }
    }

    /// Begins a new cluster, whose members ignore all others.
    pub(crate) fn begin_cluster(&self) -> io::Result<()> {
        self.stored.retain(|_| false);
        self.stored.save()?;
        // The standard library's hasher has random keys. A cluster's ID is odd, and so never 0.
        let id = RandomState::new().hash_one(&self.name) | 1;
        self.log.save_cluster(id)
    }

    /// Returns what a leader must know about the disk. Does not keep the directory locked.
    pub(crate) fn disk_state(&self) -> DiskState {
        let is_full = self.disk.as_ref().map(|log| log.disk_full_flag());
        DiskState {
            path: self.name.clone(),
            is_full: is_full.unwrap_or_default(),
        }
    }
}

/// Replaces the advice for a damaged member, which would discard the only copy of a journal's data.
fn for_journal(mut error: StartError) -> StartError {
    if let StartError::Incomplete { what, .. } = &mut error
        && let Some(damage) = what.strip_suffix(ADVICE)
    {
        *what = format!(
            "{damage}No member has used this directory yet, so open it as a journal first. That start either does without the file, or \
             says how to salvage the journal"
        );
    }
    error
}

/// Checks that the log and the checkpoint in `file` fit together. Openraft would take a missing state for an empty one.
fn check_complete(log: &RaftLog, saved: &Checkpoints, file: &Path) -> Result<(), StartError> {
    let saved = saved.newest().map(|saved| saved.last_index());
    let dir = log.vault().dir();
    if log.vote().is_none() {
        // The log is new, or that of a journal, which checks its own checkpoint.
        if saved.is_some() && log.last().is_none() {
            let what = "it has the checkpoint of a member, but its log is missing";
            return Err(damaged(dir.display(), what));
        }
        return Ok(());
    }
    if let Some(purged) = log.purged().filter(|purged| saved < Some(purged.index)) {
        let what = format!(
            "the log begins after entry {}, but the state up to there is missing",
            purged.index
        );
        return Err(damaged(file.display(), what));
    }
    // Only the checkpoint has the members of a cluster that began as a journal.
    let first = log.read_shared(0..u64::MAX, 1).map_err(failed(dir))?;
    let mut kinds = first.iter().map(|entry| entry.kind);
    if saved.is_none() && kinds.any(|kind| matches!(kind, EntryKind::Transaction { .. })) {
        return Err(damaged(file.display(), "the file is missing"));
    }
    Ok(())
}

impl fmt::Debug for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Storage")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
