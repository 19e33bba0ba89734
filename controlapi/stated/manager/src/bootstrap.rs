//! Creates the objects that every cluster has, when the server starts.
//!
//! Their content follows SwarmKit's: the cluster object has a new root certificate with its key,
//! and join tokens that contain the certificate's digest.

use std::time::Duration;

use controlapi::CLUSTER_NAME;
use controlapi::internal::cluster_object;
use controlapi_authority::new_root;
use controlapi_rules::PREDEFINED_LABEL;
use store_core::{CreateError, Query, Read, Store, TransactionError, UpdateError};
use store_objects::wire::{
    Annotations, CaConfig, Cluster, ClusterSpec, DispatcherConfig, Driver, IpamOptions, Network,
    NetworkSpec, OrchestrationConfig, RaftConfig,
};
use store_objects::{FoldedName, IdSource, Orchestration, network};

use super::network_keys::with_new_keys;

/// Name of the ingress network, which carries ports published on every node.
pub use store_objects::network::INGRESS_NAME;

/// The networks of each node itself, to which services can be attached as well.
const PREDEFINED_NETWORKS: [&str; 2] = ["bridge", "host"];

/// Creates the cluster object and the ingress network on the first start, and the networks `bridge` and `host` on any start
/// on which they are missing.
///
/// A deleted ingress network stays deleted. A cluster object without a root certificate, as earlier releases created it, gets
/// one.
///
/// # Errors
/// If the transaction is not committed.
///
/// # Panics
/// If the operating system provides no random numbers.
///
/// # Blocking
/// Until the transaction is committed.
pub fn bootstrap(
    store: &Store<Orchestration>,
    ids: &IdSource,
) -> Result<(), TransactionError<BootstrapError>> {
    store.update(|tx| {
        for name in PREDEFINED_NETWORKS {
            if tx
                .find(network::BY_NAME.eq(FoldedName::new(name)))
                .next()
                .is_none()
            {
                tx.create(predefined(ids.next(), name))?;
            }
        }
        let clusters: Vec<_> = tx.find(Query::<Cluster>::all()).cloned().collect();
        if !clusters.is_empty() {
            for cluster in clusters.iter().filter(|cluster| is_without_root(cluster)) {
                tx.update(Cluster {
                    root_ca: Some(new_root(cluster.fips)),
                    ..Cluster::clone(cluster)
                })?;
            }
            return Ok(());
        }
        tx.create(with_new_keys(new_cluster(ids.next()), tx.now()))?;
        tx.create(ingress(ids.next()))?;
        Ok(())
    })?;
    Ok(())
}

/// Whether a state has all objects that [`bootstrap`] creates.
pub fn is_complete(state: &impl Read<Schema = Orchestration>) -> bool {
    let has = |name: &&str| state.count(network::BY_NAME.eq(FoldedName::new(name))) > 0;
    PREDEFINED_NETWORKS.iter().all(has)
        && cluster_object(state).is_ok_and(|cluster| !is_without_root(cluster))
}

/// Why the initial objects cannot be written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BootstrapError {
    /// The store rejects a new object.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// The store rejects the update that adds a root certificate.
    #[error(transparent)]
    Update(#[from] UpdateError),
}

fn is_without_root(cluster: &Cluster) -> bool {
    cluster
        .root_ca
        .as_ref()
        .is_none_or(|root| root.ca_cert.is_empty())
}

fn new_cluster(id: String) -> Cluster {
    Cluster {
        id,
        spec: Some(default_spec()),
        root_ca: Some(new_root(false)),
        ..Cluster::default()
    }
}

/// Returns the settings of a new cluster.
pub fn default_spec() -> ClusterSpec {
    let seconds = |seconds| prost_types::Duration::try_from(Duration::from_secs(seconds)).ok();
    ClusterSpec {
        annotations: Some(named(CLUSTER_NAME)),
        orchestration: Some(OrchestrationConfig {
            task_history_retention_limit: 5,
        }),
        dispatcher: Some(DispatcherConfig {
            heartbeat_period: seconds(5),
        }),
        raft: Some(RaftConfig {
            snapshot_interval: 10_000,
            keep_old_snapshots: 0,
            log_entries_for_slow_followers: 500,
            heartbeat_tick: 1,
            election_tick: 10,
        }),
        ca_config: Some(CaConfig {
            node_cert_expiry: seconds(2_160 * 60 * 60),
            ..CaConfig::default()
        }),
        ..ClusterSpec::default()
    }
}

fn ingress(id: String) -> Network {
    let spec = NetworkSpec {
        annotations: Some(named(INGRESS_NAME)),
        ingress: true,
        driver_config: Some(Driver::default()),
        ipam: Some(IpamOptions {
            driver: Some(Driver::default()),
            ..IpamOptions::default()
        }),
        ..NetworkSpec::default()
    };
    Network {
        id,
        spec: Some(spec),
        ..Network::default()
    }
}

/// SwarmKit's allocator, "predefined networks": the driver is named like the network.
fn predefined(id: String, name: &str) -> Network {
    let mut annotations = named(name);
    let label = (PREDEFINED_LABEL.to_owned(), "true".to_owned());
    annotations.labels.extend([label]);
    let spec = NetworkSpec {
        annotations: Some(annotations),
        driver_config: Some(Driver {
            name: name.to_owned(),
            ..Driver::default()
        }),
        ..NetworkSpec::default()
    };
    Network {
        id,
        spec: Some(spec),
        ..Network::default()
    }
}

fn named(name: &str) -> Annotations {
    Annotations {
        name: name.to_owned(),
        ..Annotations::default()
    }
}
