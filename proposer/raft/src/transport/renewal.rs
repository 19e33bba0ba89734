//! Follows certificate files that another program renews.
//!
//! A thread of its own reads them, so a volume that hangs delays nothing else. Nobody joins that thread, for the same reason.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io, thread};

use proposer::StartError;
use proposer::internal::threads;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::base::sync::lock;
use crate::transport::identity::{Flaw, Identity, Part, Settings, invalid};

const READ_EVERY: Duration = Duration::from_secs(1);

/// The settings for new connections.
pub(super) type Current = Arc<Mutex<Arc<Settings>>>;

/// The files with a member's certificates, as PEM text. See [`RaftBuilder::identity_files`](crate::RaftBuilder::identity_files).
#[derive(Clone, Debug)]
pub struct IdentityFiles {
    /// The member's certificate, followed by intermediate ones. It must be valid for the server and for the client side.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The certificates of the authorities that sign those of the members.
    pub authority: PathBuf,
    /// A DNS name that the certificates of all members contain, and no others of these authorities. It need not resolve.
    pub name: String,
}

/// One of the files cannot be read. As a type of its own, the error does not get the advice for the files of a log.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unreadable(io::Error);

/// The files, and the content that is in use.
pub(crate) struct Renewal {
    files: IdentityFiles,
    pub(super) name: ServerName<'static>,
    in_use: [Vec<u8>; 3],
    /// What the last read has found; `None` if it has failed. So each unusable content gets one warning.
    last_read: Option<[Vec<u8>; 3]>,
}

impl Renewal {
    /// Reads the files for the first time.
    pub(crate) fn begin(files: &IdentityFiles) -> Result<(Self, Settings), StartError> {
        let failed = |Flaw(part, source)| StartError::Io {
            path: files.path(part).display().to_string(),
            source,
        };
        let name = ServerName::try_from(files.name.clone()).map_err(|_| {
            let error = invalid(format!("`{}` is not a DNS name", files.name));
            failed(Flaw(Part::Certificate, error))
        })?;
        let in_use = files.read().map_err(failed)?;
        let settings = parse(in_use.clone(), &name).map_err(failed)?;
        let renewal = Self {
            files: files.clone(),
            name,
            last_read: Some(in_use.clone()),
            in_use,
        };
        Ok((renewal, settings))
    }

    /// Keeps the settings up to date, until their last owner drops them.
    pub(super) fn follow(mut self, current: &Current) -> io::Result<()> {
        let current = Arc::downgrade(current);
        let thread = threads::builder("certificates").spawn(move || {
            while current.strong_count() > 0 {
                if let (Some(settings), Some(current)) = (self.renewed(), current.upgrade()) {
                    *lock(&current) = Arc::new(settings);
                }
                thread::sleep(READ_EVERY);
            }
        });
        thread.map(drop).map_err(threads::not_started)
    }

    /// Returns new settings if the files have changed and are usable. Tries an unusable content again, because it may not be valid yet.
    fn renewed(&mut self) -> Option<Settings> {
        let read = self.files.read();
        let is_news = read.as_ref().ok() != self.last_read.as_ref();
        self.last_read = read.as_ref().ok().cloned();
        if self.last_read.as_ref() == Some(&self.in_use) {
            return None;
        }
        match read.and_then(|content| Ok((parse(content.clone(), &self.name)?, content))) {
            Ok((settings, content)) => {
                let file = self.files.certificate.display();
                tracing::info!("new connections use the renewed certificate in {file}");
                self.in_use = content;
                return Some(settings);
            }
            Err(Flaw(part, error)) if is_news => {
                let file = self.files.path(part).display();
                tracing::warn!("keeping the previous certificate, because of {file}: {error}");
            }
            Err(_) => {}
        }
        None
    }
}

impl IdentityFiles {
    const fn path(&self, part: Part) -> &PathBuf {
        match part {
            Part::Certificate => &self.certificate,
            Part::Key => &self.key,
            Part::Authority => &self.authority,
        }
    }

    fn read(&self) -> Result<[Vec<u8>; 3], Flaw> {
        let unreadable = |error: io::Error| io::Error::new(error.kind(), Unreadable(error));
        let read = |part| fs::read(self.path(part)).map_err(|error| Flaw(part, unreadable(error)));
        Ok([
            read(Part::Certificate)?,
            read(Part::Key)?,
            read(Part::Authority)?,
        ])
    }
}

fn parse(
    [certificate, key, authority]: [Vec<u8>; 3],
    name: &ServerName<'_>,
) -> Result<Settings, Flaw> {
    let settings = Settings::of(&Identity {
        certificate,
        key,
        authority,
        name: None,
    })?;
    settings.check_own(name)?;
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::transport::certificates::Authority;

    fn files_in(dir: &Path) -> IdentityFiles {
        let [certificate, key, authority] =
            ["member.pem", "member.key", "authority.pem"].map(|name| dir.join(name));
        IdentityFiles {
            certificate,
            key,
            authority,
            name: "member".to_owned(),
        }
    }

    #[test]
    fn no_state_between_two_sets_of_files_is_used() {
        let dir = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| {
            let dir = dir.path().join(name);
            Authority::open(dir.join("key"))
                .unwrap()
                .certify(&dir)
                .unwrap();
            files_in(&dir)
        });
        let (mut renewal, _) = Renewal::begin(&old).unwrap();
        assert!(renewal.renewed().is_none(), "nothing has changed");
        for (path, content) in [&old.certificate, &old.key, &old.authority]
            .into_iter()
            .zip(new.read().unwrap())
        {
            assert!(renewal.renewed().is_none(), "the files do not fit together");
            fs::remove_file(path).unwrap();
            assert!(renewal.renewed().is_none());
            for len in (0..content.len() - 1).step_by(50) {
                fs::write(path, &content[..len]).unwrap();
                assert!(
                    renewal.renewed().is_none(),
                    "{} has {len} bytes",
                    path.display()
                );
            }
            fs::write(path, content).unwrap();
        }
        assert!(renewal.renewed().is_some());
    }
}
