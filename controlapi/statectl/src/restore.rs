//! `statectl restore`: replaces the whole state with a backup, or checks that it could.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Read, Seek as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use controlapi_rpc::Freshness;
use controlapi_rpc::statehouse::{RestoreRequest, WARNINGS_HEADER};
use proposer::internal::backup::is_sealed;
use tokio::time::interval;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response, Status};

use crate::age::Age;
use crate::autolock;
use crate::error::Error;
use crate::files::Source;
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::Session;

/// Maximum size of a part in bytes. The server accepts up to 4 MiB.
const PART_BYTES: u64 = 1 << 20;
/// How often to show the progress.
const SHOW_EVERY: Duration = Duration::from_millis(100);

/// Replace the whole state with a backup
///
/// Objects that are not in the file are removed. All members of the cluster get the new state, at once. If the file is incomplete or
/// damaged, nothing changes. On a terminal, the command first says what would stop working, and then asks.
///
/// A backup of this cluster leaves its access as it is: the root certificate, the join tokens, autolock, the nodes, and the revoked
/// certificates.
#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// File that `statectl save` wrote; - reads standard input
    file: Source,

    /// Do not ask for confirmation. Required if standard input is not a terminal
    #[arg(short, long)]
    yes: bool,

    /// Only check the file, and name the nodes, containers and certificates that would stop working
    #[arg(long)]
    dry_run: bool,

    /// File with the private key that opens a sealed backup. Needs the program `age`
    #[arg(short, long, value_name = "FILE")]
    identity: Option<PathBuf>,
}

impl Restore {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let file = match &self.file {
            Source::Input => io::stdin().as_fd().try_clone_to_owned().map(File::from),
            Source::File(path) => File::open(path),
        };
        let file = file.map_err(|error| self.file.unreadable(error))?;
        if self.dry_run {
            self.check(session, file).await
        } else if self.yes || self.confirm(session, &file).await? {
            self.restore(session, file).await
        } else {
            session.note("nothing was changed")
        }
    }

    /// Shows the dry run, and asks the user whether to replace the state.
    async fn confirm(&self, session: &mut Session<'_>, mut file: &File) -> Result<bool, Error> {
        if !io::stdin().is_terminal() {
            let text = "restoring replaces the whole state of the cluster; confirm it with --yes";
            return Err(Error::Usage(text.to_owned()));
        }
        let unreadable = |error| self.file.unreadable(error);
        if file.metadata().map_err(unreadable)?.is_file() {
            self.check(session, file.try_clone().map_err(unreadable)?)
                .await?;
            file.rewind().map_err(unreadable)?;
        } else {
            session.note("warning: a pipe can be read only once, so there is no dry run")?;
        }
        session.confirm(&format!(
            "This replaces the whole state of the cluster with {}",
            self.file
        ))
    }

    async fn check(&self, session: &mut Session<'_>, file: File) -> Result<(), Error> {
        let client = &mut session.client.backup;
        let check = async |parts| client.check(request(parts)).await;
        let progress = Progress::new(&mut *session.err, "checking");
        let checked = self.send(file, progress, check).await?;
        let objects = checked.get_ref().objects;
        session.note(&format!(
            "{} can be restored: it has {objects} objects; nothing was changed",
            self.file
        ))?;
        warn(session, checked.metadata())
    }

    async fn restore(&self, session: &mut Session<'_>, file: File) -> Result<(), Error> {
        let former_key = autolock::key(&mut session.client, None).await?;
        let client = &mut session.client.restore;
        let restore = async |parts| client.restore(request(parts)).await;
        let progress = Progress::new(&mut *session.err, "restoring");
        let restored = self.send(file, progress, restore).await?;
        let version = restored.get_ref().version;
        session.note(&format!("restored the state; its version is now {version}"))?;
        warn(session, restored.metadata())?;
        // The warnings must not depend on a leader.
        session.client.freshness = Freshness::Acknowledged;
        if autolock::is_on(&mut session.client).await {
            if autolock::key(&mut session.client, None).await.ok() != Some(former_key) {
                session.note("warning: the unlock key is now that of the backup; run `statectl cluster unlock-key` and keep it, before any manager restarts")?;
                autolock::check(session).await?;
            }
        } else if former_key.is_some() && autolock::setting(&mut session.client).await.is_ok() {
            session.note("warning: the backup has turned autolock off; `statectl cluster update --autolock true` encrypts the state again")?;
        }
        Ok(())
    }

    /// Makes a call with the content of the file, and returns the response.
    async fn send<T>(
        &self,
        file: File,
        mut progress: Progress<'_>,
        call: impl AsyncFnOnce(Parts) -> Result<Response<T>, Status>,
    ) -> Result<Response<T>, Error> {
        let unreadable = |error| self.file.unreadable(error);
        let size = file.metadata().map_err(unreadable)?.len();
        let mut file = BufReader::<Box<dyn Read + Send>>::new(match &self.identity {
            Some(identity) => Box::new(Age::open(identity, file.into())?),
            None => Box::new(file),
        });
        if is_sealed(file.fill_buf().map_err(unreadable)?) {
            return Err(Error::Usage(format!(
                "{} is sealed; name the file with its private key with --identity",
                self.file
            )));
        }
        let reading = Arc::new(Reading::default());
        let mut calling = Box::pin(call(Parts {
            file,
            reading: Arc::clone(&reading),
        }));
        let mut ticks = interval(SHOW_EVERY);
        let response = loop {
            tokio::select! {
                response = &mut calling => break response,
                _ = ticks.tick() => progress.show(reading.bytes.load(Ordering::Relaxed), size),
            }
        };
        if let Some(error) = reading.error.get() {
            return Err(unreadable(io::Error::new(error.kind(), error.to_string())));
        }
        Ok(response?)
    }
}

/// Returns a request with these parts that asks for warnings.
fn request(parts: Parts) -> Request<tokio_stream::Iter<Parts>> {
    let mut request = Request::new(tokio_stream::iter(parts));
    let asked = MetadataValue::from_bytes(b"1");
    request.metadata_mut().insert_bin(WARNINGS_HEADER, asked);
    request
}

/// Prints what the restore stops, according to the headers of the response.
fn warn(session: &mut Session<'_>, headers: &MetadataMap) -> Result<(), Error> {
    let warnings = headers.get_bin(WARNINGS_HEADER);
    let warnings = warnings.and_then(|lines| lines.to_bytes().ok());
    String::from_utf8_lossy(&warnings.unwrap_or_default())
        .lines()
        .try_for_each(|line| session.note(&format!("warning: {}", printable(line))))
}

/// How far the file is read.
#[derive(Debug, Default)]
struct Reading {
    bytes: AtomicU64,
    /// Why it could not be read to its end. The server then rejects what it has received.
    error: OnceLock<io::Error>,
}

/// Reads a file in parts.
struct Parts {
    file: BufReader<Box<dyn Read + Send>>,
    reading: Arc<Reading>,
}

impl Iterator for Parts {
    type Item = RestoreRequest;

    fn next(&mut self) -> Option<RestoreRequest> {
        let mut data = Vec::new();
        let read = self.file.by_ref().take(PART_BYTES).read_to_end(&mut data);
        if let Err(error) = read {
            // Set once: the stream ends here.
            let _ = self.reading.error.set(error);
            return None;
        }
        self.reading
            .bytes
            .fetch_add(data.len() as u64, Ordering::Relaxed);
        (!data.is_empty()).then(|| RestoreRequest { data: data.into() })
    }
}
