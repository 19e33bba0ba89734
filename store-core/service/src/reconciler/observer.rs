//! Turns the items of a reconciler's watch into requests for runs.
//!
//! All tables share one subscription. So every change up to the version of the last item has reached the schedule.

use std::borrow::Borrow;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use store_core::{
    Change, Event, EventBatch, Followed, Kind, NoBatch, Position, Query, Read as _, ResultChange,
    Schema, Snapshot, Store, Version, Watch,
};

use super::queue::{Key, encoded};
use super::schedule::Schedule;
use super::succession::Origin;
use super::time::Now;
use super::touch::is_touch;
use super::warning::Warning;
use crate::failure::caught;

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
            query: query.unlimited(),
            conditions: Vec::new(),
            related: Vec::new(),
        }
    }

    pub(super) fn relate<R: Kind<S>, K: IntoIterator<Item: Borrow<O::Key>>>(
        &mut self,
        query: Query<R>,
        keys: impl Fn(&R, &Snapshot<S>) -> K + Send + Sync + 'static,
    ) {
        let watch = Watch::query(query.clone());
        let relate = move |batch: &EventBatch<S>, view: &Snapshot<S>, wake: Wake<'_>| {
            for change in batch.results(&query) {
                let (old, new) = match change {
                    ResultChange::Entered(new) => (None, Some(new)),
                    ResultChange::Changed { old, new } => (Some(old), Some(new)),
                    ResultChange::Left { old, .. } => (old, None),
                };
                let touch = LazyCell::new(|| {
                    old.zip(new)
                        .is_some_and(|(old, new)| is_touch::<R>(old, new))
                });
                for key in old.into_iter().chain(new).flat_map(|it| keys(it, view)) {
                    wake(encoded::<O>(key.borrow()), &|| *touch);
                }
            }
        };
        self.related.push((watch, Box::new(relate)));
    }

    pub(super) fn watch(&self) -> Watch<S> {
        let related = self.related.iter().map(|(watch, _)| watch.clone());
        Watch::any_of(related.chain([Watch::query(self.query.clone())]))
    }
}

pub(super) struct Observer<'a, S: Schema, O> {
    store: &'a Store<S>,
    interest: &'a Interest<S, O>,
    /// The schedule has got all changes up to here.
    position: Option<Position>,
    panicked: Warning,
}

impl<'a, S: Schema, O: Kind<S>> Observer<'a, S, O> {
    pub(super) fn new(store: &'a Store<S>, interest: &'a Interest<S, O>) -> Self {
        Self {
            store,
            interest,
            position: None,
            panicked: Warning::default(),
        }
    }

    /// Returns the version up to which the schedule has got all changes.
    pub(super) fn seen(&self) -> Option<Version> {
        self.position.map(|position| position.version)
    }

    /// Skips commits that do not match the watch.
    pub(super) fn advance(&mut self, progress: Option<Position>) {
        if progress.map(|position| position.version) > self.seen() {
            self.position = progress;
        }
    }

    pub(super) fn observe(&mut self, next: &Followed<S>, schedule: &mut Schedule<O>) {
        let now = Now::of(self.store);
        match next {
            Followed::Snapshot(view) => self.pass(view, schedule, now),
            Followed::Changes(batch) => {
                self.own_changes(batch, schedule, now);
                self.related_changes(batch, schedule, now);
            }
        }
        self.position = Some(next.position());
    }

    /// Requests a run of all objects, and of the known ones that are no longer among them. After a lag, those that have changed go first.
    fn pass(&mut self, view: &Snapshot<S>, schedule: &mut Schedule<O>, now: Now) {
        let (replaced, version) = (self.replaced_until(view), Some(Version::ZERO));
        let is_replaced = |key: &Key| replaced.as_ref().map(|keys| keys.contains(key));
        let mut missing = schedule.keys();
        for new in view.find(self.interest.query.clone()) {
            let key = encoded::<O>(new.key());
            missing.remove(&key);
            let origin = match is_replaced(&key) {
                Some(true) => Origin::Created,
                Some(false) => Origin::Updated,
                None => Origin::Unknown,
            };
            match schedule.enter(&key, new, origin, now) {
                Some(old) if old.meta() != new.meta() && self.deserves(&old, new, now) => {
                    schedule.wake(&key, version, &|| is_touch::<O>(&old, new), now);
                }
                None if self.position.is_some() => schedule.wake(&key, version, &|| false, now),
                _ => {}
            }
            schedule.visit(&key, now);
        }
        for key in missing {
            if schedule.leave(&key, is_replaced(&key) == Some(true), now) {
                schedule.wake(&key, version, &|| false, now);
            }
            schedule.visit(&key, now);
        }
    }

    /// Returns the keys that were deleted or created in the changes that the watch has skipped. `None` if the history cannot tell.
    fn replaced_until(&self, view: &Snapshot<S>) -> Option<BTreeSet<Key>> {
        let from = self.position.filter(|from| from.epoch == view.epoch())?;
        let watch = Watch::table::<O>()
            .filter_ignoring_old(|event| !matches!(event, Event::Updated { .. }));
        let mut past = self.store.watch_from(from, watch).ok()?;
        let mut keys = BTreeSet::new();
        loop {
            match past.try_recv() {
                Ok(batch) if batch.is_merged() => return None,
                Ok(batch) if batch.version() <= view.version() => {
                    let changes = batch.iter().filter_map(Event::of::<O>);
                    keys.extend(changes.map(|change| encoded::<O>(change.object().key())));
                }
                Ok(_) | Err(NoBatch::Empty) => return Some(keys),
                Err(NoBatch::Ended(_)) => return None,
            }
        }
    }

    fn own_changes(&mut self, batch: &EventBatch<S>, schedule: &mut Schedule<O>, now: Now) {
        let (interest, version) = (self.interest, Some(batch.version()));
        let mut events = batch.iter().filter_map(Event::of::<O>);
        for change in batch.results(&interest.query) {
            let new = match change {
                ResultChange::Entered(new) | ResultChange::Changed { new, .. } => new,
                ResultChange::Left { old, new } => {
                    if let Some(key) = old.or(new).map(|object| encoded::<O>(object.key())) {
                        schedule.leave(&key, new.is_none(), now);
                        schedule.wake(&key, version, &|| false, now);
                    }
                    continue;
                }
            };
            let origin = match events.find(|event| Arc::ptr_eq(event.object(), new)) {
                // Only a restore keeps versions. It may update one object to another, or delete and create the same one.
                _ if new.meta().version != batch.version() => Origin::Unknown,
                Some(Change::Created(_)) => Origin::Created,
                _ => Origin::Updated,
            };
            let key = encoded::<O>(new.key());
            match schedule.enter(&key, new, origin, now) {
                Some(old) if !self.deserves(&old, new, now) => {}
                Some(old) => schedule.wake(&key, version, &|| is_touch::<O>(&old, new), now),
                None => schedule.wake(&key, version, &|| false, now),
            }
        }
    }

    fn related_changes(&mut self, batch: &EventBatch<S>, schedule: &mut Schedule<O>, now: Now) {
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

    fn deserves(&mut self, old: &O, new: &O, now: Now) -> bool {
        let mut conditions = self.interest.conditions.iter();
        caught(|| Ok(conditions.all(|deserves| deserves(old, new)))).unwrap_or_else(|error| {
            self.log_panic("`only_if` has failed, so the key gets a run", &error, now);
            true
        })
    }

    fn log_panic(&mut self, what: &str, error: &str, now: Now) {
        if self.panicked.is_due(now.instant) {
            tracing::error!(table = O::TABLE, "the function of {what}: {error}");
        }
    }
}
