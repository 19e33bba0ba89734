//! What the handlers need of certificates. Without the feature `authority`, `no_authority.rs` takes the place of this file.

use controlapi_authority::{Certificate, Issuer, Root, RootError, evaluated, join_token};
use prost_types::Timestamp;
use store_objects::wire::{CaConfig, Cluster, KeyRotation, Node, RootCa};

use crate::refusal::Refusal;

/// Applies the settings of an update to the root of a cluster, and replaces the join tokens that the update names.
pub(crate) fn update_root(
    cluster: &mut Cluster,
    config: &CaConfig,
    rotation: KeyRotation,
    now: Timestamp,
) -> Result<(), Refusal> {
    let mut root = cluster.root_ca.take().unwrap_or_default();
    let current = Root::stored(&root).map_err(|why| Refusal::RootUnreadable {
        id: cluster.id.clone(),
        why,
    })?;
    rotate_tokens(&mut root, rotation, cluster.fips);
    cluster.root_ca = Some(evaluated(root, &current, config, now)?);
    Ok(())
}

fn rotate_tokens(root: &mut RootCa, rotation: KeyRotation, fips: bool) {
    let token = || join_token(&root.ca_cert, fips);
    let worker = rotation.worker_join_token.then(token);
    let manager = rotation.manager_join_token.then(token);
    let tokens = root.join_tokens.get_or_insert_default();
    if let Some(token) = worker {
        tokens.worker = token;
    }
    if let Some(token) = manager {
        tokens.manager = token;
    }
}

/// Returns when a certificate in PEM expires, if it can be parsed.
pub(crate) fn expiry(certificate: &[u8]) -> Option<Timestamp> {
    Certificate::read_all(certificate).map(|certificates| certificates[0].not_after())
}

/// Whether the cluster has replaced the root of a manager's certificate.
pub(crate) fn has_missed_rotation(manager: &Node, cluster: &Cluster) -> bool {
    let root = cluster.root_ca.as_ref();
    root.is_some_and(|root| root.root_rotation.is_none())
        && Issuer::of(cluster).is_ok_and(|issuer| !uses_root_of(manager, &issuer))
}

/// Whether a node uses a certificate that this issuer has signed.
#[must_use]
pub fn uses_root_of(node: &Node, issuer: &Issuer) -> bool {
    let description = node.description.as_deref();
    let used = description.and_then(|description| description.tls_info.as_ref());
    let is_reported = used.map(|used| {
        issuer.name_and_key().is_some_and(|(name, key)| {
            used.cert_issuer_subject == name && used.cert_issuer_public_key == key
        })
    });
    match node.certificate.as_deref() {
        Some(stored) => is_reported != Some(false) && issuer.has_signed(&stored.certificate),
        // Managers issue their own certificates.
        None => is_reported == Some(true),
    }
}

impl From<RootError> for Refusal {
    fn from(error: RootError) -> Self {
        match error {
            RootError::Invalid(invalid) => invalid.into(),
            RootError::CrossSigning => Self::CrossSigning,
        }
    }
}
