//! Which member a storage belongs to. Under another ID, its votes and acknowledgements would count twice.
//!
//! On disk, the record is an empty file whose name contains the ID. So it is never torn, needs no key, and fits on a full disk. It lies
//! beside the checkpoints, so that it is moved and deleted with them.

use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::{fs, io};

use proposer::internal::files::{FileResult as _, Operation, flush_dir};
use proposer_journal::internal::paths_in;

use crate::base::sync::lock;

const PREFIX: &str = "member-";

#[derive(Default)]
pub(crate) struct Owner {
    id: Mutex<Option<u64>>,
    /// `None` for a storage in memory.
    dir: Option<PathBuf>,
}

impl Owner {
    pub(crate) fn open(dir: PathBuf) -> io::Result<Self> {
        let mut id = None;
        for path in paths_in(&dir)? {
            id = id.or_else(|| {
                path.file_name()?
                    .to_str()?
                    .strip_prefix(PREFIX)?
                    .parse()
                    .ok()
            });
        }
        Ok(Self {
            id: Mutex::new(id),
            dir: Some(dir),
        })
    }

    pub(crate) fn id(&self) -> Option<u64> {
        *lock(&self.id)
    }

    /// Records the member durably, in place of any other.
    pub(crate) fn set(&self, member: u64) -> io::Result<()> {
        let mut id = lock(&self.id);
        if let Some(dir) = self.dir.as_ref().filter(|_| *id != Some(member)) {
            let new = file(dir, member);
            if let Some(former) = *id {
                let old = file(dir, former);
                fs::rename(&old, new).on(Operation::Rename, &old)?;
            } else {
                let mut options = fs::File::options();
                options
                    .append(true)
                    .create(true)
                    .mode(0o600)
                    .open(&new)
                    .on(Operation::Create, &new)?;
            }
            flush_dir(dir)?;
        }
        *id = Some(member);
        Ok(())
    }
}

fn file(dir: &Path, member: u64) -> PathBuf {
    dir.join(format!("{PREFIX}{member}"))
}
