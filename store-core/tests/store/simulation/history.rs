//! The expected state at every version, computed from the log alone. Every store is compared with it.

use proposer::{Epoch, Version};
use store_core::{Event, Snapshot};

use crate::support::{Worker, any, changes_in};
use crate::simulation::log::Log;
use crate::simulation::report::Report;
use crate::simulation::state::{Scope, State};
use crate::support::{AnyObject, Runner};

/// The accepted transactions, in order.
pub(crate) struct History {
    /// Indexed by version. The first entry is the empty store.
    pub(crate) versions: Vec<Past>,
    report: Report,
}

pub(crate) struct Past {
    pub(crate) state: State,
    /// The changes of this transaction, with their old objects.
    pub(crate) events: Vec<Event>,
    pub(crate) digest: u64,
    pub(crate) epoch: Option<Epoch>,
    /// The client's operation in this transaction: one, or none for a restore.
    pub(crate) operations: Vec<String>,
    /// The digest that the first store at this version had.
    stored: Option<String>,
}

/// Identifies a transaction's operation. Each operation writes its name into the object of its client.
pub(crate) const CLIENT: &str = "client-";

impl History {
    pub(crate) fn new(report: Report) -> Self {
        let empty = Past {
            digest: State::default().digest(),
            state: State::default(),
            events: Vec::new(),
            epoch: None,
            operations: Vec::new(),
            stored: None,
        };
        Self {
            versions: vec![empty],
            report,
        }
    }

    pub(crate) fn newest(&self) -> Version {
        Version::new(self.versions.len() as u64 - 1)
    }

    pub(crate) fn at(&self, version: Version) -> Option<&Past> {
        self.versions.get(index_of(version))
    }

    /// Returns the versions that contain an operation.
    pub(crate) fn versions_of(&self, operation: &str) -> Vec<usize> {
        let versions = self.versions.iter().enumerate();
        let holds = |past: &Past| past.operations.iter().any(|name| name == operation);
        versions
            .filter(|(_, past)| holds(past))
            .map(|(version, _)| version)
            .collect()
    }

    /// Adds what the log has accepted since the last call.
    pub(crate) fn follow(&mut self, log: &Log) {
        let log = log.state();
        while let Some(entry) = log.accepted.get(self.versions.len() - 1) {
            let proposal = &log.entries[*entry].proposal;
            let newest = self
                .versions
                .last()
                .expect("it starts with the empty store");
            let mut state = newest.state.clone();
            let restores = newest.epoch.is_some_and(|epoch| epoch != proposal.epoch);
            let mut events = changes_in(&*proposal.payload);
            for event in &mut events {
                if let Event::Updated { old, new } = event {
                    *old = state.get(&any(new)).cloned().map(Into::into);
                }
                let unknown = matches!(event, Event::Updated { old: None, .. });
                let followed = state.follow(event, Scope::Everything);
                if unknown || followed.is_err() {
                    self.report
                        .note(format!("{}: {event:?}: {followed:?}", proposal.id));
                }
            }
            let operations = events.iter().filter_map(operation);
            let operations = operations.filter(|_| !restores).collect();
            self.versions.push(Past {
                digest: state.digest(),
                state,
                events,
                epoch: Some(proposal.epoch),
                operations,
                stored: None,
            });
        }
    }

    /// Compares the state of a store with the expected one, and its digest with that of other stores at the same version.
    pub(crate) fn check(&mut self, who: &str, view: &Snapshot<Runner>) {
        let (version, report) = (view.version(), self.report.clone());
        let Some(past) = self.versions.get_mut(index_of(version)) else {
            return report.note(format!(
                "{who} has version {version}, which is not in the log"
            ));
        };
        if past.epoch.is_some_and(|epoch| epoch != view.epoch()) {
            report.note(format!("{who} has a wrong epoch at {version}"));
        }
        if !view.has_state() {
            if version != Version::ZERO {
                report.note(format!("{who} denies having a state at {version}"));
            }
            return;
        }
        if State::seen(view, Scope::Everything) != past.state {
            report.note(format!("{who} has a wrong state at {version}"));
        }
        let digest = view.digest().to_string();
        let stored = past.stored.get_or_insert_with(|| digest.clone());
        if *stored != digest {
            report.note(format!("{who} has a wrong digest at {version}"));
        }
    }
}

fn operation(event: &Event) -> Option<String> {
    let worker = event.object().of::<Worker>()?;
    let is_written = !matches!(event, Event::Deleted(_));
    (is_written && worker.id.starts_with(CLIENT)).then(|| worker.host.clone())
}

fn index_of(version: Version) -> usize {
    usize::try_from(version.get()).expect("a version of a test is small")
}
