//! A watcher: follows events, falls behind, and resumes on any member.

use proposer::testing::Random;
use proposer::{HistoryError, Version};
use store_core::{EventBatch, NoBatch, Subscription, Watch, WatchEnd};

use crate::simulation::history::History;
use crate::simulation::log::Log;
use crate::simulation::member_store::MemberStore;
use crate::simulation::report::Report;
use crate::simulation::state::{Scope, State};
use crate::support::{BY_WORKER, Job, Runner};

pub(crate) struct Watcher {
    pub(crate) member: usize,
    scope: Scope,
    /// Whether it requests bookmarks: at least one per 256 commits, even if no event matches.
    bookmarks: bool,
    capacity: usize,
    subscription: Option<Subscription<Runner>>,
    state: State,
    pub(crate) version: Version,
    report: Report,
}

impl Watcher {
    pub(crate) fn new(random: &mut Random, report: &Report) -> Self {
        let scopes = [Scope::Everything, Scope::Jobs, Scope::JobsOf("w1")];
        Self {
            member: 0,
            scope: random.pick(&scopes).expect("the list is not empty"),
            bookmarks: random.one_in(2),
            capacity: 1 + random.below(8),
            subscription: None,
            state: State::default(),
            version: Version::ZERO,
            report: report.clone(),
        }
    }

    fn watch(&self, member_store: &MemberStore) -> Watch<Runner> {
        let watch = match self.scope {
            Scope::Everything => Watch::everything(),
            Scope::Jobs => Watch::table::<Job>(),
            Scope::JobsOf(worker) => Watch::query(BY_WORKER.eq(worker)),
        };
        let watch = watch.with_capacity(self.capacity);
        let watch = watch.filter(member_store.readable(self.report.clone()));
        if self.bookmarks {
            watch.with_bookmarks()
        } else {
            watch
        }
    }

    /// Starts again from the current state of a store.
    pub(crate) fn begin(&mut self, member: usize, member_store: &MemberStore) {
        let Some(store) = member_store.store() else {
            return;
        };
        let (view, subscription) = store.view_and_watch(self.watch(member_store));
        self.member = member;
        self.state = State::seen(&view, self.scope);
        self.version = view.version();
        self.subscription = Some(subscription);
    }

    /// Resumes from its position on any store. Starts again if the position is too old.
    pub(crate) fn resume(&mut self, member: usize, member_store: &MemberStore) {
        let Some(store) = member_store.store() else {
            return;
        };
        match store.watch_from(self.version, self.watch(member_store)) {
            Ok(subscription) => {
                self.member = member;
                self.subscription = Some(subscription);
            }
            Err(HistoryError::Compacted { .. }) => self.begin(member, member_store),
            // This store does not have the version yet: try again later, or on another store.
            Err(HistoryError::OutOfOrder { current, .. }) if current < self.version => {}
            Err(error) => self
                .report
                .note(format!("watcher of member {member}: {error}")),
        }
    }

    pub(crate) fn watches(&self) -> bool {
        self.subscription.is_some()
    }

    /// Receives at most `batches` of the batches that have arrived.
    pub(crate) fn receive(&mut self, batches: usize, history: &History, log: &Log) {
        for _ in 0..batches {
            let Some(subscription) = &mut self.subscription else {
                return;
            };
            match subscription.try_recv() {
                Ok(batch) => self.follow(&batch, history, log),
                Err(NoBatch::Empty) => return,
                Err(NoBatch::Ended(end)) => {
                    self.subscription = None;
                    match end {
                        WatchEnd::Lagged { resume_from } => {
                            if resume_from < self.version {
                                self.note(&format!("is told to resume from {resume_from}"));
                            }
                            self.version = resume_from;
                            self.compare(history);
                        }
                        WatchEnd::Closed => {}
                        other => self.note(&other.to_string()),
                    }
                }
            }
        }
    }

    fn follow(&mut self, batch: &EventBatch<Runner>, history: &History, log: &Log) {
        let version = batch.version();
        if version <= self.version {
            self.note(&format!("receives {version} twice, or out of order"));
        }
        // An installed state is not a commit, so there are no events for the versions that it skipped.
        let installed = &log.state().members[self.member].installed;
        let jumped = installed.contains(&version)
            || version
                .previous()
                .is_some_and(|before| installed.contains(&before));
        if self.scope == Scope::Everything && version != self.version.next() && !jumped {
            self.note(&format!("receives {version} after a gap"));
        }
        for event in batch {
            if let Err(what) = self.state.follow(event, self.scope) {
                self.note(&format!("at {version}: {what}"));
            }
        }
        self.version = version;
        self.compare(history);
    }

    /// Compares the state that it built from events with the expected one.
    fn compare(&self, history: &History) {
        let Some(past) = history.at(self.version) else {
            return self.note("has a version that is not in the log");
        };
        if self.state != past.state.within(self.scope) {
            self.note("has a different state than the log");
        }
    }

    /// Whether it has received everything. Only meaningful at the end of a simulation.
    pub(crate) fn is_current(&self, history: &History) -> bool {
        let newest = history.at(history.newest());
        newest.is_some_and(|past| past.state.within(self.scope) == self.state)
    }

    fn note(&self, what: &str) {
        self.report.note(format!(
            "the watcher of {:?} at member {}, at {}: {what}",
            self.scope, self.member, self.version
        ));
    }
}
