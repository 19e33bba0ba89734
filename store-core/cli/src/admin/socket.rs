//! The Unix socket of a running service. Its threads need no async runtime, so they answer while the program's runtime is stuck.

use std::fs::{self, Permissions};
use std::io::{self, BufReader};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, thread};

use proposer::internal::threads;
use proposer::process::Process;
use proposer_journal::Journal;
use store_core::{Schema, Store};

use crate::Result;
use crate::admin::message::{self, Answer, Request};
use crate::admin::restorer::Restorer;
use crate::admin::service::Service;
use crate::place::OpenPlace;
use crate::prefix::Prefix;

/// Commands that run at once. Each has a thread.
const RUNNING_MAX: usize = 16;
/// A command that neither sends nor reads for this long loses its connection, and its backup releases its snapshot.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);
/// How long running commands may take to answer when the service ends, for example because one of them has removed this member.
const END_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed accept, which usually means that too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

type Answerer = dyn Fn(Request, &UnixStream) -> Result<Answer> + Send + Sync;

/// Builds the socket through which an [`AdminCommand`](crate::AdminCommand) reaches this process.
#[must_use = "call `listen`"]
pub struct AdminSocket<S: Schema>(Service<S>);

/// Answers commands until it is dropped, and then removes its socket. It keeps the store open.
#[must_use = "the socket closes when this is dropped"]
pub struct AdminServer {
    path: PathBuf,
    /// The inode of the socket. Another process may have put its own at the path.
    inode: u64,
    /// The listening thread has only a weak reference.
    answerer: Option<Arc<Answerer>>,
    running: Arc<Running>,
    /// The process that listens. A forked child must leave its socket alone.
    process: Process,
}

/// Counts the commands that have no answer yet.
#[derive(Default)]
struct Running {
    count: Mutex<usize>,
    ended: Condvar,
}

/// One of them.
struct Turn(Arc<Running>);

impl<S: Schema> AdminSocket<S> {
    /// Offers `status`, `backup`, `restore`, `rewrite` and the commands for single objects for a store on any log, and `hand-over` for an instance on PostgreSQL.
    pub fn new(store: &Store<S>) -> Self {
        Self(Service {
            store: store.clone(),
            member: None,
            compaction: None,
            restorer: Restorer::default(),
            place: None,
            prefix: Prefix::default(),
        })
    }

    /// Also offers `compact`. Pass the journal that the store runs on.
    pub fn journal(mut self, journal: &Arc<Journal>) -> Self {
        let journal = Arc::clone(journal);
        self.0.compaction = Some(Box::new(move || Ok(journal.compact_now().map(drop)?)));
        self
    }

    /// Also offers `compact`. Pass the log that the store runs on. Needs the feature `postgres`.
    #[cfg(feature = "postgres")]
    pub fn postgres(mut self, log: &Arc<proposer_postgres::Postgres>) -> Self {
        let log = Arc::clone(log);
        self.0.compaction = Some(Box::new(move || Ok(log.compact_now()?)));
        self
    }

    /// Also offers `member`, `hand-over` and `compact`. Pass the member that the store runs on. Needs the feature `raft`.
    #[cfg(feature = "raft")]
    pub fn member(mut self, raft: &Arc<proposer_raft::Raft>) -> Self {
        let raft = Arc::clone(raft);
        self.0.member = Some(Box::new(Arc::clone(&raft)));
        self.0.compaction = Some(Box::new(move || Ok(raft.compact_now().wait()?)));
        self
    }

    /// Creates the socket, which only this user and root can open. Replaces a socket that a killed process has left.
    ///
    /// # Errors
    /// If another process listens there, the path is another kind of file, or its directory is missing or not writable. Systems limit the
    /// path of a socket, so keep it below 90 bytes.
    pub fn listen(self, path: impl AsRef<Path>) -> io::Result<AdminServer> {
        let path = path.as_ref();
        let answerer = Arc::new(move |request, stream: &UnixStream| self.0.answer(request, stream));
        AdminServer::start(path, answerer).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("cannot listen at {}: {error}", path.display()),
            )
        })
    }
}

/// Tells a socket what the settings know.
pub(crate) fn with_settings<S: Schema>(
    socket: AdminSocket<S>,
    place: OpenPlace,
    prefix: Prefix,
) -> AdminSocket<S> {
    AdminSocket(Service {
        place: Some(place),
        prefix,
        ..socket.0
    })
}

impl AdminServer {
    fn start(path: &Path, answerer: Arc<Answerer>) -> io::Result<Self> {
        let (listener, weak) = (bind(path)?, Arc::downgrade(&answerer));
        let server = Self {
            path: std::path::absolute(path)?,
            inode: fs::symlink_metadata(path)?.ino(),
            answerer: Some(answerer),
            running: Arc::default(),
            process: Process::current(),
        };
        let running = Arc::clone(&server.running);
        let thread = threads::builder("admin").spawn(move || accept(&listener, &weak, &running));
        thread.map(|_| server).map_err(threads::not_started)
    }
}

impl Drop for AdminServer {
    fn drop(&mut self) {
        if self.process.check().is_err() {
            return;
        }
        self.running.await_end();
        self.answerer = None;
        if fs::symlink_metadata(&self.path).is_ok_and(|found| found.ino() == self.inode) {
            // Wakes the listening thread, which then ends.
            let _ = UnixStream::connect(&self.path);
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Returns a listener that no other user could ever connect to: it gets its mode in a private directory, and only then its name.
fn bind(path: &Path) -> io::Result<UnixListener> {
    match fs::symlink_metadata(path) {
        Ok(found) if !found.file_type().is_socket() => {
            return Err(io::Error::new(
                io::ErrorKind::AlreadyExists,
                "it is not a socket; choose another path",
            ));
        }
        Ok(_) => match UnixStream::connect(path) {
            Ok(_) => {
                return Err(io::Error::new(
                    io::ErrorKind::AddrInUse,
                    "another process listens there",
                ));
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
            Err(error) => return Err(error),
        },
        Err(_) => {}
    }
    // Otherwise the rename would create a socket that no command can reach.
    std::os::unix::net::SocketAddr::from_pathname(path)?;
    let mut private = tempfile::Builder::new();
    let private = private.permissions(Permissions::from_mode(0o700));
    let private = private.tempdir_in(path.with_file_name("."))?;
    // `tempdir_in` returns an absolute path, which may be too long.
    let first = path
        .with_file_name(private.path().file_name().unwrap_or_default())
        .join("s");
    let listener = UnixListener::bind(&first)?;
    fs::set_permissions(&first, Permissions::from_mode(0o600))?;
    fs::rename(first, path)?;
    Ok(listener)
}

/// Gives each connection a thread, until the server is dropped.
fn accept(listener: &UnixListener, answerer: &Weak<Answerer>, running: &Arc<Running>) {
    for stream in listener.incoming() {
        let Some(answerer) = answerer.upgrade() else {
            return;
        };
        let Ok(stream) = stream else {
            thread::sleep(ACCEPT_PAUSE);
            continue;
        };
        let Some(turn) = running.begin() else {
            let busy = format!("{RUNNING_MAX} commands are running; try again when one has ended");
            let _ = message::send(&stream, &Answer::Failed(busy));
            continue;
        };
        // The command notices an error, because its connection closes.
        let _ = threads::builder("admin-command").spawn(move || {
            let _ = serve(&*answerer, &stream);
            drop((answerer, turn));
        });
    }
}

fn serve(answerer: &Answerer, stream: &UnixStream) -> io::Result<()> {
    stream.set_read_timeout(Some(STALL_TIMEOUT))?;
    stream.set_write_timeout(Some(STALL_TIMEOUT))?;
    let answer = match message::receive(&mut BufReader::new(stream)) {
        Ok(request) => answerer(request, stream),
        Err(error) => Err(format!(
            "the service does not know this request ({error}); use the program that it runs"
        )
        .into()),
    };
    message::send(
        stream,
        &answer.unwrap_or_else(|error| Answer::Failed(error.to_string())),
    )
}

impl Running {
    fn count(&self) -> MutexGuard<'_, usize> {
        self.count.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begin(self: &Arc<Self>) -> Option<Turn> {
        let mut count = self.count();
        (*count < RUNNING_MAX).then(|| {
            *count += 1;
            Turn(Arc::clone(self))
        })
    }

    fn await_end(&self) {
        drop(
            self.ended
                .wait_timeout_while(self.count(), END_TIMEOUT, |count| *count > 0),
        );
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *self.0.count() -= 1;
        self.0.ended.notify_all();
    }
}

impl<S: Schema> fmt::Debug for AdminSocket<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AdminSocket").finish_non_exhaustive()
    }
}

impl fmt::Debug for AdminServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AdminServer")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}
