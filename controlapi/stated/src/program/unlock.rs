//! Gets the key of an encrypted state directory: from `--unlock-key-file`, or from a client.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use controlapi_rpc::unlock_key::{self, LOCKED, TEXT_BYTES_MAX};
use proposer::{Key, StartError};
use proposer_journal::internal::{Vault, advise, failed};
use proposer_raft::Storage;
use stated_manager::autolock::UNSEEN_KEY_WARNING;
use stated_manager::{certificate_file, demotion, previous_keys};
use stated_net::socket;
use stated_net::storeless::Reason;

use super::error::{RunError, WRONG_KEY};
use super::phase::{Phase, Start};
use super::process::{Changes, Process};
use super::settings::Settings;

/// Returns the keys of the state directory, without asking anybody.
pub(super) fn unattended(settings: &Settings) -> Result<Arc<Vault>, RunError> {
    let path = settings.state_dir()?;
    let key = settings
        .unlock_key_file
        .as_deref()
        .map(read_key)
        .transpose()?
        .map(Key::from);
    // The key must not encrypt a plain directory: the cluster's setting decides that.
    let vault = match open(&path, None) {
        Err(StartError::MissingKey { .. }) => open(&path, key.as_ref()),
        vault => vault,
    };
    vault.map_err(|source| match source {
        StartError::MissingKey { .. } => RunError::Locked { path },
        StartError::WrongKey { .. } => RunError::WrongKey { path },
        source => RunError::State { path, source },
    })
}

/// Gets the keys of the state directory. Serves as a locked manager until it has them, or until `requests` or a signal ends that.
pub(super) fn wait(
    settings: &Settings,
    process: &mut Process,
    requests: impl AsyncFnOnce(&mut Changes) -> Phase,
) -> Result<Phase, RunError> {
    match unattended(settings) {
        Err(RunError::Locked { .. }) => {}
        Err(error @ RunError::WrongKey { .. }) => tracing::error!("{error}"),
        vault => return Ok(Phase::Serve(Start::from(vault?))),
    }
    let (path, address) = (settings.state_dir()?, settings.listen()?);
    process.open(settings)?;
    tracing::warn!("{LOCKED}");
    let command = format!(
        "STATE_HOST={} statectl cluster unlock",
        socket::for_shell(&address)
    );
    process.greet(settings, "locked", None, None, &command)?;
    let vault = Arc::new(OnceLock::new());
    let found = Arc::clone(&vault);
    let try_key = Arc::new(move |key: &Key| {
        let opened = open(&path, Some(key)).map_err(|error| match error {
            StartError::WrongKey { .. } => WRONG_KEY.to_owned(),
            error => error.to_string(),
        });
        let opened = opened.inspect_err(|problem| tracing::warn!("still locked: {problem}"))?;
        found.get_or_init(|| opened);
        Ok(())
    });
    let next = process.idle(settings, Reason::Locked(try_key), requests)?;
    let unlocked = || Some(Phase::Serve(Arc::clone(vault.get()?).into()));
    Ok(next.or_else(unlocked).unwrap_or(Phase::End))
}

pub(super) fn open(dir: &Path, key: Option<&Key>) -> Result<Arc<Vault>, StartError> {
    let is_member = certificate_file::path_in(dir).exists() || Storage::has_files_in(dir);
    let open = |key: Option<&Key>| Vault::open(dir, key, &[certificate_file::NAME, demotion::FILE]);
    let vault = open(key);
    if let Err(StartError::MissingKey { .. } | StartError::WrongKey { .. }) = vault {
        let newer = previous_keys::successors(dir, key).map_err(failed(dir))?;
        if let Some(vault) = newer.iter().find_map(|key| open(Some(key)).ok()) {
            tracing::warn!("{UNSEEN_KEY_WARNING}");
            return Ok(vault);
        }
    }
    vault.map_err(|error| if is_member { advise(error) } else { error })
}

pub(super) fn read_key(path: &Path) -> Result<[u8; 32], RunError> {
    let name = path.display().to_string();
    if unlock_key::parse(&name).is_ok() {
        return Err(RunError::KeyFile(
            "it takes the name of a file, not the key".to_owned(),
        ));
    }
    let text = File::open(path).and_then(|file| io::read_to_string(file.take(TEXT_BYTES_MAX)));
    let key = text.and_then(|text| unlock_key::parse(&text).map_err(io::Error::other));
    key.map_err(|error| RunError::KeyFile(format!("{name}: {error}")))
}
