//! Certificates in files that another program renews.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::SystemTime;

use proposer::Cluster as _;
use proposer_raft::{Identity, IdentityFiles, MemberId, Raft, RaftBuilder, StartError};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, date_time_ymd,
};
use store_core::Store;
use tempfile::TempDir;

use crate::support::*;

const NAME: &str = "member.jobs.test";

struct Issuer(CertifiedIssuer<'static, KeyPair>);

impl Issuer {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// Returns a certificate that expires at the beginning of a year.
    fn issue(&self, name: &str, year: i32) -> Identity {
        self.issue_with(name, |params| params.not_after = date_time_ymd(year, 1, 1))
    }

    fn issue_with(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Identity {
        let (mut params, key) = (
            CertificateParams::new([name.to_owned()]).unwrap(),
            KeyPair::generate().unwrap(),
        );
        change(&mut params);
        Identity {
            certificate: params.signed_by(&key, &self.0).unwrap().pem().into(),
            key: key.serialize_pem().into(),
            authority: self.0.pem().into(),
            name: Some(NAME.to_owned()),
        }
    }
}

/// A member's directory, which has its certificates, too.
struct Pod {
    dir: TempDir,
}

struct Running {
    address: SocketAddr,
    raft: Arc<Raft>,
    store: Store<Jobs>,
}

impl Pod {
    fn new(identity: &Identity) -> Self {
        let pod = Self {
            dir: tempfile::tempdir().unwrap(),
        };
        pod.renew(identity);
        pod
    }

    fn files(&self) -> IdentityFiles {
        let [certificate, key, authority] =
            ["tls.crt", "tls.key", "ca.crt"].map(|name| self.dir.path().join(name));
        IdentityFiles {
            certificate,
            key,
            authority,
            name: NAME.to_owned(),
        }
    }

    fn renew(&self, identity: &Identity) {
        let files = self.files();
        fs::write(files.certificate, &identity.certificate).unwrap();
        fs::write(files.key, &identity.key).unwrap();
        fs::write(files.authority, &identity.authority).unwrap();
    }

    /// Member 1 bootstraps a cluster, and the others wait to be added.
    fn start(&self, id: MemberId) -> Result<Running, StartError> {
        loop {
            let address = TcpListener::bind("127.0.0.1:0")
                .unwrap()
                .local_addr()
                .unwrap();
            let member = Raft::builder(id)
                .members(&[(id, address.to_string())])
                .dir(&self.dir)
                .identity_files(self.files());
            let begin = if id == ONE {
                RaftBuilder::bootstrap
            } else {
                RaftBuilder::join
            };
            match begin(member) {
                // Another test has taken the port.
                Err(StartError::Io { source, .. })
                    if source.kind() == std::io::ErrorKind::AddrInUse => {}
                raft => {
                    let raft = Arc::new(raft?);
                    return Ok(Running {
                        address,
                        store: Store::new(Arc::clone(&raft))?,
                        raft,
                    });
                }
            }
        }
    }
}

impl Running {
    fn expires_in(&self, year: i32) -> bool {
        self.raft.stats().certificate_expiry == Some(SystemTime::from(date_time_ymd(year, 1, 1)))
    }

    fn add(&self, id: MemberId, other: &Self) {
        self.raft
            .add_member(id, other.address.to_string())
            .wait()
            .unwrap();
        other.store.view_latest().wait().unwrap();
    }
}

/// After the first certificate had expired, each new connection failed. Here, the others refuse it because its authority is gone.
#[test]
fn new_connections_use_the_renewed_files() {
    let (old, new) = (Issuer::new("old"), Issuer::new("new"));
    // Years before 2050 have another encoding.
    let pod = Pod::new(&old.issue("*.jobs.test", 2049));
    let first = pod.start(ONE).unwrap();
    assert!(first.expires_in(2049));
    pod.renew(&new.issue(NAME, 2100));
    until("the renewal", || first.expires_in(2100).then_some(()));
    let other = Pod::new(&new.issue(NAME, 2100));
    first.add(TWO, &other.start(TWO).unwrap());
}

/// A pipe without a writer blocks its reader, like a volume that hangs.
#[test]
fn a_volume_that_hangs_delays_neither_connections_nor_the_end() {
    let identity = Issuer::new("root").issue(NAME, 2100);
    let (pod, other) = (Pod::new(&identity), Pod::new(&identity));
    let first = pod.start(ONE).unwrap();
    let pipe = pod.dir.path().join("pipe");
    assert!(
        std::process::Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    fs::rename(pipe, pod.files().key).unwrap();
    // This returns once the member has opened the pipe. Its read then waits for the end of the file.
    let _writer = fs::File::options()
        .write(true)
        .open(pod.files().key)
        .unwrap();
    first.add(TWO, &other.start(TWO).unwrap());
    first.store.close();
}

/// The error named the certificate's file, also if the key or the authority was at fault.
#[test]
fn unusable_files_fail_the_start_with_their_fault() {
    let issuer = Issuer::new("root");
    let good = || issuer.issue(NAME, 2100);
    let for_servers = |params: &mut CertificateParams| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    };
    let unknown_key = b"-----BEGIN PRIVATE KEY-----\nMAA=\n-----END PRIVATE KEY-----\n".to_vec();
    for (identity, subject, expected) in [
        (
            Identity {
                authority: Vec::new(),
                ..good()
            },
            "ca.crt",
            "ca.crt: the authority is unusable (it contains no certificate",
        ),
        (
            Identity {
                certificate: good().certificate[..200].to_vec(),
                ..good()
            },
            "tls.crt",
            "tls.crt: the certificate is unusable",
        ),
        (
            Identity {
                key: good().key,
                ..good()
            },
            "tls.key",
            "tls.key: the key does not belong to the certificate",
        ),
        (
            Identity {
                key: unknown_key,
                ..good()
            },
            "tls.key",
            "tls.key: the key is not supported; use P-256",
        ),
        (
            Identity {
                authority: Issuer::new("other").0.pem().into(),
                ..good()
            },
            "tls.crt",
            "UnknownIssuer",
        ),
        (
            issuer.issue(NAME, 2020),
            "tls.crt: the other members would refuse",
            "expired",
        ),
        (
            issuer.issue("jobs.test", 2100),
            "tls.crt",
            "not valid for name",
        ),
        (
            issuer.issue_with(NAME, for_servers),
            "tls.crt",
            "client authentication",
        ),
    ] {
        let pod = Pod::new(&identity);
        let error = pod.start(ONE).err().expect(expected).to_string();
        assert!(
            error.contains(subject) && error.contains(expected),
            "{error}"
        );
        assert!(!pod.dir.path().join("log").exists());
    }
}
