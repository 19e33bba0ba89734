//! Restores a replica from the newest checkpoint and the log.
//!
//! It does without a damaged file only if that loses no transaction: a checkpoint that the log replaces, or a log file that the checkpoint
//! replaces. For other damage, see `salvage.rs`.

use std::panic::resume_unwind;
use std::sync::mpsc::sync_channel;
use std::thread;

use crate::disk::files::failed;
use crate::disk::head::{Head, LogPoint};
use crate::disk::options::JournalOptions;
use crate::disk::read::{Fault, LogFiles, Reader};
use crate::disk::record::{Header, Kind, Record};
use crate::disk::saved::{self, Restored};
use crate::disk::scan::{LogFile, with_loss};
use crate::disk::state_dir::StateDir;
use crate::disk::survey::{finding, survey};
use crate::journal::unapplied::{Applying, Unapplied};
use proposer::internal::SALVAGE_ADVICE;
use proposer::internal::threads;
use proposer::{LogPosition, ProposalId, StartError, Term, Version};
use proposer::{Replica, Tail};

pub(super) const OF_A_MEMBER: &str =
    "a member of a cluster wrote this log, so it cannot be used by a single node";

/// What recovery found.
pub(crate) struct Recovered {
    /// Position of the end of the log.
    pub(crate) end: LogPoint,
    pub(crate) log: LogFiles,
    /// The version of the checkpoint that was restored.
    pub(crate) saved: Version,
    /// Number of entries applied after it.
    pub(crate) replayed: u64,
    /// Size of the entries in the log files that this state does not replace, in bytes.
    pub(crate) unsaved_bytes: u64,
    /// The log files before the checkpoint, if one of them is damaged. `log` lacks them.
    pub(crate) skipped: Vec<LogFile>,
    /// A line for each damaged file.
    pub(crate) damage: Vec<String>,
}

/// Restores the newest checkpoint, and applies the later entries of the log: all, or those up to the version `last`.
pub(crate) fn recover(
    state_dir: &StateDir,
    options: &JournalOptions,
    replica: &dyn Replica,
    last: Option<Version>,
) -> Result<(Recovered, Tail), StartError> {
    thread::scope(|scope| {
        // The thread starts before the state is loaded. With glibc, it would otherwise take over the heap of a loading thread, and the
        // replay could not reuse the memory of the objects that it replaces there.
        let (sender, receiver) = sync_channel::<(LogFiles, Replay)>(1);
        let reading = threads::builder("journal-read").spawn_scoped(scope, move || {
            let (mut log, mut replay) = receiver.recv().ok()?;
            let read = replay.read(state_dir, &mut log);
            replay.unapplied.end();
            Some(read.map(|skipped| (log, replay, skipped)))
        });
        let reading = reading
            .map_err(threads::not_started)
            .map_err(failed(state_dir.path()))?;
        let Restored {
            position: restored,
            damaged,
        } = saved::restore_newest(&state_dir.vault, replica)?;
        let position = restored.unwrap_or_else(|| replica.log_position());
        let log = LogFiles::find(state_dir)?;
        if restored.is_none() && damaged.is_none() && log.are_missing(state_dir) {
            return Err(StartError::Incomplete {
                path: state_dir.log_path().display().to_string(),
                what: format!(
                    "this directory was in use, but its log and its checkpoint are missing. First check that its volumes are mounted; \
                     correcting that loses nothing. {SALVAGE_ADVICE}"
                ),
            });
        }
        let (full, groups) = sync_channel(0);
        let replay = Replay {
            unapplied: Unapplied::new(full),
            damaged,
            applied: position,
            point: None,
            last,
            format: 0,
            replayed: 0,
            unsaved_bytes: 0,
        };
        drop(sender.send((log, replay)));
        // An error in an earlier entry comes first.
        let applying = Applying { replica, options };
        let tail = applying.all(position, groups)?;
        let read = reading.join().unwrap_or_else(|panic| resume_unwind(panic));
        let (log, replay, skipped) = read.expect("a result because the thread got the log")?;
        let saved = restored.map_or(Version::ZERO, |position| position.version);
        let mut found = check_end(state_dir, log, replay, position, saved)?;
        if !skipped.is_empty() {
            // With the next file, so that the survey knows where the skipped ones should end.
            let files = [&skipped[..], &found.log.list()[..1]].concat();
            let damage = survey(&state_dir.vault, &files, |_, _| Ok(true))?;
            found.damage.extend(damage);
            found.skipped = skipped;
        }
        Ok((found, tail))
    })
}

/// Restores everything, and lets the replica refuse the result before the journal writes.
pub(super) fn recover_for_start(
    state_dir: &StateDir,
    options: &JournalOptions,
    replica: &dyn Replica,
) -> Result<(Recovered, Tail), StartError> {
    replica.begin_catch_up();
    let recovered = recover(state_dir, options, replica, None)?;
    replica.end_catch_up().map_err(StartError::Refused)?;
    Ok(recovered)
}

/// Checks that a replay which began at `position` has reached everything that the directory is known to have had.
fn check_end(
    state_dir: &StateDir,
    log: LogFiles,
    replay: Replay,
    position: LogPosition,
    saved: Version,
) -> Result<Recovered, StartError> {
    let point = replay.point.unwrap_or(LogPoint {
        accepted: position,
        led: position.term,
        index: 0,
    });
    let (reached, is_whole) = (point.accepted.version, !replay.is_done());
    let mut damage = Vec::new();
    if let Some((version, error)) = replay.damaged {
        if is_whole && reached < version {
            return Err(error);
        }
        let path = saved::path(state_dir.path(), version);
        damage.push(finding(&path, "it is damaged"));
    }
    if reached < position.version {
        return Err(StartError::Incomplete {
            path: state_dir.log_path().display().to_string(),
            what: format!(
                "the log ends at version {reached}, but version {} was saved here: the end of the log is missing. {SALVAGE_ADVICE}",
                position.version
            ),
        });
    }
    // A missing record of a leadership does no harm.
    if let Some(noted) = log.missing_end(state_dir)
        && is_whole
        && noted.version > reached
    {
        return Err(noted.missing(state_dir, reached));
    }
    Ok(Recovered {
        end: LogPoint {
            accepted: replay.applied,
            led: point.led.max(position.term),
            index: point.index,
        },
        log,
        saved,
        replayed: replay.replayed,
        unsaved_bytes: replay.unsaved_bytes,
        skipped: Vec::new(),
        damage,
    })
}

struct Replay {
    unapplied: Unapplied,
    /// The newest checkpoint, if it is damaged: its version, and the error to report if the log cannot replace it.
    damaged: Option<(Version, StartError)>,
    /// Position of the replica, once it has applied all entries so far.
    applied: LogPosition,
    /// Position of the log; `None` before the first file.
    point: Option<LogPoint>,
    /// The version at which to stop early.
    last: Option<Version>,
    /// Format of the current file.
    format: u32,
    replayed: u64,
    unsaved_bytes: u64,
}

impl Replay {
    /// Reads the log. If it is damaged before the checkpoint, reads it without those files, and returns them.
    fn read(
        &mut self,
        state_dir: &StateDir,
        log: &mut LogFiles,
    ) -> Result<Vec<LogFile>, StartError> {
        let (mut read, mut skipped) = (log.read(state_dir, self), Vec::new());
        if self.replayed == 0 && read.as_ref().is_err_and(StartError::is_damage) {
            skipped = log.skip_saved(state_dir, |head| {
                head.accepted.version <= self.applied.version
            });
        }
        if !skipped.is_empty() {
            self.point = None;
            read = log.read(state_dir, self);
        }
        read.map_err(|error| with_loss(error, self.applied.version))?;
        Ok(skipped)
    }
}

impl Reader for Replay {
    fn is_done(&self) -> bool {
        self.last.is_some_and(|last| self.applied.version >= last)
    }

    fn version(&self) -> Version {
        let log = self.point.map(|position| position.accepted.version);
        log.unwrap_or(self.applied.version)
    }

    /// Checks that a file begins where the previous one ended.
    fn begin_file(&mut self, file: &LogFile, head: Head) -> Result<(), Fault> {
        self.unapplied.begin_file(&file.path)?;
        self.format = head.format;
        let head = head.point;
        let applied = self.applied.version;
        match self.point {
            Some(position) if position != head => {
                return Err(Fault::Missing(format!(
                    "this file follows version {} (term {}), but the file before it ends at version {} (term {}): a log file is \
                     missing. {SALVAGE_ADVICE}",
                    head.accepted.version, head.led, position.accepted.version, position.led
                )));
            }
            None if head.accepted.version > applied => {
                // The log does not reach back far enough to replace a damaged state.
                if let Some((_, error)) = self.damaged.take() {
                    return Err(Fault::Other(error));
                }
                return Err(Fault::Missing(format!(
                    "the log begins after version {}, but the newest intact checkpoint has version {applied}: a checkpoint \
                     or a log file is missing. {SALVAGE_ADVICE}",
                    head.accepted.version
                )));
            }
            _ => {}
        }
        if self.replayed == 0 {
            // The checkpoint replaces all earlier files.
            self.unsaved_bytes = 0;
        }
        self.point = Some(head);
        Ok(())
    }

    fn pass(&mut self, record: Record, _: u64) -> Result<(), Fault> {
        let format = self.format;
        let point = self.point.as_mut();
        let point = point.expect("a head because every file begins with one");
        let position = record.position;
        match record.kind {
            Kind::Entry => {}
            Kind::Lead => {
                point.pass(record.kind, position, format);
                return Ok(());
            }
            // Left by an unfinished conversion to a cluster. Only its vote makes this node a member.
            Kind::Cluster | Kind::Purge if point.led > Term::ZERO => return Ok(()),
            _ => {
                return Err(Fault::Rejected(OF_A_MEMBER.to_owned()));
            }
        }
        let id = ProposalId {
            term: position.term,
            incarnation: position.incarnation,
            version: position.version,
        };
        if !point.accepted.is_continued_by(id) {
            let last = point.accepted;
            return Err(Fault::Damage(format!(
                "version {id} follows version {} (term {}.{})",
                last.version, last.term, last.incarnation
            )));
        }
        point.pass(record.kind, position, format);
        self.unsaved_bytes += (Header::SIZE + record.payload.len()) as u64;
        if position.version > self.applied.version {
            self.unapplied.add(id, record)?;
            self.applied = position;
            self.replayed += 1;
        }
        Ok(())
    }
}
