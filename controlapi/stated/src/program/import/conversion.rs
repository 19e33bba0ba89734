//! The few places in which the objects of Docker's managers mean something else than ours. Everything else stays as it is.

use std::sync::Arc;
use std::time::SystemTime;

use proposer::Key;
use stated_manager::autolock::Setting;
use stated_manager::network_keys::seconds;
use store_objects::StoreObject;
use store_objects::wire::node_spec::Membership;
use store_objects::wire::{Cluster, Node, NodeRole};

pub(super) fn converted(object: StoreObject) -> StoreObject {
    match object {
        StoreObject::Node(node) => StoreObject::Node(as_worker(&node).into()),
        StoreObject::Cluster(cluster) => {
            StoreObject::Cluster(with_our_clocks(Arc::unwrap_or_clone(cluster)).into())
        }
        other => other,
    }
}

/// Every engine is a worker here, because only a `stated` can be a manager.
pub(super) fn as_worker(node: &Node) -> Node {
    let (mut node, worker) = (node.clone(), NodeRole::Worker.into());
    node.role = worker;
    node.manager_status = None;
    if let Some(certificate) = &mut node.certificate {
        certificate.role = worker;
    }
    let spec = node.spec.get_or_insert_default();
    spec.desired_role = worker;
    // `docker node update` resets this field, and Docker never reads it.
    spec.membership = Membership::Accepted.into();
    node
}

fn with_our_clocks(mut cluster: Cluster) -> Cluster {
    // Docker's small counter would look like a time long ago, and the network keys would rotate at once.
    let clock = &mut cluster.encryption_key_lamport_clock;
    *clock = seconds(SystemTime::now()).max(*clock);
    // With 0, it would count as a key of release 0.2.1, which locks nothing.
    for key in &mut cluster.unlock_keys {
        key.lamport_time = 1;
    }
    cluster
}

/// Returns the unlock key among converted objects.
pub(super) fn unlock_key(objects: &[StoreObject]) -> Option<Key> {
    objects.iter().find_map(|object| match object {
        StoreObject::Cluster(cluster) if let Setting::On(key) = Setting::of(cluster) => Some(key),
        _ => None,
    })
}
