//! Members that reach each other over TLS.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use crate::support::*;
use proposer_raft::{Identity, MemberId, Raft, RaftBuilder, RaftOptions, RequestError, Tls};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use store_core::Store;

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
        Tls::bind_admitting_all(local, None, &identity).unwrap()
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

/// The second certificate of such a bundle was left out without a word.
#[test]
fn files_may_begin_with_a_byte_order_mark() {
    let (other, authority) = (Authority::new(), Authority::new());
    let marked = |text: &str| format!("\u{feff}{text}");
    let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let key = KeyPair::generate().unwrap();
    let identity = Identity {
        certificate: marked(&params.signed_by(&key, &authority.issuer).unwrap().pem()).into(),
        key: marked(&key.serialize_pem()).into(),
        authority: (marked(&other.certificate) + &marked(&authority.certificate)).into(),
        name: None,
    };
    let tls = Tls::bind_admitting_all(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), None, &identity)
        .unwrap();
    let cluster = in_memory(0, RaftOptions::default());
    let first = start(&cluster, ONE, &authority);
    let second = cluster.restart_with(TWO, |member| member.transport(tls).join());
    let added = first.raft.add_member(TWO, &*second.unwrap().address);
    added.wait().unwrap();
}

#[test]
fn a_member_listens_at_another_address_than_the_listed_one() {
    const OUTSIDE: &str = "192.0.2.1:7100";
    let dir = tempfile::tempdir().unwrap();
    proposer_raft::Authority::open(dir.path().join("key"))
        .unwrap()
        .certify(&dir)
        .unwrap();
    let member = || Raft::builder(ONE).members(&[(ONE, OUTSIDE)]).dir(&dir);
    for wrong in [
        member().listen("7100"),
        member()
            .listen("[::]:1")
            .transport(Authority::new().transport()),
    ] {
        let error = wrong.open_or_create().unwrap_err().to_string();
        assert!(error.contains("`listen`"), "{error}");
    }
    let (local, raft) = until("a free port", || {
        let local = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        Some((
            local,
            std::sync::Arc::new(member().listen(local.to_string()).open_or_create().ok()?),
        ))
    });
    let _store = Store::<Jobs>::new(raft.clone()).unwrap();
    assert_eq!(raft.members()[0].address, OUTSIDE);
    std::net::TcpStream::connect(local).unwrap();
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

/// The steps of "Operating a service". `certify` replaced the bundle, so the member no longer trusted the others.
#[test]
fn the_authority_is_rotated_one_member_at_a_time() {
    let base = tempfile::tempdir().unwrap();
    let path = |name: &str| base.path().join(name);
    let certify = |key: &str, dir: &str| {
        proposer_raft::Authority::open(path(key))
            .unwrap()
            .certify(path(dir))
            .unwrap();
    };
    let roots = |dir: &str| fs::read(path(dir).join("authority.pem")).unwrap();
    let trust =
        |dir: &str, roots: Vec<u8>| fs::write(path(dir).join("authority.pem"), roots).unwrap();
    for (key, dir) in [("old.key", "1"), ("old.key", "2"), ("new.key", "new")] {
        certify(key, dir);
    }
    let steps: [&dyn Fn(&str); 3] = [
        &|dir| trust(dir, [roots(dir), roots("new")].concat()),
        &|dir| certify("new.key", dir),
        &|dir| trust(dir, roots("new")),
    ];
    for step in steps {
        for dir in ["1", "2"] {
            step(dir);
            let cluster = in_memory(0, RaftOptions::default());
            let tls = |dir| {
                Tls::bind(
                    SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
                    None,
                    &Identity::read(path(dir)).unwrap(),
                )
                .unwrap()
            };
            let one = cluster
                .restart_with(ONE, |it| it.transport(tls("1")).bootstrap())
                .unwrap();
            let two = cluster
                .restart_with(TWO, |it| it.transport(tls("2")).join())
                .unwrap();
            one.raft.add_member(TWO, &*two.address).wait().unwrap();
        }
    }
}
