//! The group that may use the server's sockets, and its way through their directories.
//!
//! The group may only pass through a directory. A user who can list a directory can also lock it, and so keep the server from starting.

use std::fs::{self, Metadata, Permissions};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::path::{self, Path};
use std::str::FromStr;
use std::{fmt, io};

use rustix::process::geteuid;

use super::{BindError, for_shell};

/// A group of this machine.
#[derive(Clone, Debug)]
pub struct Group {
    name: String,
    pub id: u32,
}

impl Group {
    /// Gives a file to the group, and only then sets its mode, so that the previous group never has that mode.
    pub(super) fn take(&self, path: &Path, mode: u32) -> Result<(), BindError> {
        chown(path, None, Some(self.id))
            .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
            .map_err(|source| BindError::Group {
                path: path.to_owned(),
                group: self.name.clone(),
                source,
            })
    }

    /// Lets the group reach the sockets in `directory`. The server has just created the innermost `created` directories of that path.
    ///
    /// An older directory changes only if it is the server's own directory for sockets. Any other obstacle causes a warning, not an error,
    /// because the members may get past it in another way, such as a mount.
    pub(super) fn admit(&self, directory: &Path, created: usize) -> Result<(), BindError> {
        let directory = path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
        for (depth, path) in directory.ancestors().enumerate() {
            if fs::metadata(path).is_ok_and(|found| self.can_enter(&found)) {
                continue;
            }
            if depth < created || (depth == 0 && is_for_sockets(path).unwrap_or(false)) {
                self.take(path, 0o710)?;
            } else {
                let (group, path) = (for_shell(self), for_shell(&path.display()));
                tracing::warn!(
                    "the group {group} cannot enter {path}, so it cannot reach the socket; choose another directory, or run \
                     `chgrp {group} {path} && chmod g+x {path}`"
                );
            }
        }
        Ok(())
    }

    fn can_enter(&self, directory: &Metadata) -> bool {
        let is_ours = directory.gid() == self.id;
        directory.mode() & if is_ours { 0o010 } else { 0o001 } != 0
    }
}

/// Parses a name, or else a number, as `chgrp` does.
impl FromStr for Group {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = uzers::get_group_by_name(name).map(|group| group.gid());
        // For `chown`, the largest number means "no change".
        let id = found.or_else(|| name.parse().ok().filter(|&id| id != u32::MAX));
        Ok(Self {
            name: name.to_owned(),
            id: id.ok_or("this machine has no such group; `getent group` lists the groups, and `groupadd` creates one")?,
        })
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Whether a directory is private to this user, and holds only sockets that do not rely on it for their protection.
fn is_for_sockets(directory: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(directory)? {
        let file = entry?.metadata()?;
        if !file.file_type().is_socket() || file.mode() & 0o002 != 0 {
            return Ok(false);
        }
    }
    let found = fs::metadata(directory)?;
    Ok(found.uid() == geteuid().as_raw() && matches!(found.mode() & 0o7777, 0o700 | 0o710))
}
