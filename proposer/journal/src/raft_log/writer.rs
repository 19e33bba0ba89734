//! Writes a replicated log: all queued writes with one flush.

use std::io;
use std::sync::Arc;

use super::state::{Command, Place, Written};
use crate::disk::disk_space::DiskSpace;
use crate::disk::files::len_if_found;
use crate::disk::head::Boundary;
use crate::disk::log::Log;
use crate::disk::notes::Notes;
use crate::disk::record::Kind;
use crate::disk::reserve::is_full;
use crate::disk::scan::LogFile;
use crate::disk::state_dir::StateDir;

/// Size of the purged files to remove between two flushes. That takes about 15 ms, however long the purged log is.
pub(super) const REMOVED_BYTES_MAX: u64 = 16 << 20;

pub(super) struct Writer {
    /// Declared before `state_dir`, so that it is dropped first. Dropping `state_dir` unlocks the directory.
    pub(super) log: Log,
    pub(super) state_dir: Arc<StateDir>,
    pub(super) disk_space: DiskSpace,
    /// Whether a state is being saved in the space of the reserve.
    pub(super) is_reserve_used: bool,
    /// The newest durable notes.
    pub(super) notes: Notes,
    /// The log files, oldest first, without the current one.
    pub(super) old_files: Vec<LogFile>,
    /// The files before this number are purged.
    pub(super) first_needed: u64,
}

impl Writer {
    /// Makes the writes durable, and returns what they change.
    ///
    /// # Errors
    /// If writing fails, or the next start would not find what was written. The log must not be used any more.
    pub(super) fn write(&mut self, commands: &[Command]) -> io::Result<Vec<Written>> {
        if commands.iter().any(Command::is_purge) {
            // The entries that follow must not keep a purged file.
            self.rotate_to_free_space()?;
        }
        let mut written = Vec::new();
        let begin = self.log.next_offset();
        for command in commands {
            self.append(command, &mut written)?;
        }
        self.disk_space
            .count_written(self.log.next_offset() - begin);
        if !commands.is_empty() {
            self.flush()?;
        }
        if self.log.check(&self.state_dir)? && !self.is_reserve_used {
            self.disk_space.check(&self.state_dir)?;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        match self.log.flush() {
            // Cuts the file and writes the group again, so this does not repeat the failed flush.
            Err(error) if is_full(&error) => self.with_all_room(|writer| writer.log.flush()),
            flushed => flushed,
        }
    }

    fn append(&mut self, command: &Command, written: &mut Vec<Written>) -> io::Result<()> {
        let before = self.log.accepted();
        match command {
            Command::Append(entries, _) => {
                for entry in entries {
                    let place = Place {
                        term: entry.id.term,
                        file: self.log.file().number,
                        offset: self.log.next_offset(),
                        bytes: entry.payload.len(),
                    };
                    written.push(Written::Entry(entry.id.index, place));
                    let position = entry.position(self.log.accepted());
                    if self
                        .log
                        .append_encoded(entry.record_kind(), position, &entry.payload)?
                    {
                        self.flush()?;
                    }
                }
            }
            Command::Truncate(end) => {
                let payload = |out: &mut Vec<u8>| out.extend(end.encode());
                self.log.append_record(Kind::Truncate, before, payload)?;
                self.log.position().move_to(*end);
                written.push(Written::Truncate(*end));
            }
            Command::Note(kind, payload) => {
                let bytes = |out: &mut Vec<u8>| out.extend_from_slice(payload);
                self.log.append_record(*kind, before, bytes)?;
                if *kind == Kind::Purge {
                    let begin = Boundary::decode(payload).expect("a purge notes a boundary");
                    self.log.position().skip_to(begin);
                    written.push(Written::Purge(begin));
                }
                self.notes.set(*kind, payload.clone());
            }
        }
        Ok(())
    }

    /// Continues the log in a new file, if the disk has room for one.
    pub(super) fn rotate(&mut self) -> io::Result<()> {
        let current = self.log.file().clone();
        if self.log.rotate(&self.state_dir, &self.notes)?.is_some() {
            self.old_files.push(current);
        }
        Ok(())
    }

    /// Continues the log in a new file, also on a full disk, so that the current one can be removed.
    fn rotate_to_free_space(&mut self) -> io::Result<()> {
        self.rotate()?;
        if !self.log.is_file_new() && is_full(&self.log.rotation_error()) {
            self.with_all_room(Self::rotate)?;
        }
        Ok(())
    }

    /// Frees the space of all purged files and of the reserve, then calls `write`.
    pub(super) fn with_all_room(
        &mut self,
        write: impl FnOnce(&mut Self) -> io::Result<()>,
    ) -> io::Result<()> {
        self.remove_purged(u64::MAX)?;
        Arc::clone(&self.disk_space.reserve).release_for(|| write(self))
    }

    /// Removes the oldest purged files, until their size reaches `bytes`. Their notes are repeated in later files.
    pub(super) fn remove_purged(&mut self, bytes: u64) -> io::Result<()> {
        let mut removed = 0;
        while removed < bytes
            && let Some(oldest) = self.old_files.first()
            && oldest.number < self.first_needed
        {
            // The path may lead to the directory of another process by now.
            self.state_dir.check()?;
            removed += len_if_found(&oldest.path)?;
            Log::remove(&self.state_dir, &self.old_files[..1])?;
            self.old_files.remove(0);
        }
        Ok(())
    }
}
