//! Reads the state of a backup, a journal or a member.

use std::io::BufReader;
use std::path::Path;

use proposer::internal::backup;
use proposer::{Key, Replica, RestoreError, StartError, Version};
use proposer_journal::internal::StoppedDir;
use store_core::internal::offline::load;
use store_core::{Schema, Snapshot};

use crate::creation::SALVAGE;
use crate::progress::Progress;
use crate::{Result, input};

/// An open source.
pub(crate) struct Files<'a> {
    path: &'a Path,
    key: Option<&'a Key>,
    /// `None` for a backup.
    pub(crate) dir: Option<StoppedDir>,
}

pub(crate) struct Source<S: Schema> {
    pub(crate) state: Snapshot<S>,
    pub(crate) origin: Origin,
}

pub(crate) struct Origin {
    pub(crate) kind: &'static str,
    /// The oldest version at which a replay can stop.
    pub(crate) oldest: Version,
    /// For a member, the number of log entries that are not known to be committed.
    pub(crate) left_out: Option<u64>,
}

type Replayed = std::result::Result<Origin, StartError>;

impl<'a> Files<'a> {
    pub(crate) fn open(path: &'a Path, key: Option<&'a Key>) -> Result<Self> {
        let dir = input::is_dir(path)
            .then(|| StoppedDir::open(path, key))
            .transpose();
        let dir = dir.map_err(|error| advise(&error, false, Version::ZERO))?;
        Ok(Self { path, key, dir })
    }

    /// Reads the newest state, or that of the version `at`. It has no indexes.
    pub(crate) fn read<S: Schema>(
        &self,
        at: Option<Version>,
        progress: &Progress,
    ) -> Result<Source<S>> {
        progress.show("reading the source");
        let mut journal = None;
        let (mut origin, mut state) = load::<S, Replayed>(|replica| {
            let replica = &*replica;
            let Some(dir) = &self.dir else {
                return self.read_backup(replica);
            };
            #[cfg(feature = "raft")]
            if let Some((oldest, left_out)) =
                proposer_raft::internal::replay_stopped(dir, replica, at)?
            {
                return Ok(Origin::new("member", oldest, Some(left_out)));
            }
            journal = Some(dir);
            Ok(Origin::new(
                "journal",
                dir.replay_journal(replica, at)?,
                None,
            ))
        });
        if let (Some(dir), Err(damage)) = (journal, &origin)
            && damage.is_damage()
        {
            drop(state);
            let salvaged;
            (salvaged, state) = load::<S, Replayed>(|replica| {
                let replica = &*replica;
                Ok(Origin::new(
                    "journal",
                    dir.salvage_journal(replica, at)?,
                    None,
                ))
            });
            let salvaged = salvaged.map_err(|error| advise(&error, false, Version::ZERO))?;
            // Without `--at`, nobody may take the result for the whole state.
            if at.is_some_and(|at| at <= state.version()) {
                origin = Ok(salvaged);
            }
        }
        let version = state.version();
        // A backup can fail after its state was loaded, but has no earlier version.
        let reached = self.dir.as_ref().map_or(Version::ZERO, |_| version);
        let origin = origin.map_err(|error| {
            let is_salvageable = journal.is_some() && error.is_damage();
            advise(&error, is_salvageable, reached)
        })?;
        let Some(at) = at.filter(|at| *at != version) else {
            return Ok(Source { state, origin });
        };
        let nearest = if at < version { "next" } else { "newest" };
        Err(format!(
            "{}: it does not have version {at}; the {nearest} one that it has is {version}",
            input::name(self.path)
        )
        .into())
    }

    fn read_backup(&self, replica: &dyn Replica) -> Replayed {
        let path = || input::name(self.path);
        let file = input::open(self.path).map_err(|source| StartError::Io {
            path: path(),
            source,
        })?;
        let read = backup::read(&mut BufReader::new(file), self.key, |saved| {
            replica.restore(saved)
        });
        let (position, _) = read.map_err(|source| StartError::Restore {
            path: path(),
            source,
        })?;
        Ok(Origin::new("backup", position.version, None))
    }
}

impl Origin {
    const fn new(kind: &'static str, oldest: Version, left_out: Option<u64>) -> Self {
        Self {
            kind,
            oldest,
            left_out,
        }
    }
}

fn advise(error: &StartError, is_salvageable: bool, reached: Version) -> String {
    let salvage = if is_salvageable {
        format!(". {SALVAGE}")
    } else {
        String::new()
    };
    match error {
        StartError::Locked { .. } => {
            format!("{error}; take a backup of the running store, and read that")
        }
        StartError::MissingKey { .. }
        | StartError::WrongKey { .. }
        | StartError::Restore {
            source: RestoreError::MissingKey | RestoreError::WrongKey,
            ..
        } => format!("{error} (`--key-file`)"),
        _ if reached > Version::ZERO => {
            format!(
                "{error}{salvage}\nThe intact files reach version {reached}. `export --at {reached}` salvages the state up to that version"
            )
        }
        _ => format!("{error}{salvage}"),
    }
}
