//! The certificate authority's control loop: signs what nodes request, and completes root rotations.
//!
//! [`Signing`] is a state machine without clock or I/O: it takes the state and the nodes that changed, and returns updates.
//! [`run`] feeds it with events and commits its updates, each only if its object has not changed since.
//!
//! # Root rotation
//! 1. The cluster gets a next root, signed by the current one. New certificates are signed with the next root's key.
//! 2. Every node whose certificate is older gets the state `ROTATE`, and requests a new one.
//! 3. Once all nodes use certificates of the next root, it replaces the current one, together with the join tokens.
//!
//! A node uses the next root once that has signed its certificate, and its description names no other root. A node that stays away
//! delays the rotation until it returns or is removed. A demoted manager does not, because it must not get the next root's key.

use std::collections::{BTreeSet, HashSet};
use std::future::ready;
use std::sync::Arc;
use std::time::SystemTime;

use controlapi::internal::{cluster_object, uses_root_of};
use controlapi_authority::{self as authority, BACKDATED, Issuer, rotated};
use stated_manager::background::write_each;
use stated_manager::clock;
use store_core::{
    Change, Event, Follow, Followed, Kind, Object as _, Query, Read as _, Snapshot, Store,
    UpdateError, Watch, WatchEnd, WriteTx,
};
use store_objects::Orchestration;
use store_objects::pairing::is_demoted_manager;
use store_objects::wire::issuance_status::State;
use store_objects::wire::node_spec::Membership;
use store_objects::wire::{Certificate, Cluster, IssuanceStatus, Node, NodeRole, Shared};

use super::nodes::state_of;

/// Signs certificates until the store is closed.
pub(crate) async fn run(store: Store<Orchestration>) {
    let watch = Watch::any_of([Watch::table::<Node>(), Watch::table::<Cluster>()]);
    let mut changes = store.follow(watch).skipping_ahead();
    let mut signing = Signing::default();
    let mut latest = store.now();
    loop {
        let events = tokio::select! {
            events = next_events(&mut changes) => events,
            () = clock::leaves(&store, latest - BACKDATED..) => Ok(Some(Vec::new())),
        };
        let now = store.now();
        let Updates { nodes, cluster } = match events {
            Ok(Some(events)) if now >= latest - BACKDATED => {
                latest = latest.max(now);
                signing.observe(&store.view(), &events, now)
            }
            // Check all nodes. If the clock was set back, any certificate may not be valid yet.
            Ok(_) => {
                latest = now;
                signing.resume(&store.view(), now)
            }
            Err(_) => return,
        };
        if !write_each(&store, &nodes, replace).await
            || !write_each(&store, cluster.as_slice(), replace).await
        {
            return;
        }
    }
}

/// Waits for a transaction, and returns its events with those of all later ones so far. Hundreds of nodes may join together, and one write
/// can store the certificates of all. Returns `None` if any node may have changed.
async fn next_events(changes: &mut Follow<Orchestration>) -> Result<Option<Vec<Event>>, WatchEnd> {
    let mut events = Vec::new();
    loop {
        let next = tokio::select! {
            biased;
            next = changes.recv_async() => next?,
            () = ready(()), if !events.is_empty() => return Ok(Some(events)),
        };
        match next {
            Followed::Snapshot(_) => return Ok(None),
            Followed::Changes(batch) => events.extend_from_slice(batch.events()),
        }
    }
}

/// Replaces an object, unless it was changed or deleted since: the event of that change causes a new update.
fn replace<O: Kind<Orchestration> + Clone>(
    tx: &mut WriteTx<'_, Orchestration>,
    object: &O,
) -> Result<(), UpdateError> {
    match tx.update(object.clone()) {
        Ok(_) | Err(UpdateError::OutOfSequence { .. } | UpdateError::NotFound { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Objects to update.
#[derive(Debug, Default)]
pub(super) struct Updates {
    pub(super) nodes: Vec<Node>,
    pub(super) cluster: Option<Cluster>,
}

/// The state of the control loop.
#[derive(Default)]
pub(super) struct Signing {
    /// `None` if the cluster's root cannot sign.
    issuer: Option<Issuer>,
    /// During a rotation: the nodes that do not use a certificate of the next root yet.
    old: Option<HashSet<String>>,
}

impl Signing {
    /// Starts with a state, whatever happened before.
    pub(super) fn resume(&mut self, view: &Snapshot<Orchestration>, now: SystemTime) -> Updates {
        *self = Self::default();
        let Ok(cluster) = cluster_object(view) else {
            return Updates::default();
        };
        match Issuer::of(cluster) {
            Ok(issuer) => self.issuer = Some(issuer),
            Err(problem) => tracing::warn!("nodes get no certificates: {problem}"),
        }
        if let Some(objection) = self
            .issuer
            .as_ref()
            .and_then(|issuer| issuer.objection(now))
        {
            tracing::warn!(
                "nodes may reject the cluster's root: {objection}; correct this machine's clock, or get a new root with `statectl cluster rotate-root`"
            );
        }
        let root = cluster.root_ca.as_ref();
        self.old = root
            .is_some_and(|root| root.root_rotation.is_some())
            .then(HashSet::new);
        self.check(view, view.find(Query::<Node>::all()), now)
    }

    /// Takes the events of one or more transactions, and a state that includes them.
    pub(super) fn observe(
        &mut self,
        view: &Snapshot<Orchestration>,
        events: &[Event],
        now: SystemTime,
    ) -> Updates {
        if events.iter().any(has_new_settings) {
            return self.resume(view, now);
        }
        let ids = events
            .iter()
            .filter_map(|event| event.object().of::<Node>());
        let ids: BTreeSet<_> = ids.map(|node| node.key()).collect();
        if let Some(old) = &mut self.old {
            for id in &ids {
                old.remove(id.as_str());
            }
        }
        self.check(
            view,
            ids.into_iter().filter_map(|id| view.get::<Node>(id)),
            now,
        )
    }

    fn check<'a>(
        &mut self,
        view: &Snapshot<Orchestration>,
        nodes: impl Iterator<Item = &'a Arc<Node>>,
        now: SystemTime,
    ) -> Updates {
        let mut updates = Updates::default();
        let Some(issuer) = &self.issuer else {
            return updates;
        };
        for node in nodes {
            updates
                .nodes
                .extend(updated(node, issuer, self.old.is_some(), now));
            if let Some(old) = &mut self.old
                && !uses_root_of(node, issuer)
                && !is_demoted_manager(node)
            {
                old.insert(node.id.clone());
            }
        }
        if self.old.as_ref().is_some_and(HashSet::is_empty) {
            updates.cluster = cluster_object(view).ok().map(|cluster| Cluster {
                root_ca: cluster
                    .root_ca
                    .as_ref()
                    .and_then(|root| rotated(root, cluster.fips)),
                ..Cluster::clone(cluster)
            });
        }
        updates
    }
}

/// Whether an event changes the root of the cluster, or the settings for certificates.
fn has_new_settings(event: &Event) -> bool {
    let Some(change) = event.of::<Cluster>() else {
        return false;
    };
    let settings = |cluster: &Cluster| {
        let config = cluster
            .spec
            .as_ref()
            .and_then(|spec| spec.ca_config.clone());
        (cluster.root_ca.clone(), config)
    };
    match change {
        Change::Updated {
            old: Some(old),
            new,
        } => settings(old) != settings(new),
        _ => true,
    }
}

/// Returns the node with a new certificate if it waits for one; or with a request to renew its certificate, if that is of an
/// older root or not valid yet.
fn updated(node: &Node, issuer: &Issuer, is_rotating: bool, now: SystemTime) -> Option<Node> {
    let certificate = node.certificate.as_deref()?;
    let state = certificate.status.as_ref().map_or(0, |status| status.state);
    let membership = node.spec.as_ref().map_or(0, |spec| spec.membership);
    let with = |certificate: Certificate, state: State, err: String| {
        let status = Some(IssuanceStatus {
            state: state.into(),
            err,
        });
        Some(Node {
            certificate: Some(Shared::new(Certificate {
                status,
                ..certificate
            })),
            ..node.clone()
        })
    };
    match state_of(state) {
        State::Pending if membership != i32::from(Membership::Accepted) => None,
        State::Pending | State::Renew => {
            let role = NodeRole::try_from(node.role).unwrap_or(NodeRole::Worker);
            match issuer.issue(&certificate.csr, &node.id, role, now) {
                Ok(text) => {
                    let certificate = Certificate {
                        certificate: text,
                        role: role.into(),
                        ..certificate.clone()
                    };
                    with(certificate, State::Issued, String::new())
                }
                Err(error) => with(certificate.clone(), State::Failed, error.to_string()),
            }
        }
        State::Rotate => None,
        State::Unknown | State::Issued | State::Failed => {
            let is_old = is_rotating && !issuer.has_signed(&certificate.certificate);
            let chain = authority::Certificate::read_all(&certificate.certificate);
            let is_early = chain.is_some_and(|chain| now < chain[0].validity().start);
            (is_old || is_early).then(|| with(certificate.clone(), State::Rotate, String::new()))?
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use controlapi_authority::{new_root, signing_request};
    use proposer::Loopback;
    use stated_manager::bootstrap::bootstrap;
    use store_objects::IdSource;
    use store_objects::wire::NodeSpec;
    use tokio::task::yield_now;
    use tokio::time::timeout;

    use super::*;

    fn waiting(id: String, csr: &[u8]) -> Node {
        let certificate = Certificate {
            csr: csr.to_vec(),
            status: Some(IssuanceStatus {
                state: State::Pending.into(),
                err: String::new(),
            }),
            ..Certificate::default()
        };
        Node {
            id,
            spec: Some(NodeSpec {
                membership: Membership::Accepted.into(),
                ..NodeSpec::default()
            }),
            certificate: Some(Shared::new(certificate)),
            ..Node::default()
        }
    }

    fn new_issuer() -> Issuer {
        let cluster = Cluster {
            root_ca: Some(new_root(false)),
            ..Cluster::default()
        };
        Issuer::of(&cluster).unwrap()
    }

    fn certified(issuer: &Issuer, now: SystemTime) -> Node {
        let (_, csr) = signing_request().unwrap();
        updated(&waiting("n1".to_owned(), &csr), issuer, false, now).unwrap()
    }

    /// Regression: each certificate was written by itself, so a thousand nodes that joined together waited for a thousand flushes.
    #[tokio::test]
    async fn nodes_that_join_together_get_their_certificates_together() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        tokio::spawn(run(store.clone()));
        yield_now().await;
        let (_, csr) = signing_request().unwrap();
        for number in 0..100 {
            let node = waiting(format!("n{number}"), &csr);
            store.update(|tx| tx.create(node.clone())).unwrap();
        }
        let requested = store.view().version().get();
        let is_issued = |node: &Arc<Node>| {
            let certificate = node.certificate.as_deref().unwrap();
            certificate.status.as_ref().unwrap().state() == State::Issued
        };
        let issued = async {
            while !store.view().find(Query::<Node>::all()).all(is_issued) {
                yield_now().await;
            }
        };
        timeout(Duration::from_mins(1), issued).await.unwrap();
        let writes = store.view().version().get() - requested;
        assert!(writes < 10, "{writes} writes");
    }

    /// Regression: a worker's report alone could complete a rotation.
    #[test]
    fn a_worker_cannot_claim_a_root_that_has_not_signed_its_certificate() {
        let [old, next] = [new_issuer(), new_issuer()];
        let mut node = certified(&old, SystemTime::now());
        let used = node
            .description
            .get_or_insert_default()
            .tls_info
            .get_or_insert_default();
        (used.cert_issuer_subject, used.cert_issuer_public_key) = next.name_and_key().unwrap();
        assert!(!uses_root_of(&node, &next));
        node.certificate = certified(&next, SystemTime::now()).certificate;
        assert!(uses_root_of(&node, &next));
    }

    #[test]
    fn a_node_must_renew_a_certificate_that_is_not_valid_yet() {
        let (issuer, now) = (new_issuer(), SystemTime::now());
        assert_eq!(updated(&certified(&issuer, now), &issuer, false, now), None);
        let early = certified(&issuer, now + 2 * BACKDATED);
        let certificate = updated(&early, &issuer, false, now)
            .unwrap()
            .certificate
            .unwrap();
        assert_eq!(certificate.status.as_ref().unwrap().state(), State::Rotate);
    }
}
