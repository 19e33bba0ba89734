//! The Docker socket that systemd has opened for the server (`sd_listen_fds(3)`).
//!
//! The socket outlives the server, so clients wait in its queue during a restart, and containers that mount it keep a working socket. Its
//! file belongs to systemd: the server never removes it, and never changes its permissions.

use std::fs::{self, Metadata};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::os::unix::net::UnixListener;
use std::path::{self, PathBuf};
use std::sync::LazyLock;

use listenfd::ListenFd;

use super::error::RunError;

/// A listening socket with a file.
pub(super) struct Inherited {
    pub(super) listener: UnixListener,
    /// The absolute path of the file.
    pub(super) path: PathBuf,
    pub(super) file: Metadata,
}

/// Returns the socket, if the process was started with one.
///
/// The first call changes the environment, so it must come before any thread that reads the environment.
pub(super) fn get() -> Result<Option<&'static Inherited>, RunError> {
    // A process can take its descriptors only once.
    static TAKEN: LazyLock<Result<Option<Inherited>, String>> = LazyLock::new(take);
    let taken = TAKEN.as_ref().map(Option::as_ref);
    taken.map_err(|problem| RunError::DockerSocket(problem.clone()))
}

fn take() -> Result<Option<Inherited>, String> {
    // `listenfd` alone would ignore invalid variables, and would take descriptors that are meant for no process in particular.
    let passed = sd_notify::listen_fds().map_err(|error| {
        format!("LISTEN_PID and LISTEN_FDS do not describe open descriptors: {error}; unset both")
    })?;
    let advice = "the socket unit needs exactly one `ListenStream=/PATH`, and `Accept=no`";
    match passed.len() {
        0 => return Ok(None),
        1 => {}
        count => return Err(format!("systemd has passed {count} sockets; {advice}")),
    }
    let wrong = |problem| format!("the descriptor from systemd {problem}; {advice}");
    let listener = ListenFd::from_env().take_unix_listener(0).ok().flatten();
    let listener = listener.ok_or_else(|| wrong("is not a unix stream socket"))?;
    if !is_listening(&listener)? {
        return Err(wrong("is a connection, not a listening socket"));
    }
    let address = listener.local_addr().ok();
    let path = address.and_then(|address| path::absolute(address.as_pathname()?).ok());
    let path = path.ok_or_else(|| wrong("has no file, so every user could connect"))?;
    let name = path.display();
    let file = fs::metadata(&path).ok();
    let file = file
        .filter(|file| file.file_type().is_socket())
        .ok_or_else(|| {
            format!("the file of systemd's socket {name} is gone; restart the socket unit")
        })?;
    // That is systemd's default.
    if file.mode() & 0o002 != 0 {
        return Err(format!(
            "every user could control the cluster through systemd's socket {name}; set `SocketMode=0660` or `0600` in the socket unit"
        ));
    }
    let prepared = listener.set_nonblocking(true);
    prepared.map_err(|error| format!("cannot use systemd's socket {name}: {error}"))?;
    Ok(Some(Inherited {
        listener,
        path,
        file,
    }))
}

#[cfg(not(target_vendor = "apple"))]
#[expect(clippy::unnecessary_wraps, reason = "it fails on macOS")]
fn is_listening(socket: &UnixListener) -> Result<bool, String> {
    Ok(rustix::net::sockopt::socket_acceptconn(socket) == Ok(true))
}

/// macOS cannot tell, and has no systemd.
#[cfg(target_vendor = "apple")]
fn is_listening(_: &UnixListener) -> Result<bool, String> {
    Err("a socket from systemd needs Linux; unset LISTEN_PID and LISTEN_FDS, and pass --docker-socket".to_owned())
}
