//! `stated restore`: makes a state directory from a backup, or from what is left of a damaged directory. It does not go through the log,
//! so it has no limit on the size.

use std::path::Path;
use std::sync::Arc;

use controlapi::internal::cluster_object;
use proposer::Key;
use proposer_journal::{Journal, JournalOptions, JournalStats};
use stated_manager::autolock::Setting;
use store_core::Store;
use store_objects::Orchestration;

use super::failure::refused;
use super::staged::{Staged, free_place_for_restore, resolved};
use crate::program::error::RunError;
use crate::program::settings::Settings;
use crate::program::unlock;

/// Writes the directory, and returns what to tell the operator.
pub(super) fn write(settings: &Settings, backup: &Path) -> Result<String, RunError> {
    let key = settings.unlock_key_file.as_deref().map(unlock::read_key);
    let key = key.transpose()?.map(Key::from);
    let state_dir = settings.state_dir()?;
    if backup.is_dir()
        && resolved(&state_dir)
            .is_ok_and(|it| resolved(backup).is_ok_and(|source| it.starts_with(source)))
    {
        return Err(refused(format!(
            "the salvage leaves {} unchanged; move it aside and give its new path, or choose another --state-dir",
            backup.display()
        )));
    }
    let target = Staged::for_restore(&free_place_for_restore(&state_dir, backup)?)?;
    let journal = unlock::open(target.path(), key.as_ref())
        .and_then(|vault| Journal::in_vault(vault, JournalOptions::default()));
    let journal = Arc::new(journal.map_err(refused)?.bootstrap_from(backup));
    let store = Store::<Orchestration>::new(Arc::clone(&journal));
    let state = store.map_err(refused)?.view();
    target.commit()?;
    let has_autolock =
        cluster_object(&state).is_ok_and(|cluster| matches!(Setting::of(cluster), Setting::On(_)));
    let warning = if has_autolock {
        "warning: the backup has autolock; after the start, run `statectl cluster unlock-key` and keep the key\n"
    } else {
        ""
    };
    let (version, JournalStats { salvaged, lost, .. }) = (state.version(), journal.stats());
    if let Some(salvaged) = salvaged {
        let loss = lost.map_or_else(
            || "the directory shows no later one".to_owned(),
            |last| format!("the later ones, up to version {last}, are lost"),
        );
        return Ok(format!(
            "salvaged all changes up to version {salvaged}; {loss}. The state now has version {version}. Start the server\n{warning}"
        ));
    }
    Ok(format!(
        "restored the state; its version is {version}. Start the server, and remove the nodes of the former managers\n{warning}"
    ))
}
