//! The managers of the cluster, as this one sees them.

use std::error::Error;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use controlapi_authority::{Credentials, MANAGER};
use futures_util::future::BoxFuture;
use proposer_raft::{Leadership, Raft};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

use super::addresses::{Advertised, is_local};
use super::member_name::{full_address, parts};
use super::tls::Tls;
use super::transport;

/// Bytes that a client may send on one stream before the server reads them. Requests up to this size do not count towards
/// the memory for requests.
pub const STREAM_WINDOW: u32 = 64 << 10;
/// The largest window of HTTP/2 (RFC 9113, section 6.9.1).
pub const WINDOW_MAX: u32 = u32::MAX >> 1;
/// Limit for the headers of another manager's response. The warnings of a restore take up to 1 MiB, and headers far beyond the limit close
/// the connection.
const HEADER_BYTES_MAX: u32 = 16 << 20;
/// Timeout for a new connection to another manager.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for the TLS handshake. The kernel accepts connections for a process that is frozen.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of probes on a connection, and the timeout for their answer. A machine that loses power closes no connection.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// The managers of the cluster. Clones are cheap.
///
/// A server without a remote port is its only manager, and always leads.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The node and the address of this manager, if it is the only one.
    alone: (String, String),
    member: Option<Member>,
    /// The configuration file from which this manager has its join token.
    token_file: Option<Arc<Path>>,
}

/// The log that the managers share, as this one sees it.
#[derive(Clone, Debug)]
pub struct Member {
    pub log: Arc<Raft>,
    pub tls: Tls,
    at_start: Advertised,
    advertised: watch::Sender<Advertised>,
    leadership: watch::Receiver<Leadership>,
}

impl Member {
    /// Returns where this manager wants to be reached. The log may still list another address.
    pub fn advertised(&self) -> Advertised {
        self.advertised.borrow().clone()
    }
}

/// Who leads the cluster. Only the leader can change the state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leader {
    /// This manager.
    Here,
    /// Another manager.
    At {
        /// The id of its node.
        node: String,
        /// Its address for [`Cluster::connect`], as `HOST:PORT`.
        address: String,
    },
    /// None, or it is unknown: an election usually takes about a second.
    Unknown,
}

/// One manager of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct ManagerStatus {
    /// The id of its node. Empty for a server without a remote port, which is not a node.
    pub node: String,
    /// Its address for [`Cluster::connect`], as `HOST:PORT`. Empty for a server without a remote port.
    pub address: String,
    /// Whether it has a vote.
    pub is_voter: bool,
    /// Whether it leads the cluster.
    pub is_leader: bool,
    /// Whether it answers the leader. `None` if unknown: only the leader knows.
    pub is_reachable: Option<bool>,
    /// Whether this manager has heard from it recently. Known also while nobody leads.
    pub is_in_contact: bool,
    /// Whether it reports that its disk hangs. Always false without a remote port; ask the store then.
    pub is_flush_overdue: bool,
}

/// Why a manager cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot connect to the manager at {address}: {cause}")]
pub struct ConnectError {
    /// The manager's address.
    pub address: String,
    /// What went wrong.
    pub cause: String,
}

impl Cluster {
    /// Returns the cluster of a member of a log.
    pub fn of(log: Arc<Raft>, tls: Tls, advertised: Advertised) -> Self {
        let leadership = log.leadership();
        let cluster = Self {
            alone: Default::default(),
            token_file: None,
            member: Some(Member {
                log,
                tls,
                at_start: advertised.clone(),
                advertised: watch::Sender::new(advertised),
                leadership,
            }),
        };
        cluster.choose_address();
        cluster
    }

    /// Names the file that has this manager's join token.
    #[must_use]
    pub fn with_token_file(mut self, path: Option<&Path>) -> Self {
        self.token_file = path.map(Arc::from);
        self
    }

    /// Returns what to tell the operator if all users can read that file.
    #[must_use]
    pub fn token_problem(&self) -> Option<String> {
        crate::token_file::problem(self.token_file.as_ref()?)
    }

    /// Adapts what this manager advertises to the addresses that its machine has now.
    pub(crate) fn choose_address(&self) {
        if let Some(member) = &self.member {
            let listed = self.listed_address(&self.node());
            let now = member
                .at_start
                .preferring_known(listed.as_deref(), is_local);
            member.advertised.send_replace(now);
        }
    }

    /// Returns the address of a manager according to the log.
    pub(crate) fn listed_address(&self, node: &str) -> Option<String> {
        let mut members = self.members().into_iter();
        Some(members.find(|member| member.node == node)?.address)
    }

    /// Returns a cluster with a single manager whose log is its own.
    pub const fn alone(node: String, address: String) -> Self {
        Self {
            token_file: None,
            alone: (node, address),
            member: None,
        }
    }

    /// Returns the log, if managers share one.
    pub const fn member(&self) -> Option<&Member> {
        self.member.as_ref()
    }

    /// Returns the id of this manager's node. Empty for a server without a remote port.
    #[must_use]
    pub fn node(&self) -> String {
        match &self.member {
            Some(member) => member.tls.current().credentials.identity.node.clone(),
            None => self.alone.0.clone(),
        }
    }

    /// Returns who leads.
    #[must_use]
    pub fn leader(&self) -> Leader {
        let Some(member) = &self.member else {
            return Leader::Here;
        };
        match &*member.leadership.borrow() {
            Leadership::Leads => Leader::Here,
            Leadership::Follows(Some(peer)) => {
                let (node, address) = parts(peer.name());
                Leader::At {
                    node: node.to_owned(),
                    address: address.to_owned(),
                }
            }
            Leadership::Follows(None) | Leadership::Unknown | Leadership::Ended => Leader::Unknown,
        }
    }

    /// Waits until the leader has changed since the last call, or since this value was cloned.
    ///
    /// # Cancel safety
    /// Safe: the next call returns at once if there was a change.
    pub async fn changed(&mut self) {
        if let Some(member) = &mut self.member
            && member.leadership.changed().await.is_ok()
        {
            return;
        }
        // This server is alone, or the log was dropped.
        std::future::pending::<()>().await;
    }

    /// Returns all managers that are members of the log, in a fixed order.
    #[must_use]
    pub fn members(&self) -> Vec<ManagerStatus> {
        let Some(member) = &self.member else {
            let (node, address) = self.alone.clone();
            return vec![ManagerStatus {
                node,
                address,
                is_voter: true,
                is_leader: true,
                is_reachable: Some(true),
                is_in_contact: true,
                is_flush_overdue: false,
            }];
        };
        let members = member.log.members().into_iter();
        let members = members.map(|member| {
            let (node, address) = parts(&member.address);
            ManagerStatus {
                node: node.to_owned(),
                address: address.to_owned(),
                is_voter: member.is_voter,
                is_leader: member.is_leader,
                is_reachable: member.answers,
                is_in_contact: member.is_in_contact,
                is_flush_overdue: member.is_flush_overdue,
            }
        });
        members.collect()
    }

    /// Checks that the manager `node` answers at an address, and not another one that has taken its place.
    pub async fn probe(&self, node: &str, address: &str) -> io::Result<()> {
        let member = self.member.as_ref().ok_or(io::ErrorKind::Unsupported)?;
        let address = full_address(node, address);
        timeout(
            CONNECT_TIMEOUT,
            transport::connect(
                &proposer_raft::internal::Connector::default(),
                &member.tls.current(),
                &address,
            ),
        )
        .await?
        .map(drop)
    }

    /// Connects to another manager with this one's certificate.
    ///
    /// # Errors
    /// If the other end does not answer, or is not a manager of this cluster.
    pub async fn connect(&self, address: &str) -> Result<Channel, ConnectError> {
        self.connect_with(address, &|endpoint| endpoint).await
    }

    /// Like [`Self::connect`], with further settings.
    pub async fn connect_with(
        &self,
        address: &str,
        configure: &(dyn Fn(Endpoint) -> Endpoint + Sync),
    ) -> Result<Channel, ConnectError> {
        let failed = |cause: String| ConnectError {
            address: address.to_owned(),
            cause,
        };
        let Some(member) = &self.member else {
            return Err(failed("this server is the only manager".to_owned()));
        };
        let tls = client_tls(&member.tls.current().credentials);
        let connected = async {
            let endpoint = endpoint(address)?.http2_max_header_list_size(HEADER_BYTES_MAX);
            open(configure(endpoint).tls_config(tls)?).await
        };
        connected.await.map_err(|error| failed(causes(&error)))
    }
}

/// Returns the TLS settings that all calls to a manager begin with.
pub(crate) fn base_tls() -> ClientTlsConfig {
    ClientTlsConfig::new().timeout(HANDSHAKE_TIMEOUT)
}

/// Returns the TLS settings with which a manager calls another one.
pub(crate) fn client_tls(own: &Credentials) -> ClientTlsConfig {
    base_tls()
        .ca_certificate(Certificate::from_pem(&own.roots))
        .identity(Identity::from_pem(&own.certificates, &own.key))
        .domain_name(MANAGER)
}

/// Returns the settings for a connection to a manager, without those for TLS.
pub(crate) fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("https://{address}"))?
        // Clients share the connection, so the unread responses of one must not fill its window.
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(WINDOW_MAX)
        // By default, the connection closes once 1 024 responses have arrived for cancelled requests, however long that takes.
        .http2_max_local_error_reset_streams(None)
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PROBE_INTERVAL)
        .keep_alive_timeout(PROBE_INTERVAL))
}

/// Connects to an endpoint. Returns a box, so that the crates above do not compile the HTTP/2 client again.
#[inline(never)]
pub(crate) fn open(
    endpoint: Endpoint,
) -> BoxFuture<'static, Result<Channel, tonic::transport::Error>> {
    Box::pin(async move { endpoint.connect().await })
}

/// Returns the innermost cause of an error: the outer ones of tonic say only `transport error`.
pub(crate) fn causes(error: &dyn Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string().trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use hyper::{Request, Response};
    use hyper_util::rt::TokioIo;
    use tokio::io::{copy, duplex, join, split};
    use tokio::time::sleep;
    use tonic::body::Body;
    use tonic::codegen::Bytes;
    use tower::{ServiceExt as _, service_fn};

    use super::*;

    /// Regression: the client closed the connection after 1 024 responses that had crossed the cancellation of their requests.
    #[tokio::test(start_paused = true)]
    async fn late_responses_do_not_end_a_connection() {
        let (client, link) = duplex(1 << 20);
        let ((mut sent, answers), (requests, mut delivered)) = (split(link), duplex(1 << 20));
        let mut client = Some(client);
        let connector = service_fn(move |_| {
            std::future::ready(client.take().map(TokioIo::new).ok_or("a second connection"))
        });
        let channel = Channel::new(connector, endpoint("leader").unwrap());
        let call = || tokio::spawn(channel.clone().oneshot(Request::new(Body::empty())));
        let (hasty, patient): (Vec<_>, _) = ((0..2_000).map(|_| call()).collect(), call());
        // The server gets the requests, but not their cancellations.
        let pause = Duration::from_millis(1);
        let handshake = h2::server::handshake(join(requests, answers));
        let (_, server) = tokio::join!(timeout(pause, copy(&mut sent, &mut delivered)), handshake);
        hasty.iter().for_each(tokio::task::JoinHandle::abort);
        sleep(pause).await;
        let mut server: h2::server::Connection<_, Bytes> = server.unwrap();
        while let Ok(Some(Ok((_, mut respond)))) = timeout(pause, server.accept()).await {
            respond.send_response(Response::new(()), true).unwrap();
        }
        patient.now_or_never().unwrap().unwrap().unwrap();
    }

    #[test]
    fn a_single_server_leads() {
        let cluster = Cluster::default();
        assert_eq!(cluster.leader(), Leader::Here);
        assert_eq!(cluster.members().len(), 1);
    }
}
