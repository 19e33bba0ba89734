//! The unix socket that the server listens on.
//!
//! - Only the owner and the chosen group can connect, at any time: the server binds the socket, sets its group and its mode, and only
//!   then listens. Until it listens, the system refuses connections.
//! - The server replaces the socket of a dead server, never that of a running one. To tell them apart, it tries to
//!   connect. It holds a lock on the directory meanwhile, so that two starting servers do not mistake each other's new
//!   socket for a dead one.
//! - The server never removes a file that is not a socket.

mod group;

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, FileTypeExt as _, MetadataExt as _, PermissionsExt as _,
};
use std::os::unix::net::{UnixDatagram, UnixListener};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::net::{self, SocketAddrUnix};
use socket2::{Domain, Socket, Type};

pub use self::group::Group;

/// Connections that wait to be accepted: what Linux allows by default (`net.core.somaxconn`).
const BACKLOG: i32 = 4_096;

/// Time to wait for another server that is starting in the same directory. It holds the lock for a few system calls only.
const LOCK_WAIT: Duration = Duration::from_secs(5);

/// Maximum length of a socket's path, in bytes. The system allows one more, but most programs reserve that byte for a
/// terminating zero and could not connect.
pub const PATH_BYTES_MAX: usize = if cfg!(target_os = "linux") { 107 } else { 103 };

/// Fails if a path is too long for a socket.
pub fn check_length(path: &Path) -> Result<(), BindError> {
    let (bytes, path) = (path.as_os_str().len(), path.to_owned());
    if bytes > PATH_BYTES_MAX {
        return Err(BindError::PathTooLong { path, bytes });
    }
    Ok(())
}

/// Listens on a path. Creates missing directories with access for the owner only.
///
/// The listener is non-blocking. The file is a separate value because it outlives the listener while the server drains.
///
/// # Errors
/// If the path cannot be used, or a running server uses it.
pub fn bind(path: &Path) -> Result<(UnixListener, SocketFile), BindError> {
    bind_for(path, None)
}

/// Like [`bind`], and lets the members of a group connect, too.
pub fn bind_for(
    path: &Path,
    group: Option<&Group>,
) -> Result<(UnixListener, SocketFile), BindError> {
    let failed = |source: io::Error| BindError::Io {
        path: path.to_owned(),
        source,
    };
    check_length(path)?;
    let address = SocketAddrUnix::new(path).map_err(|errno| failed(errno.into()))?;
    let directory = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let missing = directory.ancestors().take_while(is_missing).count();
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)
        .map_err(failed)?;
    let _lock = lock(directory, LOCK_WAIT)?;

    remove_dead(path, &address)?;
    let socket = new_socket().map_err(failed)?;
    net::bind(&socket, &address).map_err(|errno| failed(errno.into()))?;
    let metadata = fs::symlink_metadata(path).map_err(failed)?;
    let file = SocketFile {
        path: path.to_owned(),
        identity: Some((metadata.dev(), metadata.ino())),
    };
    fs::set_permissions(path, Permissions::from_mode(0o600)).map_err(failed)?;
    if let Some(group) = group {
        group.take(path, 0o660)?;
        group.admit(directory, missing)?;
    }
    net::listen(&socket, BACKLOG).map_err(|errno| failed(errno.into()))?;
    Ok((socket.into(), file))
}

/// Locks a directory until the returned file is dropped.
fn lock(directory: &Path, wait: Duration) -> Result<File, BindError> {
    let failed = |source: io::Error| BindError::Io {
        path: directory.to_owned(),
        source,
    };
    let file = File::open(directory).map_err(failed)?;
    let begun = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
            // Any process that can read the directory can lock it, and keep it locked.
            Err(TryLockError::WouldBlock) if begun.elapsed() >= wait => {
                return Err(BindError::Locked {
                    directory: directory.to_owned(),
                    seconds: wait.as_secs(),
                });
            }
            Err(TryLockError::WouldBlock) => thread::sleep(Duration::from_millis(20)),
        }
    }
}

/// The file of a socket that this process listens or has listened on. Dropping this value removes the file.
#[derive(Debug)]
#[must_use = "dropping this value removes the file"]
pub struct SocketFile {
    path: PathBuf,
    /// Device and inode, so that only the server's own file is removed. `None` if the file belongs to another process.
    identity: Option<(u64, u64)>,
}

impl SocketFile {
    /// Returns the file of a socket that another process has created. Dropping this value leaves the file.
    #[doc(hidden)]
    pub fn borrowed(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            identity: None,
        }
    }

    #[doc(hidden)]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if fs::symlink_metadata(&self.path)
            .is_ok_and(|now| Some((now.dev(), now.ino())) == self.identity)
        {
            // On failure the file stays behind; the next server finds that the socket is dead and replaces it.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Why the server cannot listen.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BindError {
    /// The path is too long for the operating system.
    #[error(
        "the socket path is {bytes} bytes long, but at most {PATH_BYTES_MAX} are possible: {}; choose a shorter one with --listen",
        path.display()
    )]
    PathTooLong {
        /// The path.
        path: PathBuf,
        /// Its length in bytes.
        bytes: usize,
    },
    /// A running server listens there.
    #[error("a server is already listening on {}; stop it, or choose another address with --listen", path.display())]
    InUse {
        /// The path.
        path: PathBuf,
    },
    /// The path exists and is not a socket.
    #[error("{} exists and is not a socket; remove it, or choose another address with --listen", path.display())]
    NotASocket {
        /// The path.
        path: PathBuf,
    },
    /// Another process keeps the socket's directory locked.
    #[error(
        "another process has kept the directory {} locked for {seconds} seconds (`lslocks` names it); end that process, or choose another directory with --listen",
        directory.display()
    )]
    Locked {
        /// The directory.
        directory: PathBuf,
        /// How long the server waited for the lock.
        seconds: u64,
    },
    /// The socket or its directory cannot be given to the group.
    #[error(
        "cannot give {} to the group {group}: {source}; run the server as root or as a member of that group, or change --socket-group",
        path.display()
    )]
    Group {
        /// The socket or the directory.
        path: PathBuf,
        /// The name of the group.
        group: String,
        /// The error.
        source: io::Error,
    },
    /// The operating system returned an error.
    #[error("cannot listen on {}: {source}; choose another address with --listen", path.display())]
    Io {
        /// The path.
        path: PathBuf,
        /// The error.
        source: io::Error,
    },
}

/// Removes the socket if no server listens on it any more.
fn remove_dead(path: &Path, address: &SocketAddrUnix) -> Result<(), BindError> {
    let failed = |source: io::Error| BindError::Io {
        path: path.to_owned(),
        source,
    };
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed(error)),
        Ok(metadata) if !metadata.file_type().is_socket() => {
            return Err(BindError::NotASocket {
                path: path.to_owned(),
            });
        }
        Ok(_) => {}
    }
    let in_use = || BindError::InUse {
        path: path.to_owned(),
    };
    let probe = new_socket().map_err(failed)?;
    match net::connect(&probe, address) {
        // A server with a full backlog is running, too. Linux reports that as `AGAIN`, and macOS as `CONNREFUSED`.
        Ok(()) | Err(Errno::AGAIN) => Err(in_use()),
        Err(Errno::CONNREFUSED)
            if !cfg!(target_os = "linux") && is_open(address).map_err(failed)? =>
        {
            Err(in_use())
        }
        Err(Errno::CONNREFUSED) => fs::remove_file(path).map_err(failed),
        Err(Errno::NOENT) => Ok(()),
        Err(errno) => Err(failed(errno.into())),
    }
}

/// Whether a process has the stream socket at this address open, even if its backlog is full. Only an open socket has a wrong type.
fn is_open(address: &SocketAddrUnix) -> io::Result<bool> {
    let probe = UnixDatagram::unbound()?;
    Ok(net::connect(&probe, address) == Err(Errno::PROTOTYPE))
}

/// Returns a non-blocking socket that child processes do not inherit.
fn new_socket() -> io::Result<Socket> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Returns an address or a path as one word of a shell.
pub fn for_shell(text: &impl ToString) -> String {
    // Fails only for a NUL, which no path or address has.
    shlex::try_quote(&text.to_string())
        .unwrap_or_default()
        .into_owned()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::os::unix::net::UnixStream;

    use rustix::io::{FdFlags, fcntl_getfd};

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::symlink_metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn only_the_owner_can_connect_and_dropping_removes_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("new/stated.sock");
        let (listener, file) = bind(&path).unwrap();
        assert_eq!((mode(&path), mode(path.parent().unwrap())), (0o600, 0o700));
        UnixStream::connect(&path).unwrap();
        drop(listener);
        assert!(path.exists());
        drop(file);
        assert!(!path.exists());
    }

    #[test]
    fn the_socket_of_a_dead_server_is_replaced_that_of_a_running_one_is_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("s");
        drop(UnixListener::bind(&path).unwrap());
        assert!(
            path.exists(),
            "the standard library leaves the file behind, as a killed server does"
        );
        let living = bind(&path).unwrap();
        let error = bind(&path).unwrap_err();
        assert_matches!(&error, BindError::InUse { .. });
        UnixStream::connect(&path).unwrap();
        drop(living);
    }

    #[test]
    fn the_listener_does_not_block_and_children_do_not_inherit_it() {
        let directory = tempfile::tempdir().unwrap();
        let (listener, _file) = bind(&directory.path().join("s")).unwrap();
        assert!(fcntl_getfd(&listener).unwrap().contains(FdFlags::CLOEXEC));
        let nobody = listener.accept().unwrap_err();
        assert_eq!(nobody.kind(), io::ErrorKind::WouldBlock);
    }

    #[test]
    fn a_server_with_a_full_backlog_is_running() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("s");
        let address = SocketAddrUnix::new(&path).unwrap();
        let (listener, _file) = bind(&path).unwrap();
        net::listen(&listener, 1).unwrap();
        let clients = [(); 8].map(|()| new_socket().unwrap());
        let is_refused = |client| net::connect(client, &address).is_err();
        assert!(clients.iter().any(is_refused));
        assert!(is_open(&address).unwrap());
        assert_matches!(bind(&path), Err(BindError::InUse { .. }));
        drop(listener);
        assert!(!is_open(&address).unwrap());
    }

    #[test]
    fn files_of_others_are_not_removed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("s");
        fs::write(&path, "letters").unwrap();
        assert_matches!(bind(&path), Err(BindError::NotASocket { .. }));
        assert_eq!(fs::read(&path).unwrap(), b"letters");

        let path = directory.path().join("t");
        let ours = bind(&path).unwrap();
        fs::remove_file(&path).unwrap();
        let theirs = UnixListener::bind(&path).unwrap();
        drop(ours);
        assert!(path.exists(), "another server's socket is not removed");
        drop(theirs);
    }

    /// Regression: the server waited forever.
    #[test]
    fn a_locked_directory_is_an_error_after_some_time() {
        let directory = tempfile::tempdir().unwrap();
        let stranger = lock(directory.path(), LOCK_WAIT).unwrap();
        let error = lock(directory.path(), Duration::from_millis(50)).unwrap_err();
        assert_matches!(&error, BindError::Locked { .. });
        drop(stranger);
        drop(bind(&directory.path().join("s")).unwrap());
    }

    #[test]
    fn a_path_that_is_too_long_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let room = PATH_BYTES_MAX - directory.path().as_os_str().len() - 1;
        drop(bind(&directory.path().join("x".repeat(room))).unwrap());
        let error = bind(&directory.path().join("x".repeat(room + 1))).unwrap_err();
        assert_matches!(error, BindError::PathTooLong { bytes, .. } if bytes == PATH_BYTES_MAX + 1);
    }
}
