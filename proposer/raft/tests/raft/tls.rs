//! Members that reach each other over TLS.

use std::net::{Ipv4Addr, SocketAddr};

use crate::support::*;
use proposer_raft::{Identity, MemberId, RaftBuilder, RaftOptions, RequestError, Tls};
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

/// Starts a member. The first one begins the cluster.
fn start(cluster: &Cluster, id: MemberId, authority: &Authority) -> Node {
    let begin = if id == ONE {
        RaftBuilder::bootstrap
    } else {
        RaftBuilder::join
    };
    cluster
        .restart_with(id, |member| begin(member.transport(authority.transport())))
        .unwrap()
}

#[test]
fn members_replicate_over_tls() {
    let (authority, cluster) = (Authority::new(), in_memory(0, RaftOptions::default()));
    let mut last = start(&cluster, ONE, &authority);
    for id in [TWO, THREE] {
        let node = start(&cluster, id, &authority);
        last.raft.add_member(id, &*node.address).wait().unwrap();
        last = node;
    }
    let last = cluster.create("first");
    cluster.assert_agreement(last);
    cluster.stop(ONE);
    let last = cluster.create("second");
    cluster.assert_agreement(last);
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_member_with_a_certificate_of_another_authority_is_not_admitted() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let cluster = in_memory(0, RaftOptions::default());
    let first = start(&cluster, ONE, &ours);
    let stranger = start(&cluster, TWO, &theirs);
    first
        .raft
        .add(stranger.id, &*stranger.address)
        .wait()
        .unwrap();
    let promoted = first.raft.promote(stranger.id).wait();
    assert_eq!(promoted, Err(RequestError::Unreachable(stranger.id)));
    assert_eq!(stranger.raft.members(), []);
}
