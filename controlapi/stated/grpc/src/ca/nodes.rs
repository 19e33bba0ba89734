//! The `docker.swarmkit.v1.NodeCA` service: certificates for nodes that join, and new ones for nodes that have one.
//!
//! A request only stores what the node asks for. `signing.rs` signs it, and the node waits for that with a second request.

use std::fmt;

use controlapi::internal::{cluster_object, require_state};
use controlapi::{NodeRefusal, Refusal};
use controlapi_authority::is_same_token;
use controlapi_rpc::node_ca_server::NodeCa;
use stated_manager::join::AS_MANAGER_HEADER;
use stated_manager::peer::Peer;
use stated_manager::return_token;
use stated_manager::shutdown::Shutdown;
use store_core::{Read as _, Store, Watch, WriteTx};
use store_objects::wire::issuance_status::State;
use store_objects::wire::node_spec::Membership;
use store_objects::wire::{
    Certificate, Cluster, IssuanceStatus, IssueNodeCertificateRequest,
    IssueNodeCertificateResponse, Node, NodeCertificateStatusRequest,
    NodeCertificateStatusResponse, NodeRole, NodeSpec, Shared,
};
use store_objects::{Id, IdSource, Orchestration};
use tokio_stream::StreamExt as _;
use tonic::{Request, Response, Status};

use crate::term;

/// Maximum size of a signing request, in bytes. Real ones have about 500.
const REQUEST_BYTES_MAX: usize = 16 << 10;

/// Serves `docker.swarmkit.v1.NodeCA` from a store.
pub struct NodeCaService {
    store: Store<Orchestration>,
    ids: IdSource,
    shutdown: Shutdown,
}

impl NodeCaService {
    /// Returns a service for this store. Nodes that wait for a certificate get an error when `shutdown` begins.
    #[must_use]
    pub fn new(store: Store<Orchestration>, shutdown: Shutdown) -> Self {
        Self {
            store,
            ids: IdSource::new(),
            shutdown,
        }
    }

    async fn issue(
        &self,
        request: Request<IssueNodeCertificateRequest>,
    ) -> Result<IssueNodeCertificateResponse, Refusal> {
        let caller = Peer::of(&request).ok();
        let is_manager = request.metadata().contains_key(AS_MANAGER_HEADER);
        let request = request.into_inner();
        if request.csr.is_empty() {
            return Err(Refusal::Required("InvalidArgument; csr is missing"));
        }
        if request.csr.len() > REQUEST_BYTES_MAX {
            return Err(Refusal::Required("InvalidArgument; csr is too long"));
        }
        let id = caller
            .as_ref()
            .map_or_else(|| self.ids.next(), |peer| peer.identity.node.clone());
        let write = |tx: &mut WriteTx<'_, Orchestration>| match &caller {
            Some(_) => renew(tx, &id, &request),
            None => match role_of(cluster_object(tx)?, &request.token) {
                None => {
                    let engine = return_token::owner(tx, &request.token);
                    renew(tx, &engine.ok_or(NodeRefusal::Token)?, &request)
                }
                Some(NodeRole::Worker) if is_manager => Err(NodeRefusal::WorkerToken.into()),
                Some(role) => join(tx, &id, role, &request),
            },
        };
        let checked = |tx: &mut WriteTx<'_, Orchestration>| term::check().and_then(|()| write(tx));
        Ok(self.store.update_async(checked).await?.value)
    }

    /// Waits until the certificate of a node is issued, or cannot be issued.
    async fn issued(&self, id: &str) -> Result<NodeCertificateStatusResponse, Refusal> {
        if id.is_empty() {
            return Err(Refusal::Required("InvalidArgument; node_id is missing"));
        }
        let watch = Watch::object::<Node>(Id::new(id)).with_merged_batches();
        let (view, changes) = self.store.view_and_watch(watch);
        require_state(&view)?;
        let mut node = view.get::<Node>(Id::new(id)).cloned();
        let mut changes = changes.into_stream();
        loop {
            let unknown = || NodeRefusal::UnknownCertificate { id: id.to_owned() };
            let certificate = node.as_ref().ok_or_else(unknown)?.certificate.as_deref();
            let status = certificate.and_then(|certificate| certificate.status.clone());
            let state = status.as_ref().map_or(0, |status| status.state);
            if [State::Issued, State::Failed, State::Rotate].contains(&state_of(state)) {
                return Ok(NodeCertificateStatusResponse {
                    status,
                    certificate: certificate.cloned(),
                });
            }
            tokio::select! {
                // The next change, or the end of the subscription. The state tells what has happened.
                change = changes.next() => if !matches!(change, Some(Ok(_))) {
                    return Err(NodeRefusal::MustDisconnect.into());
                },
                () = self.shutdown.begun() => return Err(NodeRefusal::MustDisconnect.into()),
            }
            node = self.store.view().get::<Node>(Id::new(id)).cloned();
        }
    }
}

/// Returns the state with this number. Unknown ones are not final.
pub(super) fn state_of(number: i32) -> State {
    State::try_from(number).unwrap_or(State::Unknown)
}

/// Creates the node that joins with a token.
fn join(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    role: NodeRole,
    request: &IssueNodeCertificateRequest,
) -> Result<IssueNodeCertificateResponse, Refusal> {
    let cluster = cluster_object(tx)?;
    let membership = Membership::Accepted.into();
    let node = Node {
        id: id.to_owned(),
        role: role.into(),
        spec: Some(NodeSpec {
            desired_role: role.into(),
            membership,
            availability: request.availability,
            ..NodeSpec::default()
        }),
        certificate: Some(requested(id, role.into(), request, State::Pending)),
        vxlanudp_port: cluster.vxlanudp_port,
        ..Node::default()
    };
    tx.create(node)?;
    Ok(IssueNodeCertificateResponse {
        node_id: id.to_owned(),
        node_membership: membership,
    })
}

/// Stores the signing request of a node that exists already.
fn renew(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    request: &IssueNodeCertificateRequest,
) -> Result<IssueNodeCertificateResponse, Refusal> {
    let node = tx.get::<Node>(Id::new(id));
    let node = node.ok_or_else(|| NodeRefusal::RenewalOfUnknown { id: id.to_owned() })?;
    let mut node = Node::clone(node);
    node.certificate = Some(requested(id, node.role, request, State::Renew));
    let node = tx.update(node)?;
    Ok(IssueNodeCertificateResponse {
        node_id: id.to_owned(),
        node_membership: node.spec.as_ref().map_or(0, |spec| spec.membership),
    })
}

fn requested(
    id: &str,
    role: i32,
    request: &IssueNodeCertificateRequest,
    state: State,
) -> Shared<Certificate> {
    Shared::new(Certificate {
        role,
        csr: request.csr.clone(),
        status: Some(IssuanceStatus {
            state: state.into(),
            err: String::new(),
        }),
        certificate: Vec::new(),
        cn: id.to_owned(),
    })
}

/// Returns the role that a join token gives.
fn role_of(cluster: &Cluster, token: &str) -> Option<NodeRole> {
    let tokens = cluster.root_ca.as_ref()?.join_tokens.as_ref()?;
    let is = |expected: &str| is_same_token(expected, token);
    if is(&tokens.manager) {
        Some(NodeRole::Manager)
    } else {
        is(&tokens.worker).then_some(NodeRole::Worker)
    }
}

#[tonic::async_trait]
impl NodeCa for NodeCaService {
    /// Requests a certificate: for a new node, whose role the join token determines, for the node that calls, or for the paired engine
    /// whose token it is.
    ///
    /// - `InvalidArgument`: the signing request is missing, or the token is wrong.
    /// - `NotFound`: the node that calls does not exist any more.
    async fn issue_node_certificate(
        &self,
        request: Request<IssueNodeCertificateRequest>,
    ) -> Result<Response<IssueNodeCertificateResponse>, Status> {
        let response = self.issue(request).await?;
        Ok(Response::new(response))
    }

    /// Returns the certificate of a node, once it is issued or the signing request is found to be invalid.
    ///
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no node has this id.
    /// - `Aborted`: the server is shutting down.
    async fn node_certificate_status(
        &self,
        request: Request<NodeCertificateStatusRequest>,
    ) -> Result<Response<NodeCertificateStatusResponse>, Status> {
        let response = self.issued(&request.get_ref().node_id).await?;
        Ok(Response::new(response))
    }
}

impl fmt::Debug for NodeCaService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeCaService")
            .field("store", &self.store)
            .finish_non_exhaustive()
    }
}
