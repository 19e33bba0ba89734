//! Chooses and opens the socket for Docker's clients.

use std::path::{self, Path, PathBuf};

use control_rpc::SocketAddress;

use super::error::RunError;
use super::settings::Settings;
use crate::server::docker::DockerSocket;
use crate::server::socket::{self, SocketFile};

/// Listens on the socket, if the settings ask for one. Its events begin after `version`.
pub(super) fn bind(
    settings: &Settings,
    main: &SocketAddress,
    version: u64,
) -> Result<Option<(DockerSocket, SocketFile)>, RunError> {
    let engine = settings
        .engine
        .as_ref()
        .map(|engine| engine.path().to_owned());
    let is_needed = settings.docker_socket.is_some() || engine.is_some();
    let path = match &settings.docker_socket {
        Some(address) => address.path().to_owned(),
        None if is_needed || settings.options.listen.is_none() => beside(main.path()),
        None => return Ok(None),
    };
    // The engine mounts it into containers.
    let path = path::absolute(&path).unwrap_or(path);
    // While the engine is down, its socket looks free.
    if engine.as_deref().map(resolved) == Some(resolved(&path)) {
        return Err(RunError::DockerSocket(format!(
            "{} is the socket of the engine; choose another address with --docker-socket",
            path.display()
        )));
    }
    match socket::bind(&path) {
        Ok((listener, file)) => Ok(Some((
            DockerSocket {
                listener,
                engine,
                version,
            },
            file,
        ))),
        Err(error) => {
            let error = RunError::DockerSocket(
                error
                    .to_string()
                    .replace("with --listen", "with --docker-socket"),
            );
            if is_needed {
                return Err(error);
            }
            tracing::warn!("{error}");
            Ok(None)
        }
    }
}

/// Returns the line that tells users how to reach the socket.
pub(super) fn greeting(file: &SocketFile) -> String {
    let address = socket::for_shell(&SocketAddress::from(file.path().to_owned()));
    format!("docker: export DOCKER_HOST={address}\n")
}

/// Never `docker.sock`: beside `/run/stated.sock`, that is the engine's.
fn beside(main: &Path) -> PathBuf {
    let mut name = main.file_stem().unwrap_or_default().to_owned();
    name.push("-docker.sock");
    main.with_file_name(name)
}

/// Resolves the links in the directory of a file that may not exist, such as `/var/run`.
fn resolved(path: &Path) -> PathBuf {
    let real = || {
        Some(
            path::absolute(path)
                .ok()?
                .parent()?
                .canonicalize()
                .ok()?
                .join(path.file_name()?),
        )
    };
    real().unwrap_or_else(|| path.to_owned())
}
