//! Chooses and opens the socket for Docker's clients.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixListener;
use std::path::{self, Path, PathBuf};

use controlapi_rpc::SocketAddress;
use stated_net::docker::DockerSocket;
use stated_net::socket::{self, SocketFile};

use super::error::RunError;
use super::inherited_socket::{self, Inherited};
use super::settings::Settings;

/// Fails if systemd has passed a socket that the server cannot use. Call it before the server starts threads, opens its state or asks
/// its engine.
pub(super) fn check_inherited(settings: &Settings, main: &SocketAddress) -> Result<(), RunError> {
    let Some(Inherited { path, .. }) = inherited_socket::get()? else {
        return Ok(());
    };
    let is = |address: &SocketAddress| is_same(address.path(), path);
    let problem = if is(main) {
        "which is the address of --listen; the socket unit must have the path of the Docker socket"
    } else if settings.engine.as_ref().is_some_and(is) {
        "which is the address of --engine, so the server would call itself; set --engine to the address at which the engine listens"
    } else if !settings.docker_socket.as_ref().is_none_or(is) {
        "but --docker-socket names another one; remove that option, or change the socket unit"
    } else {
        return Ok(());
    };
    Err(RunError::DockerSocket(format!(
        "systemd has passed the socket {}, {problem}",
        path.display()
    )))
}

/// Listens on the socket from systemd, or else on a new one if the settings ask for it.
pub(super) fn bind(
    settings: &Settings,
    main: &SocketAddress,
) -> Result<Option<(DockerSocket, SocketFile)>, RunError> {
    let opened = match inherited_socket::get()? {
        Some(inherited) => Some(borrow(settings, inherited)?),
        None => create(settings, main)?,
    };
    let engine = settings.engine.as_ref();
    Ok(opened.map(|(listener, file)| {
        let socket = DockerSocket {
            listener,
            engine: engine.map(|engine| engine.path().to_owned()),
        };
        (socket, file)
    }))
}

fn borrow(settings: &Settings, socket: &Inherited) -> Result<(UnixListener, SocketFile), RunError> {
    let group = (socket.file.mode() & 0o020 != 0).then(|| socket.file.gid());
    if group != settings.socket_group.as_ref().map(|group| group.id) {
        tracing::warn!(
            "--socket-group does not apply to systemd's socket {}, which admits other users than the main socket; \
             set `SocketGroup=` and `SocketMode=` in the socket unit to match",
            socket.path.display()
        );
    }
    let listener = socket.listener.try_clone().map_err(RunError::Serve)?;
    Ok((listener, SocketFile::borrowed(&socket.path)))
}

fn create(
    settings: &Settings,
    main: &SocketAddress,
) -> Result<Option<(UnixListener, SocketFile)>, RunError> {
    let is_needed =
        settings.docker_socket.is_some() || settings.engine.is_some() || settings.await_cluster;
    let path = match &settings.docker_socket {
        Some(address) => address.path().to_owned(),
        None if is_needed || settings.listen.is_none() => beside(main.path()),
        None => return Ok(None),
    };
    // The engine mounts it into containers.
    let path = path::absolute(&path).unwrap_or(path);
    // While the engine is down, its socket looks free.
    refuse_engine(settings, &path)?;
    match socket::bind_for(&path, settings.socket_group.as_ref()) {
        // The engine's address may be a link that has led nowhere until now.
        Ok(bound) => refuse_engine(settings, &path).map(|()| Some(bound)),
        Err(error) => {
            let error = unusable(&error);
            if is_needed {
                return Err(error);
            }
            tracing::warn!("{error}");
            Ok(None)
        }
    }
}

/// Checks the value of `--docker-socket`, without listening.
pub(super) fn check(settings: &Settings, path: &Path) -> Result<(), RunError> {
    socket::check_length(path).map_err(|error| unusable(&error))?;
    refuse_engine(settings, path)
}

fn refuse_engine(settings: &Settings, path: &Path) -> Result<(), RunError> {
    match &settings.engine {
        Some(engine) if is_same(engine.path(), path) => Err(RunError::DockerSocket(format!(
            "{} is the socket of the engine; choose another address with --docker-socket",
            path.display()
        ))),
        _ => Ok(()),
    }
}

fn unusable(error: &socket::BindError) -> RunError {
    RunError::DockerSocket(
        error
            .to_string()
            .replace("with --listen", "with --docker-socket"),
    )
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

/// Whether two paths lead to the same file, which may not exist yet.
fn is_same(first: &Path, second: &Path) -> bool {
    let identity = |path| fs::metadata(path).map(|file| (file.dev(), file.ino()));
    match (identity(first), identity(second)) {
        (Ok(first), Ok(second)) => first == second,
        _ => resolved(first) == resolved(second),
    }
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
