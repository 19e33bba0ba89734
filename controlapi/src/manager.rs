//! One manager of a cluster: its certificate, its place in the log, and what it knows about the others.

pub(crate) mod addresses;
pub(crate) mod autolock;
pub(crate) mod background;
pub(crate) mod bootstrap;
pub(crate) mod certificate_file;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod demotion;
pub(crate) mod engine;
pub(crate) mod founding;
pub(crate) mod gossip;
pub(crate) mod join;
pub(crate) mod member_name;
pub(crate) mod membership;
pub(crate) mod network_keys;
pub(crate) mod node;
pub(crate) mod pairs;
pub(crate) mod peer;
pub(crate) mod previous_keys;
pub(crate) mod private_file;
pub(crate) mod revocations;
pub(crate) mod shutdown;
pub(crate) mod socket_mounts;
pub(crate) mod tls;
pub(crate) mod transport;

use std::sync::Arc;

use store_core::Store;
use store_objects::Orchestration;
use tokio::sync::watch;

use self::autolock::Autolock;
use self::cluster::Cluster;
use self::demotion::Demotion;
use self::membership::Membership;
use self::pairs::Claim;

/// The parts of this manager that the program and the services share.
#[derive(Clone, Debug)]
pub(crate) struct Manager {
    pub(crate) membership: Membership,
    /// `None` if the server does not own the store's directory.
    pub(crate) autolock: Option<Arc<Autolock>>,
    claim: watch::Sender<Claim>,
}

impl Manager {
    pub(crate) fn new(
        store: Store<Orchestration>,
        cluster: Cluster,
        autolock: Option<Arc<Autolock>>,
    ) -> Self {
        let claim = watch::Sender::default();
        Self {
            membership: Membership::new(store, cluster, claim.subscribe()),
            autolock,
            claim,
        }
    }

    pub(crate) const fn cluster(&self) -> &Cluster {
        self.membership.cluster()
    }

    pub(crate) const fn demotion(&self) -> &Demotion {
        self.membership.demotion()
    }

    /// Sets what this manager reports about the engine on its machine.
    pub(crate) fn claim(&self, claim: &Claim) {
        self.claim
            .send_if_modified(|old| std::mem::replace(old, claim.clone()) != *claim);
    }
}
