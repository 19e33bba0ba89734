//! The keys of a state directory, and the order in which they change.
//!
//! # Crashes
//! Each file says whether it is encrypted, and is replaced by a rename. `data-key` is durable before the first encrypted file, and is
//! removed after the last. It forbids plain files only while there are none. So the user's key opens the directory after any step.

use proposer::internal::files::PART;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{self, Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

use crate::disk::files::{erase, failed, open_file};
use crate::disk::key_file;
use crate::disk::mode::Mode;
use crate::disk::stored_file::{NewFile, StoredFile};
use proposer::Key;
use proposer::StartError;
use proposer::internal::files::{FileResult as _, Operation, is_out_of_descriptors};
use proposer::internal::files::{OpenDir, flush_file};
use proposer::internal::files::{if_found, remove_if_found};
use proposer::internal::lock;

/// The keys of a directory, which may be plain. Lock order: as declared.
#[derive(Debug)]
pub struct Vault {
    dir: PathBuf,
    /// The names of the program's own files in the directory, which are encrypted with it.
    pub(crate) attached: &'static [&'static str],
    /// Held during a conversion.
    user_key: Mutex<Option<Key>>,
    writing: Mutex<()>,
    names: RwLock<()>,
    mode: Mutex<Mode>,
    /// Whether the flush of a directory has failed. A power loss may then bring back a replaced file.
    is_unsure: AtomicBool,
}

impl Vault {
    /// Checks the key of a directory. Writes nothing. With a key, the start of a log encrypts a plain directory.
    ///
    /// # Errors
    /// If the key is missing or wrong, or `data-key` is damaged.
    pub fn open(
        dir: &Path,
        key: Option<&Key>,
        attached: &'static [&'static str],
    ) -> Result<Arc<Self>, StartError> {
        let vault = Self {
            // The path must stay valid if the working directory changes.
            dir: path::absolute(dir).map_err(failed(dir))?,
            attached,
            user_key: Mutex::new(key.cloned()),
            writing: Mutex::default(),
            names: RwLock::default(),
            mode: Mutex::default(),
            is_unsure: false.into(),
        };
        vault.load()?;
        Ok(Arc::new(vault))
    }

    /// Returns the directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the user's key. Waits for a conversion.
    pub fn key(&self) -> Option<Key> {
        lock(&self.user_key).clone()
    }

    /// Returns which files are encrypted now.
    pub fn mode(&self) -> Mode {
        lock(&self.mode).clone()
    }

    /// Keeps conversions waiting while the caller writes a [`NewFile`].
    pub fn writing(&self) -> MutexGuard<'_, ()> {
        lock(&self.writing)
    }

    /// Returns the content of an attached file, if it exists.
    ///
    /// # Errors
    /// If it cannot be read, or is not authentic.
    pub fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let _names = self.pin_names();
        let Some(file) = if_found(File::open(self.dir.join(name)))? else {
            return Ok(None);
        };
        let mut content = Vec::new();
        StoredFile::open(file, &self.mode(), name)?
            .read(0..u64::MAX)
            .read_to_end(&mut content)?;
        Ok(Some(content))
    }

    /// Writes an attached file. After a crash, it has either the old or the new content.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let _writing = self.writing();
        let write = |file| {
            let mut new = NewFile::begin(file, &self.mode(), name)?;
            new.write_all(content)?;
            new.finish().map(drop)
        };
        self.replace(&self.dir.join(name), write, |part, path, ()| {
            fs::rename(part, path)
        })
    }

    /// Keeps files from being replaced while the caller reads or removes them.
    pub(crate) fn pin_names(&self) -> RwLockReadGuard<'_, ()> {
        self.names.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until all removals that have begun are durable.
    pub(crate) fn await_removals(&self) {
        drop(self.names.write());
    }

    /// Replaces a file durably, and erases the old one. `write` fills and flushes the new file. `rename` runs while no names are pinned.
    pub(crate) fn replace<T>(
        &self,
        path: &Path,
        write: impl FnOnce(File) -> io::Result<T>,
        rename: impl FnOnce(&Path, &Path, T) -> io::Result<()>,
    ) -> io::Result<()> {
        let part = path.with_extension(PART);
        remove_if_found(&part)?;
        let dir = OpenDir::new(path.parent().unwrap_or(&self.dir))?;
        let old = match open_file(path, File::options().write(true)) {
            Err(error) if is_out_of_descriptors(&error) => return Err(error),
            old => old,
        };
        let renamed = open_file(&part, File::options().write(true).create_new(true))
            .and_then(write)
            .on(Operation::Write, &part)
            .and_then(|written| {
                let _names = self.names.write();
                rename(&part, path, written).on(Operation::Rename, &part)
            });
        // Fails if it was renamed.
        let _ = fs::remove_file(&part);
        renamed?;
        dir.flush_entries()
            .inspect_err(|_| self.is_unsure.store(true, Ordering::Relaxed))?;
        if let Ok(old) = old {
            erase(&old);
        }
        Ok(())
    }

    /// Reads `data-key`.
    pub(crate) fn load(&self) -> Result<(), StartError> {
        let file = self.dir.join(key_file::NAME);
        let path = self.dir.display().to_string();
        *lock(&self.mode) = match (file.exists(), self.key()) {
            (false, _) => Mode::Plain,
            (true, None) => return Err(StartError::MissingKey { path }),
            (true, Some(key)) => {
                let mut bytes = Vec::new();
                let read = open_file(&file, File::options().read(true))
                    .and_then(|mut file| file.read_to_end(&mut bytes).during(Operation::Read));
                read.and_then(|_| key_file::decode(&key, &bytes))
                    .map_err(failed(&file))?
                    .ok_or(StartError::WrongKey { path })?
            }
        };
        Ok(())
    }

    /// Encrypts new files from now on, if a plain directory was opened with a key. Call it only after the log was read, because a
    /// directory that has lost `data-key` looks plain, too.
    pub(crate) fn begin(&self) -> Result<(), StartError> {
        match (self.key(), self.mode()) {
            (Some(user), Mode::Plain) => Key::generate()
                .and_then(|data| self.enter(&user, Mode::Encrypting(data)))
                .map_err(failed(&self.dir)),
            _ => Ok(()),
        }
    }

    /// Changes the user's key. If that turns encryption on or off, calls `convert`, which must make all files fit the mode.
    pub(crate) fn set_key(
        &self,
        new: Option<&Key>,
        convert: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        let mut user_key = lock(&self.user_key);
        if self.is_unsure.load(Ordering::Relaxed) {
            return Err(io::Error::other(
                "a flush of the directory has failed; mount the file system again, and restart",
            ));
        }
        let Some(user) = new.or(user_key.as_ref()).cloned() else {
            return Ok(());
        };
        let mode = self.mode();
        let data = mode.data_key().cloned().map_or_else(Key::generate, Ok)?;
        let (during, after) = match (mode, new) {
            (Mode::Encrypted(_), Some(_)) if new == user_key.as_ref() => return Ok(()),
            (Mode::Encrypted(_), Some(_)) => (None, Mode::Encrypted(data)),
            (_, Some(_)) => (Some(Mode::Encrypting(data.clone())), Mode::Encrypted(data)),
            (_, None) => (Some(Mode::Decrypting(data)), Mode::Plain),
        };
        if let Some(during) = during {
            self.enter(&user, during)?;
            *user_key = Some(user.clone());
            convert()?;
        }
        self.enter(&user, after)?;
        *user_key = new.cloned();
        Ok(())
    }

    /// Makes a mode durable, then uses it.
    fn enter(&self, user: &Key, mode: Mode) -> io::Result<()> {
        let path = self.dir.join(key_file::NAME);
        if let Some(data) = mode.data_key() {
            let content = key_file::encode(user, data, matches!(mode, Mode::Encrypted(_)))?;
            let write = |mut file: File| file.write_all(&content).and_then(|()| flush_file(&file));
            self.replace(&path, write, |part, path, ()| fs::rename(part, path))?;
        } else {
            let dir = OpenDir::new(&self.dir)?;
            fs::remove_file(&path).on(Operation::Remove, &path)?;
            dir.flush_entries()?;
        }
        *lock(&self.mode) = mode;
        Ok(())
    }
}
