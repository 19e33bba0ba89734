//! Nodes join with a token, renew their certificates, and change to a new root.

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::node_ca_client::NodeCaClient;
use stated_testing::worker::{certify, connect};
use stated_testing::{PATIENCE, until};
use store_objects::Id;
use store_objects::wire::issuance_status::State;
use store_objects::wire::node_spec::{Availability, Membership};
use store_objects::wire::{
    GetRootCaCertificateRequest, IssueNodeCertificateRequest, ListNodesRequest, Node,
    NodeCertificateStatusRequest, NodeRole, RemoveNodeRequest, Shared, UpdateClusterRequest,
};
use tokio::time::timeout;
use tonic::{Code, Status};
use x509_parser::parse_x509_certificate;
use x509_parser::pem::Pem;

use super::harness::Server;

fn message(status: &Status) -> (Code, &str) {
    (status.code(), status.message())
}

#[tokio::test]
async fn a_node_joins_with_the_role_of_its_token() {
    let server = Server::start();
    let tokens = server.tokens();
    for (token, role, names) in [
        (tokens.worker, NodeRole::Worker, vec!["swarm-worker"]),
        (
            tokens.manager,
            NodeRole::Manager,
            vec!["swarm-manager", "swarm-ca"],
        ),
    ] {
        let joined = server.join(&token).await.unwrap();
        let node = server.node(&joined.node).unwrap();
        let spec = node.spec.unwrap();
        assert_eq!(node.role, i32::from(role));
        assert_eq!(spec.desired_role, i32::from(role));
        assert_eq!(spec.membership, i32::from(Membership::Accepted));
        assert_eq!(spec.availability, i32::from(Availability::Drain));

        let (_, pem) = x509_parser::pem::parse_x509_pem(&joined.certificate).unwrap();
        let certificate = pem.parse_x509().unwrap();
        let subject = format!(
            "O={}, OU={}, CN={}",
            server.cluster().id,
            names[0],
            joined.node
        );
        assert_eq!(certificate.subject().to_string(), subject);
        let alternatives = certificate.subject_alternative_name().unwrap().unwrap();
        let alternatives = format!("{:?}", alternatives.value.general_names);
        for name in names.iter().copied().chain([joined.node.as_str()]) {
            assert!(
                alternatives.contains(&format!("\"{name}\"")),
                "{alternatives}"
            );
        }
        let usage = certificate.extended_key_usage().unwrap().unwrap().value;
        assert!(usage.server_auth && usage.client_auth);
        server.connect(Some(&joined)).await.unwrap();
    }
}

#[tokio::test]
async fn the_root_certificate_needs_no_certificate() {
    let server = Server::start();
    let channel = server.connect(None).await.unwrap();
    let mut client = controlapi_rpc::ca_client::CaClient::new(channel);
    let root = client
        .get_root_ca_certificate(GetRootCaCertificateRequest {})
        .await
        .unwrap();
    assert_eq!(root.into_inner().certificate, server.root().ca_cert);
}

#[tokio::test]
async fn a_wrong_token_or_signing_request_is_an_error() {
    let server = Server::start();
    let error = server.join("SWMTKN-1-x-y").await.err().unwrap();
    assert_eq!(error.code(), Code::InvalidArgument);
    let text = "A valid join token is necessary to join this cluster";
    assert!(error.message().starts_with(text), "{error}");
    assert!(server.join("").await.is_err());

    let mut client = NodeCaClient::new(server.connect(None).await.unwrap());
    let request = |csr: &[u8]| IssueNodeCertificateRequest {
        csr: csr.to_vec(),
        token: server.tokens().worker,
        ..IssueNodeCertificateRequest::default()
    };
    let error = client.issue_node_certificate(request(b"")).await;
    assert_eq!(
        message(&error.unwrap_err()),
        (Code::InvalidArgument, "InvalidArgument; csr is missing")
    );
    let node = client.issue_node_certificate(request(b"junk")).await;
    let request = NodeCertificateStatusRequest {
        node_id: node.unwrap().into_inner().node_id,
    };
    let status = timeout(PATIENCE, client.node_certificate_status(request)).await;
    let status = status.unwrap().unwrap().into_inner().status.unwrap();
    assert_eq!(status.state, i32::from(State::Failed));
    assert!(status.err.contains("PKCS #10"), "{}", status.err);

    let unknown = NodeCertificateStatusRequest {
        node_id: "nobody".to_owned(),
    };
    let error = client.node_certificate_status(unknown).await.unwrap_err();
    assert_eq!(
        message(&error),
        (Code::NotFound, "NotFound; there is no node \"nobody\"")
    );
}

#[tokio::test]
async fn a_node_renews_its_certificate_without_a_token() {
    let server = Server::start();
    let first = server.join(&server.tokens().worker).await.unwrap();
    let channel = server.connect(Some(&first)).await.unwrap();
    let second = certify(channel, "", Availability::Active).await.unwrap();
    assert_eq!(second.node, first.node);
    assert_ne!(second.certificate, first.certificate);
    server.connect(Some(&second)).await.unwrap();
}

#[tokio::test]
async fn a_removed_node_gets_no_certificate() {
    let server = Server::start();
    let manager = server.join(&server.tokens().manager).await.unwrap();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    let channel = server.connect(Some(&worker)).await.unwrap();
    let mut control = ControlClient::new(server.connect(Some(&manager)).await.unwrap());
    let nodes = control.list_nodes(ListNodesRequest::default()).await;
    assert_eq!(nodes.unwrap().into_inner().nodes.len(), 2);
    let remove = RemoveNodeRequest {
        node_id: worker.node,
        force: true,
    };
    control.remove_node(remove).await.unwrap();
    let error = certify(channel, "", Availability::Active)
        .await
        .err()
        .unwrap();
    assert_eq!(
        error.code(),
        Code::InvalidArgument,
        "it needs a token again"
    );
}

/// Regression: an engine that had joined with the managers' token could be neither demoted nor removed, so its certificate stayed
/// valid.
#[tokio::test]
async fn a_removed_managers_certificate_is_revoked() {
    let server = Server::start();
    let manager = server.join(&server.tokens().manager).await.unwrap();
    let describe = |node: &mut Node| node.description = Some(Shared::default());
    let id = Id::new(&manager.node);
    let described = server.store.update(|tx| tx.modify(id, describe).map(drop));
    described.unwrap();
    let mut control = ControlClient::new(server.connect(Some(&manager)).await.unwrap());
    let remove = RemoveNodeRequest {
        node_id: manager.node.clone(),
        force: false,
    };
    control.remove_node(remove).await.unwrap();
    let error = control.list_nodes(ListNodesRequest::default()).await;
    assert_eq!(error.unwrap_err().code(), Code::PermissionDenied);
}

/// Returns the issuer of a certificate as nodes report it: name and key.
fn issuer(root: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (_, pem): (_, Pem) = x509_parser::pem::parse_x509_pem(root).unwrap();
    let (_, root) = parse_x509_certificate(&pem.contents).unwrap();
    (
        root.subject().as_raw().to_vec(),
        root.public_key().raw.to_vec(),
    )
}

#[tokio::test]
async fn a_root_rotation_ends_when_all_nodes_have_changed() {
    let server = Server::start();
    let old = server.root();
    let manager = server.join(&server.tokens().manager).await.unwrap();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    // The worker has connected before, so only its own report about its certificate counts.
    let report = |root: &[u8]| {
        let (name, key) = issuer(root);
        server
            .store
            .update(|tx| {
                let mut node: Node = server.node(&worker.node).unwrap();
                let mut description = node.description.take().unwrap_or_default();
                let used = description.tls_info.get_or_insert_default();
                used.cert_issuer_subject.clone_from(&name);
                used.cert_issuer_public_key.clone_from(&key);
                node.description = Some(description);
                tx.update(node)
            })
            .unwrap();
    };
    report(&old.ca_cert);

    let mut control = ControlClient::new(server.connect(Some(&manager)).await.unwrap());
    let cluster = server.cluster();
    let mut spec = cluster.spec.unwrap();
    spec.ca_config.get_or_insert_default().force_rotate += 1;
    let rotate = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: Some(spec),
        rotation: None,
    };
    control.update_cluster(rotate).await.unwrap();

    let state = |id: &str| {
        let certificate = server.node(id).unwrap().certificate.unwrap();
        certificate.status.as_ref().unwrap().state
    };
    for node in [&manager, &worker] {
        until("the node has to renew its certificate", async || {
            state(&node.node) == i32::from(State::Rotate)
        })
        .await;
    }
    let next = server.root().root_rotation.unwrap();
    let mut renewed = Vec::new();
    for node in [&manager, &worker] {
        let channel = server.connect(Some(node)).await.unwrap();
        renewed.push(certify(channel, "", Availability::Active).await.unwrap());
    }
    assert_eq!(server.root().ca_cert, old.ca_cert);
    for node in &renewed {
        // Both roots lead to the server's certificate, and to the node's.
        for root in [&old.ca_cert, &next.ca_cert] {
            connect(&server.address, root, Some(node)).await.unwrap();
        }
    }
    report(&next.ca_cert);
    until("the next root replaces the old one", async || {
        server.root().ca_cert == next.ca_cert
    })
    .await;
    let root = server.root();
    assert_eq!(root.root_rotation, None);
    assert_ne!(root.join_tokens, old.join_tokens);

    // A node that has not heard of it yet can still connect. A connection from before the rotation still works.
    let channel = connect(&server.address, &old.ca_cert, Some(&renewed[1]));
    certify(channel.await.unwrap(), "", Availability::Active)
        .await
        .unwrap();
    control
        .list_nodes(ListNodesRequest::default())
        .await
        .unwrap();
    server.join(&server.tokens().worker).await.unwrap();
}
