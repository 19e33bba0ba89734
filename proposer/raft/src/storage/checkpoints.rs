//! Checkpoints on disk. A follower that misses a part of the log gets one.
//!
//! | bytes | |
//! |---|---|
//! | 24 | [`Stamp`] |
//! | 8 | index of the last log entry in the state, little-endian |
//! | 4 | length of the next part, little-endian |
//! | .. | the last log entry in the state, and the members at that point |
//! | .. | the state, as the replica saves it |
//! | 4 | CRC-32 of all bytes before |
//!
//! Members send each other whole files, in pieces. A file is verified before it is used, and keeps a temporary name until it is
//! complete. If a connection breaks, the transfer continues where it stopped.
//!
//! Each member encrypts with its own key, so the table and the transfer concern the decrypted content.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use proposer::Key;
use proposer::Stamp;
use proposer::internal::files::{FileResult as _, OpenDir, Operation};
use proposer_journal::internal::{Mode, NewFile, RaftLog, StoredFile, advise_io, paths_in};

use crate::base::codec::malformed;
use crate::base::sync::lock;

const MAGIC: [u8; 8] = *b"RAFTSTAT";
const FORMAT: u32 = 1;
pub(crate) const NAME: &str = "state";
const PART: &str = "part";
const CHECKSUM_BYTES: u64 = 4;
/// The CRC-32 of any bytes that end with their own CRC-32.
const CHECKSUM_OF_ALL: u32 = 0x2144_DF1C;
const PURPOSE: &str = "raft state";

/// The checkpoints of a member.
#[derive(Debug)]
pub(crate) struct Checkpoints {
    /// Without a directory, the files have no names, and vanish with the process.
    dir: Option<OpenDir>,
    /// The log on the same disk, which reserves space for the next state.
    log: Option<Arc<RaftLog>>,
    /// Held while a file gets its final name. Lock this before `newest`.
    replacing: Mutex<()>,
    /// Locked only briefly, because every group of transactions reads it.
    newest: Mutex<Option<Checkpoint>>,
    /// The file that another member is sending.
    arriving: Mutex<Option<Arriving>>,
    /// Files that others may still read, and that lose their name with their last reader. Closing such a file frees its space, which
    /// takes too long for the member's thread. So this list is the last owner.
    retired: Mutex<Vec<Checkpoint>>,
    parts: AtomicU64,
}

/// Identifies a file, so that its transfer can continue over another connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileId {
    pub(crate) len: u64,
    /// The last bytes of the file.
    pub(crate) checksum: u32,
}

/// How much of a file has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Progress {
    file: FileId,
    pub(crate) bytes: u64,
}

#[derive(Debug)]
struct Arriving {
    progress: Progress,
    state: NewState,
}

/// A complete file. Stays readable when a newer one takes its place.
#[derive(Clone, Debug)]
pub(crate) struct Checkpoint {
    file: Arc<StoredFile>,
    len: u64,
    last_index: u64,
    description: Arc<[u8]>,
    part: Option<Arc<PartFile>>,
    /// The damage that [`check`](Self::check) has found, until it is reported. Clones share it.
    damage: Arc<Mutex<Option<io::Error>>>,
}

/// The temporary name of a file. Dropping it removes the file, unless it got its final name.
#[derive(Debug)]
struct PartFile(PathBuf);

impl Drop for PartFile {
    fn drop(&mut self) {
        // Fails if the file was renamed. If it is there and cannot be removed, the next start tries again.
        let _ = fs::remove_file(&self.0);
    }
}

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct NewState {
    file: NewFile,
    checksum: crc32fast::Hasher,
    part: Option<Arc<PartFile>>,
}

impl Checkpoints {
    /// Removes unfinished files.
    ///
    /// # Errors
    /// If the directory cannot be read, or the newest state is damaged.
    pub(crate) fn open(dir: Option<PathBuf>, log: Option<Arc<RaftLog>>) -> io::Result<Self> {
        let dir = dir.map(|dir| OpenDir::new(&dir)).transpose()?;
        let mut newest = None;
        if let Some(dir) = &dir {
            for path in paths_in(dir.path())? {
                if path.extension().is_some_and(|extension| extension == PART) {
                    fs::remove_file(&path).on(Operation::Remove, &path)?;
                }
            }
            // The name of the state must be durable before the log is purged. The log has flushed the name of this directory.
            dir.flush_entries()?;
            newest = match File::options()
                .read(true)
                .write(true)
                .open(dir.path().join(NAME))
            {
                Ok(file) => Some(Checkpoint::read(file, &mode(log.as_deref()))?),
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                Err(error) => return Err(error).during(Operation::Open),
            };
        }
        if let (Some(log), Some(newest)) = (&log, &newest) {
            log.reserve(newest.len);
        }
        Ok(Self {
            dir,
            log,
            replacing: Mutex::new(()),
            newest: Mutex::new(newest),
            arriving: Mutex::new(None),
            retired: Mutex::default(),
            parts: AtomicU64::new(0),
        })
    }

    pub(crate) fn newest(&self) -> Option<Checkpoint> {
        lock(&self.newest).clone()
    }

    /// Returns the free space of the disk with the log, in bytes.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.log.as_ref().map_or(u64::MAX, |log| log.free_bytes())
    }

    /// Like [`RaftLog::has_room`]. A storage in memory always has room.
    pub(crate) fn has_room(&self, entry_bytes: u64, state_bytes: u64) -> bool {
        let log = self.log.as_ref();
        log.is_none_or(|log| log.has_room(entry_bytes, state_bytes))
    }

    /// Begins to receive a file, or continues if a part of it is here. Returns how much has arrived.
    pub(crate) fn receive(&self, file: FileId) -> io::Result<Progress> {
        let mut arriving = lock(&self.arriving);
        if let Some(Arriving { progress, .. }) = &*arriving
            && progress.file == file
        {
            return Ok(*progress);
        }
        let progress = Progress { file, bytes: 0 };
        let state = self.begin()?;
        *arriving = Some(Arriving { progress, state });
        Ok(progress)
    }

    /// Adds the bytes of the file that is arriving which begin at `offset`.
    ///
    /// # Errors
    /// If another piece is expected; the file then stays. If the disk fails; the transfer then starts over.
    pub(crate) fn add_piece(&self, offset: u64, piece: &[u8]) -> io::Result<()> {
        let mut arriving = lock(&self.arriving);
        let Some(mut this) = arriving.take_if(|this| this.progress.bytes == offset) else {
            return Err(malformed("this is not the next piece of a checkpoint"));
        };
        this.state.write_all(piece)?;
        this.progress.bytes += piece.len() as u64;
        *arriving = Some(this);
        Ok(())
    }

    /// Verifies the file that has arrived, and makes its content durable.
    ///
    /// # Errors
    /// If there is none, or it is damaged.
    pub(crate) fn take_arrived(&self) -> io::Result<Checkpoint> {
        let arrived = lock(&self.arriving).take();
        let arrived = arrived.ok_or_else(|| malformed("no checkpoint has arrived"))?;
        let state = arrived.state.finish()?;
        // openraft drops a state that it does not need.
        self.retire(state.clone());
        Ok(state)
    }

    /// Returns the last index of the oldest retired state. Unless it is [unused](Self::take_unused), it is on its way between members.
    pub(crate) fn oldest_retired(&self) -> Option<u64> {
        lock(&self.retired).iter().map(|it| it.last_index).min()
    }

    fn retire(&self, state: Checkpoint) {
        let mut retired = lock(&self.retired);
        if !retired.iter().any(|it| Arc::ptr_eq(&it.file, &state.file)) {
            retired.push(state);
        }
    }

    /// Returns the retired states that nothing reads any more. Drop them on a thread that may block.
    pub(crate) fn take_unused(&self) -> Vec<Checkpoint> {
        let is_unused = |state: &mut Checkpoint| Arc::strong_count(&state.file) == 1;
        lock(&self.retired).extract_if(.., is_unused).collect()
    }

    /// Returns how much has arrived of an unfinished file.
    pub(crate) fn arriving(&self) -> Option<Progress> {
        lock(&self.arriving).as_ref().map(|this| this.progress)
    }

    /// Removes the unfinished file if no more of it than this has arrived.
    pub(crate) fn give_up(&self, progress: Progress) {
        let given_up = lock(&self.arriving).take_if(|this| this.progress == progress);
        drop(given_up);
    }

    fn begin(&self) -> io::Result<NewState> {
        let number = self.parts.fetch_add(1, Ordering::Relaxed);
        let (file, part) = match &self.dir {
            None => (tempfile::tempfile()?, None),
            Some(dir) => {
                let part = dir.path().join(format!("{NAME}-{number}.{PART}"));
                let mut options = File::options();
                let file = options
                    .read(true)
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(&part)
                    .on(Operation::Create, &part)?;
                (file, Some(Arc::new(PartFile(part))))
            }
        };
        Ok(NewState {
            file: written_to(
                part.as_deref(),
                NewFile::begin(file, &mode(self.log.as_deref()), PURPOSE),
            )?,
            checksum: crc32fast::Hasher::new(),
            part,
        })
    }

    /// Saves a state with its description, and [keeps](Self::keep) it. It contains all log entries up to `last_index`.
    ///
    /// Calls `save` again if the disk is full, because there is space reserved for it.
    pub(crate) fn save(
        &self,
        last_index: u64,
        description: &[u8],
        save: impl Fn(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<Checkpoint> {
        let write = || self.keep(self.write(last_index, description, &save)?);
        match &self.log {
            Some(log) => {
                let _writing = log.vault().writing();
                log.with_reserve(write)
            }
            None => write(),
        }
    }

    /// Writes a state under a temporary name. Unless it is [kept](Self::keep), dropping it or the next start removes it.
    pub(crate) fn write(
        &self,
        last_index: u64,
        description: &[u8],
        save: impl Fn(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<Checkpoint> {
        let mut new = self.begin()?;
        let len = u32::try_from(description.len()).map_err(malformed)?;
        new.write_all(&Stamp::new(MAGIC, FORMAT).encode())?;
        new.write_all(&last_index.to_le_bytes())?;
        new.write_all(&len.to_le_bytes())?;
        new.write_all(description)?;
        save(&mut new)?;
        let checksum = new.checksum.clone().finalize();
        new.write_all(&checksum.to_le_bytes())?;
        new.finish()
    }

    /// Makes a state the newest one, durably, and removes the one before. Does nothing if that contains more of the log.
    pub(crate) fn keep(&self, state: Checkpoint) -> io::Result<Checkpoint> {
        let _replacing = lock(&self.replacing);
        self.replace(state)
    }

    /// Changes the key of the whole directory.
    pub(crate) fn set_key(&self, key: Option<&Key>) -> io::Result<()> {
        let log = self.log.as_ref().ok_or_else(|| {
            io::Error::new(io::ErrorKind::Unsupported, "a storage in memory has no key")
        })?;
        log.set_key(key, || {
            // The sender starts over.
            drop(lock(&self.arriving).take());
            let _replacing = lock(&self.replacing);
            if let Some(old) = self
                .newest()
                .filter(|state| !state.file.fits(&log.vault().mode()))
            {
                log.with_reserve(|| self.replace(old.clone()))
                    .map_err(|error| self.advise(error))?;
                old.file.erase_on_drop();
            }
            drop(self.take_unused());
            Ok(())
        })
    }

    /// Returns the damage that was [found](Checkpoint::check) in the newest state since the last call.
    pub(crate) fn take_damage(&self) -> Option<io::Error> {
        let damage = lock(&self.newest()?.damage).take()?;
        Some(self.advise(damage))
    }

    /// Adds the name of the newest file and the advice to an error about its content.
    pub(crate) fn advise(&self, error: io::Error) -> io::Error {
        let file = self.dir.as_ref().map(|dir| dir.path().join(NAME));
        advise_io(file.as_deref(), error)
    }

    /// Like [`keep`](Self::keep), while `replacing` is locked.
    fn replace(&self, mut state: Checkpoint) -> io::Result<Checkpoint> {
        if let Some(newest) = self.newest()
            && newest.last_index > state.last_index
        {
            return Ok(newest);
        }
        if let Some(dir) = &self.dir {
            if state.part.is_none() || !state.file.fits(&mode(self.log.as_deref())) {
                // It is a file of other checkpoints, or from before a conversion.
                let mut copy = self.begin()?;
                io::copy(&mut state.file_from(0), &mut copy)?;
                state = copy.finish()?;
            }
            if let Some(part) = state.part.take() {
                fs::rename(&part.0, dir.path().join(NAME)).on(Operation::Rename, &part.0)?;
                dir.flush_entries()?;
            }
        }
        let before = lock(&self.newest).replace(state.clone());
        if let Some(before) = before {
            self.retire(before);
        }
        // The reserve may need their space.
        drop(self.take_unused());
        if let Some(log) = &self.log {
            log.reserve(state.len);
        }
        Ok(state)
    }
}

impl Write for NewState {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = written_to(self.part.as_deref(), self.file.write(bytes))?;
        self.checksum.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl NewState {
    /// Verifies the file, and makes its content durable.
    ///
    /// # Errors
    /// If it is damaged, or a later release wrote it.
    pub(crate) fn finish(self) -> io::Result<Checkpoint> {
        let open = |file| Checkpoint::open(file, self.checksum, self.part.clone());
        written_to(self.part.as_deref(), self.file.finish().and_then(open))
    }
}

impl Checkpoint {
    /// Opens a file with a final name.
    pub(super) fn read(file: File, mode: &Mode) -> io::Result<Self> {
        Self::verify(StoredFile::open(file, mode, PURPOSE)?)
    }

    fn verify(file: Arc<StoredFile>) -> io::Result<Self> {
        let mut checksum = crc32fast::Hasher::new();
        let mut all = file.read(0..u64::MAX);
        loop {
            let bytes = io::BufRead::fill_buf(&mut all)?;
            if bytes.is_empty() {
                break;
            }
            checksum.update(bytes);
            let len = bytes.len();
            io::BufRead::consume(&mut all, len);
        }
        Self::open(file, checksum, None)
    }

    /// Opens a file, given the checksum of all its bytes.
    fn open(
        file: Arc<StoredFile>,
        checksum: crc32fast::Hasher,
        part: Option<Arc<PartFile>>,
    ) -> io::Result<Self> {
        if checksum.finalize() != CHECKSUM_OF_ALL {
            return Err(malformed(
                "the checkpoint is damaged: its checksum is wrong",
            ));
        }
        let len = file.bytes();
        let mut state = Self {
            file,
            len,
            last_index: 0,
            description: Arc::from([]),
            damage: Arc::default(),
            part,
        };
        let mut head = state.file.read(0..len.saturating_sub(CHECKSUM_BYTES));
        let mut stamp = [0; Stamp::SIZE];
        head.read_exact(&mut stamp)?;
        let stamp = Stamp::decode(&stamp).filter(|stamp| stamp.magic == MAGIC);
        let stamp = stamp.ok_or_else(|| malformed("the file is not a checkpoint"))?;
        stamp.check(FORMAT).map_err(malformed)?;
        let (mut last_index, mut len) = ([0; 8], [0; 4]);
        head.read_exact(&mut last_index)?;
        head.read_exact(&mut len)?;
        state.last_index = u64::from_le_bytes(last_index);
        let mut description = Vec::new();
        head.take(u32::from_le_bytes(len).into())
            .read_to_end(&mut description)?;
        state.description = description.into();
        Ok(state)
    }

    /// Reads the whole file again, and remembers if it is damaged.
    pub(crate) fn check(&self) {
        if let Err(error) = Self::verify(Arc::clone(&self.file)) {
            *lock(&self.damage) = Some(error);
        }
    }

    /// Returns the index of the last log entry in the state.
    pub(crate) fn last_index(&self) -> u64 {
        self.last_index
    }

    /// Returns the encoded last log entry and members.
    pub(crate) fn description(&self) -> &[u8] {
        &self.description
    }

    /// Returns the size of the file in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn id(&self) -> io::Result<FileId> {
        let mut checksum = [0; 4];
        let last = self.len.saturating_sub(CHECKSUM_BYTES);
        self.file_from(last).read_exact(&mut checksum)?;
        Ok(FileId {
            len: self.len,
            checksum: u32::from_le_bytes(checksum),
        })
    }

    /// Reads the file from an offset to its end.
    pub(crate) fn file_from(&self, offset: u64) -> impl Read + Send + use<> {
        self.file.read(offset..self.len)
    }

    /// Reads the state as the replica has saved it.
    pub(crate) fn state(&self) -> impl Read + Send + use<> {
        let begin = (Stamp::SIZE + 12 + self.description.len()) as u64;
        let end = self.len.saturating_sub(CHECKSUM_BYTES);
        self.file.read(begin..end)
    }
}

fn mode(log: Option<&RaftLog>) -> Mode {
    log.map_or_default(|log| log.vault().mode())
}

/// Adds the name of a new file to an error.
fn written_to<T>(part: Option<&PartFile>, result: io::Result<T>) -> io::Result<T> {
    result.on(
        Operation::Write,
        part.map_or("a temporary file".as_ref(), |part| &part.0),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn save(states: &Checkpoints, last_index: u64, content: &[u8]) -> Checkpoint {
        let save = |out: &mut dyn Write| out.write_all(content);
        states.save(last_index, b"described", save).unwrap()
    }

    fn content(state: &Checkpoint) -> Vec<u8> {
        let mut content = Vec::new();
        state.state().read_to_end(&mut content).unwrap();
        content
    }

    #[test]
    fn the_newest_state_is_there_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Checkpoints::open(Some(dir.path().to_owned()), None).unwrap();
        assert!(open().newest().is_none());
        let older = save(&open(), 5, b"one");
        save(&open(), 7, b"two");
        // Saved slowly, while a newer one came from the leader.
        save(&open(), 6, b"late");
        // Left by a crash.
        fs::write(dir.path().join("state-0.part"), b"unfinished").unwrap();
        let newest = open().newest().unwrap();
        assert_eq!(
            (newest.description(), &content(&newest)[..]),
            (&b"described"[..], &b"two"[..])
        );
        assert_eq!(content(&older), b"one", "readers of an older state keep it");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    /// The member's thread closed a replaced state after it had sent it, and stood still while the disk freed its space.
    #[test]
    fn a_reader_is_never_the_last_owner_of_a_replaced_state() {
        let states = Checkpoints::open(None, None).unwrap();
        let unread = Arc::downgrade(&save(&states, 1, b"one").file);
        let reader = save(&states, 2, b"two").state();
        assert_eq!(unread.strong_count(), 0);
        save(&states, 3, b"three");
        assert!(states.take_unused().is_empty());
        drop(reader);
        let unused: Vec<_> = states.take_unused().iter().map(content).collect();
        assert_eq!(unused, [b"two"]);
    }

    #[test]
    fn a_damaged_file_is_rejected_at_every_byte() {
        let states = Checkpoints::open(None, None).unwrap();
        let state = save(&states, 1, b"content");
        let mut file = Vec::new();
        state.file_from(0).read_to_end(&mut file).unwrap();
        let receive = |bytes: &[u8]| {
            states.receive(state.id().unwrap()).unwrap();
            states.add_piece(0, bytes).unwrap();
            states.take_arrived()
        };
        assert_eq!(content(&receive(&file).unwrap()), b"content");
        for at in 0..file.len() {
            assert!(receive(&file[..at]).is_err(), "cut at {at}");
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(receive(&changed).is_err(), "changed at {at}");
        }
    }
    #[test]
    fn a_transfer_continues_where_it_stopped() {
        let (from, to) = (
            Checkpoints::open(None, None).unwrap(),
            Checkpoints::open(None, None).unwrap(),
        );
        let state = save(&from, 1, b"content");
        let (id, mut file) = (state.id().unwrap(), Vec::new());
        state.file_from(0).read_to_end(&mut file).unwrap();
        assert_eq!(to.receive(id).unwrap().bytes, 0);
        to.add_piece(0, &file[..10]).unwrap();

        // Over another connection. The first one may still deliver what it had sent.
        let progress = to.receive(id).unwrap();
        assert_eq!(progress.bytes, 10);
        to.add_piece(10, &file[10..20]).unwrap();
        assert!(to.add_piece(10, &file[10..]).is_err());
        to.give_up(progress);
        to.add_piece(20, &file[20..]).unwrap();
        assert_eq!(content(&to.take_arrived().unwrap()), b"content");

        // Another file starts from the beginning.
        to.receive(id).unwrap();
        to.add_piece(0, &file[..10]).unwrap();
        let other = save(&from, 2, b"another").id().unwrap();
        assert_eq!(to.receive(other).unwrap().bytes, 0);
        to.give_up(to.arriving().unwrap());
        assert_eq!(to.arriving(), None);
    }
}
