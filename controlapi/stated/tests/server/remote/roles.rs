//! Which client may call which method: tries every method with every identity.

use std::time::{Duration, SystemTime};

use controlapi_rpc::control_client::ControlClient;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use rcgen::{CertificateParams, DnType, Issuer, KeyPair};
use stated_testing::PATIENCE;
use stated_testing::worker::Credentials;
use store_objects::wire::{FILE_DESCRIPTOR_SET, ListNodesRequest, RemoveNodeRequest};
use tokio::time::timeout;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use super::harness::Server;

/// SwarmKit's table: each method with the roles that may call it; `insecure` means that no certificate is needed.
const ROLES: &str = include_str!("../../fixtures/roles.tsv");

/// Start of all errors about roles.
const DENIED: &str =
    "Permission denied: unauthorized peer role: rpc error: code = PermissionDenied desc = ";

/// Calls a method with an empty message, and returns the error if the client may not call it.
async fn denied(channel: &Channel, path: &str) -> Option<String> {
    let mut client = tonic::client::Grpc::new(channel.clone());
    client.ready().await.expect("it is connected");
    let path = PathAndQuery::try_from(path).expect("it is a path");
    let codec = ProstCodec::<(), ()>::default();
    let call = client.server_streaming(Request::new(()), path, codec);
    // A method that streams without end has accepted the call when its headers arrive.
    let error: Status = timeout(PATIENCE, call).await.expect("it answers").err()?;
    let text = error.message().strip_prefix(DENIED)?.to_owned();
    assert_eq!(error.code(), Code::PermissionDenied);
    Some(text)
}

/// Returns a certificate for a node, signed by the cluster's root but with this organization and validity.
fn forged(server: &Server, organization: &str, not_after: SystemTime) -> Credentials {
    let root = server.root();
    let text = |pem: &[u8]| String::from_utf8(pem.to_vec()).unwrap();
    let key = KeyPair::from_pem(&text(&root.ca_key)).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&text(&root.ca_cert), key).unwrap();
    let mut params = CertificateParams::default();
    params.not_before = (not_after - Duration::from_hours(1)).into();
    params.not_after = not_after.into();
    for (attribute, value) in [
        (DnType::OrganizationName, organization),
        (DnType::OrganizationalUnitName, "swarm-manager"),
        (DnType::CommonName, "forged"),
    ] {
        params.distinguished_name.push(attribute, value);
    }
    let key = KeyPair::generate().unwrap();
    let certificate = params.signed_by(&key, &issuer).unwrap();
    Credentials {
        node: "forged".to_owned(),
        certificate: certificate.pem().into_bytes(),
        key: key.serialize_pem(),
    }
}

#[test]
fn the_table_has_every_method() {
    let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
    let mut methods: Vec<_> = files
        .file
        .iter()
        .flat_map(|file| {
            file.service.iter().flat_map(|service| {
                let name = format!("{}.{}", file.package(), service.name());
                let methods = service.method.iter();
                methods.map(move |method| format!("/{name}/{}", method.name()))
            })
        })
        .collect();
    let mut listed: Vec<_> = table().map(|(path, _)| path.to_owned()).collect();
    methods.sort();
    listed.sort();
    assert_eq!(methods, listed);
}

fn table() -> impl Iterator<Item = (&'static str, &'static str)> {
    ROLES.lines().filter_map(|line| line.split_once('\t'))
}

#[tokio::test]
async fn every_method_is_open_to_its_roles_only() {
    let server = Server::start();
    let cluster = server.cluster().id;
    let manager = server.join(&server.tokens().manager).await.unwrap();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    let removed = server.join(&server.tokens().worker).await.unwrap();
    let hour = Duration::from_hours(1);
    let stranger = forged(&server, "another", SystemTime::now() + hour);

    let mut control = ControlClient::new(server.connect(Some(&manager)).await.unwrap());
    let remove = RemoveNodeRequest {
        node_id: removed.node.clone(),
        force: true,
    };
    control.remove_node(remove).await.unwrap();

    let other_cluster =
        format!("Permission denied: remote certificate not part of organization: {cluster}");
    let was_removed = format!(
        "Permission denied: node {} was removed from swarm",
        removed.node
    );
    let not_manager = "Permission denied: remote certificate not part of OUs: [swarm-manager]";
    for (identity, credentials, role, errors) in [
        ("none", None, "", ["no client certificates in request"; 2]),
        ("worker", Some(&worker), "swarm-worker", [not_manager, ""]),
        ("manager", Some(&manager), "swarm-manager", ["", ""]),
        (
            "another cluster's",
            Some(&stranger),
            "",
            [other_cluster.as_str(); 2],
        ),
        (
            "removed",
            Some(&removed),
            "",
            [not_manager, was_removed.as_str()],
        ),
    ] {
        let channel = server.connect(credentials).await.unwrap();
        for (path, roles) in table() {
            let mut allowed = roles.split(',');
            let for_workers = roles.contains("swarm-worker");
            let expected = if roles == "insecure" || allowed.any(|allowed| allowed == role) {
                None
            } else {
                Some(errors[usize::from(for_workers)].to_owned())
            };
            let error = denied(&channel, path).await;
            assert_eq!(error, expected, "{identity} calls {path}");
        }
    }
}

/// Members of the log name the client of a request that they forward. Nobody else can speak for others.
#[tokio::test]
async fn a_client_cannot_claim_to_be_another_one() {
    let server = Server::start();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    let channel = server.connect(Some(&worker)).await.unwrap();
    let mut control = ControlClient::new(channel);
    let mut request = Request::new(ListNodesRequest::default());
    let claim = "owner".parse().unwrap();
    request.metadata_mut().insert("statehouse-caller", claim);
    let error = control.list_nodes(request).await.unwrap_err();
    assert_eq!(error.code(), Code::PermissionDenied, "{error}");
}

#[tokio::test]
async fn an_expired_certificate_or_one_of_another_root_fails_the_handshake() {
    let server = Server::start();
    let cluster = server.cluster().id;
    let past = SystemTime::now() - Duration::from_secs(10);
    let other = Server::start();
    let strangers = other.join(&other.tokens().manager).await.unwrap();
    for credentials in [forged(&server, &cluster, past), strangers] {
        // With TLS 1.3, the client learns of it only with its first request.
        let Ok(channel) = server.connect(Some(&credentials)).await else {
            continue;
        };
        let mut control = ControlClient::new(channel);
        let error = control.list_nodes(ListNodesRequest::default()).await;
        assert_ne!(error.unwrap_err().code(), Code::PermissionDenied);
    }
}
