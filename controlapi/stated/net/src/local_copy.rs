//! Knows whether this manager's copy of the state is new enough for a read.
//!
//! The copy can lack a write that this manager has acknowledged in two cases:
//! - The manager has relayed the leader's response before it had the write. It remembers the newest such version.
//! - It has started again. A log knows only roughly how much of it is committed, and the relayed versions are forgotten. So the copy
//!   counts as old until it has caught up with a leader once.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use controlapi_rpc::Freshness;
use proposer::AbortReason;
use stated_manager::cluster::{Cluster, Leader};
use store_core::{Store, Version};
use store_objects::Orchestration;
use tokio::time::{Instant, sleep};

/// Pause between two attempts to catch up after the start.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// This manager's copy of the state.
pub(super) struct LocalCopy {
    store: Store<Orchestration>,
    /// Whether it has caught up with a leader since the start.
    has_caught_up: AtomicBool,
    /// The newest version of the leader that a response to a client was based on.
    relayed: AtomicU64,
    /// Since when this manager knows no leader.
    leaderless_since: Mutex<Option<Instant>>,
}

impl LocalCopy {
    pub(super) fn new(store: Store<Orchestration>) -> Self {
        Self {
            has_caught_up: AtomicBool::new(store.cluster().is_none()),
            store,
            relayed: AtomicU64::new(0),
            leaderless_since: Mutex::new(None),
        }
    }

    /// Catches up once, so that reads work if the leader is lost later, and notes when it is lost. Never ends.
    pub(super) async fn track(self: Arc<Self>, mut cluster: Cluster) {
        let catch_up = async {
            while self.reach(Freshness::Acknowledged).await.is_err() {
                sleep(RETRY_AFTER).await;
            }
        };
        let note_losses = async {
            let mut since = None;
            loop {
                let is_lost = cluster.leader() == Leader::Unknown;
                since = is_lost.then(|| since.unwrap_or_else(Instant::now));
                let noted = self.leaderless_since.lock();
                *noted.unwrap_or_else(PoisonError::into_inner) = since;
                cluster.changed().await;
            }
        };
        tokio::join!(catch_up, note_losses);
    }

    /// Returns how long this manager has known no leader; zero if it knows one.
    pub(super) fn leaderless_for(&self) -> Duration {
        let noted = self.leaderless_since.lock();
        let since = *noted.unwrap_or_else(PoisonError::into_inner);
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Notes that a client is about to learn of a version of the leader.
    pub(super) fn relay(&self, version: Version) {
        self.relayed.fetch_max(version.get(), Ordering::AcqRel);
    }

    /// Whether the copy is known to be fresh enough, without asking another manager.
    pub(super) fn is(&self, freshness: Freshness) -> bool {
        match freshness {
            Freshness::Local => true,
            Freshness::Acknowledged => {
                self.has_caught_up.load(Ordering::Acquire)
                    && self.relayed() <= self.store.view().version()
            }
            _ => self.store.cluster().is_none(),
        }
    }

    /// Waits until the copy is fresh enough.
    ///
    /// # Errors
    /// If no leader answers in time, or the log has ended.
    pub(super) async fn reach(&self, freshness: Freshness) -> Result<(), AbortReason> {
        if self.is(freshness) {
            return Ok(());
        }
        if freshness == Freshness::Acknowledged && self.has_caught_up.load(Ordering::Acquire) {
            let reached = self.store.wait_for(self.relayed()).await;
            return reached.map_err(|closed| closed.reason);
        }
        let latest = self.store.view_latest().await;
        latest.map_err(|error| error.reason)?;
        self.has_caught_up.store(true, Ordering::Release);
        Ok(())
    }

    fn relayed(&self) -> Version {
        Version::new(self.relayed.load(Ordering::Acquire))
    }
}
