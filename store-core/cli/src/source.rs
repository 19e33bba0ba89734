//! Reads the state of a backup, a journal or a member.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use proposer::erased::{self, Decode, PayloadType, Replica};
use proposer::log::StoppedDir;
use proposer::{Key, RestoreError, StartError, Version, backup};
use store_core::{Changes, Schema, Snapshot, offline};

use crate::Result;
use crate::progress::Progress;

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

impl<S: Schema> Source<S> {
    pub(crate) fn read(
        path: &Path,
        key: Option<&Key>,
        at: Option<Version>,
        progress: &Progress,
    ) -> Result<Self> {
        progress.show("reading the source");
        let decode = PayloadType::of::<Changes<S>>().decode;
        let (origin, state) =
            offline::load(|replica| replay(path, key, at, &*erased::replica(replica), decode));
        let version = state.version();
        let origin = origin.map_err(|error| advise(&error, version))?;
        let Some(at) = at.filter(|at| *at != version) else {
            return Ok(Self { state, origin });
        };
        let nearest = if at < version { "next" } else { "newest" };
        Err(format!(
            "{}: it does not have version {at}; the {nearest} one that it has is {version}",
            path.display()
        )
        .into())
    }
}

fn replay(
    path: &Path,
    key: Option<&Key>,
    at: Option<Version>,
    replica: &Replica,
    decode: Decode,
) -> std::result::Result<Origin, StartError> {
    let origin = |kind, oldest, left_out| Origin {
        kind,
        oldest,
        left_out,
    };
    if !path.is_dir() {
        let file = File::open(path).map_err(|source| StartError::Io {
            path: path.display().to_string(),
            source,
        })?;
        let read = backup::read(&mut BufReader::new(file), key, |saved| {
            replica.restore(saved)
        });
        let (position, _) = read.map_err(|source| StartError::Restore {
            path: path.display().to_string(),
            source,
        })?;
        return Ok(origin("backup", position.version, None));
    }
    let dir = StoppedDir::open(path, key)?;
    #[cfg(feature = "raft")]
    if let Some((oldest, left_out)) = proposer_raft::replay_stopped(&dir, replica, decode, at)? {
        return Ok(origin("member", oldest, Some(left_out)));
    }
    Ok(origin(
        "journal",
        dir.replay_journal(replica, decode, at)?,
        None,
    ))
}

fn advise(error: &StartError, reached: Version) -> String {
    match error {
        StartError::Locked { .. } => {
            format!("{error}; take a backup of the running store, and read that")
        }
        StartError::MissingKey { .. }
        | StartError::Restore {
            source: RestoreError::MissingKey,
            ..
        } => format!("{error} (`--key-file`)"),
        StartError::Restore { .. } => error.to_string(),
        _ if reached > Version::ZERO => {
            format!("{error}\n`export --at {reached}` salvages the state before that")
        }
        _ => error.to_string(),
    }
}
