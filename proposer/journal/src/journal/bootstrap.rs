//! Makes a backup, or what is left of a damaged journal, the first checkpoint of a new journal. The rename of that state is the one step
//! that counts: after a crash before it, the directory is still empty.

use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use crate::disk::files::failed;
use crate::disk::state_dir::{StateDir, expect_journal};
use crate::disk::vault::Vault;
use crate::disk::{saved, scan};
use crate::journal::JournalStats;
use crate::journal::salvage::salvage;
use proposer::internal::backup;
use proposer::internal::lock;
use proposer::{Applied, LogPosition, Proposal, ProposalId, Replica, StartError, Version};

/// The data with which a new journal begins.
pub(super) enum Source {
    /// A backup, or the directory of another journal.
    Path(PathBuf),
    /// A backup, with its name for errors.
    Stream(String, Box<dyn Read + Send>),
}

/// Returns statistics that say what was salvaged.
pub(super) fn bootstrap(
    state_dir: &StateDir,
    source: &Mutex<Source>,
    replica: &dyn Replica,
) -> Result<JournalStats, StartError> {
    let (dir, vault) = (state_dir.path(), &state_dir.vault);
    if !scan::files(state_dir.log_path())?.is_empty()
        || !saved::list(dir).map_err(failed(dir))?.is_empty()
    {
        return Err(StartError::Incompatible {
            path: dir.display().to_string(),
            what: "it already has a state; start without the backup to keep that state. To go back to the backup, which gives up all \
                   later writes, choose an empty directory".to_owned(),
        });
    }
    let key = vault.key();
    let state = match &mut *lock(source) {
        Source::Path(dir) if dir.is_dir() => return from_journal(vault, dir, replica),
        Source::Path(file) => backup::first_state(file, key.as_ref(), replica)?,
        Source::Stream(name, from) => {
            let read = backup::read(&mut BufReader::new(from), key.as_ref(), |saved| {
                replica.read_backup(saved)
            });
            let path = name.clone();
            read.map_err(|source| StartError::Restore { path, source })?
                .0
        }
    };
    vault.begin()?;
    // The name only orders the checkpoints, and all later ones have greater versions than the backup.
    saved::write(vault, |out| state.save(out).map(|()| state.origin())).map_err(failed(dir))?;
    Ok(JournalStats::default())
}

fn from_journal(
    vault: &Vault,
    source: &Path,
    replica: &dyn Replica,
) -> Result<JournalStats, StartError> {
    let refused = |what: &str| StartError::Incomplete {
        path: source.display().to_string(),
        what: what.to_owned(),
    };
    expect_journal(source)?;
    let damaged = StateDir::read_only(Vault::open(source, vault.key().as_ref(), &[])?)?;
    let newest = salvage(&damaged, replica, None)?.newest;
    let reached = replica.log_position();
    if reached.version == Version::ZERO {
        return Err(refused(
            "nothing can be salvaged, because no intact file has its first transactions; check that the path names the complete \
             directory. Otherwise restore a backup instead, which gives up all later writes",
        ));
    }
    let first = new_epoch(replica, reached, newest).map(|first| replica.apply(first));
    if first != Some(Applied::Accepted) {
        return Err(refused(
            "a salvage needs a new epoch, but the replica begins none (`Replica::new_epoch_after`)",
        ));
    }
    vault.begin()?;
    saved::write(vault, |out| replica.save(out)).map_err(failed(vault.dir()))?;
    Ok(JournalStats {
        salvaged: Some(reached.version),
        lost: Some(newest).filter(|newest| *newest > reached.version),
        ..JournalStats::default()
    })
}

/// Returns the first transaction of a new epoch. Its version also leaps above `newest`, because the lost versions may include a leap.
fn new_epoch(replica: &dyn Replica, last: LogPosition, newest: Version) -> Option<Proposal> {
    let first = replica.new_epoch_after(LogPosition {
        version: newest,
        ..last
    })?;
    let id = ProposalId {
        term: last.term,
        incarnation: last.incarnation,
        version: first.version.following(last.version)?,
    };
    Some(Proposal {
        id,
        epoch: first.epoch,
        payload: first.payload,
    })
}
