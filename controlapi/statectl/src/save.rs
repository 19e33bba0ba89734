//! `statectl save`: writes the whole state to a file.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _, Write};
use std::os::fd::AsFd;
use std::path::PathBuf;

use controlapi_rpc::statehouse::{SaveRequest, SaveResponse};
use proposer::internal::backup::{BEGIN_BYTES, is_sealed, position, save_over_sealed};
use proposer::internal::saved_header;
use proposer::{Epoch, Version};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tonic::{Status, Streaming};

use crate::age::Age;
use crate::autolock;
use crate::error::Error;
use crate::position_file;
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::{Session, make_output_private};

/// Save the whole state to a file
///
/// The file contains all secrets, and the keys of the cluster, in the clear unless you give --recipient. Only its owner can read it (mode
/// 0600). Changes continue meanwhile. `statectl restore` reads the file.
///
/// The command replaces an earlier backup of the same history, and refuses to replace a later backup or another file. It keeps the backup
/// of another history as FILE.EPOCH, and one of an unknown history as FILE.kept. It notes the history of a sealed backup in FILE.position.
#[derive(Debug, clap::Args)]
pub(crate) struct Save {
    /// File to write, or to replace once the state is complete; - writes to standard output
    file: PathBuf,

    /// Seal the file for this public key of age or SSH; may be repeated. Needs the program `age`
    #[arg(short, long = "recipient", value_name = "KEY")]
    recipients: Vec<String>,

    /// Write plain text although autolock is on. The file then has all secrets and the unlock key in the clear
    #[arg(long, conflicts_with = "recipients")]
    plain: bool,
}

/// A state that was received completely.
struct Saved {
    objects: u64,
    /// `None` with the header of a newer release.
    epoch: Option<Epoch>,
    version: Version,
}

impl Save {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        session.accept_old_state().await?;
        if self.recipients.is_empty()
            && !self.plain
            && autolock::setting(&mut session.client).await?
        {
            let text = "autolock is on, but a backup has all secrets and the unlock key; seal it with --recipient KEY, or accept plain text with --plain";
            return Err(Error::Usage(text.to_owned()));
        }
        let request = session.client.freshness.request(SaveRequest {});
        let parts = session.client.store.save(request).await?;
        let mut parts = parts.into_inner();
        let mut progress = Progress::new(&mut *session.err, "saving");
        let mut unnoted = None;
        let (kept, saved) = if self.file.as_os_str() == "-" {
            make_output_private();
            (
                None,
                self.write(&mut parts, io::stdout(), &mut progress).await?,
            )
        } else if fs::metadata(&self.file).is_ok_and(|found| !found.is_file()) {
            // A device or a pipe, which must not be replaced.
            let file = OpenOptions::new().write(true).open(&self.file);
            let file = file.map_err(|source| self.unwritable(source))?;
            let saved = self.write(&mut parts, file, &mut progress).await;
            let saved = saved.map_err(|error| match error {
                Error::Output(source) => self.unwritable(source),
                other => other,
            });
            (None, saved?)
        } else {
            let (kept, (saved, begin)) = self.replace_file(&mut parts, &mut progress).await?;
            unnoted = self.note_position(&saved, &begin).err();
            (kept, saved)
        };
        drop(progress);
        if let Some(error) = unnoted {
            let file = printable(&self.file.display().to_string());
            session.note(&format!(
                "warning: cannot write {file}.position, so the next run keeps this backup beside its own: {error}"
            ))?;
        }
        if let Some(kept) = kept {
            let kept = printable(&kept.display().to_string());
            session.note(&format!("kept the former file as {kept}"))?;
        }
        session.note(&format!(
            "saved {} objects of version {}",
            saved.objects, saved.version
        ))
    }

    /// Lets the next run compare the new file, which begins with these bytes.
    fn note_position(&self, saved: &Saved, begin: &[u8]) -> io::Result<()> {
        position_file::remove(&self.file)?;
        match saved.epoch.filter(|_| is_sealed(begin)) {
            Some(epoch) => position_file::write(&self.file, begin, (epoch, saved.version)),
            None => Ok(()),
        }
    }

    /// Writes the state to the file, by the library's rules for backups. Also returns the new name of the former file, if that is kept,
    /// and the first bytes of the new one.
    ///
    /// Those rules block, so they run on another thread, and read the backup from a pipe.
    async fn replace_file(
        &self,
        parts: &mut Streaming<SaveResponse>,
        progress: &mut Progress<'_>,
    ) -> Result<(Option<PathBuf>, (Saved, Vec<u8>)), Error> {
        let (open, opened) = oneshot::channel();
        let (complete, completed) = oneshot::channel::<Saved>();
        let path = self.file.clone();
        let saving = spawn_blocking(move || {
            let position_of = |begin: &[u8]| {
                if is_sealed(begin) {
                    position_file::read(&path, begin)
                } else {
                    position(begin, None)
                }
            };
            save_over_sealed(&path, &position_of, |file| {
                let (mut reader, writer) = io::pipe()?;
                let _ = open.send(writer);
                let mut begin = Vec::new();
                (&mut reader).take(BEGIN_BYTES).read_to_end(&mut begin)?;
                io::copy(&mut (&*begin).chain(reader), file)?;
                let saved = completed.blocking_recv();
                let saved = saved.map_err(|_| io::Error::from(io::ErrorKind::Interrupted))?;
                // Without an epoch, the backup counts as one of another history.
                Ok((
                    saved.epoch.unwrap_or(Epoch::ZERO),
                    saved.version,
                    (saved, begin),
                ))
            })
        });
        let mut failure = None;
        // There is no pipe if the path is refused.
        if let Ok(pipe) = opened.await {
            match self.write(parts, pipe, progress).await {
                Ok(saved) => _ = complete.send(saved),
                Err(error) => {
                    drop(complete);
                    failure = Some(error);
                }
            }
        }
        match (saving.await.map_err(io::Error::other)?, failure) {
            (Err(source), Some(cause)) if source.kind() == io::ErrorKind::Interrupted => Err(cause),
            (saved, _) => saved.map_err(|source| self.unwritable(source)),
        }
    }

    /// Like [`receive`], but seals the state if there are recipients.
    async fn write(
        &self,
        parts: &mut Streaming<SaveResponse>,
        mut out: impl Write + AsFd,
        progress: &mut Progress<'_>,
    ) -> Result<Saved, Error> {
        if self.recipients.is_empty() {
            return receive(parts, &mut out, progress).await;
        }
        let (mut age, mut pipe) =
            Age::seal(&self.recipients, out.as_fd().try_clone_to_owned()?.into())?;
        let saved = receive(parts, &mut pipe, progress).await;
        drop(pipe);
        age.finish().and(saved)
    }

    fn unwritable(&self, source: io::Error) -> Error {
        let path = self.file.display().to_string();
        Error::Unwritable { path, source }
    }
}

/// Writes all parts.
async fn receive(
    parts: &mut Streaming<SaveResponse>,
    out: &mut dyn Write,
    progress: &mut Progress<'_>,
) -> Result<Saved, Error> {
    let mut header = Vec::new();
    while let Some(part) = parts.message().await? {
        if part.data.is_empty() {
            out.flush()?;
            let epoch = position(&header, None).map(|(epoch, _)| epoch);
            let (objects, version) = (part.objects, Version::new(part.version));
            return Ok(Saved {
                objects,
                epoch,
                version,
            });
        }
        header.extend(part.data.iter().take(saved_header::SIZE - header.len()));
        out.write_all(&part.data)?;
        progress.show(part.objects, part.objects_total);
    }
    Err(Status::internal("the server has not sent the whole state").into())
}
