//! Certificates with which people and programs use the remote port.

use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{
    Cluster, IssueNodeCertificateRequest, Node, NodeCertificateStatusRequest, NodeRole,
};

use super::{DEFAULT, token_of};
use crate::edit::edit;
use crate::error::Error;
use crate::kind::present;
use crate::resolve::resolve;
use crate::session::{Session, make_output_private};

/// Prints a new key with its certificate, and the cluster's root certificate.
///
/// To the cluster, the owner is a manager that runs no engine. `statectl node rm` revokes the certificate.
pub(super) async fn certificate(session: &mut Session<'_>, name: &str) -> Result<(), Error> {
    let cluster = resolve::<Cluster>(&mut session.client, DEFAULT).await?;
    let root = cluster.root_ca.clone().unwrap_or_default().ca_cert;
    let unusable = |error: rcgen::Error| Error::Key(error.to_string());
    let key = KeyPair::generate().map_err(unusable)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    let request = params
        .serialize_request(&key)
        .and_then(|request| request.pem());
    let request = IssueNodeCertificateRequest {
        csr: request.map_err(unusable)?.into_bytes(),
        token: token_of(cluster, NodeRole::Manager),
        availability: Availability::Drain.into(),
        ..IssueNodeCertificateRequest::default()
    };
    let nodes = &mut session.client.nodes;
    let node_id = nodes
        .issue_node_certificate(request)
        .await?
        .into_inner()
        .node_id;
    let status = NodeCertificateStatusRequest {
        node_id: node_id.clone(),
    };
    let issued = nodes.node_certificate_status(status).await?.into_inner();
    let certificate = present(issued.certificate)?.certificate;
    let node = resolve::<Node>(&mut session.client, &node_id).await?;
    edit(&mut session.client, node, None, |spec| {
        name.clone_into(&mut spec.annotations.get_or_insert_default().name);
        Ok(())
    })
    .await?;
    let text = |pem: &[u8]| String::from_utf8_lossy(pem).into_owned();
    make_output_private();
    session.print(&(key.serialize_pem() + &text(&certificate) + &text(&root)))
}
