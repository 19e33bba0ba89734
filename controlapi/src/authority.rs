//! The certificate authority of a cluster: its root certificate, its join tokens, and changes to them.
//!
//! The store keeps them in `wire::RootCa`. This module has the parts: PEM, certificates, keys, roots and tokens. The function
//! [`evaluated`] applies new cluster settings to a root (SwarmKit control API, section 6.1).
//!
//! An [`Issuer`] signs the certificates of nodes. The server contacts no external CAs, so it cannot use a root whose key is held
//! elsewhere.

mod certificate;
mod credentials;
mod evaluation;
mod identity;
mod issuer;
mod key;
mod pem;
mod root;
mod token;

pub(crate) use certificate::Certificate;
pub(crate) use credentials::Credentials;
pub(crate) use evaluation::evaluated;
pub(crate) use identity::Identity;
pub(crate) use issuer::{BACKDATED, Issuer, MANAGER, WORKER, signing_request};
pub(crate) use root::{Root, new_root, rotated};
pub(crate) use token::{is_token_of, join_token};
