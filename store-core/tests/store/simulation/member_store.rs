//! A member's store, for code that may outlive it or runs inside it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Wake;

use proposer::Version;
use store_core::{Event, Store};

use crate::simulation::report::Report;
use crate::support::Runner;

pub(crate) type SimStore = Store<Runner>;

/// The store of a running member; empty after the member was killed.
#[derive(Clone, Default)]
pub(crate) struct MemberStore(Arc<Mutex<Option<SimStore>>>);

impl MemberStore {
    pub(crate) fn of(store: SimStore) -> Self {
        Self(Arc::new(Mutex::new(Some(store))))
    }

    pub(crate) fn store(&self) -> Option<SimStore> {
        self.0
            .lock()
            .expect("no thread panics while holding the lock")
            .clone()
    }

    pub(crate) fn kill(&self) {
        let store = self
            .0
            .lock()
            .expect("no thread panics while holding the lock")
            .take();
        drop(store);
    }

    fn version(&self) -> Option<Version> {
        Some(self.store()?.view().version())
    }

    /// Returns a predicate that accepts every event, and reports events whose state is not readable yet.
    pub(crate) fn readable(&self, report: Report) -> impl Fn(&Event) -> bool + Send + Sync + use<> {
        let member = self.clone();
        move |event| {
            let written = match event {
                Event::Deleted(_) => Version::ZERO,
                Event::Created(object) | Event::Updated { new: object, .. } => object.meta().version,
            };
            if member.version().is_some_and(|version| version < written) {
                report.note(format!(
                    "watchers receive {event:?} before its state is readable"
                ));
            }
            true
        }
    }
}

/// A waker that records when it was called, and which version was readable then.
pub(crate) struct RecordingWaker {
    now: Arc<AtomicU64>,
    member: MemberStore,
    pub(crate) rung: AtomicU64,
    pub(crate) readable: AtomicU64,
}

impl RecordingWaker {
    pub(crate) fn new(now: &Arc<AtomicU64>, member: &MemberStore) -> Arc<Self> {
        Arc::new(Self {
            now: Arc::clone(now),
            member: member.clone(),
            rung: AtomicU64::new(0),
            readable: AtomicU64::new(0),
        })
    }

    pub(crate) fn has_rung(&self) -> bool {
        self.rung.load(Ordering::Relaxed) > 0
    }
}

impl Wake for RecordingWaker {
    fn wake(self: Arc<Self>) {
        let version = self.member.version().unwrap_or_default();
        self.readable.store(version.get(), Ordering::Relaxed);
        self.rung
            .store(self.now.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
    }
}
