//! Applies new cluster settings to the cluster's root.
//!
//! SwarmKit also supports external CAs: a root whose key they hold remains usable while they can be reached. This server
//! does not contact them, and returns the error for a CA that cannot be reached.

use prost_types::Timestamp;
use store_objects::wire::{CaConfig, RootCa, RootRotation};

use crate::certificate::Certificate;
use crate::key::KeyError;
use crate::pem;
use crate::root::{Root, generate_root, key_of};
use controlapi_rules::Invalid;

/// Why a root cannot be changed.
#[derive(Debug, thiserror::Error)]
pub enum RootError {
    /// The settings are invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// The root cannot sign the next root.
    #[error("unable to generate a cross-signed certificate for root rotation")]
    CrossSigning,
}

/// Minimum remaining validity of a new root.
const VALID_SECONDS_MIN: i64 = 365 * 24 * 60 * 60;

/// Maximum size of a certificate or key; real ones are far smaller. Limited because they are parsed under the writer lock.
const PEM_BYTES_MAX: usize = 64 << 10;

const CERTIFICATE: &str = "spec.ca_config.signing_ca_cert";
const KEY: &str = "spec.ca_config.signing_ca_key";

/// Returns a root after new settings are applied. `current` is the same root, decoded.
///
/// The result is the unchanged root, the root with another key, or the root with a rotation. A rotation contains the next
/// root, cross-signed by the current one. Certificate and join tokens of the current root never change.
///
/// # Errors
/// `Invalid` if the settings are invalid; `CrossSigning` if the current root cannot sign the next one.
pub fn evaluated(
    mut root: RootCa,
    current: &Root,
    config: &CaConfig,
    now: Timestamp,
) -> Result<RootCa, RootError> {
    let key = &config.signing_ca_key;
    for (text, field) in [(&config.signing_ca_cert, CERTIFICATE), (key, KEY)] {
        if text.len() > PEM_BYTES_MAX {
            return Err(Invalid::argument("the text is too long")
                .at(field)
                .advise(format!("at most {PEM_BYTES_MAX} bytes"))
                .into());
        }
    }
    let desired = pem::normalized(&config.signing_ca_cert);
    if desired.is_empty() && !key.is_empty() {
        return Err(Invalid::argument(
            "if a signing CA key is provided, the signing CA cert must also be provided",
        )
        .at(CERTIFICATE)
        .into());
    }
    let is_current = desired == pem::normalized(&root.ca_cert);
    if current.key.is_none() {
        if !is_current || key.is_empty() {
            return Err(external("current").into());
        }
        key_of(&current.certificates[0], key).map_err(key_error)?;
        return Ok(with_key(root, key, config));
    }
    if desired.is_empty() {
        if config.force_rotate != root.last_forced_rotation {
            let (certificate, key) = generate_root();
            return with_rotation(root, current, certificate, key, config);
        }
        if let Some(rotation) = &root.root_rotation
            && rotation.ca_key.is_empty()
        {
            return Err(external("next").into());
        }
        return Ok(root);
    }
    let new = checked(&desired, key, now)?;
    if is_current {
        return Ok(with_key(root, key, config));
    }
    if new.has_key_of(&current.certificates[0]) {
        return Err(
            Invalid::argument("Cannot update to a cert with an identical key")
                .at(KEY)
                .into(),
        );
    }
    if let Some(rotation) = &mut root.root_rotation
        && pem::normalized(&rotation.ca_cert) == desired
    {
        rotation.ca_key.clone_from(key);
        root.last_forced_rotation = config.force_rotate;
        return Ok(root);
    }
    with_rotation(root, current, desired, key.clone(), config)
}

/// Validates the certificate and key of a new root, and returns the certificate.
fn checked(certificate: &[u8], key: &[u8], now: Timestamp) -> Result<Certificate, Invalid> {
    let mut certificates = Certificate::read_all(certificate).ok_or_else(|| {
        Invalid::argument(
            r#"invalid root certificates: {"code":1003,"message":"Failed to parse certificate"}"#,
        )
        .at(CERTIFICATE)
        .advise("it must be an X.509 certificate in PEM, and nothing else")
    })?;
    let objection = certificates
        .iter()
        .find_map(|certificate| certificate.objection(now));
    if let Some(text) = objection {
        return Err(Invalid::argument(text).at(CERTIFICATE));
    }
    let key = key_of(&certificates[0], key).map_err(key_error)?;
    if certificates.len() > 1 {
        return Err(Invalid::argument(
            "the desired CA certificate cannot contain multiple certificates",
        )
        .at(CERTIFICATE));
    }
    let first = certificates.swap_remove(0);
    if first.not_after().seconds < now.seconds.saturating_add(VALID_SECONDS_MIN) {
        return Err(Invalid::argument("CA certificate expires too soon")
            .at(CERTIFICATE)
            .advise(format!(
                "it ends at {}, and must be valid for a year",
                first.not_after()
            )));
    }
    if key.is_none() {
        return Err(external("desired"));
    }
    Ok(first)
}

/// Returns the root with this key, and without a rotation.
fn with_key(root: RootCa, key: &[u8], config: &CaConfig) -> RootCa {
    RootCa {
        ca_key: key.to_vec(),
        root_rotation: None,
        last_forced_rotation: config.force_rotate,
        ..root
    }
}

/// Returns the root with a rotation to the next root.
fn with_rotation(
    root: RootCa,
    current: &Root,
    certificate: Vec<u8>,
    key: Vec<u8>,
    config: &CaConfig,
) -> Result<RootCa, RootError> {
    let cross_signed = Certificate::read_all(&certificate)
        .and_then(|other| current.cross_sign(other.first()?))
        .ok_or(RootError::CrossSigning)?;
    Ok(RootCa {
        root_rotation: Some(RootRotation {
            ca_cert: certificate,
            ca_key: key,
            cross_signed_ca_cert: cross_signed,
        }),
        last_forced_rotation: config.force_rotate,
        ..root
    })
}

fn key_error(error: KeyError) -> Invalid {
    let refusal = Invalid::argument(error.to_string()).at(KEY);
    match error {
        KeyError::Mismatch => refusal.advise("it must be the key of signing_ca_cert"),
        KeyError::Unreadable => refusal.advise(
            "it must be PEM, not encrypted, and an RSA key or one on the curve P-256 or P-384",
        ),
    }
}

fn external(which: &str) -> Invalid {
    Invalid::argument(format!(
        "there must be at least one valid, reachable external CA corresponding to the {which} CA certificate"
    ))
    .at(KEY)
    .advise("this server asks no external CA; give the key of the certificate")
}

#[cfg(test)]
mod tests;
