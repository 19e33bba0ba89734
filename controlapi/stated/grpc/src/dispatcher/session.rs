//! The stream of a session: what a node has to know about itself and the cluster.

use controlapi::internal::cluster_object;
use controlapi::{NodeRefusal, Refusal};
use stated_manager::addresses::{Resolved, seen_from};
use stated_manager::cluster::{Cluster as Managers, ManagerStatus};
use stated_manager::gossip;
use stated_manager::peer::{Dialled, Peer, Reached};
use stated_manager::shutdown::Shutdown;
use store_core::{Change, DynObject, Event, Read as _, Snapshot, Watch, WriteTx};
use store_objects::pairing::{self, LOCAL_ADDRESSES_LABEL};
use store_objects::wire::node_status::State;
use store_objects::wire::{
    Cluster, Node, NodeDescription, NodeRole, NodeStatus, Peer as ManagerPeer, SessionMessage,
    SessionRequest, Shared, WeightedPeer,
};
use store_objects::{Id, Orchestration, node};
use tokio::time::{Instant, sleep};

use super::ingress::KnownIngress;
use super::presence::Backlog;
use super::tracker::is_down;
use super::{Dispatcher, limits};
use crate::streams::Sender;
use crate::term;

/// How strongly nodes prefer a manager. All are equal.
const WEIGHT: i64 = 10;

/// The session of a node.
#[derive(Clone, Debug)]
pub(super) struct Session {
    pub(super) node: String,
    pub(super) id: String,
    pub(super) ended: Shutdown,
    pub(super) reached: Option<Reached>,
    pub(super) dialled: Option<Dialled>,
}

impl Dispatcher {
    /// Opens or resumes a session, and returns it once the node is stored as READY.
    pub(super) async fn open(
        &self,
        peer: &Peer,
        request: SessionRequest,
    ) -> Result<Session, Refusal> {
        let node = &peer.identity.node;
        let (stored, epoch) = {
            let view = self.shared.store.view();
            (view.get::<Node>(Id::new(node)).cloned(), view.epoch())
        };
        let stored = stored.ok_or(NodeRefusal::NoSuchNode)?;
        let (period, now) = (self.period(), Instant::now());
        let (last, new_id) = (&request.session_id, || self.shared.ids.next());
        let (id, ended) = self
            .presences()
            .open(node, last, new_id, epoch, period, now)?;
        let description = request
            .description
            .map(|description| Shared::new(limits::description(node, description)));
        let address = peer.address.to_string();
        self.shared
            .store
            .update_async(|tx| register(tx, node, description.as_ref(), &address))
            .await?;
        if is_down(&stored) {
            tracing::info!(node, "a node is READY again");
        }
        let is_new_there = stored
            .status
            .as_ref()
            .is_none_or(|status| status.addr != address);
        let before = stored.status.as_ref().map_or("", |status| &status.addr);
        let names =
            [&stored.description, &description].map(|it| it.as_ref().map(|it| &*it.hostname));
        if let [Some(old), Some(new)] = names
            && (old != new || is_new_there)
            && self.presences().count_turn(node)
        {
            tracing::warn!(
                node,
                "two machines take turns as this node, {old:?} at {before} and {new:?} at {address}, so its tasks may run on both; \
                 if one is a copy of the other, let the engine of the copy leave the swarm and join again"
            );
        }
        if is_new_there && description.as_deref().is_some_and(gossip::takes_part) {
            sleep(gossip::HEAD_START).await;
        }
        if let Some(backlog) = self.presences().backlog(node, epoch) {
            // An engine names its previous session, unless it has restarted.
            *backlog = Backlog::new(Some(self.shared.store.now()), last.is_empty());
        }
        Ok(Session {
            node: node.clone(),
            id,
            ended,
            reached: None,
            dialled: None,
        })
    }

    /// Sends a message now, and whenever the node, the root, the network keys or the managers change. Returns why the session has ended.
    pub(super) async fn inform(
        &self,
        session: &Session,
        messages: &Sender<SessionMessage>,
    ) -> NodeRefusal {
        let store = &self.shared.store;
        let mut announcements = self.shared.announcements.subscribe();
        let mut changes = store
            .follow(Watch::object::<Node>(Id::new(&session.node)))
            .skipping_ahead();
        let mut ingress = KnownIngress::default();
        loop {
            tokio::select! {
                next = changes.recv_async() => if next.is_err() {
                    return NodeRefusal::MustDisconnect;
                },
                Ok(()) = announcements.changed() => {}
                refusal = self.end_of(session) => return refusal,
            }
            // A node that was removed keeps its streams until its next request fails, so that it learns to stop its tasks.
            let next = message(
                &store.view(),
                session,
                &self.shared.cluster,
                &announcements.borrow(),
            );
            let first = next.as_ref().and_then(|next| ingress.announcement(next));
            for message in first.into_iter().chain(next) {
                // Fails if the client has disconnected. The caller notices that.
                let _ = messages.send(message).await;
            }
        }
    }

    /// Wakes all sessions when the root, the network keys or the managers change, until the store closes.
    ///
    /// One watch serves all of them. With a watch each, every report of a manager would run thousands of filters.
    pub(super) async fn announce(&self) {
        let watch = Watch::any_of([
            Watch::table::<Cluster>().filter(has_new_root_or_keys),
            Watch::query(node::BY_ROLE.eq(&NodeRole::Manager.into())).filter(has_new_manager),
        ]);
        let mut changes = self.shared.store.follow(watch).skipping_ahead();
        while changes.recv_async().await.is_ok() {
            self.shared.announcements.send_modify(|_| {});
        }
    }

    /// Waits until a session has ended, and returns why.
    pub(super) async fn end_of(&self, session: &Session) -> NodeRefusal {
        tokio::select! {
            () = session.ended.begun() => {
                let ended = self.presences().session(&session.node, &session.id);
                ended.err().unwrap_or(NodeRefusal::SessionInvalid)
            }
            () = self.shared.shutdown.begun() => NodeRefusal::MustDisconnect,
        }
    }
}

/// Stores that a node is connected, and its description.
fn register(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    description: Option<&Shared<NodeDescription>>,
    address: &str,
) -> Result<(), Refusal> {
    term::check()?;
    let node = tx.get::<Node>(Id::new(id)).ok_or(NodeRefusal::NoSuchNode)?;
    let status = Some(NodeStatus {
        state: State::Ready.into(),
        message: String::new(),
        addr: address.to_owned(),
    });
    let fitting = description.filter(|new| limits::has_room(node, new));
    if fitting.is_none() && description.is_some() {
        tracing::warn!(
            node = id,
            "a node is too large for its new description, and keeps the old one; remove some of its labels"
        );
    }
    let description = fitting.or(node.description.as_ref());
    if node.status != status || node.description.as_ref() != description {
        let node = Node {
            status,
            description: description.cloned(),
            ..Node::clone(node)
        };
        tx.update(node)?;
    }
    Ok(())
}

fn has_new_root_or_keys(event: &Event) -> bool {
    let sent = |object| {
        let cluster = DynObject::of::<Cluster>(object)?;
        Some((
            &cluster.root_ca.as_ref()?.ca_cert,
            &cluster.network_bootstrap_keys,
        ))
    };
    event.old().and_then(sent) != sent(event.object())
}

/// Whether an event adds or removes a manager, or changes its addresses.
fn has_new_manager(event: &Event) -> bool {
    let address = |node: &Node| {
        let local = pairing::label(node, LOCAL_ADDRESSES_LABEL).map(str::to_owned);
        Some((node.manager_status.as_ref()?.addr.clone(), local))
    };
    match event.of::<Node>() {
        Some(Change::Updated {
            old: Some(old),
            new,
        }) => address(old) != address(new),
        Some(Change::Created(node) | Change::Deleted(node) | Change::Updated { new: node, .. }) => {
            address(node).is_some()
        }
        None => false,
    }
}

/// Returns the message for a session. `None` if the node was removed.
fn message(
    view: &Snapshot<Orchestration>,
    session: &Session,
    managers: &Managers,
    resolved: &Resolved,
) -> Option<SessionMessage> {
    let node = view.get::<Node>(Id::new(&session.node))?;
    let cluster = cluster_object(view).ok()?;
    let root = cluster.root_ca.as_ref()?;
    let weighted = |manager: ManagerStatus| {
        let addresses = addresses(view, node, session, &manager, resolved);
        addresses.into_iter().map(move |addr| WeightedPeer {
            peer: Some(ManagerPeer {
                node_id: manager.node.clone(),
                addr,
            }),
            weight: WEIGHT,
        })
    };
    // A demoted manager leaves the log only after its node has become a worker, and no announcement follows then.
    let mut members = managers.members();
    members.retain(|member| {
        let node = view.get::<Node>(Id::new(&member.node));
        member.is_voter || !node.is_some_and(|node| pairing::is_demoted_manager(node))
    });
    Some(SessionMessage {
        session_id: session.id.clone(),
        node: Some(Node::clone(node)),
        managers: members.into_iter().flat_map(weighted).collect(),
        network_bootstrap_keys: cluster.network_bootstrap_keys.clone(),
        root_ca: root.ca_cert.clone(),
    })
}

/// Returns the addresses at which a node should look for a manager.
///
/// An engine forgets all other addresses, and tries these at random. So one that it cannot reach does harm, even beside one that it can.
fn addresses(
    view: &Snapshot<Orchestration>,
    node: &Node,
    session: &Session,
    manager: &ManagerStatus,
    resolved: &Resolved,
) -> Vec<String> {
    if pairing::manager_of(node) == Some(&manager.node)
        && let Some(own) = view.get::<Node>(Id::new(&manager.node))
        && let Some(local) = pairing::label(own, LOCAL_ADDRESSES_LABEL)
    {
        return local.split(',').map(str::to_owned).collect();
    }
    if let Some(reached) = session
        .reached
        .as_ref()
        .filter(|it| it.manager == manager.node)
    {
        return vec![reached.address.to_string()];
    }
    // A name outlasts a move, and gossip needs the IP address.
    let ip_address = || {
        let address = *resolved.get(&manager.address)?;
        Some(seen_from(node.status.as_ref()?.addr.parse().ok()?, address)?.to_string())
    };
    let mut addresses = vec![manager.address.clone()];
    addresses.extend(ip_address());
    // The node keeps the address that works, until it arrives at one of these.
    let dialled = session
        .dialled
        .iter()
        .filter(|it| it.manager == manager.node);
    let mut works = dialled.map(|it| it.address.clone());
    addresses.extend(works.find(|address| !addresses.contains(address)));
    addresses
}
