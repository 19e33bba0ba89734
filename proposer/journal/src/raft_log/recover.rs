//! Reads a replicated log at the start. Replays nothing: it only finds the entries and notes.

use super::damage::{ADVICE, damaged};
use super::state::{Place, Places, State, Written};
use crate::disk::files::failed;
use crate::disk::head::{Boundary, FORMAT, Head, LogPoint};
use crate::disk::notes::Notes;
use crate::disk::read::{Fault, LogFiles, Reader};
use crate::disk::record::{Kind, Record};
use crate::disk::saved;
use crate::disk::scan::LogFile;
use crate::disk::state_dir::StateDir;
use proposer::internal::SALVAGE_ADVICE;
use proposer::{StartError, Version};

/// What recovery found.
pub(super) struct Recovered {
    /// Position of the end of the log.
    pub(super) end: LogPoint,
    pub(super) files: LogFiles,
    pub(super) state: State,
    /// Whether the directory has files that only a journal writes.
    pub(super) is_journal: bool,
    /// Whether a journal committed transactions before entry 0.
    pub(super) has_unnumbered_history: bool,
}

/// Finds the entries and notes of a log.
pub(super) fn recover(
    state_dir: &StateDir,
    tail_bytes_max: usize,
) -> Result<Recovered, StartError> {
    let mut files = LogFiles::find(state_dir)?;
    let path = state_dir.log_path().display().to_string();
    let has_state = saved::newest_bytes(state_dir.path()).map_err(failed(state_dir.path()))? > 0;
    if has_state && files.last().is_none() {
        let what = format!(
            "a single node saved its state here, but its log is missing. First check that its volumes are mounted; correcting \
             that loses nothing. {SALVAGE_ADVICE}"
        );
        return Err(StartError::Incomplete { path, what });
    }
    if files.are_missing(state_dir) {
        return Err(damaged(
            path,
            "this directory was in use, but its log is missing",
        ));
    }
    let mut index = Index::default();
    files.read(state_dir, &mut index)?;
    let end = index.position.unwrap_or_default();
    let first = index.places.first().map_or(end.index, |(index, _)| index);
    if first > index.purged.next {
        let next = index.purged.next;
        let what = format!(
            "the log begins with entry {first}, but it should begin with entry {next}: a log file is missing"
        );
        return Err(damaged(path, what));
    }
    if files.missing_end(state_dir).is_some() {
        let last = end.index;
        let what = format!(
            "the log ends before entry {last}, but it was longer: its end was removed or overwritten"
        );
        return Err(damaged(path, what));
    }
    let Index {
        purged,
        places,
        notes,
        ..
    } = index;
    let state = State::new(purged, end.boundary(), places, notes, tail_bytes_max);
    Ok(Recovered {
        end,
        files,
        state,
        is_journal: has_state || index.has_old_files,
        has_unnumbered_history: index.has_old_files || index.begins_late,
    })
}

/// Finds the entries and notes before the first error of a log, and says whether that is all of it. Skips the files that end before the
/// entry `needed`.
pub(super) fn salvage(state_dir: &StateDir, needed: Option<u64>) -> (State, bool) {
    let mut index = Index::default();
    let is_whole = LogFiles::find(state_dir).is_ok_and(|mut files| {
        files.skip_saved(state_dir, |head| Some(head.index) <= needed);
        files.read(state_dir, &mut index).is_ok() && files.missing_end(state_dir).is_none()
    });
    let end = index.position.unwrap_or_default().boundary();
    // A missing first file leaves entries without a place.
    index.purged.next = index
        .purged
        .next
        .max(index.places.first().map_or(end.next, |(first, _)| first));
    (
        State::new(index.purged, end, index.places, index.notes, 0),
        is_whole,
    )
}

#[derive(Default)]
struct Index {
    /// The number of the current file.
    file: u64,
    /// Its format.
    format: u32,
    /// Whether any file has the format of release 0.1.0.
    has_old_files: bool,
    /// Whether entry 0 follows a version other than zero.
    begins_late: bool,
    /// Position of the log; `None` before the first file.
    position: Option<LogPoint>,
    purged: Boundary,
    places: Places,
    notes: Notes,
}

impl Reader for Index {
    fn version(&self) -> Version {
        self.position.unwrap_or_default().accepted.version
    }

    fn begin_file(&mut self, file: &LogFile, head: Head) -> Result<(), Fault> {
        self.format = head.format;
        self.has_old_files |= head.format < FORMAT;
        self.file = file.number;
        let head = head.point;
        self.begins_late |= head.index == 0 && head.accepted.version > Version::ZERO;
        match self.position {
            // If a single node wrote the first file, no record says what was purged.
            None => self.purged = head.boundary(),
            Some(position) if position == head => {}
            Some(position) => {
                return Err(Fault::Missing(format!(
                    "this file begins with entry {}, but the file before it ends before entry {}: a log file is missing. {ADVICE}",
                    head.index, position.index
                )));
            }
        }
        self.position = Some(head);
        Ok(())
    }

    fn pass(&mut self, record: Record, offset: u64) -> Result<(), Fault> {
        let position = self.position.as_mut();
        let position = position.expect("a head because every file begins with one");
        if self.format < FORMAT {
            // These entries have no numbers: see `takeover.rs`.
            position.pass(record.kind, record.position, self.format);
            return Ok(());
        }
        if record.kind.is_entry() {
            let place = Place {
                term: record.position.term,
                file: self.file,
                offset,
                bytes: record.payload.len(),
            };
            self.places.apply(Written::Entry(position.index, place));
            position.pass(record.kind, record.position, FORMAT);
            return Ok(());
        }
        let boundary = || {
            let decoded = Boundary::decode(&record.payload);
            decoded.ok_or_else(|| Fault::Damage("a boundary is incomplete".to_owned()))
        };
        match record.kind {
            Kind::Truncate => {
                let end = boundary()?;
                position.move_to(end);
                self.places.apply(Written::Truncate(end));
                return Ok(());
            }
            Kind::Purge => {
                self.purged = boundary()?;
                position.skip_to(self.purged);
                self.places.apply(Written::Purge(self.purged));
            }
            _ => {}
        }
        self.notes.set(record.kind, record.payload.into());
        Ok(())
    }
}
