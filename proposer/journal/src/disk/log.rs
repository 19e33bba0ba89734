//! Writes the log: appends entries to a group, then flushes the group. The log writes zeros beyond its last entry. A flush then
//! does not change the length or the blocks of the file, and takes half the time. A full file is cut after its last record.
//!
//! Only one thread writes. After a failed flush, the log cuts the file before it writes again: see `flush.rs`.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::disk::files::{failed, open_file, zero};
use crate::disk::head::{FORMAT, Head, LogPoint};
use crate::disk::log_end::{EndNote, LogEnd};
use crate::disk::notes::Notes;
use crate::disk::options::JournalOptions;
use crate::disk::record::{Kind, MARK, Record, damage};
use crate::disk::reserve::is_full;
use crate::disk::scan::{self, LogFile};
use crate::disk::state_dir::{StateDir, check_name};
use proposer::internal::cipher::{Cipher, SEAL_BYTES};
use proposer::internal::files::remove_if_found;
use proposer::internal::files::{FileResult as _, Operation, is_out_of_descriptors};
use proposer::internal::files::{flush_data, flush_file};
use proposer::{LogPosition, Proposal, StartError, Term, Version};

/// The log writes zeros at least this many bytes ahead, up to a multiple of this. So only about one in a hundred small flushes
/// has to do it.
const STEP: u64 = 64 << 10;

/// Maximum capacity of the group's buffer that is kept for the next group.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// Interval between checks that the directory is still in its place. A check takes about 5 us, a flush 70 us.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Log {
    entries_max: usize,
    bytes_max: u64,
    /// Position of the log, including the current group.
    position: LogPoint,
    /// Position of the log without the current group.
    durable: LogPoint,
    current: LogFile,
    file: File,
    cipher: Option<Cipher>,
    written: End,
    /// Offset up to which the file contains zeros.
    zeroed: u64,
    /// The encoded group, to be written by the next flush.
    group: Vec<u8>,
    /// The payload of the group's last record, if it is too large to copy. `group` then ends with its header.
    large: Option<Bytes>,
    /// Number of records in the group.
    records: usize,
    /// Whether a failed flush may have left data after the last durable record.
    needs_cut: bool,
    /// Why the last attempt to continue in a new file has failed, if no descriptor was free.
    descriptor_error: Option<String>,
    end_note: EndNote,
    /// Time of the last check that the directory is in its place.
    last_check: Instant,
}

/// The end of a log file.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct End {
    pub(crate) bytes: u64,
    pub(crate) records: usize,
    /// The format of the file.
    pub(crate) format: u32,
}

impl Log {
    /// Opens the log for writing after the end of its last file. If there is no file, creates the first one, with `begin` as its
    /// position.
    pub(crate) fn open(
        state_dir: &StateDir,
        options: &JournalOptions,
        begin: LogPoint,
        last: Option<(&LogFile, End)>,
    ) -> Result<Self, StartError> {
        state_dir.vault.begin()?;
        let dir = state_dir.log_path();
        // These files have no entries.
        let mut later = scan::files(dir)?;
        later.retain(|file| last.is_none_or(|(last, _)| file.number > last.number));
        Self::remove(state_dir, &later).map_err(failed(dir))?;
        let (current, file, cipher, written) = if let Some((last, end)) = last {
            let file = reopen(&last.path, end.bytes).map_err(failed(&last.path))?;
            let (_, cipher) = Head::read(&mut &file, &state_dir.vault.mode())
                .during(Operation::Read)
                .map_err(failed(&last.path))?;
            (last.clone(), file, cipher, end)
        } else {
            // A number that was never used, so that the noted end of a log that was removed is before the new one.
            let number = LogEnd::noted(state_dir).map_or(0, |end| end.file) + 1;
            let first = LogFile::new(dir, number);
            let created = create(state_dir, &first.path, begin, &Notes::default());
            let (file, cipher, end) = created.map_err(failed(&first.path))?;
            (first, file, cipher, end)
        };
        let mut log = Self {
            entries_max: options.file_entries_max.max(1),
            bytes_max: (options.file_bytes_max as u64).max(1),
            position: begin,
            durable: begin,
            current,
            file,
            cipher,
            written,
            zeroed: written.bytes,
            group: Vec::new(),
            large: None,
            records: 0,
            needs_cut: false,
            descriptor_error: None,
            end_note: EndNote::open(state_dir),
            last_check: Instant::now(),
        };
        // Do not mix records of this release into a file that earlier releases would read.
        if log.is_outdated(state_dir) {
            log.rotate(state_dir, &Notes::default())
                .map_err(failed(&log.current.path))?;
        }
        log.first_converted(state_dir).map_err(failed(dir))?;
        Ok(log)
    }

    /// Whether the current file has the format of an earlier release.
    pub(crate) const fn has_old_format(&self) -> bool {
        self.written.format != FORMAT
    }

    /// Whether a new file would have another format or encryption.
    pub(crate) fn is_outdated(&self, state_dir: &StateDir) -> bool {
        self.has_old_format() || !state_dir.vault.mode().fits(self.cipher.as_ref())
    }

    /// Returns the number from which files need no conversion. Fails if [`rotate`](Self::rotate) could not create such a file.
    pub(crate) fn first_converted(&self, state_dir: &StateDir) -> io::Result<u64> {
        let fits = state_dir.vault.mode().fits(self.cipher.as_ref());
        fits.then_some(self.current.number)
            .ok_or_else(|| self.rotation_error())
    }

    /// Returns why [`rotate`](Self::rotate) has kept a file that it should have left.
    pub(crate) fn rotation_error(&self) -> io::Error {
        let error = self.descriptor_error.clone();
        error.map_or_else(|| io::ErrorKind::StorageFull.into(), io::Error::other)
    }

    /// Returns the current file.
    pub(crate) const fn file(&self) -> &LogFile {
        &self.current
    }

    /// Ensures that the next start will find what was written. Always checks that the current file still has a name. At
    /// intervals, also checks all paths, and notes the end of the log; returns whether it did.
    ///
    /// # Errors
    /// If the directory or the current file was removed, moved or replaced.
    pub(crate) fn check(&mut self, state_dir: &StateDir) -> io::Result<bool> {
        #[cfg(test)]
        super::failed_flushes::before_check(state_dir.path(), self.durable.accepted.version)?;
        let is_removed = len_and_links(&self.file)
            .on(Operation::Stat, &self.current.path)?
            .1
            == 0;
        if self.last_check.elapsed() < CHECK_INTERVAL && !is_removed {
            return Ok(false);
        }
        self.check_paths(state_dir)?;
        self.last_check = Instant::now();
        self.end_note.write(self.end());
        Ok(true)
    }

    /// Returns the end of the durable log.
    const fn end(&self) -> LogEnd {
        LogEnd {
            file: self.current.number,
            bytes: self.written.bytes,
            version: self.durable.accepted.version,
        }
    }

    fn check_paths(&self, state_dir: &StateDir) -> io::Result<()> {
        state_dir.check()?;
        check_name(&self.current.path, &self.file)
    }

    /// Returns the position of the log, including the current group.
    pub(crate) const fn position(&mut self) -> &mut LogPoint {
        &mut self.position
    }

    /// Returns the position of the last entry.
    pub(crate) const fn accepted(&self) -> LogPosition {
        self.position.accepted
    }

    /// Adds an entry to the group.
    pub(crate) fn append(&mut self, proposal: &Proposal) -> io::Result<()> {
        debug_assert!(
            self.position.accepted.is_continued_by(proposal.id),
            "a journal has only entries that continue it"
        );
        let payload = |out: &mut Vec<u8>| {
            reserve_record(out, proposal.payload.encoded_len());
            proposal.payload.encode(out);
        };
        self.append_record(Kind::Entry, LogPosition::of(proposal), payload)
    }

    /// Adds an encoded entry to the group. Returns whether the group must be flushed before it takes another record.
    pub(crate) fn append_encoded(
        &mut self,
        kind: Kind,
        position: LogPosition,
        payload: &Bytes,
    ) -> io::Result<bool> {
        // A cipher seals the whole payload in place, so it needs a copy.
        if payload.len() <= KEPT_BYTES_MAX || self.cipher.is_some() {
            self.append_record(kind, position, |out| {
                reserve_record(out, payload.len());
                out.extend_from_slice(payload);
            })?;
            return Ok(false);
        }
        Record::put_header(&mut self.group, self.written.bytes, kind, position, payload);
        self.large = Some(payload.clone());
        self.count_record(kind, position);
        Ok(true)
    }

    /// Records a new leadership, durably.
    pub(crate) fn lead(&mut self, term: Term) -> io::Result<()> {
        debug_assert!(term > self.position.led, "a journal leads each term once");
        let position = LogPosition {
            term,
            ..self.position.accepted
        };
        self.append_record(Kind::Lead, position, |_| {})?;
        self.flush()
    }

    /// Writes and flushes the group.
    ///
    /// # Errors
    /// If the disk fails or is full. Part of the group may then be on disk, until [`undo`](Self::undo) removes it, or
    /// another call writes it to new blocks. If that fails too, the log must not be used any more.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        let at = self.written.bytes;
        let end = self.next_offset();
        if len_and_links(&self.file)
            .on(Operation::Stat, &self.current.path)?
            .0
            < at
        {
            let path = self.current.path.display();
            return Err(damage(format!(
                "{path} was truncated while the log was in use"
            )));
        }
        if self.needs_cut {
            self.cut()?;
        }
        self.needs_cut = true;
        self.write_group()
            .on(Operation::Write, &self.current.path)?;
        if end > self.zeroed {
            self.zeroed = (end + STEP).next_multiple_of(STEP);
            // Ignore a full disk: the zeros only save time.
            let _ = zero(&self.file, end, self.zeroed);
        }
        flush_data(&self.file)
            .on(Operation::Flush, &self.current.path)
            .inspect_err(|_| {
                // Discard the lost blocks now, because the process may end before it cuts the file.
                let _ = self.file.set_len(at);
            })?;
        self.needs_cut = false;
        self.durable = self.position;
        self.written.bytes = end;
        self.written.records += std::mem::take(&mut self.records);
        self.clear_group();
        Ok(())
    }

    fn write_group(&self) -> io::Result<()> {
        self.file.write_all_at(&self.group, self.written.bytes)?;
        if let Some(payload) = &self.large {
            let at = self.written.bytes + self.group.len() as u64;
            self.file.write_all_at(payload, at)?;
            self.file.write_all_at(&[MARK], at + payload.len() as u64)?;
        }
        Ok(())
    }

    fn clear_group(&mut self) {
        self.group.clear();
        self.group.shrink_to(KEPT_BYTES_MAX);
        self.large = None;
    }

    /// Removes a group whose flush has failed from the log.
    pub(crate) fn undo(&mut self) -> io::Result<()> {
        self.clear_group();
        self.records = 0;
        self.position = self.durable;
        self.cut()
    }

    /// Cuts the file after the last durable record.
    fn cut(&mut self) -> io::Result<()> {
        self.file
            .set_len(self.written.bytes)
            .on(Operation::Truncate, &self.current.path)?;
        self.zeroed = self.written.bytes;
        flush_file(&self.file).on(Operation::Flush, &self.current.path)?;
        self.needs_cut = false;
        Ok(())
    }

    /// Whether the current file has nothing but its head and notes.
    pub(crate) const fn is_file_new(&self) -> bool {
        self.written.records == 0
    }

    /// Whether the log should continue in a new file.
    pub(crate) const fn is_file_full(&self) -> bool {
        self.written.records >= self.entries_max || self.written.bytes >= self.bytes_max
    }

    /// Continues the log in a new file. Returns the new file and the version before its first entry. Keeps the current file, and
    /// returns `None`, if that is new and has no records, if the disk has no room for another, or if no descriptor is free.
    ///
    /// The new file begins with `notes`.
    pub(crate) fn rotate(
        &mut self,
        state_dir: &StateDir,
        notes: &Notes,
    ) -> io::Result<Option<(Version, LogFile)>> {
        if self.is_file_new() && !self.is_outdated(state_dir) {
            return Ok(None);
        }
        // The directory of that path may belong to another process by now.
        self.check_paths(state_dir)?;
        self.cut()?;
        let next = LogFile::new(state_dir.log_path(), self.current.number + 1);
        let created = create(state_dir, &next.path, self.position, notes);
        self.descriptor_error = None;
        (self.file, self.cipher, self.written) = match created.on(Operation::Write, &next.path) {
            Err(error) if is_out_of_descriptors(&error) => {
                self.descriptor_error = Some(error.to_string());
                return Ok(None);
            }
            Err(error) if is_full(&error) => {
                // The new file must not reappear after a power loss, because this one will end later than that begins.
                Self::remove(state_dir, &[next]).map_err(io::Error::other)?;
                return Ok(None);
            }
            created => created?,
        };
        self.current = next.clone();
        self.zeroed = self.written.bytes;
        Ok(Some((self.position.accepted.version, next)))
    }

    /// Removes log files, oldest first.
    pub(crate) fn remove(state_dir: &StateDir, files: &[LogFile]) -> io::Result<()> {
        for file in files {
            let _names = state_dir.vault.pin_names();
            // Nothing needs the file any more, so it does no harm if it is gone.
            remove_if_found(&file.path)?;
            state_dir.log.flush_entries()?;
        }
        Ok(())
    }

    /// Returns the offset in the current file at which the next record begins.
    pub(crate) fn next_offset(&self) -> u64 {
        let large = self.large.as_ref().map_or(0, |payload| payload.len() + 1);
        self.written.bytes + (self.group.len() + large) as u64
    }

    /// Adds a record to the group.
    ///
    /// # Errors
    /// If the payload is too large.
    pub(crate) fn append_record(
        &mut self,
        kind: Kind,
        position: LogPosition,
        payload: impl FnOnce(&mut Vec<u8>),
    ) -> io::Result<()> {
        let offset = self.written.bytes;
        Record::put(
            &mut self.group,
            offset,
            self.cipher.as_mut(),
            kind,
            position,
            payload,
        )?;
        self.count_record(kind, position);
        Ok(())
    }

    fn count_record(&mut self, kind: Kind, position: LogPosition) {
        self.records += 1;
        self.position.pass(kind, position, self.written.format);
    }
}

impl Drop for Log {
    /// Cuts the file after the last durable record, and notes the end of the log. An error does no harm: the next start cuts the
    /// file as after a crash.
    fn drop(&mut self) {
        let _ = self.file.set_len(self.written.bytes);
        self.end_note.write(self.end());
        self.end_note.flush();
    }
}

/// Makes room for the rest of a record. A vector that grows in steps may copy a large payload.
fn reserve_record(group: &mut Vec<u8>, payload_bytes: usize) {
    group.reserve(payload_bytes + SEAL_BYTES + 1);
}

/// Creates a file with its head and notes, and makes the file and its name durable. Returns the file and its end.
fn create(
    state_dir: &StateDir,
    path: &Path,
    point: LogPoint,
    notes: &Notes,
) -> io::Result<(File, Option<Cipher>, End)> {
    let mut file = open_file(path, File::options().write(true).create_new(true))?;
    let head = Head {
        point,
        format: FORMAT,
    };
    let (mut begin, mut cipher) = head.encode(&state_dir.vault.mode())?;
    begin.extend(notes.encode(begin.len() as u64, cipher.as_mut(), point.accepted)?);
    let end = End {
        bytes: begin.len() as u64,
        records: 0,
        format: FORMAT,
    };
    file.write_all(&begin)?;
    flush_file(&file)?;
    state_dir.log.flush_entries()?;
    Ok((file, cipher, end))
}

/// Returns the length of a file, and its number of names.
fn len_and_links(file: &File) -> io::Result<(u64, u64)> {
    // Once somebody has read a file's times, Linux 6.13 and later store new ones with the next write. That slows a flush by two thirds.
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, StatxFlags, statx};
        let wanted = StatxFlags::SIZE | StatxFlags::NLINK;
        if let Ok(found) = statx(file, "", AtFlags::EMPTY_PATH, wanted)
            && found.stx_mask & wanted.bits() == wanted.bits()
        {
            return Ok((found.stx_size, found.stx_nlink.into()));
        }
    }
    file.metadata().map(|found| (found.len(), found.nlink()))
}

/// Opens a file to continue after its end.
///
/// Durably removes everything after the end first; otherwise a crash could leave a mixture of old and new data.
fn reopen(path: &Path, end: u64) -> io::Result<File> {
    let file = open_file(path, File::options().read(true).write(true))?;
    if file.metadata().during(Operation::Stat)?.len() > end {
        file.set_len(end).during(Operation::Truncate)?;
    }
    // Not simulated: it is too rare that a new record ends with its sector, just where a discarded record begins.
    flush_file(&file)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a write had failed in the middle of a sector, the file was extended with zeros. The next start reported damage
    /// instead of a torn end.
    #[test]
    fn a_file_ends_after_its_last_durable_record() {
        let dir = tempfile::tempdir().unwrap();
        let state_dir = StateDir::lock(dir.path()).unwrap();
        let options = JournalOptions::default();
        for is_undone in [false, true] {
            let mut log = Log::open(&state_dir, &options, LogPoint::default(), None).unwrap();
            let path = log.file().path.clone();
            log.lead(Term::new(1)).unwrap();
            let (durable, written) = (log.position, log.written.bytes);
            let unwritable = File::open(&path).unwrap();
            let file = std::mem::replace(&mut log.file, unwritable);
            log.lead(Term::new(2)).unwrap_err();
            log.file = file;
            if is_undone {
                log.undo().unwrap();
                assert_eq!((log.position, log.written.bytes), (durable, written));
                log.lead(Term::new(3)).unwrap();
            }
            let written = log.written.bytes;
            drop(log);
            assert_eq!(path.metadata().unwrap().len(), written);
        }
    }
}
