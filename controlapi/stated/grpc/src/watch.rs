//! The `docker.swarmkit.v1.Watch` service: sends changes once they are committed.
//!
//! # What a client receives
//! - First an empty message. The client receives all changes from then on. With `resume_from`, it receives all changes
//!   after that version. The header `statehouse-version` has the version to resume from before the first change.
//! - Then one message for each transaction with matching changes: these changes, in order, and the transaction's version.
//!   Once a client has received a message, it can read at least that version.
//! - If the server ends the watch, a status with the version to resume from.
//!
//! A watch cannot resume from a version before a restore: the error says that the history is gone. A watch ends with the same error if
//! its manager was so far behind that it received the leader's checkpoint instead of the transactions.
//!
//! # Slow clients
//! The store buffers a limited number of transactions for each client. If the buffer is full, the watch ends and the client
//! can resume it. So no client slows down others or exhausts the server's memory.

mod entry;
mod message;
mod messages;

use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use controlapi::Refusal;
use controlapi_rpc::statehouse::VERSION_HEADER;
use controlapi_rpc::watch_server::Watch;
use stated_manager::shutdown::Shutdown;
use store_core::{Store, Subscription, Version, Watch as StoreWatch};
use store_objects::Orchestration;
use store_objects::wire::{WatchMessage, WatchRequest};
use tokio::time::timeout;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use self::entry::EntryLimit;
use self::messages::Messages;

/// Number of transactions to buffer for a slow client before its watch ends. That is a few seconds of a busy cluster. The
/// buffer shares the events with the store's history, so it needs little memory of its own.
pub const TRANSACTIONS_BEHIND_MAX: usize = 1_024;

/// How long a watch waits for the version to resume from: enough for a few elections.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// Serves `docker.swarmkit.v1.Watch` from a store.
pub struct WatchService {
    store: Store<Orchestration>,
    shutdown: Shutdown,
    entries: EntryLimit,
}

impl WatchService {
    /// Returns a service for this store. Its watches end when `shutdown` begins.
    #[must_use]
    pub fn new(store: Store<Orchestration>, shutdown: Shutdown) -> Self {
        Self {
            store,
            shutdown,
            entries: EntryLimit::new(),
        }
    }

    /// Waits until this member has a version, or knows that no member has. After a restart, it may be behind its own clients.
    async fn catch_up_with(&self, asked: Version) -> Result<(), Status> {
        let knows = tokio::select! {
            biased;
            Ok(()) = self.store.wait_for(asked) => true,
            caught_up = timeout(CATCH_UP_MAX, self.store.view_latest()) => matches!(caught_up, Ok(Ok(_))),
            () = self.shutdown.begun() => false,
        };
        if knows {
            return Ok(());
        }
        Err(Status::unavailable(format!(
            "this manager has version {} and has not caught up with a leader, so it cannot resume from version {asked} yet; try again, \
             or ask another manager",
            self.store.view().version()
        )))
    }

    /// Subscribes to changes, and returns the subscription with the version that it starts after.
    async fn subscribe(
        &self,
        watch: StoreWatch<Orchestration>,
        resume_from: Option<Version>,
    ) -> Result<(Version, Subscription<Orchestration>), Refusal> {
        // Such a batch ends the stream with the advice to list again, because no attempt to resume would succeed.
        let watch = watch.with_merged_batches();
        let Some(version) = resume_from else {
            let (view, subscription) = self.store.view_and_watch(watch);
            return Ok((view.version(), subscription));
        };
        // Reads the first events from disk if they are no longer in memory.
        let store = self.store.clone();
        let resume = move || store.watch_from(store.position_of(version)?, watch);
        let resumed = tokio::task::spawn_blocking(resume).await;
        let subscription = resumed.map_err(|panic| Refusal::Unforeseen(panic.to_string()))??;
        Ok((version, subscription))
    }
}

#[tonic::async_trait]
impl Watch for WatchService {
    type WatchStream = Pin<Box<dyn Stream<Item = Result<WatchMessage, Status>> + Send>>;

    async fn watch(
        &self,
        request: Request<WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let request = request.into_inner();
        let counted = request.entries.len();
        let mut watch = entry::watch(request.entries)?
            .with_capacity(TRANSACTIONS_BEHIND_MAX)
            .limited_in_bytes();
        if request.include_old_object {
            watch = watch.with_old_objects();
        }
        let counted = self.entries.count(counted)?;
        let resume_from = request
            .resume_from
            .map(|version| Version::new(version.index));
        if let Some(version) = resume_from {
            self.catch_up_with(version).await?;
        }
        let (version, subscription) = self.subscribe(watch, resume_from).await?;
        let include_old = request.include_old_object;
        let shutdown = self.shutdown.clone();
        let store = self.store.clone();
        let messages = Messages::new(store, subscription, version, include_old, shutdown, counted);
        let mut response = Response::<Self::WatchStream>::new(Box::pin(messages));
        response
            .metadata_mut()
            .insert(VERSION_HEADER, version.get().into());
        Ok(response)
    }
}

impl fmt::Debug for WatchService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchService")
            .field("store", &self.store)
            .finish_non_exhaustive()
    }
}
