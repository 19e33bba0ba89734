//! Checks at the end of a simulation.

use std::collections::{HashMap, HashSet};

use proposer::Version;

use crate::simulation::history::History;
use crate::simulation::log::Log;
use crate::simulation::modification::has_seen_old_object;
use crate::simulation::operation::{End, Operation, Seen};
use crate::simulation::report::Report;

/// Counts what happened, to show that the simulation was not idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) committed: usize,
    pub(crate) rejected: usize,
    pub(crate) aborted: usize,
    pub(crate) over_quota: usize,
    pub(crate) unknown: usize,
    pub(crate) skipped: usize,
    pub(crate) restores: usize,
    pub(crate) modified: usize,
    pub(crate) versions: u64,
}

impl std::ops::AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.committed += other.committed;
        self.rejected += other.rejected;
        self.aborted += other.aborted;
        self.over_quota += other.over_quota;
        self.unknown += other.unknown;
        self.skipped += other.skipped;
        self.restores += other.restores;
        self.modified += other.modified;
        self.versions += other.versions;
    }
}

pub(crate) fn everything(
    history: &History,
    log: &Log,
    operations: &[Operation],
    restores: &[(Version, u64)],
    report: &Report,
) -> Tally {
    outcomes(history, operations, report);
    reads(history, operations, report);
    real_time(operations, report);
    suffixes(log, report);
    for (version, digest) in restores {
        if history
            .at(*version)
            .is_none_or(|past| past.digest != *digest)
        {
            report.note(format!("a restore led to a different state at {version}"));
        }
    }
    let mut tally = Tally {
        restores: restores.len(),
        modified: modifications(history, report),
        over_quota: operations
            .iter()
            .filter(|it| it.over_quota.is_some())
            .count(),
        versions: history.newest().get(),
        skipped: log
            .state()
            .entries
            .iter()
            .filter(|entry| !entry.accepted)
            .count(),
        ..Tally::default()
    };
    for operation in operations {
        match operation.ended {
            Some((_, End::Committed(..))) => tally.committed += 1,
            Some((_, End::Rejected(_))) => tally.rejected += 1,
            Some((_, End::Aborted)) => tally.aborted += 1,
            Some((_, End::Unknown)) => tally.unknown += 1,
            None => {}
        }
    }
    tally
}

/// An acknowledged transaction is in the log exactly once, at the reported version. An aborted one, or one without
/// changes, is not in the log. One with an unknown outcome is there at most once.
fn outcomes(history: &History, operations: &[Operation], report: &Report) {
    let mut found: HashMap<&str, Vec<usize>> = HashMap::new();
    for (version, past) in history.versions.iter().enumerate() {
        for operation in &past.operations {
            found.entry(operation).or_default().push(version);
        }
    }
    for operation in operations {
        let found = found
            .get(operation.name.as_str())
            .map_or(&[][..], Vec::as_slice);
        let as_told = match operation.ended {
            Some((_, End::Committed(version, _))) if operation.writes => {
                found == [usize::try_from(version.get()).expect("the version is small")]
            }
            Some((_, End::Unknown)) => found.len() <= usize::from(operation.writes),
            _ => found.is_empty(),
        };
        if !as_told {
            let (name, ended) = (&operation.name, operation.ended);
            report.note(format!(
                "{name} ended as {ended:?}, and is in the log at {found:?}"
            ));
        }
    }
}

/// A transaction read the committed state of the version before its own.
fn reads(history: &History, operations: &[Operation], report: &Report) {
    for operation in operations {
        let Some((_, End::Committed(_, seen) | End::Rejected(seen))) = operation.ended else {
            continue;
        };
        let Seen { version, digest } = seen;
        if history.at(version).is_none_or(|past| past.digest != digest) {
            report.note(format!(
                "{} read a state that never existed, at {version}",
                operation.name
            ));
        }
        if let Some((_, End::Committed(own, _))) = operation.ended
            && own
                != if operation.writes {
                    version.next()
                } else {
                    version
                }
        {
            report.note(format!(
                "{} read {version}, but was committed as {own}",
                operation.name
            ));
        }
    }
}

/// No call of `modify` has overwritten a change that it had not seen. Returns the number of those calls in the log.
fn modifications(history: &History, report: &Report) -> usize {
    // A restore has no operation, and brings back the results of earlier calls.
    let transactions = history
        .versions
        .iter()
        .filter(|it| !it.operations.is_empty());
    let events = transactions.flat_map(|past| &past.events);
    let calls = events.filter_map(|event| Some((event, has_seen_old_object(event)?)));
    calls
        .inspect(|(event, has_seen)| {
            if !has_seen {
                report.note(format!("`modify` has lost an update: {event:?}"));
            }
        })
        .count()
}

/// The order of versions agrees with real time. A history is linearizable exactly if no commit has a smaller version than
/// one that had finished before it was started. The same holds for what transactions without changes have read, on any store.
fn real_time(operations: &[Operation], report: &Report) {
    let ended = |operation: &Operation| match operation.ended {
        Some((at, End::Committed(version, seen))) => Some((at, version, seen)),
        Some((at, End::Rejected(seen))) => Some((at, seen.version, seen)),
        _ => None,
    };
    for later in operations {
        let Some((_, version, seen)) = ended(later) else {
            continue;
        };
        for earlier in operations {
            let Some((at, before, _)) = ended(earlier) else {
                continue;
            };
            if at >= later.called {
                continue;
            }
            let wrong = match (earlier.writes, later.writes) {
                (true, true) => before >= version,
                _ => seen.version < before,
            };
            if wrong {
                let (earlier, later) = (&earlier.name, &later.name);
                report.note(format!(
                    "{later} has version {version}, but {earlier} had already finished with {before}"
                ));
            }
        }
    }
}

/// If a proposal is aborted, so are all later ones of its term and incarnation.
fn suffixes(log: &Log, report: &Report) {
    let log = log.state();
    let accepted: HashSet<_> = log
        .accepted
        .iter()
        .map(|entry| log.entries[*entry].proposal.id)
        .collect();
    let mut dropped = HashMap::new();
    for id in &log.taken {
        let attempt = (id.term, id.incarnation);
        if !accepted.contains(id) {
            dropped.entry(attempt).or_insert(*id);
        } else if let Some(first) = dropped.get(&attempt) {
            report.note(format!("{first} was dropped, and {id} was not"));
        }
    }
}
