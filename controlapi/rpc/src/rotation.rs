//! Tells a client how far the rotation of the root certificate is. The leader alone decides when it ends.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use store_objects::wire::{Node, RootRotation};

/// Whether a node has a certificate of the next root, and does not report another issuer.
#[must_use]
pub fn uses_next_root(node: &Node, next: &RootRotation) -> bool {
    let reported = node
        .description
        .as_ref()
        .and_then(|description| description.tls_info.as_ref())
        .map(|info| {
            let text: String = String::from_utf8_lossy(&next.ca_cert)
                .lines()
                .skip(1)
                .take_while(|line| !line.starts_with('-'))
                .collect();
            let key = &info.cert_issuer_public_key;
            STANDARD
                .decode(text)
                .unwrap_or_default()
                .windows(key.len().max(1))
                .any(|bytes| bytes == key)
        });
    match &node.certificate {
        Some(issued) => {
            reported != Some(false) && issued.certificate.ends_with(&next.cross_signed_ca_cert)
        }
        None => reported == Some(true),
    }
}
