//! Members that reach each other over TLS.

use std::net::{Ipv4Addr, SocketAddr};

use crate::support::*;
use proposer_raft::{Identity, RaftOptions, RequestError, Storage, Tls, Transport};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

/// Signs the certificates of a cluster.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
}

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::new([]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap().pem();
        let issuer = Issuer::new(params, key);
        Self {
            issuer,
            certificate,
        }
    }

    /// Returns a transport with a certificate for this machine.
    fn transport(&self) -> Tls {
        let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        let key = KeyPair::generate().unwrap();
        let identity = Identity {
            certificate: params.signed_by(&key, &self.issuer).unwrap().pem().into(),
            key: key.serialize_pem().into(),
            authority: self.certificate.clone().into(),
            name: None,
        };
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        Tls::bind(local, None, &identity).unwrap()
    }
}

fn start(id: u64, transport: impl Transport) -> Node {
    let storage = Storage::in_memory().unwrap();
    Node::start(id, transport, storage, RaftOptions::default())
}

#[test]
fn members_replicate_over_tls() {
    let authority = Authority::new();
    let mut nodes = vec![start(1, authority.transport())];
    for id in [2, 3] {
        let node = start(id, authority.transport());
        nodes[0].raft.add(node.id, &*node.address).wait().unwrap();
        nodes[0].raft.promote(node.id).wait().unwrap();
        nodes.push(node);
    }
    let mut cluster = Cluster {
        nodes,
        ..Cluster::start(0, RaftOptions::default())
    };
    let last = cluster.create("first");
    cluster.assert_agreement(last);
    drop(cluster.nodes.remove(0));
    let last = cluster.create("second");
    cluster.assert_agreement(last);
}

#[test]
fn a_member_with_a_certificate_of_another_authority_is_not_admitted() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let first = start(1, ours.transport());
    let stranger = start(2, theirs.transport());
    first
        .raft
        .add(stranger.id, &*stranger.address)
        .wait()
        .unwrap();
    let promoted = first.raft.promote(stranger.id).wait();
    assert_eq!(promoted, Err(RequestError::Unreachable(stranger.id)));
    assert_eq!(stranger.raft.members(), []);
}
