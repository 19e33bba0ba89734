//! A watcher: follows events, falls behind, and resumes on any member.

use proposer::testing::Random;
use proposer::{HistoryError, Version};
use store_core::{Event, EventBatch, NoBatch, Query, Subscription, Watch, WatchEnd};

use crate::simulation::history::History;
use crate::simulation::log::Log;
use crate::simulation::member_store::MemberStore;
use crate::simulation::report::Report;
use crate::simulation::state::{Scope, State};
use crate::support::{BY_WORKER, Job, Runner};

#[expect(
    clippy::struct_excessive_bools,
    reason = "independent options of a watch"
)]
pub(crate) struct Watcher {
    pub(crate) member: usize,
    scope: Scope,
    /// Whether a predicate selects its events, instead of a query.
    filters: bool,
    /// Whether it requests bookmarks: at least one per 256 commits, even if no event matches.
    bookmarks: bool,
    capacity: usize,
    is_limited_in_bytes: bool,
    takes_merged: bool,
    subscription: Option<Subscription<Runner>>,
    /// The number of installed states of its member that it knows of. `None` until its subscription has caught up with the store.
    installs: Option<usize>,
    state: State,
    pub(crate) version: Version,
    report: Report,
}

impl Watcher {
    pub(crate) fn new(random: &mut Random, report: &Report) -> Self {
        Self {
            member: 0,
            scope: random_scope(random),
            filters: random.one_in(4),
            bookmarks: random.one_in(2),
            capacity: 1 + random.below(8),
            is_limited_in_bytes: random.one_in(2),
            takes_merged: random.one_in(2),
            subscription: None,
            installs: None,
            state: State::default(),
            version: Version::ZERO,
            report: report.clone(),
        }
    }

    fn watch(&self, member_store: &MemberStore) -> Watch<Runner> {
        let scope = self.scope;
        let watch = if self.filters {
            Watch::everything().filter(move |event| scope.sees(event))
        } else {
            watch_of(scope)
        };
        let mut watch = watch.with_capacity(self.capacity);
        if self.is_limited_in_bytes {
            watch = watch.limited_in_bytes();
        }
        if self.takes_merged {
            watch = watch.with_merged_batches();
        }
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
        if !view.has_state() {
            return;
        }
        (self.member, self.installs) = (member, None);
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
                (self.member, self.installs) = (member, None);
                self.subscription = Some(subscription);
            }
            Err(HistoryError::Compacted { .. }) => {
                let needs_old =
                    self.filters || matches!(self.scope, Scope::JobsOf(_) | Scope::Union(..));
                if !needs_old && store.watch_from(self.version, Watch::everything()).is_ok() {
                    self.note("cannot resume, although it needs no old objects");
                }
                self.begin(member, member_store);
            }
            // This store does not have the version yet: try again later, or on another store.
            Err(HistoryError::OutOfOrder { current, .. }) if current < self.version => {}
            Err(HistoryError::NoState) if !store.view().has_state() => {}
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
            let installs = log.state().members[self.member].installed.len();
            let Some(subscription) = &mut self.subscription else {
                return;
            };
            match subscription.try_recv() {
                Ok(batch) => self.follow(&batch, history, log),
                Err(NoBatch::Empty) => {
                    if let Some(progress) = subscription.progress() {
                        self.expect_nothing_through(progress.version, history);
                        if self
                            .installs
                            .replace(installs)
                            .is_some_and(|known| known != installs)
                        {
                            self.note("has not heard of an installed state");
                        }
                    }
                    return;
                }
                Err(NoBatch::Ended(end)) => {
                    self.subscription = None;
                    match end {
                        WatchEnd::Lagged { resume_from } => {
                            if resume_from < self.version {
                                self.note(&format!("is told to resume from {resume_from}"));
                            }
                            self.expect_nothing_through(resume_from, history);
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
        if let Some(installs) = &mut self.installs {
            *installs += usize::from(batch.is_merged());
        }
        if !batch.is_merged() {
            self.expect_nothing_through(version.previous().unwrap_or_default(), history);
            self.expect_transaction(batch, history);
        } else if !self.takes_merged {
            self.note(&format!(
                "receives {version} as a merged batch, without having asked"
            ));
        } else if !log.state().members[self.member]
            .installed
            .contains(&version)
        {
            self.note(&format!(
                "receives {version} as a merged batch, without a checkpoint"
            ));
        } else if let Some(event) = batch.iter().find(|event| !self.scope.sees(event)) {
            self.note(&format!("receives {event:?}, which does not match"));
        }
        for event in batch {
            if let Err(what) = self.state.follow(event, self.scope) {
                self.note(&format!("at {version}: {what}"));
            }
        }
        self.version = version;
        self.compare(history);
    }

    /// Checks that a batch has exactly the matching changes of its transaction.
    fn expect_transaction(&self, batch: &EventBatch<Runner>, history: &History) {
        let version = batch.version();
        let expected = objects(self.matching(version, history));
        let received = objects(batch.iter());
        if received != expected {
            self.note(&format!(
                "receives {received:?} at {version}, but {expected:?} match"
            ));
        }
    }

    /// Checks that no change matches between its own version and this one.
    fn expect_nothing_through(&self, through: Version, history: &History) {
        for version in (self.version.get() + 1..=through.get()).map(Version::new) {
            if let Some(event) = self.matching(version, history).next() {
                self.note(&format!("has missed {event:?} of {version}"));
            }
        }
    }

    fn matching<'a>(
        &'a self,
        version: Version,
        history: &'a History,
    ) -> impl Iterator<Item = &'a Event> {
        let events = history
            .at(version)
            .into_iter()
            .flat_map(|past| &past.events);
        events.filter(|event| self.scope.sees(event))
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

pub(crate) fn random_scope(random: &mut Random) -> Scope {
    let scopes = [
        Scope::Everything,
        Scope::Jobs,
        Scope::JobsOf("w1"),
        Scope::JobsOf("w2"),
        Scope::JobsNamed("job-1"),
        Scope::Union("w1", "job-0"),
    ];
    random.pick(&scopes).expect("the list is not empty")
}

pub(crate) fn watch_of(scope: Scope) -> Watch<Runner> {
    match scope {
        Scope::Everything => Watch::everything().with_old_objects(),
        Scope::Jobs => Watch::table::<Job>(),
        Scope::JobsOf(worker) => Watch::query(BY_WORKER.eq(worker)),
        Scope::JobsNamed(prefix) => Watch::query(Query::<Job>::key_prefix(prefix)),
        Scope::Union(worker, prefix) => {
            Watch::any_of([Scope::JobsOf(worker), Scope::JobsNamed(prefix)].map(watch_of))
        }
    }
}

fn objects<'a>(events: impl Iterator<Item = &'a Event>) -> Vec<String> {
    events
        .map(|event| format!("{:?}", event.object()))
        .collect()
}
