//! Gets the key of an encrypted state directory: from `--unlock-key-file`, or from a client.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use control_rpc::unlock_key::{self, LOCKED, TEXT_BYTES_MAX};
use proposer::log::{Vault, advise, failed};
use proposer::{Key, StartError};
use proposer_raft::Storage;
use tokio::runtime::Builder;
use tokio::sync::oneshot;

use super::error::{RunError, WRONG_KEY};
use super::settings::Settings;
use super::{docker_socket, service_manager};
use crate::manager::autolock::UNSEEN_KEY_WARNING;
use crate::manager::{certificate_file, demotion, previous_keys};
use crate::server::docker::DockerSocket;
use crate::server::locked;
use crate::server::monitoring::MonitoringPort;
use crate::server::socket::{self, SocketFile};

/// The sockets and the signal handler, if the server has opened them while it was locked.
#[derive(Default)]
pub(super) struct OpenedWhileLocked {
    pub(super) socket: Option<(UnixListener, SocketFile)>,
    pub(super) docker: Option<(DockerSocket, SocketFile)>,
    pub(super) signal: Option<oneshot::Receiver<()>>,
}

/// Returns the keys of the state directory, without asking anybody.
pub(super) fn unattended(settings: &Settings) -> Result<Arc<Vault>, RunError> {
    let path = settings.options.state_dir()?;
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

/// Returns the keys of the state directory. Serves as a locked manager until it has them. `None` if a signal stops it first.
pub(super) fn wait(
    settings: &Settings,
    monitoring: Option<&MonitoringPort>,
    signal: impl FnOnce() -> Result<oneshot::Receiver<()>, RunError>,
) -> Result<Option<(Arc<Vault>, OpenedWhileLocked)>, RunError> {
    match unattended(settings) {
        Err(RunError::Locked { .. }) => {}
        Err(error @ RunError::WrongKey { .. }) => tracing::error!("{error}"),
        vault => return Ok(Some((vault?, OpenedWhileLocked::default()))),
    }
    let (path, address) = (settings.options.state_dir()?, settings.options.listen()?);
    let socket = settings.bind()?;
    let docker = docker_socket::bind(settings, &address, 0)?;
    let mut signal = signal()?;
    tracing::warn!("{LOCKED}");
    let metrics = monitoring.and_then(|port| port.address().ok());
    let metrics = metrics
        .map(|address| format!("metrics: http://{address}/metrics\n"))
        .unwrap_or_default();
    // The server works without stdout.
    let _ = writeln!(
        io::stdout(),
        "state: {} (locked)\nlistening: {address}\n{metrics}try: STATE_HOST={} statectl cluster unlock",
        path.display(),
        socket::for_shell(&address)
    );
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
    // Dropping this runtime closes all connections to the locked server.
    let runtime = Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(RunError::Serve)?;
    let limits = settings.limits().within_open_files(docker.is_some(), false);
    let serving = locked::serve(
        &socket.0,
        docker.as_ref().map(|(socket, _)| socket),
        monitoring,
        &limits.clients,
        try_key,
    );
    let vault = runtime.block_on(async {
        tokio::select! {
            served = serving => served.map(|()| vault.get().cloned()).map_err(RunError::Serve),
            _ = &mut signal => Ok(None),
            never = service_manager::locked() => match never {},
        }
    })?;
    service_manager::unlocked();
    let opened = OpenedWhileLocked {
        socket: Some(socket),
        docker,
        signal: Some(signal),
    };
    Ok(vault.map(|vault| (vault, opened)))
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
