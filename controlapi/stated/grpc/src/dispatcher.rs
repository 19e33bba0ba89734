//! The `docker.swarmkit.v1.Dispatcher` service: assigns tasks to the nodes that are connected, and stores what they report.
//!
//! # Life of a session
//! 1. A node opens a session. The dispatcher stores the node's description and marks it READY. The stream of the session tells
//!    the node its own object, the managers and the root certificate, whenever one of them changes (`session.rs`).
//! 2. The node sends heartbeats. After three missed ones it is DOWN, and its streams end (`presence.rs`).
//! 3. A second stream contains the node's tasks, with the secrets and configs that they need (`assignments.rs`).
//! 4. The node reports the status of its tasks, which the dispatcher stores in batches (`reports.rs`).
//!
//! Everything that a node reports is cut to size before it is stored (`limits.rs`).
//!
//! The dispatcher decides nothing: other control loops assign tasks to nodes, and replace those of nodes that are down.

mod assignments;
mod ingress;
mod limits;
mod presence;
mod reports;
mod service;
mod session;
mod tracker;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use stated_manager::addresses::{self, Resolved};
use stated_manager::cluster::Cluster;
use stated_manager::shutdown::Shutdown;
use store_core::Store;
use store_objects::{IdSource, Orchestration};
use tokio::sync::watch;

use self::presence::Presences;
use self::reports::Reports;
pub use self::service::DispatcherService;
pub use self::tracker::let_engines_search;

/// The sessions of all nodes. Clones share them.
#[derive(Clone)]
pub struct Dispatcher {
    shared: Arc<State>,
}

struct State {
    store: Store<Orchestration>,
    cluster: Cluster,
    ids: IdSource,
    presences: Mutex<Presences>,
    reports: Reports,
    /// Changes when all sessions need a new message. Contains the IP addresses of the managers that have names.
    announcements: watch::Sender<Resolved>,
    shutdown: Shutdown,
}

impl Dispatcher {
    pub fn new(store: Store<Orchestration>, cluster: Cluster, shutdown: Shutdown) -> Self {
        Self {
            shared: Arc::new(State {
                store,
                cluster,
                ids: IdSource::new(),
                presences: Mutex::default(),
                reports: Reports::default(),
                announcements: watch::Sender::default(),
                shutdown,
            }),
        }
    }

    /// Works in the background until the store accepts no more writes: informs the sessions, and marks nodes whose heartbeats stop.
    ///
    /// # Cancel safety
    /// Dropping the future ends all sessions, so that the nodes connect to the new leader.
    pub(crate) async fn run(self) {
        let _sessions = Sessions(&self);
        let managers = || {
            let members = self.shared.cluster.members().into_iter();
            members.map(|manager| manager.address).collect()
        };
        tokio::select! {
            () = self.track_nodes() => {}
            () = self.announce() => {}
            () = addresses::follow(managers, &self.shared.announcements) => {}
        }
    }

    fn presences(&self) -> MutexGuard<'_, Presences> {
        let presences = self.shared.presences.lock();
        presences.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Ends all sessions when it is dropped.
struct Sessions<'a>(&'a Dispatcher);

impl Drop for Sessions<'_> {
    fn drop(&mut self) {
        *self.0.presences() = Presences::default();
    }
}
