//! A directory that is filled under a temporary name beside its place, and then gets that place in one step.
//!
//! A restore into an existing directory cannot do that, because the directory may be a mount point, or its parent may not be writable. It
//! fills a subdirectory, and moves the content up. No server starts while that subdirectory exists.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{self, Path, PathBuf};

use proposer::internal::files::{create_dir, flush_dir};

use super::failure::{cannot, refused};
use crate::program::error::RunError;
use crate::program::swarm::is_former_state;

/// The name of the subdirectory that a restore fills.
const WITHIN: &str = "restoring";

/// Dropping it removes the directory, unless it has its place.
pub(super) struct Staged {
    path: PathBuf,
    place: PathBuf,
    /// Set once a part of the state may be in its place. After an error, the subdirectory must then stay.
    is_moving: Cell<bool>,
    /// Keeps other imports out.
    _lock: File,
}

impl Staged {
    /// Begins a directory for `place`. Removes what an import that was killed has left there.
    pub(super) fn new(place: &Path) -> Result<Self, RunError> {
        Self::at(staged_as(place), place)
    }

    /// Like [`Self::new`], but within `place` if that exists.
    pub(super) fn for_restore(place: &Path) -> Result<Self, RunError> {
        if place.exists() {
            Self::at(place.join(WITHIN), place)
        } else {
            Self::new(place)
        }
    }

    fn at(path: PathBuf, place: &Path) -> Result<Self, RunError> {
        let lock = create_dir(&path).and_then(|()| File::open(&path));
        let lock = lock.map_err(cannot("create", &path))?;
        if lock.try_lock().is_err() {
            return Err(refused(format!(
                "another import is writing to {}; wait for it",
                place.display()
            )));
        }
        clear(&path).map_err(cannot("empty", &path))?;
        Ok(Self {
            path,
            place: place.to_owned(),
            is_moving: Cell::new(false),
            _lock: lock,
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Gives the directory its place, durably. If it replaces an empty directory, it gets the owner of that. States that `docker swarm
    /// leave` has moved aside in there move beside it.
    pub(super) fn commit(&self) -> Result<(), RunError> {
        if self.path.starts_with(&self.place) {
            return self.move_up().map_err(cannot("fill", &self.place));
        }
        let rename = || {
            if let Ok(empty) = fs::metadata(&self.place) {
                give(&self.path, empty.uid(), empty.gid())?;
                for former in fs::read_dir(&self.place)?.flatten().filter(is_former_state) {
                    let beside = self.place.with_added_extension(former.file_name());
                    fs::rename(former.path(), &beside)?;
                    // The import works without stdout.
                    let _ = writeln!(
                        io::stdout(),
                        "moved the state of an earlier cluster to {}",
                        beside.display()
                    );
                }
            }
            // Not simulated: it makes the new owner durable.
            flush_dir(&self.path)?;
            fs::rename(&self.path, &self.place)?;
            flush_dir(&self.place.join(".."))
        };
        rename().map_err(|error| match error.kind() {
            io::ErrorKind::ResourceBusy | io::ErrorKind::CrossesDevices => refused(format!(
                "{} is a mount point; choose a directory within it",
                self.place.display()
            )),
            _ => cannot("create", &self.place)(error),
        })
    }

    fn move_up(&self) -> io::Result<()> {
        let owner = fs::metadata(&self.place)?;
        give(&self.path, owner.uid(), owner.gid())?;
        let entries = fs::read_dir(&self.path)?.collect::<io::Result<Vec<_>>>()?;
        if entries
            .iter()
            .any(|entry| self.place.join(entry.file_name()).exists())
        {
            return Err(io::Error::other(
                "another program has written a state there meanwhile",
            ));
        }
        self.is_moving.set(true);
        for entry in entries {
            fs::rename(entry.path(), self.place.join(entry.file_name()))?;
        }
        // Everything is in its place before a server may start.
        flush_dir(&self.place)?;
        fs::remove_dir(&self.path)?;
        flush_dir(&self.place)
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if self.is_moving.get() {
            return;
        }
        // Fails after a commit. Otherwise the next import removes what is left.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Returns the temporary name of the directory for `place`.
pub(super) fn staged_as(place: &Path) -> PathBuf {
    place.with_added_extension("importing")
}

/// Returns the real path for a state directory. It must lie outside the swarm's directory `source`, and contain at most former states.
pub(super) fn free_place(place: &Path, source: &Path) -> Result<PathBuf, RunError> {
    place_with_only(place, source, is_former_state)
}

/// Like [`free_place`], for [`Staged::for_restore`].
pub(super) fn free_place_for_restore(place: &Path, source: &Path) -> Result<PathBuf, RunError> {
    place_with_only(place, source, |entry| {
        is_former_state(entry)
            || ["lost+found", WITHIN]
                .iter()
                .any(|name| entry.file_name() == *name)
    })
}

/// Fails if a restore into the state directory has not ended. The directory may then have only a part of the state.
pub(in crate::program) fn check_no_restore(state_dir: &Path) -> Result<(), RunError> {
    if !state_dir.join(WITHIN).exists() {
        return Ok(());
    }
    Err(RunError::Restore(format!(
        "{} has the unfinished work of a restore; wait for it, or run `stated restore` again, or empty the directory",
        state_dir.display()
    )))
}

fn place_with_only(
    place: &Path,
    source: &Path,
    may_stay: fn(&fs::DirEntry) -> bool,
) -> Result<PathBuf, RunError> {
    let real = resolved(place).map_err(cannot("use", place))?;
    let problem = match fs::read_dir(&real)
        .map(|mut entries| entries.find(|entry| !entry.as_ref().is_ok_and(may_stay)))
    {
        _ if real.starts_with(source) => "lies in the swarm's directory; choose",
        Ok(Some(_)) => "is not empty; move it away if you no longer need its cluster, or choose",
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(cannot("use", place)(error));
        }
        _ => return Ok(real),
    };
    Err(refused(format!(
        "the state directory {} {problem} another one with --state-dir",
        place.display()
    )))
}

/// Returns a path without links, although its end may not exist yet.
pub(super) fn resolved(path: &Path) -> io::Result<PathBuf> {
    let path = path::absolute(path)?;
    match (fs::canonicalize(&path), path.parent().zip(path.file_name())) {
        (Err(error), Some((parent, name))) if error.kind() == io::ErrorKind::NotFound => {
            Ok(resolved(parent)?.join(name))
        }
        (real, _) => real,
    }
}

fn clear(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Changes the owner of a file, or of a directory and its content. Only root may do that. Any other user keeps the files, for example on
/// a volume that belongs to root and to the user's group.
fn give(path: &Path, user: u32, group: u32) -> io::Result<()> {
    let metadata = fs::metadata(path)?;
    if metadata.uid() == user || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            give(&entry?.path(), user, group)?;
        }
    }
    chown(path, Some(user), Some(group))
}
