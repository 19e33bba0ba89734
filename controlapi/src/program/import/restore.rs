//! `stated restore`: makes a state directory from a backup. It does not go through the log, so it has no limit on the size.

use std::path::Path;

use control_core::plumbing::cluster_object;
use controlapi_manager::autolock::Setting;
use proposer::{Journal, JournalOptions, Key};
use store_core::Store;
use store_objects::Orchestration;

use super::failure::refused;
use super::staged::{Staged, free_place};
use crate::program::error::RunError;
use crate::program::settings::Settings;
use crate::program::unlock;

/// Writes the directory, and returns what to tell the operator.
pub(super) fn write(settings: &Settings, backup: &Path) -> Result<String, RunError> {
    let key = settings.unlock_key_file.as_deref().map(unlock::read_key);
    let key = key.transpose()?.map(Key::from);
    let target = Staged::new(&free_place(&settings.options.state_dir()?, backup)?)?;
    let store = unlock::open(target.path(), key.as_ref())
        .and_then(|vault| Journal::in_vault(vault, JournalOptions::default()))
        .and_then(|journal| Store::<Orchestration>::new(journal.bootstrap_from(backup)));
    let state = store.map_err(refused)?.view();
    target.commit()?;
    let has_autolock =
        cluster_object(&state).is_ok_and(|cluster| matches!(Setting::of(cluster), Setting::On(_)));
    let warning = if has_autolock {
        "warning: the backup has autolock; after the start, run `statectl cluster unlock-key` and keep the key\n"
    } else {
        ""
    };
    let version = state.version();
    Ok(format!(
        "restored the state; its version is {version}. Start the server, and remove the nodes of the former managers\n{warning}"
    ))
}
