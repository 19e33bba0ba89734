//! Joins the managers of a cluster.
//!
//! 1. The token contains the digest of the cluster's root certificate, so the server knows whom to trust.
//! 2. It makes sure that the other end is a `stated`. With the token, it then requests a manager's certificate, as every node does.
//! 3. It starts as a member without state, checks that it reaches the leader, and reports its address.
//!    The leader adds it to the log (`membership.rs`).
//! 4. It waits until it has the state.

use std::sync::Arc;
use std::time::Duration;

use controlapi_authority::{Credentials, MANAGER, is_token_of, signing_request};
use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::node_ca_client::NodeCaClient;
use controlapi_rpc::statehouse::StatusRequest;
use controlapi_rpc::statehouse::store_client::StoreClient;
use futures_util::future::BoxFuture;
use proposer::Key;
use proposer_raft::RequestError;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, Error as RustlsError, SignatureScheme};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{
    GetRootCaCertificateRequest, IssueNodeCertificateRequest, ListNodesRequest,
    NodeCertificateStatusRequest, NodeRole, list_nodes_request,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::{Certificate, Channel, Endpoint};
use tonic::{Code, Request, Status};

use super::autolock::LOCKS_HEADER;
use super::cluster::{Cluster, base_tls, causes, client_tls, endpoint, open};
use super::membership::Membership;
use super::tls::provider;

/// Header of a request for a certificate that is for a manager. The leader then refuses the token for workers, and creates no node.
pub const AS_MANAGER_HEADER: &str = "statehouse-as-manager";

/// Timeout for the certificate.
const CERTIFICATE_MAX: Duration = Duration::from_secs(30);
/// Timeout for being added to the log, which may need an election.
const ADD_MAX: Duration = Duration::from_secs(30);
/// Time in which the cluster replaces a leader that has just died.
const ELECTION_MAX: Duration = Duration::from_secs(8);
/// Pause before another attempt.
const RETRY_AFTER: Duration = Duration::from_millis(300);

/// Why the server cannot join a cluster.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The token is not one.
    #[error(
        "this is not a join token; on a manager, `statectl cluster join-token manager` (or `worker`) prints one"
    )]
    NotAToken,
    /// Nobody answers, or not a `stated` or an engine.
    #[error(
        "cannot reach a manager at {address}: {cause}; check the address, and that its cluster has a leader"
    )]
    Unreachable {
        /// The address.
        address: String,
        /// What went wrong.
        cause: String,
    },
    /// The token belongs to another cluster.
    #[error(
        "the token does not belong to the cluster at {address}; if its root was replaced, `statectl cluster join-token manager` (or `worker`) prints a new one"
    )]
    OtherCluster {
        /// The address.
        address: String,
    },
    /// The other end is a manager of Docker's own swarm mode.
    #[error(
        "the manager at {address} is Docker's own, and a `stated` cannot share its log; nothing was changed there. To take that swarm over, use `stated import` on its manager"
    )]
    DockerSwarm {
        /// The address.
        address: String,
    },
    /// The cluster rejects this server.
    #[error("the cluster at {address} rejects this server: {reason}")]
    Rejected {
        /// The address.
        address: String,
        /// Its answer.
        reason: String,
    },
    /// The server received a damaged certificate, or could not create a key.
    #[error("cannot get a certificate: {0}")]
    Certificate(String),
}

/// Returns the root certificate of the cluster at an address (`HOST:PORT`), in PEM.
///
/// The join token contains its digest. So the caller can trust it, although it has nothing else to check the connection with.
///
/// # Errors
/// If nobody answers, the text is not a join token, or the token belongs to another cluster.
pub async fn root_certificate(address: &str, token: &str) -> Result<Vec<u8>, JoinError> {
    is_token_of(token, &[]).ok_or(JoinError::NotAToken)?;
    let untrusted = endpoint(address)
        .and_then(|endpoint| endpoint.tls_config_with_verifier(base_tls(), Arc::new(Untrusted)));
    let mut authority = CaClient::new(connect(address, untrusted).await?);
    let root = authority.get_root_ca_certificate(GetRootCaCertificateRequest {});
    let root = timeout(CERTIFICATE_MAX, root).await;
    let root = root.unwrap_or_else(|_| Err(Status::unavailable("it does not answer")));
    let root = root.map_err(|status| rejected(address, &status))?;
    let root = root.into_inner().certificate;
    if is_token_of(token, &root) != Some(true) {
        let address = address.to_owned();
        return Err(JoinError::OtherCluster { address });
    }
    Ok(root)
}

/// Requests a manager's certificate from the cluster at an address.
pub async fn certificate(address: &str, token: &str) -> Result<Credentials, JoinError> {
    let root = root_certificate(address, token).await?;
    let tls = base_tls()
        .ca_certificate(Certificate::from_pem(&root))
        .domain_name(MANAGER);
    let trusted = endpoint(address).and_then(|endpoint| endpoint.tls_config(tls));
    let channel = connect(address, trusted).await?;
    // Before the request that creates a node. Without a certificate, a `stated` answers `PermissionDenied`.
    let mut store = StoreClient::new(channel.clone());
    let status = timeout(CERTIFICATE_MAX, store.status(StatusRequest {})).await;
    match status.unwrap_or_else(|_| Err(Status::unavailable("it does not answer"))) {
        Err(status) if status.code() == Code::Unimplemented => {
            let address = address.to_owned();
            return Err(JoinError::DockerSwarm { address });
        }
        Err(status) if status.code() != Code::PermissionDenied => {
            return Err(rejected(address, &status));
        }
        _ => {}
    }
    let issued = timeout(CERTIFICATE_MAX, issued(channel, token, &root)).await;
    let issued = issued.unwrap_or_else(|_| Err(Status::unavailable("it issues no certificate")));
    let credentials = issued.map_err(|status| rejected(address, &status))??;
    let roles = &credentials.identity.roles;
    if !roles.iter().any(|role| role == MANAGER) {
        let problem = "the cluster has issued one without the role of a manager";
        return Err(JoinError::Certificate(problem.to_owned()));
    }
    Ok(credentials)
}

/// Returns the key with which the cluster's managers encrypt their directories, if they do.
pub async fn unlock_key(address: &str, own: &Credentials) -> Result<Option<Key>, JoinError> {
    let answer = CaClient::new(connect_as(own, address).await?)
        .get_unlock_key(controlapi_rpc::unlock_key::request(None))
        .await;
    let answer = answer.map_err(|status| rejected(address, &status))?;
    let key = <[u8; 32]>::try_from(&*answer.get_ref().unlock_key).ok();
    Ok(key
        .filter(|_| answer.metadata().contains_key(LOCKS_HEADER))
        .map(Key::from))
}

/// Connects to the manager at an address, with the certificate that [`certificate`] has returned.
pub async fn connect_as(own: &Credentials, address: &str) -> Result<Channel, JoinError> {
    let trusted = endpoint(address).and_then(|endpoint| {
        endpoint
            .timeout(CERTIFICATE_MAX)
            .tls_config(client_tls(own))
    });
    connect(address, trusted).await
}

async fn connect(
    address: &str,
    endpoint: Result<Endpoint, tonic::transport::Error>,
) -> Result<Channel, JoinError> {
    let channel = async { open(endpoint?).await }.await;
    channel.map_err(|error| unreachable(address, causes(&error)))
}

fn unreachable(address: &str, cause: String) -> JoinError {
    JoinError::Unreachable {
        address: address.to_owned(),
        cause,
    }
}

pub fn rejected(address: &str, status: &Status) -> JoinError {
    match status.code() {
        Code::Unavailable => unreachable(address, status.message().to_owned()),
        _ => JoinError::Rejected {
            address: address.to_owned(),
            reason: status.message().to_owned(),
        },
    }
}

async fn issued(
    channel: Channel,
    token: &str,
    root: &[u8],
) -> Result<Result<Credentials, JoinError>, Status> {
    let (key, csr) = match signing_request() {
        Ok(request) => request,
        Err(error) => return Ok(Err(JoinError::Certificate(error.to_string()))),
    };
    let mut nodes = NodeCaClient::new(channel);
    let mut request = Request::new(IssueNodeCertificateRequest {
        role: NodeRole::Manager.into(),
        csr,
        token: token.to_owned(),
        availability: Availability::Drain.into(),
    });
    request.metadata_mut().insert(AS_MANAGER_HEADER, 1.into());
    let node_id = nodes.issue_node_certificate(request).await?;
    let node_id = node_id.into_inner().node_id;
    let status = NodeCertificateStatusRequest { node_id };
    let status = nodes.node_certificate_status(status).await?.into_inner();
    let certificate = status.certificate.unwrap_or_default().certificate;
    let credentials = Credentials::new(&key, &certificate, root);
    let damaged = || JoinError::Certificate("the answer has none".to_owned());
    Ok(credentials.ok_or_else(damaged))
}

/// Makes this server a member of the log, and waits until it has the state.
#[inline(never)]
pub fn enter<'a>(
    membership: &'a Membership,
    address: &'a str,
) -> BoxFuture<'a, Result<(), JoinError>> {
    Box::pin(async move {
        let member = membership.cluster().member();
        let Some(member) = member else { return Ok(()) };
        check_leader(membership.cluster(), address).await?;
        let added = async {
            loop {
                match membership.report_to(address).await {
                    Ok(()) => return Ok(()),
                    // An election, or another change of the members, may be in progress.
                    Err(status) if status.code() == Code::Unavailable => {
                        tracing::info!("waiting for the cluster: {}", status.message());
                        sleep(RETRY_AFTER).await;
                    }
                    Err(status) => return Err(status),
                }
            }
        };
        let added = timeout(ADD_MAX, added).await;
        let added =
            added.unwrap_or_else(|_| Err(Status::unavailable("it does not answer in time")));
        added.map_err(|status| JoinError::Rejected {
            address: address.to_owned(),
            reason: status.message().to_owned(),
        })?;
        tracing::info!("joined; receiving the state");
        while let Err(error) = member.log.catch_up().await {
            if error == RequestError::Stopped {
                let (address, reason) = (address.to_owned(), error.to_string());
                return Err(JoinError::Rejected { address, reason });
            }
            tracing::info!("still receiving the state: {error}");
        }
        Ok(())
    })
}

/// Accepts every certificate: the token says whether the root that the server sends is the right one.
#[derive(Debug)]
pub struct Untrusted;

impl ServerCertVerifier for Untrusted {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, RustlsError> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, RustlsError> {
        let algorithms = provider().signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, &algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, RustlsError> {
        let algorithms = provider().signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, &algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}

/// Fails if this machine cannot reach the address that the leader advertises. It would get a vote all the same, and never serve a client.
async fn check_leader(cluster: &Cluster, address: &str) -> Result<(), JoinError> {
    let unreachable_leader = async || {
        let request = ListNodesRequest {
            filters: Some(list_nodes_request::Filters {
                roles: vec![NodeRole::Manager.into()],
                ..Default::default()
            }),
        };
        // The next step reports why the cluster does not answer.
        let mut control = ControlClient::new(cluster.connect(address).await.ok()?);
        let nodes = control.list_nodes(request).await.ok()?.into_inner().nodes;
        let mut managers = nodes.into_iter().filter_map(|node| node.manager_status);
        let leader = managers.find(|manager| manager.leader)?;
        cluster.connect(&leader.addr).await.err()
    };
    let end = Instant::now() + ELECTION_MAX;
    while let Some(error) = unreachable_leader().await {
        if Instant::now() >= end {
            let reason = format!(
                "{error}. That is the address which the leader advertises; open the way there, or restart the leader with an --advertise that this machine reaches"
            );
            let address = address.to_owned();
            return Err(JoinError::Rejected { address, reason });
        }
        sleep(RETRY_AFTER).await;
    }
    Ok(())
}
