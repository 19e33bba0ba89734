//! The file that remembers the options of `docker swarm init` or `join`, and the step under way. It has no secrets, and is never encrypted.
//!
//! The settings of the whole cluster are not here, but in the cluster's object.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use proposer::internal::files::{create_dir, write_file};
use proposer_journal::internal::failed;
use serde::{Deserialize, Serialize};
use stated_manager::addresses::is_local;
use stated_manager::engine::JoinOptions;

use super::addresses;
use crate::program::error::RunError;
use crate::program::settings::{LISTEN_REMOTE, Settings};

pub(super) const NAME: &str = "enrollment.json";
/// The name of the file while it is being written.
pub(super) const PART: &str = "enrollment.part";
const FORMAT: u32 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::program) struct Enrollment {
    format: u32,
    pub(super) step: Step,
    /// The address of the remote port.
    pub(super) listen: String,
    /// `None` if other nodes use `listen`. A detected address stays here after a move, so that the manager can return to it.
    pub(super) advertise: Option<String>,
    pub(super) engine: JoinOptions,
    /// Whether the server has chosen `advertise`. Docker's managers and release 0.2.4 do not record that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) is_detected: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    Entering {
        /// The address of another manager; `None` for `init`.
        join: Option<String>,
    },
    Member,
    Leaving(Plan),
}

/// The work of a departure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    /// The node ID of the engine that must leave; empty for an engine that has none yet.
    pub(super) engine: Option<String>,
    /// The directory that gets the state, within the state directory; `None` if the state is deleted.
    pub(super) keep_as: Option<String>,
}

impl Enrollment {
    /// Returns the enrollment of a manager with these addresses.
    pub(in crate::program) fn new(listen: String, advertise: Option<String>) -> Self {
        Self {
            format: FORMAT,
            step: Step::Member,
            listen,
            advertise,
            engine: JoinOptions::default(),
            is_detected: None,
        }
    }

    pub(super) fn read(dir: &Path) -> Result<Option<Self>, RunError> {
        let text = match fs::read(dir.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text.map_err(unusable(dir, NAME))?,
        };
        let problem = match serde_json::from_slice::<Self>(&text) {
            Ok(read) if read.format == FORMAT => return Ok(Some(read)),
            Ok(read) => format!("it has the format {}", read.format),
            Err(error) => error.to_string(),
        };
        Err(unusable(dir, NAME)(io::Error::other(format!(
            "the file is damaged, or a later release wrote it ({problem}); remove it, and give the server its addresses with \
             --listen-remote and --advertise"
        ))))
    }

    /// Writes the file, and creates the directory if necessary. After a crash, the file has either the old or the new content.
    pub(in crate::program) fn write(&self, dir: &Path) -> Result<(), RunError> {
        let write = || {
            create_dir(dir)?;
            let text = format!("{}\n", serde_json::to_string(self)?);
            write_file(&dir.join(NAME), text.as_bytes())
        };
        write().map_err(unusable(dir, NAME))
    }

    /// Counts an advertised address of unknown origin as detected if it is the one that the server would detect now.
    fn settle_origin(&mut self) {
        let Some(Ok(old)) = self.advertise.as_deref().map(str::parse::<SocketAddr>) else {
            return;
        };
        let is_everywhere = self
            .listen
            .parse()
            .is_ok_and(|it: SocketAddr| it.ip().is_unspecified() && it.port() == old.port());
        if self.is_detected.is_none() && is_everywhere && addresses::detect(None) == Ok(old.ip()) {
            self.is_detected = Some(true);
        } else if self.is_detected.is_none() && !is_local(old.ip()) {
            tracing::warn!(
                "this machine does not have its advertised address {old}; unless a router forwards that address, set the new one as \
                 `advertise` in the configuration file"
            );
        }
    }

    /// Fills in the settings that the server's own options leave open.
    pub(super) fn apply(self, settings: &mut Settings) {
        let own = settings
            .listen_remote
            .take()
            .filter(|own| own != LISTEN_REMOTE);
        let listen = own.unwrap_or_else(|| self.listen.clone());
        // The advertised address belongs to the port with which it was given.
        if listen == self.listen && settings.advertise.is_none() {
            settings.advertise = self.advertise;
            if self.is_detected == Some(true)
                && let Some(Ok(home)) = settings.advertise.as_deref().map(str::parse::<SocketAddr>)
            {
                let now = SocketAddr::new(addresses::detect_again(home.ip()), home.port());
                (settings.home, settings.advertise) = (Some(home.ip()), Some(now.to_string()));
            }
        }
        settings.listen_remote = Some(listen);
        if let Step::Entering { join } = self.step {
            settings.join = join;
        }
        settings.enrolled = self.engine;
    }
}

/// Returns the settings, together with the options that the state directory remembers.
pub(in crate::program) fn enrolled(settings: &Settings) -> Result<Settings, RunError> {
    let mut settings = settings.clone();
    let dir = settings.state_dir()?;
    if settings.await_cluster
        && let Some(stored) = Enrollment::read(&dir)?
    {
        let mut enrollment = stored.clone();
        enrollment.settle_origin();
        // The disk may be full. The next start comes to the same result.
        if enrollment != stored
            && let Err(error) = enrollment.write(&dir)
        {
            tracing::warn!("cannot record this machine's address: {error}");
        }
        enrollment.apply(&mut settings);
    }
    Ok(settings)
}

/// Records that this server has become a member of its cluster.
pub(in crate::program) fn entered(settings: &Settings) -> Result<(), RunError> {
    let dir = settings.state_dir()?;
    if settings.await_cluster
        && let Some(mut enrollment) = Enrollment::read(&dir)?
        && enrollment.step != Step::Member
    {
        enrollment.step = Step::Member;
        enrollment.write(&dir)?;
    }
    Ok(())
}

/// Returns the error for a file of the state directory.
pub(super) fn unusable(dir: &Path, name: &str) -> impl FnOnce(io::Error) -> RunError {
    move |error| RunError::State {
        path: dir.to_owned(),
        source: failed(&dir.join(name))(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDED: &str = include_str!("../../../tests/fixtures/enrollment-1.jsonl");
    const DETECTED: &str = include_str!("../../../tests/fixtures/enrollment-1-detected.jsonl");

    #[test]
    fn each_recorded_step_is_read_and_written_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(NAME);
        for line in RECORDED.lines().chain(DETECTED.lines()) {
            fs::write(&file, line).unwrap();
            Enrollment::read(dir.path())
                .unwrap()
                .unwrap()
                .write(dir.path())
                .unwrap();
            assert_eq!(fs::read_to_string(&file).unwrap().trim_end(), line);
            for broken in [&line[1..], &line.replace(r#""format":1"#, r#""format":2"#)] {
                fs::write(&file, broken).unwrap();
                let error = Enrollment::read(dir.path()).unwrap_err().to_string();
                assert!(
                    error.contains("enrollment.json: the file is damaged"),
                    "{error}"
                );
            }
        }
    }

    #[test]
    fn the_options_of_the_server_have_priority() {
        for (line, listen, advertise) in [
            ("--engine=unix:///e", "0.0.0.0:2400", Some("10.0.0.1:2400")),
            (
                "--listen-remote=0.0.0.0:2400",
                "0.0.0.0:2400",
                Some("10.0.0.1:2400"),
            ),
            ("--listen-remote=10.0.0.2:2500", "10.0.0.2:2500", None),
            (
                "--engine=unix:///e --advertise=name:1",
                "0.0.0.0:2400",
                Some("name:1"),
            ),
        ] {
            let words = ["stated"].into_iter().chain(line.split(' '));
            let mut settings = Settings::read(words.map(Into::into)).unwrap();
            let enrollment: Enrollment =
                serde_json::from_str(RECORDED.lines().next().unwrap()).unwrap();
            enrollment.apply(&mut settings);
            assert_eq!(settings.listen_remote.unwrap(), listen, "{line}");
            assert_eq!(settings.advertise.as_deref(), advertise, "{line}");
        }
    }
}
