//! Makes a backup the first saved state of a journal. The rename of that state is the one step that counts: after a crash before it, the
//! directory is still empty.

use std::path::Path;

use crate::disk::files::failed;
use crate::disk::state_dir::StateDir;
use crate::disk::{saved, scan};
use crate::erased::Replica;
use crate::{StartError, backup};

pub(super) fn bootstrap(
    state_dir: &StateDir,
    file: &Path,
    replica: &Replica,
) -> Result<(), StartError> {
    let (dir, vault) = (state_dir.path(), &state_dir.vault);
    if !scan::files(state_dir.log_path())?.is_empty()
        || !saved::list(dir).map_err(failed(dir))?.is_empty()
    {
        return Err(StartError::Incompatible {
            path: dir.display().to_string(),
            what: "it already has a state; start without the backup to use that state, or choose an empty directory".to_owned(),
        });
    }
    let state = backup::first_state(file, vault.key().as_ref(), replica)?;
    vault.begin()?;
    // The name only orders the saved states, and all later ones have greater versions than the backup.
    let written = saved::write(vault, |out| state.save(out).map(|()| state.origin()));
    written.map(drop).map_err(failed(dir))
}
