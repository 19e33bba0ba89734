//! `statectl save`: writes the whole state to a file.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use control_rpc::statehouse::{SaveRequest, SaveResponse};
use tempfile::NamedTempFile;
use tonic::{Status, Streaming};

use crate::age::Age;
use crate::autolock;
use crate::error::Error;
use crate::progress::Progress;
use crate::session::Session;

/// Save the whole state to a file
///
/// The file contains all secrets, and the keys of the cluster, in the clear unless you give --recipient. Only its owner can read it (mode
/// 0600). Changes continue meanwhile. `statectl restore` reads the file.
#[derive(Debug, clap::Args)]
pub(crate) struct Save {
    /// File to write, or to replace once the state is complete; - writes to standard output
    file: PathBuf,

    /// Seal the file for this public key of age or SSH; may be repeated. Needs the program `age`
    #[arg(short, long = "recipient", value_name = "KEY")]
    recipients: Vec<String>,
}

impl Save {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        if self.recipients.is_empty() && autolock::is_on(&mut session.client).await {
            session.note("warning: autolock does not cover this backup, which has all secrets and the unlock key in the clear; seal it with --recipient")?;
        }
        session.accept_old_state().await?;
        let request = session.client.freshness.request(SaveRequest {});
        let parts = session.client.store.save(request).await?;
        let mut parts = parts.into_inner();
        let mut progress = Progress::new(&mut *session.err, "saving");
        let unwritable = |source| Error::Unwritable {
            path: self.file.display().to_string(),
            source,
        };
        let saved = if self.file.as_os_str() == "-" {
            self.write(&mut parts, &mut io::stdout(), &mut progress)
                .await?
        } else if fs::metadata(&self.file).is_ok_and(|found| !found.is_file()) {
            // A device or a pipe, which must not be replaced.
            let file = OpenOptions::new().write(true).open(&self.file);
            let mut file = file.map_err(unwritable)?;
            let saved = self.write(&mut parts, &mut file, &mut progress).await;
            saved.map_err(|error| written_to(error, unwritable))?
        } else {
            let mut file = new_file(&self.file).map_err(unwritable)?;
            let saved = self.write(&mut parts, &mut file, &mut progress).await;
            let saved = saved.map_err(|error| written_to(error, unwritable))?;
            replace(&self.file, file).map_err(unwritable)?;
            saved
        };
        drop(progress);
        session.note(&format!(
            "saved {} objects of version {}",
            saved.objects, saved.version
        ))
    }

    /// Like [`receive`], but seals the state if there are recipients.
    async fn write(
        &self,
        parts: &mut Streaming<SaveResponse>,
        out: &mut (impl Write + AsFd),
        progress: &mut Progress<'_>,
    ) -> Result<SaveResponse, Error> {
        if self.recipients.is_empty() {
            return receive(parts, out, progress).await;
        }
        let (mut age, mut pipe) =
            Age::seal(&self.recipients, out.as_fd().try_clone_to_owned()?.into())?;
        let saved = receive(parts, &mut pipe, progress).await;
        drop(pipe);
        age.finish().and(saved)
    }
}

/// Adds the name of the file to an error of writing.
fn written_to(error: Error, unwritable: impl FnOnce(io::Error) -> Error) -> Error {
    match error {
        Error::Output(source) => unwritable(source),
        other => other,
    }
}

/// Creates a file beside `path`, with mode 0600. It is removed unless it replaces `path`.
fn new_file(path: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .prefix(".statectl-")
        .tempfile_in(directory_of(path))
}

/// Gives a complete file its name, durably.
#[expect(
    clippy::disallowed_methods,
    reason = "a failed flush is never repeated: the command fails"
)]
fn replace(path: &Path, file: NamedTempFile) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist(path)?;
    match File::open(directory_of(path)).and_then(|directory| directory.sync_all()) {
        // The directory is write-only, or its file system cannot flush directories.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        flushed => flushed,
    }
}

fn directory_of(path: &Path) -> &Path {
    let parent = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Writes all parts, and returns the last response, which has none.
async fn receive(
    parts: &mut Streaming<SaveResponse>,
    out: &mut dyn Write,
    progress: &mut Progress<'_>,
) -> Result<SaveResponse, Error> {
    while let Some(part) = parts.message().await? {
        if part.data.is_empty() {
            out.flush()?;
            return Ok(part);
        }
        out.write_all(&part.data)?;
        progress.show(part.objects, part.objects_total);
    }
    Err(Status::internal("the server has not sent the whole state").into())
}
