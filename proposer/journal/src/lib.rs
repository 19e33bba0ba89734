//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # Guarantees
//!
//! - The journal flushes each transaction, and all before it, before the replica applies it. After `kill -9` or a power failure, the log
//!   contains every acknowledged transaction, and perhaps some that were in flight.
//! - On start, the journal truncates a torn write. It does without a damaged file that its other files replace. For any other damage, it
//!   **fails without changing anything**, and [`Journal::bootstrap_from`] salvages the directory.
//! - If the disk hangs, writers wait. After five seconds, [`LogHealth::overdue_flush`] and the statistics of the journal and the store
//!   report that. Time in which the process was paused does not count.
//! - If a write or flush fails for another reason than a full disk, or the replica panics, the outcome of that group and of all queued
//!   proposals is *unknown*, and the journal rejects all later ones. [`JournalStats::failure`] gives the reason. Restart the process to
//!   recover. The journal never retries a failed flush, because the kernel may already have discarded the data.
//! - Only one process can use a directory. A second process gets an error with the first process's PID. Directories have mode 0700 and
//!   files 0600.
//!
//! # Encryption
//!
//! With the feature `encryption`, a key encrypts the log and the checkpoints with AES-256-GCM:
//!
//! ```rust
//! use proposer_journal::{Journal, JournalOptions};
//! use proposer::Key;
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let dir = tempfile::tempdir()?;
//!     let keys = tempfile::tempdir()?; // Keep the key on another disk.
//!     Key::generate()?.to_file(keys.path().join("key"))?; // Once. Only the owner can read the file.
//!
//!     let key = Key::from_file(keys.path().join("key"))?;
//!     let journal = Journal::open_or_create_encrypted(&dir, JournalOptions::default(), &key)?;
//!     Ok(())
//! }
//! ```
//!
//! On start, the journal encrypts an unencrypted directory. [`Journal::set_key`] changes the key, or turns encryption on or off, while
//! commits continue. [`StartError`] tells a missing key, a wrong key and tampering apart.
//!
//! # Using the log without the store
//!
//! To use a log without `store-core`, implement [`Payload`] for your transactions and [`Replica`] for your state machine:
//!
//! ```rust
//! use std::io::{self, Read, Write};
//! use std::sync::{Arc, Mutex};
//!
//! use proposer_journal::{Journal, JournalOptions};
//! use proposer::{AbortReason, Applied, Caller, DecodeError, Incarnation, Outcome, Payload, Peer, Proposal, ProposalId, Proposer, Replica, RestoreError, LogPosition, Term};
//!
//! /// A transaction.
//! struct Add(u64);
//!
//! impl Payload for Add {
//!     fn encoded_len(&self) -> usize { 8 }
//!     fn encode(&self, out: &mut Vec<u8>) { out.extend(self.0.to_le_bytes()); }
//! }
//!
//! /// A store: a sum, and its position in the history.
//! #[derive(Default)]
//! struct Sum(Mutex<State>);
//!
//! #[derive(Clone, Copy, Default)]
//! struct State { position: LogPosition, term: Term, sum: u64 }
//!
//! impl Replica for Sum {
//!     fn apply(&self, proposal: Proposal) -> Applied {
//!         let mut state = self.0.lock().unwrap();
//!         if !state.position.is_continued_by(proposal.id) {
//!             state.position = state.position.having_skipped(proposal.id);
//!             return Applied::Skipped;
//!         }
//!         // A log may also pass the payload as plain bytes.
//!         let Ok(bytes) = proposal.payload.to_vec().try_into() else { return Applied::Diverged("not a number".into()) };
//!         state.position = LogPosition::of(&proposal);
//!         state.sum += u64::from_le_bytes(bytes);
//!         Applied::Accepted
//!     }
//!     fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> { Ok(Arc::new(Add(u64::from_le_bytes(bytes.try_into()?)))) }
//!     fn lead(&self, term: Term) { self.0.lock().unwrap().term = term; }
//!     fn follow(&self, _leader: Option<Peer>) {}
//!     fn settle(&self, outcome: Outcome) { eprintln!("dropped: {outcome:?}"); }
//!     fn end(&self, reason: AbortReason) { eprintln!("ended: {reason}"); }
//!     fn log_position(&self) -> LogPosition { self.0.lock().unwrap().position }
//!     fn save(&self, out: &mut dyn Write) -> io::Result<LogPosition> {
//!         let State { position: at, sum, .. } = *self.0.lock().unwrap();
//!         for number in [at.version.get(), at.epoch.get(), at.term.get(), at.incarnation.get(), sum] {
//!             out.write_all(&number.to_le_bytes())?; // A real store also writes a format number and a checksum.
//!         }
//!         Ok(at)
//!     }
//!     fn restore(&self, from: &mut dyn Read) -> Result<LogPosition, RestoreError> {
//!         let mut numbers = [[0; 8]; 5];
//!         from.read_exact(numbers.as_flattened_mut())?;
//!         let [version, epoch, term, incarnation, sum] = numbers.map(u64::from_le_bytes);
//!         let (version, epoch) = (proposer::Version::new(version), proposer::Epoch::new(epoch));
//!         let position = LogPosition { version, epoch, term: Term::new(term), incarnation: Incarnation::new(incarnation) };
//!         let mut state = self.0.lock().unwrap();
//!         (state.position, state.sum) = (position, sum);
//!         Ok(position)
//!     }
//! }
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let dir = tempfile::tempdir()?;
//!     for expected in [3, 6] {
//!         let journal = Journal::open_or_create(dir.path(), JournalOptions::default())?;
//!         let sum = Arc::new(Sum::default());
//!         journal.start(sum.clone())?; // Restores everything that was committed before.
//!         journal.compact_now()?; // Saves the state. The next start restores it, and replays only the later log.
//!
//!         let (position, term) = { let state = sum.0.lock().unwrap(); (state.position, state.term) };
//!         let id = ProposalId { term, incarnation: Incarnation::ZERO, version: position.version.next() };
//!         let proposal = Proposal { id, epoch: position.epoch, payload: Arc::new(Add(3)) as _ };
//!         journal.propose(proposal, Caller::Other).map_err(|refused| refused.reason)?; // Does not wait.
//!
//!         journal.stop(); // Waits for all accepted proposals.
//!         assert_eq!(sum.0.lock().unwrap().sum, expected);
//!     }
//!     Ok(())
//! }
//! ```
//!
//! # Platforms
//!
//! [`Journal`] exists only on Unix, because its guarantees rely on flushes of directories and on the modes and identities of files.
//!
//! On macOS, the journal cannot evict its log from the page cache, so after a failed flush, remount the file system before restarting.
//!
//! # Crash recovery
//!
//! | found at startup | what the journal does |
//! |---|---|
//! | only zeros after a record, up to the end of the last file | treats this as the end of the log |
//! | the last file ends inside a record or its header | truncates the torn write, and reports its size (`JournalStats::torn_bytes`) |
//! | in the last file, an unreadable record with a sector (512 bytes) of zeros, and no record of a later group after it | truncates the group: its write was interrupted |
//! | the last file begins with a sector of zeros, and has at most the initial metadata records of a Raft member | removes the file: its creation was interrupted |
//! | a damaged or missing log file that ends before the checkpoint | removes all log files before the checkpoint, and reports the damage (`JournalStats::damaged_files`). Only watches that resume from those files are affected |
//! | any other wrong checksum, length, version or order, also in the last record | fails; the error gives the file, the offset, the problem, and the versions that may be lost |
//! | an earlier file is torn or empty | fails likewise |
//! | a log file, its end, or the checkpoint before it is missing | fails, and names what is missing |
//! | the log ends before the position in `log-end` | fails, and names the versions that are lost |
//! | an intact entry that this program cannot read or accept, because it lacks the table or has a new rule | fails, names the table or rule, and says that nothing is damaged |
//! | the checkpoint is damaged | uses an older one, or none, if the log reaches back that far, and reports the damage; otherwise fails |
//! | a file or record of a later release | fails, and names the release that reads it |
//! | an encrypted directory without its key, with another key, or with a forged part | fails with `MissingKey`, `WrongKey` or `Tampered` |
//! | a `.wal` file with an unexpected name | fails |
//! | a checkpoint, but no log file | begins the log at the checkpoint |
//!
//! A failed startup changes nothing on disk. Each error about a damaged or missing file advises a [salvage](#salvage).
//!
//! The journal distinguishes torn writes from damage by what a crash can cause. It begins a group only when the previous one is durable,
//! and a disk writes each sector completely or not at all. So a crash can only leave sectors of the last group unwritten, and those sectors
//! are still zero. Each record stores its offset in its group. So an intact record after a broken record shows whether both belong to the
//! same group. If they do not, the broken record had already been durable, and is damaged.
//!
//! Some damage looks like a torn write:
//!
//! - a truncated or zeroed end of the file, or a missing newest file;
//! - a zeroed sector in the last group;
//! - a zeroed first sector in a newest file of up to 4 KiB, if no entry begins after that sector;
//! - a flipped bit in a record of the last group whose payload has a sector of zeros.
//!
//! To detect such damage, the journal records its durable position in the file `log-end`, every 100 ms and when it stops. It flushes that
//! file only when it stops, because each flush would take as long as a commit. So it cannot detect the loss of:
//!
//! - transactions of the last 100 ms before the process was killed;
//! - transactions since the kernel last wrote `log-end` to disk, if the power failed. Writeback takes up to 30 seconds by default
//!   (`vm.dirty_expire_centisecs`);
//! - the end of the log, if `log-end` is missing or damaged, too.
//!
//! A failed flush is never retried, because the retry can succeed without writing anything (`proposer/src/internal/files/flush.rs`). On a
//! full disk, the journal truncates its file after the last durable record and writes the group again. After any other error, or if
//! truncation fails, the journal stops. The page cache can still show the lost data to the next process. So on Linux, startup evicts the
//! last log file from the cache before reading it. Startup also flushes the journal's directories, but cannot evict their entries from the
//! cache: if the flush of a directory has failed, remount the file system before you restart.
//!
//! A file-by-file copy taken while the journal writes is not a state that a crash can leave, so the journal may reject it.
//!
//! # Salvage
//!
//! `Journal::bootstrap_from` and `stated restore` take the directory of a damaged journal in place of a backup, and fill an empty directory
//! from it. `docs/operations/backups.md` has the steps. Salvaging changes no file in the damaged directory, and works as follows:
//!
//! 1. It loads the newest intact checkpoint. If the directory has a newer backup under the name `backup`, it loads that one. The backup
//!    must be of an epoch that occurs in the directory, unless no file shows one any more.
//! 2. It applies each intact record that continues the state. After damage, it goes on at the next intact record, so damage before the
//!    loaded state costs nothing. In an encrypted directory, a damaged head makes its whole file unreadable.
//! 3. It stops at the first missing transaction, because the later ones were built on it.
//! 4. It begins a new epoch. The version leaps (`docs/internals/formats.md`) above every version that the directory shows, so no version or
//!    watch position is used again.
//!
//! # Power loss
//!
//! After a power loss at any moment, a journal recovers automatically, and has a prefix of its history with every acknowledged write. That
//! also holds if the power fails again during recovery. A member of a cluster also keeps its vote, and every entry that it has
//! acknowledged.
//!
//! We assume this of the disk and its file system:
//!
//! - A flush (`fsync` or `fdatasync`) of a file makes its content and length durable, and a flush of a directory makes its entries durable.
//!   A disk or hypervisor that ignores flushes breaks the guarantee.
//! - A sector of 512 bytes is written whole or not at all, and the write harms no other sector.
//! - Where a file has grown and the write is lost, the file has zeros. ext4 with `data=writeback` may show old data there instead.
//! - A rename is atomic, and operations on the same filename keep their order.
//!
//! We assume no other order: each unflushed sector, length, creation, rename and removal may be kept or lost on its own. At startup, the
//! journal also flushes its parent directories, where it has read permission. It does not flush all files of a copy, so run `sync` after
//! you copy a directory.
//!
//! `cargo xtask verify power-loss` tests the guarantee on a simulated disk with these rules (`proposer/src/internal/files/simulated.rs`):
//! it builds the directories that a power loss could leave, and starts the real code on each. No test cuts the power of a real disk.
//!
//! If a power loss interrupts `Authority::certify` or `stated import`, repeat it.
//!
//! # Moved or removed directories
//!
//! The journal writes to open files, but the next start finds them by path. So the journal checks that the paths still lead to the open
//! files. If the directory, its `log`, the `lock` or the current log file was removed, moved or replaced, the journal fails and says which.
//!
//! Before each acknowledgement, it checks that the log file is not unlinked. It checks all paths every 100 ms and before it creates or
//! removes a file.
//!
//! Transactions acknowledged in the 100 ms after the directory was moved are not lost: they are in the moved directory.
//!
//! The journal opens a file only if it is a regular file, not a link, and belongs to this user or to the owner of the directory. In a
//! directory that others can write to, anything else may lead to another user's file.
//!
//! # Disk use
//!
//! *S* is the size of the state: the number of bytes that a checkpoint would have now. With the default options, **a directory takes at
//! most min(8 × *S* + 32 MiB, 5 × *S* + 80 MiB)**. This holds for a journal and for each member of a cluster, also while another member is
//! down. When the state shrinks, the directory shrinks without a further write or a restart.
//!
//! | part | limit | at the limit |
//! |---|---|---|
//! | the log after the checkpoint | 4 × *S*, but at least 16 MiB and at most 64 MB; 7/8 × *S* if that is more (`compact_after_bytes`) | the state is saved |
//! | the whole log | the limit above, plus room for kept entries: *S*, or 8 KiB for each entry if that is more | the oldest files are removed |
//! | the checkpoint | 1.5 × *S*, or *S* + 2 MiB if that is more | the state is saved |
//! | the [reserve](#full-disk) | the size of the checkpoint, plus 1 MiB | |
//!
//! A journal keeps 500 entries before the checkpoint for watches that resume (`history_entries_kept`). A member keeps 1 000 entries for
//! lagging followers (`entries_kept`). The size limit overrides both counts: a follower more than *S* bytes behind gets the checkpoint,
//! which is smaller.
//!
//! A directory exceeds the bound for a while in these cases:
//!
//! - While a state is saved or received, the directory has both checkpoints, and the log grows meanwhile.
//! - A leader keeps the entries that it is sending to a slow follower, until that follower has them or stops answering.
//! - While a leader sends a checkpoint, it keeps that state and, unless its disk is nearly full, the log after it. So a follower catches up
//!   with one checkpoint, however often the leader saves meanwhile. If that follower's disk hangs during the transfer, stop the follower.
//! - A member keeps the entries that are not committed yet.
//!
//! A store counts the size of its state with each commit. A replica of your own reports it with `Replica::state_bytes`; otherwise, *S* is
//! the size of its last checkpoint. The rules are in `proposer/src/kit/budget.rs`.
//!
//! # Checkpoints
//!
//! The interval between two saves grows with the state, so a transaction writes about the same number of bytes at any size. The saves that
//! the [limits above](#disk-use) cause write at most twice as many bytes as the transactions write or delete. These rules
//! can cause an earlier save:
//!
//! | when | the state is saved after | because |
//! |---|---|---|
//! | a journal has many small entries (`compact_after_entries`) | 100 000 entries, or one for each 256 bytes of 7/8 × *S* if that is more | startup replays each entry |
//! | the state has doubled since the last save | 64 MB of log, or 100 000 entries in a journal | startup loads an object faster than it replays its creation |
//! | the log has grown by less than 256 KiB in two seconds | *S* / 8 of log, but at least 8 MiB | a save in a lull delays nobody, and shortens the next start |
//! | a journal with a state of up to 512 MiB closes | *S* / 2 of log, but at least 8 MiB | the same. A closing journal gives up any save after two seconds |
//! | the free space is less than 4.5 × *S* | (free space − *S*) / 4 of log, but at least 64 MB of log or 100 000 entries | the log must leave room for the next checkpoint |
//!
//! These limits are `CompactionLimit::Adaptive`, the default, which `stated` uses. For a shorter replay at startup, pass a
//! `CompactionLimit::Fixed` to `with_compaction_bytes` or `with_compaction_entries` of the options. A fixed limit does not grow with the
//! state, so it can cause more saves of a large state than the default.
//!
//! Unless the disk is [full](#full-disk), no commit, read or heartbeat waits for work that grows with the state. A background thread saves
//! a snapshot, removes the previous checkpoint, and resizes the reserve. In a journal, that thread also removes the log before the new
//! state. Other log files are removed a few at a time, between two flushes. The next transactions free the snapshot's memory in small
//! pieces.
//!
//! # Full disk
//!
//! **Reserve.** The journal reserves disk space: the size of the last checkpoint plus 1 MiB. When the rest of the disk is full, the reserve
//! serves only startup, the next checkpoint, and transactions that do not grow the state (`Payload::grows`). If `fallocate` is missing or
//! leaves a hole, as on ZFS, the journal writes random bytes instead. A snapshot of the file system keeps the reserve's blocks, so the
//! reserve frees nothing while such a snapshot exists.
//!
//! | when | what the journal does |
//! |---|---|
//! | the free space is less than twice the bytes written since the last save | saves the state while writers wait, because the state may have grown by as much and must still fit |
//! | a group does not fit | removes it from the log and writes its transactions one by one |
//! | a single transaction does not fit | saves the state, removes the whole log before it, including the part kept for readers, and retries the transaction |
//! | it still does not fit, and does not grow the state | writes a shorter form of it (`Payload::shortened`), if there is one; uses the reserve if necessary |
//! | it still does not fit, or grows the state | rejects it (`AbortReason::NoSpace`) and the transactions built on it; then rejects all growth until the next commit, for at most 100 ms |
//! | saving the state fails | retries after 250 ms, doubling up to a minute, and at once for a transaction that does not fit; meanwhile rejects growth if the free space is less than the bytes written since the last checkpoint |
//! | the record written at startup does not fit | uses the reserve |
//!
//! In the shorter form, a deletion has only the key if its table has tombstones. Otherwise the deletion needs room for the object in the
//! reserve.
//!
//! Reads, watches and removals continue to work. A removal makes room for the next creation, because the next checkpoint no longer contains
//! the removed object.
//!
//! The state can take a little less than half of the disk, because the journal needs room for the next checkpoint before it can remove the
//! last one. Rejecting a transaction requires saving the state if anything was committed since the last save. So on a full disk with a
//! state of a gigabyte, writers wait for that save.
//!
//! Removing one object may not be enough to create another of the same size. After a transaction was rejected, the journal accepts growth
//! again once the disk has room for the state, the next checkpoint and 1 MiB. Earlier transactions may have overshot that limit by the
//! bytes written since the last save, so first delete at least that much.
//!
//! If another process fills the disk, transactions in flight can exhaust the reserve. The journal may then have no room even for removals
//! until that process frees some space. The journal still runs and starts, unless the file system has no free block for the startup record.
//!
//! The tests of a full disk use tmpfs; none runs on ZFS, btrfs or NFS.
//!
//! # No free file descriptor
//!
//! A journal or a member outlasts a process that runs out of file descriptors (`EMFILE`, `ENFILE`), and needs no restart afterwards.
//!
//! | step | without a free descriptor |
//! |---|---|
//! | a commit or a vote | goes on in the current log file, which grows beyond its usual size |
//! | a save, or the transfer of a checkpoint | is retried; the log grows meanwhile |
//! | a member reads old entries, or connects to another member | waits, and commits wait if they need that member |
//! | a start, a backup, a change of the key, or a watch that resumes from a journal's files | fails, and can be repeated |
//!
//! # Group commit
//!
//! One thread takes all queued proposals, appends them to the log, flushes it, and applies them (`journal/writer.rs`). A second thread for
//! the last step would cost more than it saves: it must be woken, and has to load the objects into its cache. The group size depends on the
//! load; a lone writer never waits for a batching timer.
//!
//! If the last group had one proposal and no other is in flight, `Store::update` flushes and applies its transaction on the caller's
//! thread. It leaves both steps to the journal's thread if a save or a new file is due, or the disk is full.
//!
//! The journal writes zeros beyond the last record: at least 64 KiB, up to a multiple of 64 KiB. A flush then changes neither the length
//! nor the blocks of the file, and only has to write the group itself. When a group reaches past the zeros, its flush writes more of them.
//! The journal truncates a file after its last record when the file is full, and when the journal stops.
//!
//! Startup truncates the last file after its last complete record, then flushes the file even if nothing was removed. A killed process may
//! have left its last group in the page cache only, and later records must not reach the disk before that group.
//!
//! # The log of a cluster member
//!
//! A member of a cluster (`proposer-raft`) keeps its log with the same files and code as the journal. So the rules for torn writes, damage,
//! flushes and moved directories apply to that log, too.
//!
//! **Checkpoints.** A crash can come between the arrival of a leader's state and the removal of the entries that it replaces. So startup
//! discards a log that lacks the last entry of the checkpoint. After `take_over_from`, startup also removes the entries of the former
//! journal.
//!
//! **Full disk.** The log has the same reserve. When the free space is less than twice the size of the log, the member saves the state and
//! purges the whole log before it. When the free space is less than the size of the log, or the reserve is incomplete, a leader rejects
//! growth (`AbortReason::NoSpace`), and transfers leadership to a voter with free space. A write that does not fit uses the reserve. If it
//! still does not fit, the member stops, because a log cannot drop single entries. So a follower stops if its disk is full but the leader's
//! is not. The log checks the free space every 100 ms, also without writes, and refills the reserve once there is room.
//!
//! **Restores.** Before it writes anything, a leader refuses a restore (`AbortReason::NoSpace`) if its disk cannot hold both the log entry
//! and the next checkpoint. It counts the reserve as free, and lets the state use the space of the present log. It does not know the disks
//! of its followers, so check those yourself (`docs/operations/limits.md`).
//!
//! **Damage.** Salvaging would be wrong here: a member that forgets entries or votes can make the cluster lose transactions. So every error
//! about a damaged or missing file of a member is `StartError::Incomplete` with the same advice (`docs/server/recovery.md`): replace the
//! member. This includes its checkpoint, its `data-key`, and encrypted files that fail their authentication.
//!
//! A running member reads its files again when a follower needs them, and when it changes their encryption. It stops with that advice if it
//! cannot read its log, or if its current log file is truncated or removed. If its checkpoint is damaged, it logs the advice and saves the
//! state again from memory, which may hold the only intact copy. The files `log-end`, `stored`, `reserve` and `lock` are only aids: a
//! member starts without them.
//!
//! # Why not an existing log crate
//!
//! A log must truncate a torn write, but fail on a corrupt acknowledged record, even if that record is the last or the damage is in its
//! length field. It should also write into space that is already allocated, because a flush of a growing file must make the file's length
//! and blocks durable, too. We know no crate that does both.
//!
//! # Design
//!
//! A folder of `src` imports only the folders below it in this table.
//!
//! | folder | job |
//! |---|---|
//! | `raft_log/` | the log of a cluster member: entries, votes, truncation. It can take over the directory of a journal |
//! | `journal/` | the log of a single node: group commit, applying, compaction, a full disk, and the salvage of a damaged directory |
//! | `disk/` | the files that both logs share: records, checkpoints, the reserve, and their encryption |
//!
//! [`Payload`]: proposer::Payload
//! [`LogHealth::overdue_flush`]: proposer::LogHealth::overdue_flush
//! [`Replica`]: proposer::Replica
//! [`StartError`]: proposer::StartError

#[cfg(unix)]
mod running_time;

// Three layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
#[cfg(unix)]
mod disk;

#[cfg(unix)]
mod journal;

#[cfg(unix)]
mod raft_log;

/// The log of a cluster member, and the files of a directory, for our other crates. It may change in any release.
#[cfg(unix)]
#[doc(hidden)]
pub mod internal {
    pub use crate::raft_log::*;
}

// On other systems, the compiler's error quotes the line with the condition.
#[cfg(unix)] // `Journal` needs Unix. On Windows, use `Loopback`, or build in WSL.
pub use {
    disk::options::JournalOptions,
    journal::{Journal, JournalStats},
};
