//! Which nodes are members of the log: those that should be managers.
//!
//! # Life of a manager
//! 1. It joins as a node, with the managers' token (`join.rs`). Then it reports its address to the leader, which adds it to the log.
//! 2. The leader compares the members with the node objects. It makes a manager a voter once that manager has caught up, and
//!    removes members whose node was demoted or removed.
//! 3. Each manager repeats its report, so that the cluster learns of a new address, and the manager of its demotion or removal. The
//!    report of a manager that was promoted again makes it a member again.

mod new_address;

use std::collections::BTreeSet;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use controlapi::internal::{is_removal_of, is_revoked, remove_node, write_while_room};
use controlapi::{NodeRefusal, Refusal};
use controlapi_rpc::raft_membership_client::RaftMembershipClient;
use controlapi_rpc::raft_membership_server::RaftMembership;
use controlapi_rpc::split_host_port;
use futures_util::future::BoxFuture;
use proposer::AbortReason;
use proposer_raft::{MemberStatus, RequestError};
use store_core::{Read as _, Store, WriteTx};
use store_objects::wire::node_status::State;
use store_objects::wire::{
    JoinRequest, JoinResponse, LeaveRequest, LeaveResponse, ManagerStatus, Node, NodeDescription,
    NodeRole, NodeStatus, Shared,
};
use store_objects::{Id, Orchestration, node};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use self::new_address::NEW_ADDRESS_LABEL;
use super::absence::Absences;
use super::background::write_each;
use super::cluster::{Cluster, Leader, Member};
use super::demotion::Demotion;
use super::member_name::{full_address, member_id, parts};
use super::node::{describe, new_manager, presence};
use super::pairs::{self, Claim};
use super::peer::Peer;
use super::socket_mounts;

/// How often the leader compares the members with the nodes.
const RECONCILE_EVERY: Duration = Duration::from_millis(500);
/// How often a manager reports to the leader.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// Pause before it repeats a report that has failed.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The message in the status of a demoted manager, which counts as down.
const DEMOTED: &str = "demoted; promote or remove this manager";

/// Makes the members of the log follow the nodes, and serves `docker.swarmkit.v1.RaftMembership`.
#[derive(Clone, Debug)]
pub struct Membership {
    store: Store<Orchestration>,
    cluster: Cluster,
    demotion: Demotion,
    /// Part of each report. The [`Manager`](super::Manager) sets it.
    claim: watch::Receiver<Claim>,
}

impl Membership {
    pub(super) fn new(
        store: Store<Orchestration>,
        cluster: Cluster,
        claim: watch::Receiver<Claim>,
    ) -> Self {
        Self {
            demotion: Demotion::new(store.clone(), cluster.clone()),
            store,
            cluster,
            claim,
        }
    }

    pub(crate) const fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub(crate) const fn demotion(&self) -> &Demotion {
        &self.demotion
    }

    fn description(&self, member: &Member) -> NodeDescription {
        let view = self.store.partial_view();
        let mut description = describe(&member.tls.current().credentials, &view);
        let stored = view.get::<Node>(Id::new(&self.cluster.node()));
        let local = member.advertised().local();
        self.claim
            .borrow()
            .add_to(&mut description, stored.map(|node| &**node), &local);
        if let Some(address) = self.unconfirmed_address() {
            let labels = &mut description.engine.get_or_insert_default().labels;
            labels.insert(NEW_ADDRESS_LABEL.to_owned(), address);
        }
        description
    }

    /// Makes the engines' nodes follow the claims of the managers.
    async fn pair_engines(&self) -> Result<(), Refusal> {
        let engines = pairs::corrections(&self.store.partial_view()).len();
        for _ in 0..engines {
            let correct = |tx: &mut WriteTx<'_, Orchestration>| -> Result<_, Refusal> {
                let Some(engine) = pairs::corrections(tx).into_iter().next() else {
                    return Ok(Vec::new());
                };
                let tasks = socket_mounts::tasks(tx, &engine.id);
                tx.update(engine)?;
                Ok(
                    write_while_room(tx, &tasks, |tx, task| socket_mounts::stop(tx, task))?
                        .to_vec(),
                )
            };
            let rest = self.store.update_async(correct).await?.value;
            write_each(&self.store, &rest, |tx, task| socket_mounts::stop(tx, task)).await;
        }
        Ok(())
    }

    /// Removes the node of an engine that has used the managers' token. The engine gives up, but its node would get tasks for a while.
    async fn remove_engine(&self, id: &str) {
        let is_new = self
            .store
            .partial_view()
            .get::<Node>(Id::new(id))
            .is_some_and(|node| node.certificate.is_some());
        if is_new
            && let Err(error) = self
                .store
                .update_async(|tx| remove_node(tx, id, true, tx.now().into()))
                .await
        {
            tracing::warn!(
                node = id,
                "cannot remove an engine that has joined as a manager: {error}"
            );
        }
    }

    fn member(&self) -> Result<&Member, Refusal> {
        let member = self.cluster.member();
        member.ok_or_else(|| refused(RequestError::Stopped))
    }

    /// Makes a node a member of the log, or changes its address, and stores its description.
    ///
    /// A member that cannot be reached at a new address keeps its old one, and its description is stored all the same.
    async fn register(
        &self,
        node: &str,
        address: &str,
        description: NodeDescription,
    ) -> Result<(), Refusal> {
        let member = self.member()?;
        if self
            .store
            .partial_view()
            .get::<Node>(Id::new(node))
            .is_none()
        {
            return Err(NodeRefusal::NoSuchNode.into());
        }
        let (id, full) = (member_id(node), full_address(node, address));
        let listed = member.log.members().into_iter().find(|it| it.id == id);
        let mut reached = Ok(());
        if listed.as_ref().is_none_or(|listed| listed.address != full) {
            if node != self.cluster.node() {
                let probed = self.cluster.probe(node, address).await;
                reached = probed.map_err(|error| {
                    Refusal::from(NodeRefusal::ManagerUnreachable {
                        address: address.to_owned(),
                        cause: error.to_string(),
                    })
                });
            }
            let waits = node == self.cluster.node() && self.unconfirmed_address().is_some();
            if reached.is_ok() && !waits {
                self.list(node, address).await?;
            } else if listed.is_none() {
                return reached;
            }
        }
        let description = Some(Shared::new(description));
        self.change(node, |node| {
            node.description.clone_from(&description);
            // Managers renew their certificates themselves. So when one is removed, its certificate must be rejected for good, not until
            // the one with which it has joined ends.
            node.certificate = None;
        })
        .await?;
        self.pair_engines().await.and(reached)
    }

    /// Stores a change of a node, unless that has the new values already.
    async fn change(&self, id: &str, change: impl Fn(&mut Node)) -> Result<(), Refusal> {
        let changed = |node: &Arc<Node>| {
            let mut new = Node::clone(node);
            change(&mut new);
            (new != **node).then_some(new)
        };
        let view = self.store.partial_view();
        if view.get::<Node>(Id::new(id)).and_then(changed).is_none() {
            return Ok(());
        }
        drop(view);
        let write = |tx: &mut WriteTx<'_, Orchestration>| -> Result<(), Refusal> {
            if let Some(node) = tx.get::<Node>(Id::new(id)).and_then(changed) {
                tx.update(node)?;
            }
            Ok(())
        };
        self.store.update_async(write).await?;
        Ok(())
    }

    /// Makes the members of the log follow the nodes. Only the leader can do so.
    #[inline(never)]
    pub fn reconcile(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let Some(member) = self.cluster.member() else {
                return;
            };
            // The members with a problem that was logged.
            let mut reported = BTreeSet::new();
            let mut absences = Absences::default();
            loop {
                let members = member.log.members();
                if let Err(refusal) = self
                    .forget_former(&members)
                    .await
                    .and(self.pair_engines().await)
                {
                    tracing::debug!("cannot change a former manager yet, retrying: {refusal}");
                }
                absences.follow(&self.store, &members).await;
                for status in members {
                    match self.adjust(member, &status).await {
                        Ok(()) => {
                            reported.remove(&status.id);
                        }
                        Err(refusal) if reported.insert(status.id) => {
                            let address = &status.address;
                            tracing::warn!(
                                "cannot store the state of manager {address}, retrying: {refusal}"
                            );
                        }
                        Err(_) => {}
                    }
                }
                sleep(RECONCILE_EVERY).await;
            }
        })
    }

    /// Corrects nodes that are managers in a restored state, but no longer members of the log.
    async fn forget_former(&self, members: &[MemberStatus]) -> Result<(), Refusal> {
        let is_former = |node: &&Arc<Node>| {
            let status = node.manager_status.as_ref();
            status.is_some_and(|status| {
                let mut ids = members.iter().map(|member| member.id.get());
                !ids.any(|id| id == status.raft_id)
            })
        };
        let view = self.store.view();
        let managers = view.find(node::BY_ROLE.eq(&NodeRole::Manager.into()));
        let former: Vec<_> = managers.filter(is_former).cloned().collect();
        for node in former {
            let forget = |node: &mut Node| {
                node.manager_status = None;
                let status = node.status.get_or_insert_default();
                status.state = State::Down.into();
            };
            self.change(&node.id, forget).await?;
        }
        Ok(())
    }

    /// Makes one member follow its node.
    async fn adjust(&self, member: &Member, status: &MemberStatus) -> Result<(), Refusal> {
        // The log completes the change. Until then, the cluster may need this member, so it must not look removable.
        if status.is_changing {
            return Ok(());
        }
        let (id, address) = parts(&status.address);
        let view = self.store.view();
        let Some(node) = view.get::<Node>(Id::new(id)).cloned() else {
            if is_revoked(&view, id) {
                tracing::info!(node = id, "removing a manager whose node was removed");
                return member.log.remove(status.id).await.map_err(refused);
            }
            // The state was restored, and is older than the manager.
            let create = |tx: &mut WriteTx<'_, Orchestration>| -> Result<(), Refusal> {
                tx.create(new_manager(id))?;
                Ok(())
            };
            self.store.update_async(create).await?;
            return Ok(());
        };
        drop(view);
        let spec = node.spec.as_ref();
        let is_wanted = spec.is_some_and(|spec| spec.desired_role == i32::from(NodeRole::Manager));
        let stays = is_wanted || status.is_voter;
        let (reachability, state) = presence(stays && status.answers != Some(false));
        let host = split_host_port(address).map_or(address, |(host, _)| host);
        self.change(id, |node| {
            let role = if stays {
                NodeRole::Manager
            } else {
                NodeRole::Worker
            };
            node.role = role.into();
            node.manager_status = status.is_voter.then(|| ManagerStatus {
                raft_id: status.id.get(),
                addr: address.to_owned(),
                leader: status.is_leader,
                reachability: reachability.into(),
            });
            node.status = Some(NodeStatus {
                state: state.into(),
                message: if stays { "" } else { DEMOTED }.to_owned(),
                addr: host.to_owned(),
            });
        })
        .await?;
        let old_state = node.status.as_ref().map(|status| status.state);
        match state {
            _ if !stays => tracing::info!(
                node = id,
                address,
                "removing a demoted manager from the log"
            ),
            _ if old_state.is_none_or(|old| old == i32::from(state)) => {}
            State::Ready => tracing::info!(node = id, address, "a manager is READY"),
            _ => tracing::warn!(node = id, address, "a manager is DOWN"),
        }
        let changed = match (is_wanted, status.is_voter) {
            (true, false) if status.answers == Some(true) => member.log.promote(status.id).await,
            // The next leader goes on.
            (false, true) if status.is_leader => member.log.hand_over().await.map(drop),
            (false, true) => member.log.demote(status.id).await,
            (false, false) => member.log.remove(status.id).await,
            (true, _) => Ok(()),
        };
        changed.map_err(refused)
    }

    /// Reports to the leader, again and again. Returns the reason once the cluster has removed this manager.
    ///
    /// `hint` is the address of another manager. It helps if all managers that this one knows were replaced while it was demoted.
    #[inline(never)]
    pub fn stay<'a>(&'a self, hint: Option<&'a str>) -> BoxFuture<'a, String> {
        Box::pin(async move {
            if self.cluster.member().is_none() {
                return pending().await;
            }
            let (mut cluster, mut claim) = (self.cluster.clone(), self.claim.clone());
            claim.mark_unchanged();
            let mut confirming = pin!(self.confirm_addresses());
            loop {
                let round = async {
                    match self.report(hint).await {
                        Err(status) if self.is_removal(&status) => return Some(status),
                        Err(status) => {
                            tracing::debug!("cannot report to the leader: {status}");
                            sleep(RETRY_AFTER).await;
                        }
                        Ok(()) => drop(timeout(REPORT_EVERY, claim.changed()).await),
                    }
                    None
                };
                tokio::select! {
                    removal = round => if let Some(removal) = removal {
                        return removal.message().to_owned();
                    },
                    never = &mut confirming => match never {},
                    () = cluster.changed() => match cluster.leader() {
                        Leader::Here => tracing::info!("this manager leads"),
                        Leader::At { node, address } => tracing::info!(node, address, "another manager leads"),
                        Leader::Unknown => tracing::info!("no manager is known to lead"),
                    },
                }
            }
        })
    }

    /// Whether an answer says that this manager was removed. A certificate is also refused for a moment when a restore replaces the root.
    fn is_removal(&self, answer: &Status) -> bool {
        is_removal_of(answer, &self.cluster.node())
    }

    /// Reports to the leader. If that fails, tries the others: they know the leader, and whether this manager was demoted or removed.
    async fn report(&self, hint: Option<&str>) -> Result<(), Status> {
        let member = self.member()?;
        self.cluster.choose_address();
        let own = self.cluster.node();
        let leader = match self.cluster.leader() {
            Leader::Here => {
                let description = self.description(member);
                return Ok(self
                    .register(&own, &member.advertised().address, description)
                    .await?);
            }
            Leader::At { address, .. } => Some(address),
            Leader::Unknown => None,
        };
        let others = self.cluster.members().into_iter();
        let others = others
            .filter(|other| other.node != own)
            .map(|other| other.address);
        let mut addresses: Vec<_> = others.chain(hint.map(str::to_owned)).collect();
        addresses.sort_by_key(|address| Some(address) != leader.as_ref());
        let mut told = Ok(());
        for address in addresses {
            told = self.report_to(&address).await;
            match &told {
                Err(status) if !self.is_removal(status) => _ = self.demotion.hear(status),
                _ => break,
            }
        }
        told
    }

    /// Reports to the manager at an address: who this one is, and how others reach it.
    pub(crate) async fn report_to(&self, address: &str) -> Result<(), Status> {
        self.report_with(address, MetadataMap::new()).await
    }

    async fn report_with(&self, address: &str, headers: MetadataMap) -> Result<(), Status> {
        let member = self.member()?;
        let channel = self.cluster.connect(address).await;
        let channel = channel.map_err(|error| Status::unavailable(error.to_string()))?;
        let mut request = Request::new(JoinRequest {
            addr: member.advertised().address,
            description: Some(self.description(member)),
        });
        *request.metadata_mut() = headers;
        RaftMembershipClient::new(channel).join(request).await?;
        Ok(())
    }
}

/// Converts the log's error. Only the leader can change the members.
fn refused(error: RequestError) -> Refusal {
    match error {
        RequestError::NotLeader { leader } => Refusal::Aborted(AbortReason::NotLeader { leader }),
        error => NodeRefusal::Membership(error).into(),
    }
}

#[tonic::async_trait]
impl RaftMembership for Membership {
    /// Makes the manager that calls a member of the log, or changes its address.
    ///
    /// - `FailedPrecondition`: it is a Docker Engine, or its address cannot be reached from here.
    /// - `NotFound`: its node was removed.
    /// - `Unavailable`: this manager does not lead.
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        self.accept_confirmation(request.metadata()).await?;
        let JoinRequest { addr, description } = request.into_inner();
        let node = &peer.identity.node;
        let Some(description) = description else {
            // Every engine names its address.
            if !addr.is_empty() {
                self.remove_engine(node).await;
            }
            return Err(Refusal::from(NodeRefusal::EngineAsManager).into());
        };
        self.register(node, &addr, description).await?;
        Ok(Response::new(JoinResponse {
            raft_id: member_id(node).get(),
            ..JoinResponse::default()
        }))
    }

    /// `Unimplemented`: managers leave when their node is removed.
    async fn leave(&self, _: Request<LeaveRequest>) -> Result<Response<LeaveResponse>, Status> {
        Err(Status::unimplemented(
            "demote the manager and remove its node: `statectl node demote`, then `statectl node rm`",
        ))
    }
}
