//! Reads a reconciler's watch, and turns its items into requests for runs.
//!
//! All tables share one subscription. So every change up to the version of the last item has reached the schedule.

use std::borrow::Borrow;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use store_core::{
    Change, Event, EventBatch, Follow, Followed, Kind, Object, Position, Query, Read as _,
    ResultChange, Schema, Snapshot, Store, Version, Watch, WatchEnd,
};
use tokio::time::{Instant, sleep_until};

use super::queue::{Key, encoded};
use super::schedule::Schedule;
use super::succession::Origin;
use super::touch::is_touch;
use super::warning::Warnings;
use crate::failure::caught;

/// The default capacity. Naming it exempts the watch from the store's limit in bytes, because a lag can cost a cleanup.
const TRANSACTIONS_MAX: usize = 1_024;
/// Runs have the task to themselves between two passes: for as long as the first has taken, and this much more.
const REST_MIN: Duration = Duration::from_millis(100);

const LAGGED: &str = "the reconciler is behind by more than the store's history in memory, so all keys get a run; \
    if this repeats, raise `StoreOptions::history_changes_max`";

type Deserves<O> = Box<dyn Fn(&O, &O) -> bool + Send + Sync>;
/// Takes a key that needs a run, and a test whether the change is a touch.
type Wake<'a> = &'a mut dyn FnMut(Key, &dyn Fn() -> bool);
type Relate<S> = Box<dyn Fn(&EventBatch<S>, &Snapshot<S>, Wake<'_>) + Send + Sync>;

/// Which changes need a run.
pub(super) struct Interest<S: Schema, O> {
    pub(super) query: Query<O>,
    pub(super) conditions: Vec<Deserves<O>>,
    related: Vec<(Watch<S>, Relate<S>)>,
}

impl<S: Schema, O: Kind<S>> Interest<S, O> {
    pub(super) fn new(query: Query<O>) -> Self {
        Self {
            query,
            conditions: Vec::new(),
            related: Vec::new(),
        }
    }

    pub(super) fn relate<R: Kind<S>, K: IntoIterator<Item: Borrow<O::Key>>>(
        &mut self,
        query: Query<R>,
        keys: impl Fn(&R, &Snapshot<S>) -> K + Send + Sync + 'static,
        deserves: impl Fn(&R, &R) -> bool + Send + Sync + 'static,
    ) {
        let watch = Watch::query(query.clone());
        let relate = move |batch: &EventBatch<S>, view: &Snapshot<S>, wake: Wake<'_>| {
            for change in batch.results(&query) {
                let (old, new) = match change {
                    ResultChange::Entered(new) => (None, Some(new)),
                    ResultChange::Changed { old, new } => (Some(old), Some(new)),
                    ResultChange::Left { old, .. } => (old, None),
                };
                let update = old.zip(new).filter(|(_, new)| !is_restored(&***new, batch));
                if update.is_some_and(|(old, new)| !deserves(old, new)) {
                    continue;
                }
                let touch =
                    LazyCell::new(|| update.is_some_and(|(old, new)| is_touch::<R>(old, new)));
                for key in old.into_iter().chain(new).flat_map(|it| keys(it, view)) {
                    wake(encoded::<O>(key.borrow()), &|| *touch);
                }
            }
        };
        self.related.push((watch, Box::new(relate)));
    }

    fn follow(&self, store: &Store<S>) -> Follow<S> {
        let related = self.related.iter().map(|(watch, _)| watch.clone());
        let own = Watch::query(self.query.clone()).with_capacity(TRANSACTIONS_MAX);
        let watch = Watch::any_of(related.chain([own]));
        store.follow(watch).memory_only()
    }
}

pub(super) struct Observer<'a, S: Schema, O> {
    store: &'a Store<S>,
    interest: &'a Interest<S, O>,
    /// `None` while a pass waits for the end of the rest.
    changes: Option<Follow<S>>,
    /// The schedule has got all changes up to here.
    position: Option<Position>,
    rest_ends: Instant,
    warnings: Warnings,
}

impl<'a, S: Schema, O: Kind<S>> Observer<'a, S, O> {
    pub(super) fn new(store: &'a Store<S>, interest: &'a Interest<S, O>) -> Self {
        Self {
            store,
            interest,
            changes: Some(interest.follow(store)),
            position: None,
            rest_ends: Instant::now(),
            warnings: Warnings::default(),
        }
    }

    /// Returns the version up to which the schedule has got all changes.
    pub(super) fn seen(&self) -> Option<Version> {
        self.position.map(|position| position.version)
    }

    /// Waits for the next item of the watch. Cancelling this loses nothing.
    pub(super) async fn recv(&mut self) -> Result<Followed<S>, WatchEnd> {
        loop {
            let Some(changes) = &mut self.changes else {
                sleep_until(self.rest_ends).await;
                self.changes = Some(self.interest.follow(self.store));
                continue;
            };
            match changes.recv_async().await? {
                Followed::Snapshot(_) if Instant::now() < self.rest_ends => self.changes = None,
                next => return Ok(next),
            }
        }
    }

    /// Passes on an item, and those that follow it up to `committed`. Later ones wait, so that no writer can keep this from returning.
    /// Returns whether it has made a pass.
    pub(super) fn catch_up(
        &mut self,
        mut received: Option<Result<Followed<S>, WatchEnd>>,
        committed: Version,
        schedule: &mut Schedule<O>,
    ) -> Result<bool, WatchEnd> {
        let mut has_passed = false;
        while let Some(next) = received.take().or_else(|| {
            let is_behind = self.seen() < Some(committed);
            is_behind.then(|| self.recv().now_or_never())?
        }) {
            let (next, now) = (next?, Instant::now());
            match &next {
                Followed::Snapshot(view) => self.pass(view, schedule, now),
                Followed::Changes(batch) => {
                    self.own_changes(batch, schedule, now);
                    self.related_changes(batch, schedule, now);
                }
            }
            has_passed |= matches!(next, Followed::Snapshot(_));
            self.position = Some(next.position());
        }
        // Skips commits that do not match the watch.
        let progress = self.changes.as_ref().and_then(Follow::progress);
        if progress.map(|position| position.version) > self.seen() {
            self.position = progress;
        }
        Ok(has_passed)
    }

    /// Requests a run of all objects, and of the known ones that are no longer among them. After a lag, those that have changed go first.
    fn pass(&mut self, view: &Snapshot<S>, schedule: &mut Schedule<O>, now: Instant) {
        if self.position.is_some() && self.warnings.is_due(LAGGED, now) {
            tracing::warn!(table = O::TABLE, "{LAGGED}");
        }
        let may_be_restored = self.position.is_none_or(|from| from.epoch != view.epoch());
        // The first version that the watch has skipped.
        let version = self.seen().map_or(Version::ZERO, Version::next);
        let mut missing = schedule.keys();
        for new in view.find(self.interest.query.clone()) {
            let key = encoded::<O>(new.key());
            missing.remove(&key);
            let has_changed = match schedule.enter(&key, new, Origin::Unknown, now) {
                Some(old) => {
                    old.meta() != new.meta() && (may_be_restored || self.deserves(&old, new, now))
                }
                None => self.position.is_some(),
            };
            if has_changed {
                schedule.wake(&key, Some(version), &|| false, now);
            }
            schedule.visit(&key, version, now);
        }
        for key in missing {
            if schedule.leave(&key, false, now) {
                schedule.wake(&key, Some(version), &|| false, now);
            }
            schedule.visit(&key, version, now);
        }
        self.rest_ends = Instant::now() + now.elapsed() + REST_MIN;
    }

    fn own_changes(&mut self, batch: &EventBatch<S>, schedule: &mut Schedule<O>, now: Instant) {
        let (interest, version) = (self.interest, Some(batch.version()));
        let mut events = batch.iter().filter_map(Event::of::<O>);
        // A restore reports some updates as a deletion and a creation.
        let restored = LazyCell::new(|| {
            let keys = batch
                .results(&interest.query)
                .filter_map(|change| match change {
                    ResultChange::Entered(new) if is_restored(&**new, batch) => {
                        Some(encoded::<O>(new.key()))
                    }
                    _ => None,
                });
            keys.collect::<BTreeSet<_>>()
        });
        for change in batch.results(&interest.query) {
            let new = match change {
                ResultChange::Entered(new) | ResultChange::Changed { new, .. } => new,
                ResultChange::Left { old, new } => {
                    let key = old.or(new).map(|object| encoded::<O>(object.key()));
                    if let Some(key) = key.filter(|key| !restored.contains(key)) {
                        schedule.leave(&key, new.is_none(), now);
                        schedule.wake(&key, version, &|| false, now);
                    }
                    continue;
                }
            };
            let origin = match events.find(|event| Arc::ptr_eq(event.object(), new)) {
                _ if is_restored(&**new, batch) => Origin::Unknown,
                Some(Change::Created(_)) => Origin::Created,
                _ => Origin::Updated,
            };
            let key = encoded::<O>(new.key());
            let old = schedule.enter(&key, new, origin, now);
            match old.filter(|_| origin == Origin::Updated) {
                Some(old) if !self.deserves(&old, new, now) => {}
                Some(old) => schedule.wake(&key, version, &|| is_touch::<O>(&old, new), now),
                None => schedule.wake(&key, version, &|| false, now),
            }
        }
    }

    fn related_changes(&mut self, batch: &EventBatch<S>, schedule: &mut Schedule<O>, now: Instant) {
        let (store, version) = (self.store, Some(batch.version()));
        let view = LazyCell::new(|| store.view());
        for (_, relate) in &self.interest.related {
            let related = caught(|| {
                relate(batch, &view, &mut |key, is_touch| {
                    schedule.wake(&key, version, is_touch, now);
                });
                Ok(())
            });
            if let Err(error) = related {
                self.log_panic("`watches` has failed, so all keys get a run", &error, now);
                for key in schedule.keys() {
                    schedule.wake(&key, version, &|| false, now);
                }
            }
        }
    }

    fn deserves(&mut self, old: &O, new: &O, now: Instant) -> bool {
        let mut conditions = self.interest.conditions.iter();
        caught(|| Ok(conditions.all(|deserves| deserves(old, new)))).unwrap_or_else(|error| {
            self.log_panic("`only_if` has failed, so the key gets a run", &error, now);
            true
        })
    }

    fn log_panic(&mut self, what: &'static str, error: &str, now: Instant) {
        if self.warnings.is_due(what, now) {
            tracing::error!(table = O::TABLE, "the function of {what}: {error}");
        }
    }
}

/// Whether a restore has written an object. Every other transaction gives its own version to the objects that it writes.
fn is_restored<S: Schema>(new: &impl Object, batch: &EventBatch<S>) -> bool {
    new.meta().version != batch.version()
}
