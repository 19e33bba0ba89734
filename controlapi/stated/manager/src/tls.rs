//! The server's certificate, and whom it trusts: the cluster's root.
//!
//! The server issues its own certificate. It issues a new one when two thirds of the validity are over, when the clock is set back to
//! before the validity, and when the root's key changes. New connections use the new settings; open ones continue. A member of a cluster
//! keeps its certificate in a file, because it needs it before it has read the store.

mod client_verifier;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use controlapi::internal::cluster_object;
use controlapi::{NodeRefusal, RoleProblem};
use controlapi_authority::{Credentials, Identity, Issuer, MANAGER};
use proposer_journal::internal::Vault;
use proposer_raft::{Connection, TransportFuture};
use prost_types::Timestamp;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, X25519};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use store_core::{Store, Watch};
use store_objects::Orchestration;
use store_objects::wire::Cluster;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use self::client_verifier::ClientVerifier;
use super::{certificate_file, clock};

/// A connection of another member. The future is for the runtime of the log.
pub(crate) type Handover = TransportFuture<'static, Connection>;

/// The protocol of the log's members, in the TLS handshake. All other clients speak HTTP/2.
pub const MEMBERS: &[u8] = b"statehouse-raft";

/// Pause before the server tries again to get a certificate.
const RETRY_AFTER: Duration = Duration::from_mins(1);

/// The current settings for new connections. Clones share them.
#[derive(Clone, Debug)]
pub struct Tls {
    current: Arc<watch::Sender<Arc<Settings>>>,
    /// Gets the connections of other members.
    members: Option<mpsc::Sender<Handover>>,
    /// Where the certificate is kept.
    vault: Option<Arc<Vault>>,
}

/// What a connection needs.
#[derive(Debug)]
pub struct Settings {
    pub credentials: Credentials,
    pub server: Arc<ServerConfig>,
    /// For connections to other members of the log.
    pub(crate) client: Arc<ClientConfig>,
    /// Nodes whose certificates are no longer valid.
    removed: BTreeSet<String>,
    /// The settings from before a restore made this another cluster. A member that has missed the restore knows only those.
    pub(crate) former: Option<Arc<Self>>,
}

/// Why the server cannot use TLS.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// The cluster's root is damaged, or its key is held elsewhere.
    #[error("the cluster's root cannot issue a certificate for the remote port: {0}")]
    Root(String),
    /// The certificates cannot be used.
    #[error("TLS refuses the certificates of the remote port: {0}")]
    Certificates(String),
    /// The disk may be full.
    #[error("cannot save the certificate: {0}")]
    Save(#[from] io::Error),
}

impl Settings {
    fn new(credentials: Credentials, removed: BTreeSet<String>) -> Result<Self, TlsError> {
        let failed = |error: Box<dyn std::error::Error>| TlsError::Certificates(error.to_string());
        let (server, client) = configure(&credentials).map_err(failed)?;
        Ok(Self {
            credentials,
            server: Arc::new(server),
            client: Arc::new(client),
            removed,
            former: None,
        })
    }

    /// Checks that the other end of a connection is a manager of this cluster.
    pub(crate) fn check_manager(&self, peer: &Identity) -> Result<(), NodeRefusal> {
        let problem = if !peer.roles.iter().any(|role| role == MANAGER) {
            RoleProblem::Role { allowed: MANAGER }
        } else if peer.cluster != self.credentials.identity.cluster {
            let cluster = self.credentials.identity.cluster.clone();
            RoleProblem::Cluster { cluster }
        } else if self.removed.contains(&peer.node) {
            let node = peer.node.clone();
            RoleProblem::Removed { node }
        } else {
            return Ok(());
        };
        Err(NodeRefusal::Role(problem))
    }
}

impl Tls {
    /// Returns the settings for a certificate. `members` gets the connections of other members, if this server is one.
    pub fn new(
        credentials: Credentials,
        members: Option<mpsc::Sender<Handover>>,
        vault: Option<Arc<Vault>>,
    ) -> Result<Self, TlsError> {
        let settings = Settings::new(credentials, BTreeSet::new())?;
        Ok(Self {
            current: Arc::new(watch::Sender::new(Arc::new(settings))),
            members,
            vault,
        })
    }

    pub fn current(&self) -> Arc<Settings> {
        Arc::clone(&self.current.borrow())
    }

    /// Returns where to send the connections of other members.
    pub(crate) const fn members(&self) -> Option<&mpsc::Sender<Handover>> {
        self.members.as_ref()
    }

    /// Returns the state directory, if this server is a member of a log.
    pub(crate) const fn vault(&self) -> Option<&Arc<Vault>> {
        self.vault.as_ref()
    }

    /// Renews the certificate if it is due or the root has another key. Adopts a new root, and newly removed nodes.
    pub fn update(&self, cluster: &Cluster, now: SystemTime) -> Result<(), TlsError> {
        let current = self.current();
        let root = cluster.root_ca.as_ref();
        let roots = root.map_or_default(|root| &*root.ca_cert);
        let removed = cluster.blacklisted_certificates.keys().cloned().collect();
        let issuer = Issuer::of(cluster).map_err(|problem| TlsError::Root(problem.to_owned()))?;
        let own = &current.credentials;
        if !own.validity.contains(&now) {
            let [from, until] = [own.validity.start, own.validity.end].map(Timestamp::from);
            tracing::warn!(
                "renewing the server's certificate, which is valid only from {from} until {until}; check this machine's clock, because nodes cannot connect while it is wrong"
            );
        }
        // After a root rotation, the key is still the same. So each certificate comes with the old root's signature of the
        // new one, for nodes that do not know the new root yet.
        let credentials = if !own.fresh().contains(&now) || !issuer.has_signed(&own.certificates) {
            let renewed = issue(&issuer, &own.identity.node, roots, now)?;
            if issuer.has_signed(&own.certificates) {
                renewed.with_intermediates_of(own)
            } else {
                renewed
            }
        } else {
            own.trusting(roots)
        };
        if credentials == *own && removed == current.removed {
            return Ok(());
        }
        if let Some(vault) = &self.vault
            && credentials != *own
        {
            certificate_file::write(vault, &credentials)?;
        }
        let former = if credentials.identity.cluster == own.identity.cluster {
            current.former.clone()
        } else {
            Some(current)
        };
        let settings = Settings {
            former,
            ..Settings::new(credentials, removed)?
        };
        self.current.send_replace(Arc::new(settings));
        Ok(())
    }

    /// Keeps the settings up to date until the store closes.
    pub async fn keep_current(self, store: Store<Orchestration>) {
        let mut changes = store.follow(Watch::table::<Cluster>()).skipping_ahead();
        loop {
            let now = store.now();
            let updated =
                cluster_object(&store.partial_view()).map(|cluster| self.update(cluster, now));
            let due = async {
                if let Ok(Err(error)) = updated {
                    tracing::warn!("cannot renew the server's certificate, retrying: {error}");
                    sleep(RETRY_AFTER).await;
                } else {
                    clock::leaves(&store, self.current().credentials.fresh()).await;
                }
            };
            tokio::select! {
                next = changes.recv_async() => if next.is_err() {
                    return;
                },
                () = due => {}
            }
        }
    }
}

/// Issues a certificate for this server, as the manager `node` of a cluster.
pub fn issue_own(store: &Store<Orchestration>, node: &str) -> Result<Credentials, TlsError> {
    let view = store.partial_view();
    let cluster = cluster_object(&view).map_err(|refusal| TlsError::Root(refusal.to_string()))?;
    let issuer = Issuer::of(cluster).map_err(|problem| TlsError::Root(problem.to_owned()))?;
    let root = cluster.root_ca.as_ref();
    let roots = root.map_or_default(|root| &*root.ca_cert);
    issue(&issuer, node, roots, store.now())
}

fn issue(
    issuer: &Issuer,
    node: &str,
    roots: &[u8],
    now: SystemTime,
) -> Result<Credentials, TlsError> {
    let own = issuer.issue_own(node, roots, now);
    own.map_err(|error| TlsError::Root(error.to_string()))
}

/// Returns the settings for both ends of a connection: this certificate, and the root as the issuer of others.
fn configure(
    credentials: &Credentials,
) -> Result<(ServerConfig, ClientConfig), Box<dyn std::error::Error>> {
    let certificates = |text| CertificateDer::pem_slice_iter(text).collect::<Result<Vec<_>, _>>();
    let mut roots = RootCertStore::empty();
    for root in certificates(&credentials.roots)? {
        roots.add(root)?;
    }
    let roots = Arc::new(roots);
    let own = certificates(&credentials.certificates)?;
    let key = PrivateKeyDer::from_pem_slice(&credentials.key)?;
    let provider = Arc::new(provider());
    let clients =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            // With hints, nodes of other clusters would send no certificate, and get a misleading error.
            .clear_root_hint_subjects()
            .allow_unauthenticated()
            .build()?;
    let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(Arc::new(ClientVerifier(clients)))
        .with_single_cert(own.clone(), key.clone_key())?;
    server.alpn_protocols = vec![b"h2".to_vec(), MEMBERS.to_vec()];
    // A resumed session would skip the check whether the client's certificate is still valid.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(own, key)?;
    client.alpn_protocols = vec![MEMBERS.to_vec()];
    Ok((server, client))
}

#[expect(
    deprecated,
    reason = "its successor needs a C compiler; the nodes' own TLS has no post-quantum algorithms either"
)]
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        // The default contains P-384 and prefers it. It takes milliseconds of a processor, and another round trip with engines, which
        // expect X25519.
        kx_groups: vec![X25519, SECP256R1],
        ..rustls::crypto::ring::default_provider()
    }
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use rustls::NamedGroup;
    use rustls::pki_types::ServerName;
    use store_objects::IdSource;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

    use super::*;
    use crate::bootstrap::bootstrap;

    type Ends = (
        client::TlsStream<DuplexStream>,
        server::TlsStream<DuplexStream>,
    );

    /// Connects to a server with these settings.
    async fn connect(tls: &Tls) -> io::Result<Ends> {
        let (settings, (near, far)) = (tls.current(), duplex(1 << 16));
        let acceptor = TlsAcceptor::from(Arc::clone(&settings.server));
        let name = ServerName::try_from(MANAGER).unwrap();
        let connector = TlsConnector::from(Arc::clone(&settings.client));
        tokio::try_join!(connector.connect(name, near), acceptor.accept(far))
    }

    /// Regression: most of the time that a thousand workers needed to join was for keys on the curve P-384.
    #[tokio::test]
    async fn connections_use_fast_keys() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        let own = issue_own(&store, "n1").unwrap();
        let (_, server) = connect(&Tls::new(own, None, None).unwrap()).await.unwrap();
        let group = server.get_ref().1.negotiated_key_exchange_group().unwrap();
        assert_eq!(group.name(), NamedGroup::X25519);
    }

    #[tokio::test]
    #[ignore = "waits for timeouts: cargo xtask ci ignored"]
    async fn an_expiring_certificate_is_replaced_without_closing_connections() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        let view = store.view();
        let cluster = cluster_object(&view).unwrap();
        let roots = &cluster.root_ca.as_ref().unwrap().ca_cert;
        // Certificates are valid for 90 days. This one expires during the test.
        let left = Duration::from_secs(3);
        let begin = SystemTime::now() - Duration::from_hours(90 * 24) + left;
        let issuer = Issuer::of(cluster).unwrap();
        let old = issuer.issue_own("n1", roots, begin).unwrap();
        let tls = Tls::new(old.clone(), None, None).unwrap();

        let (mut client, mut server) = connect(&tls).await.unwrap();
        let mut current = tls.current.subscribe();
        tokio::spawn(tls.clone().keep_current(store.clone()));
        current.changed().await.unwrap();
        assert_ne!(tls.current().credentials, old);
        // Certificates count in whole seconds.
        sleep(left + Duration::from_secs(1)).await;
        connect(&tls).await.unwrap();
        let expired = Tls::new(old, None, None).unwrap();
        assert!(connect(&expired).await.is_err());
        client.write_all(b"still open").await.unwrap();
        client.flush().await.unwrap();
        let mut received = [0; 10];
        server.read_exact(&mut received).await.unwrap();
        assert_eq!(&received, b"still open");
    }

    /// Regression: after a start with a clock that was 100 days ahead, nobody could connect until that date.
    #[tokio::test]
    async fn a_certificate_that_is_not_valid_yet_is_replaced() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        let view = store.view();
        let cluster = cluster_object(&view).unwrap();
        let tls = Tls::new(issue_own(&store, "n1").unwrap(), None, None).unwrap();
        let now = SystemTime::now();
        tls.update(cluster, now + Duration::from_hours(100 * 24))
            .unwrap();
        assert!(connect(&tls).await.is_err());
        tls.update(cluster, now).unwrap();
        connect(&tls).await.unwrap();
    }
}
