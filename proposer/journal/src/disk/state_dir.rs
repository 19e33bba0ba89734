//! The directory of a journal: creates, locks and checks it.
//!
//! ```text
//! lock                  contains the ID of the process that uses the directory
//! log/                  the log files
//! state-<version>       checkpoints
//! state.part            an unfinished checkpoint
//! log-end               how far the log was durable
//! data-key              only if the directory is encrypted
//! reserve               disk space for emergencies
//! ```
//! New directories have mode 0700, new files 0600. The lock admits one process at a time.
//!
//! The next start finds the directory by its path, but somebody may move or replace it while the journal runs. So the journal
//! keeps the directories and the lock open, and [`StateDir::check`] compares them with what the paths name now.

use proposer::internal::files::lock_patiently;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::OFlags;

use crate::disk::files::{failed, open_file};
use crate::disk::record::damage;
use crate::disk::saved;
use crate::disk::vault::Vault;
use proposer::StartError;
use proposer::internal::files::OpenDir;
use proposer::internal::files::create_dir;
use proposer::internal::files::if_found;
use proposer::internal::files::{FileResult as _, Operation};

/// A directory that this process has locked.
#[derive(Debug)]
pub(crate) struct StateDir {
    dir: OpenDir,
    pub(super) log: OpenDir,
    /// Locked as long as it is open, or until [`StateDir::unlock`].
    lock: OpenFile,
    pub(crate) vault: Arc<Vault>,
    pub(super) is_read_only: bool,
}

/// An open file, and the path by which it was opened.
#[derive(Debug)]
struct OpenFile {
    path: PathBuf,
    file: File,
}

impl StateDir {
    #[cfg(test)]
    pub(crate) fn lock(dir: &Path) -> Result<Self, StartError> {
        Self::of(Vault::open(dir, None, &[])?)
    }

    /// Locks the directory for this process. Creates it if necessary.
    pub(crate) fn of(vault: Arc<Vault>) -> Result<Self, StartError> {
        let dir = vault.dir().to_owned();
        // A new log here would hide that one.
        if has_log(&dir.join("log")) && !has_log(&dir) {
            let what = "its subdirectory `log` is the storage of a member; open that, or pass this \
                        directory to the `dir` of `Raft::builder`";
            return Err(StartError::Incompatible {
                path: dir.display().to_string(),
                what: what.to_owned(),
            });
        }
        create_dir(&dir).map_err(failed(&dir))?;
        let lock = take_lock(dir.join("lock"))?;
        // The previous holder of the lock may have changed the key.
        vault.load()?;
        let log = dir.join("log");
        if !log.is_dir() {
            create_dir(&log).map_err(failed(&log))?;
        }
        let state_dir = Self {
            log: open_dir(log, OFlags::NOFOLLOW)?,
            dir: open_dir(dir, OFlags::empty())?,
            lock,
            vault,
            is_read_only: false,
        };
        // Somebody may have replaced the lock file between opening and locking it.
        state_dir.check().map_err(failed(state_dir.path()))?;
        // A killed process may have left the name of a checkpoint or a log file in the kernel's cache only.
        for dir in [&state_dir.dir, &state_dir.log] {
            dir.flush_entries().map_err(failed(&dir.path))?;
        }
        Ok(state_dir)
    }

    /// Opens a directory for reading, and changes nothing. Other readers may do the same, but no log can start meanwhile.
    pub(crate) fn read_only(vault: Arc<Vault>) -> Result<Self, StartError> {
        let (dir, path) = (vault.dir().to_owned(), vault.dir().join("lock"));
        // A copy may lack the lock file. No log runs without it.
        let file = if_found(open_file(&path, File::options().read(true))).transpose();
        let file = file
            .unwrap_or_else(|| File::open(&dir))
            .map_err(failed(&path))?;
        await_lock(&path, &file, File::try_lock_shared)?;
        vault.load()?;
        Ok(Self {
            log: open_dir(dir.join("log"), OFlags::NOFOLLOW)?,
            dir: open_dir(dir, OFlags::empty())?,
            lock: OpenFile { path, file },
            vault,
            is_read_only: true,
        })
    }

    /// Lets others open the directory. The caller must not write to it again.
    pub(crate) fn unlock(&self) {
        // If this fails, the lock ends when its file is closed.
        let _ = self.lock.file.unlock();
    }

    pub(crate) fn path(&self) -> &Path {
        &self.dir.path
    }

    /// Returns the directory of the log files.
    pub(crate) fn log_path(&self) -> &Path {
        &self.log.path
    }

    /// Returns the free disk space that this user may use, in bytes.
    pub(crate) fn free_bytes(&self) -> io::Result<u64> {
        let disk = rustix::fs::fstatvfs(&self.dir.file).map_err(io::Error::from);
        let disk = disk.on(Operation::Stat, self.path())?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    /// Ensures that the paths of the directory, its `log` and its `lock` still lead to the open files.
    ///
    /// # Errors
    /// If one of them was removed, moved or replaced. The error says which.
    pub(crate) fn check(&self) -> io::Result<()> {
        check_name(&self.dir.path, &self.dir.file)?;
        check_name(&self.log.path, &self.log.file)?;
        // A removed lock is no damage: the next start creates it.
        check_name(&self.lock.path, &self.lock.file).map_err(io::Error::other)
    }
}

fn open_dir(path: PathBuf, flags: OFlags) -> Result<OpenDir, StartError> {
    let flags = (flags | OFlags::DIRECTORY).bits().cast_signed();
    let opened = File::options().read(true).custom_flags(flags).open(&path);
    let file = opened.during(Operation::Open).map_err(failed(&path))?;
    Ok(OpenDir { path, file })
}

/// Whether a journal or a member has written log files in a directory. Reads none of them.
#[must_use]
pub fn has_log(dir: &Path) -> bool {
    let mut files = dir.join("log").read_dir().into_iter().flatten().flatten();
    files.any(|file| file.path().extension().is_some_and(|end| end == "wal"))
}

/// The file that notes the end of the log.
pub(super) const LOG_END: &str = "log-end";

/// Whether a directory has a log, the note of its end, or a checkpoint. Reads none of them.
///
/// # Errors
/// If the directory exists, but cannot be listed.
pub fn has_data(dir: &Path) -> Result<bool, StartError> {
    let states = if_found(saved::list(dir)).map_err(failed(dir))?;
    let had_log = has_log(dir) || has_log(&dir.join("log")) || dir.join(LOG_END).exists();
    Ok(had_log || states.is_some_and(|it| !it.is_empty()))
}

/// The error for a directory without data.
pub(crate) const NO_JOURNAL: &str =
    "there is no journal here; check the path, and that its volume is mounted";

/// Fails unless a directory has data. That of a member passes, because opening it fails with a better error.
pub(crate) fn expect_journal(dir: &Path) -> Result<(), StartError> {
    if has_data(dir)? {
        return Ok(());
    }
    Err(StartError::Incomplete {
        path: dir.display().to_string(),
        what: NO_JOURNAL.to_owned(),
    })
}

/// Ensures that `path` still leads to the open `file`.
///
/// # Errors
/// If the file was removed, moved or replaced.
pub(crate) fn check_name(path: &Path, file: &File) -> io::Result<()> {
    let held = file.metadata().on(Operation::Stat, path)?;
    match fs::metadata(path).on(Operation::Stat, path) {
        Ok(found) if (found.dev(), found.ino()) == (held.dev(), held.ino()) => return Ok(()),
        Ok(_) => {}
        Err(error) if is_missing(&error) => {}
        Err(error) => return Err(error),
    }
    let path = path.display();
    Err(if held.nlink() == 0 {
        damage(format!("{path} was removed while the log was in use"))
    } else {
        io::Error::other(format!(
            "{path} was moved or replaced while the log was in use; it still exists under another name"
        ))
    })
}

fn is_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
    )
}

fn take_lock(path: PathBuf) -> Result<OpenFile, StartError> {
    let options = &mut File::options();
    let options = options.read(true).write(true).create(true).truncate(false);
    let file = open_file(&path, options).map_err(failed(&path))?;
    await_lock(&path, &file, File::try_lock)?;
    // The lock also works without its text, for which a full disk may have no room.
    let holder = format!("{}\n", std::process::id());
    let written = file.write_all_at(holder.as_bytes(), 0);
    let len = written.map_or(0, |()| holder.len() as u64);
    file.set_len(len)
        .during(Operation::Truncate)
        .map_err(failed(&path))?;
    Ok(OpenFile { path, file })
}

fn await_lock(
    path: &Path,
    mut file: &File,
    try_lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<(), StartError> {
    match lock_patiently(file, try_lock) {
        Ok(()) => Ok(()),
        Err(TryLockError::Error(source)) => Err(failed(path)(source)),
        Err(TryLockError::WouldBlock) => {
            let mut holder = String::new();
            let known = file.read_to_string(&mut holder).is_ok();
            Err(StartError::Locked {
                path: path.display().to_string(),
                holder: known.then(|| holder.trim().parse().ok()).flatten(),
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use proposer_testing::is_linux_or_skip;

    use super::*;

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    #[cfg(not(target_vendor = "apple"))]
    fn make_pipe(path: &Path) {
        rustix::fs::mkfifoat(rustix::fs::CWD, path, rustix::fs::Mode::RWXU).unwrap();
    }

    #[cfg(target_vendor = "apple")]
    fn make_pipe(path: &Path) {
        let made = std::process::Command::new("mkfifo").arg(path).status();
        assert!(made.unwrap().success());
    }

    #[test]
    fn creates_a_private_directory() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("a/b");
        let state_dir = StateDir::lock(&dir).unwrap();
        assert_eq!(
            (
                mode(&dir),
                mode(state_dir.log_path()),
                mode(&dir.join("lock"))
            ),
            (0o700, 0o700, 0o600)
        );
    }

    #[test]
    fn a_path_need_not_be_utf_8() {
        if !is_linux_or_skip() {
            return;
        }
        let parent = tempfile::tempdir().unwrap();
        let name = OsStr::from_bytes(b"not \xff UTF-8");
        let state_dir = StateDir::lock(&parent.path().join(name)).unwrap();
        assert!(state_dir.log_path().is_dir());
    }

    #[test]
    fn a_locked_directory_names_the_process_that_uses_it() {
        let dir = tempfile::tempdir().unwrap();
        let first = StateDir::lock(dir.path()).unwrap();
        let error = StateDir::lock(dir.path()).unwrap_err();
        assert_matches!(&error, StartError::Locked { holder: Some(id), .. } if *id == std::process::id());
        assert!(
            error
                .to_string()
                .ends_with(&format!("in use by process {}", std::process::id()))
        );
        drop(first);
        StateDir::lock(dir.path()).unwrap();
    }

    /// A program could not start right after it was killed.
    #[test]
    fn the_next_process_waits_for_one_that_is_ending() {
        let dir = tempfile::tempdir().unwrap();
        let first = StateDir::lock(dir.path()).unwrap();
        std::thread::scope(|scope| {
            let next = scope.spawn(|| StateDir::lock(dir.path()).map(drop));
            std::thread::sleep(proposer::internal::files::LOCK_TIMEOUT / 10);
            drop(first);
            next.join().unwrap().unwrap();
        });
    }

    #[test]
    fn a_file_is_rejected_as_the_directory() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        File::create(&path).unwrap();
        let error = StateDir::lock(&path).unwrap_err().to_string();
        assert_eq!(error, format!("{}: not a directory", path.display()));
    }

    #[test]
    fn an_error_names_the_directory_that_cannot_be_created() {
        if !is_linux_or_skip() {
            return;
        }
        // The kernel lets nobody, root included, make files in /proc.
        let error = StateDir::lock(Path::new("/proc/journal")).unwrap_err();
        assert_matches!(&error, StartError::Io { path, .. } if path == "/proc/journal");
    }

    /// If the lock file was a link, the journal followed it and overwrote the other file.
    #[test]
    fn links_pipes_and_files_of_other_users_are_not_opened() {
        let dir = tempfile::tempdir().unwrap();
        let victim = dir.path().join("victim");
        fs::write(&victim, "letters").unwrap();
        let planted: [fn(&Path, &Path); 4] = [
            |victim, path| symlink(victim, path).unwrap(),
            |_, path| symlink("nowhere", path).unwrap(),
            |_, path| make_pipe(path),
            |_, path| {
                fs::write(path, "another user's").unwrap();
                // Only root can change the owner of a file. Other users cannot test this case.
                let _ = std::os::unix::fs::chown(path, Some(12_345), None);
            },
        ];
        let user = rustix::process::geteuid();
        for (number, plant) in planted.iter().enumerate() {
            if number == 3 && !user.is_root() {
                proposer_testing::skip(proposer_testing::Need::ROOT);
                continue;
            }
            let state = dir.path().join(number.to_string());
            fs::create_dir(&state).unwrap();
            plant(&victim, &state.join("lock"));
            let error = StateDir::lock(&state).unwrap_err().to_string();
            let reason = match number {
                3 => "lock: it belongs to user 12345, but this process runs as user 0",
                _ => "lock: it is not a regular file",
            };
            assert!(error.contains(reason), "{error}");
        }
        assert_eq!(fs::read(&victim).unwrap(), b"letters");
        assert!(!dir.path().join("1/nowhere").exists());
    }

    #[test]
    fn a_log_directory_that_is_a_link_is_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        fs::create_dir(&state).unwrap();
        symlink(dir.path(), state.join("log")).unwrap();
        let error = StateDir::lock(&state).unwrap_err().to_string();
        assert!(error.contains("state/log"), "{error}");
    }

    #[test]
    fn an_error_names_what_was_removed_moved_or_replaced() {
        for part in ["", "log", "lock"] {
            let parent = tempfile::tempdir().unwrap();
            let state = parent.path().join("state");
            let state_dir = StateDir::lock(&state).unwrap();
            let (path, elsewhere) = (state.join(part), parent.path().join("elsewhere"));
            let path = path.components().collect::<PathBuf>();
            state_dir.check().unwrap();
            fs::rename(&path, &elsewhere).unwrap();
            let moved = state_dir.check().unwrap_err().to_string();
            assert!(
                moved.starts_with(&format!("{} was moved", path.display())),
                "{moved}"
            );
            fs::write(&path, "").unwrap();
            assert_eq!(state_dir.check().unwrap_err().to_string(), moved);
            fs::remove_file(&path).unwrap();
            fs::rename(&elsewhere, &path).unwrap();
            state_dir.check().unwrap();
            if path.is_dir() {
                fs::remove_dir_all(&path).unwrap();
            } else {
                fs::remove_file(&path).unwrap();
            }
            let removed = state_dir.check().unwrap_err().to_string();
            assert!(
                removed.starts_with(&format!("{} was removed", path.display())),
                "{removed}"
            );
        }
    }
}
