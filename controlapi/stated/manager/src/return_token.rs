//! The token with which a paired engine joins again as the node that it was.
//!
//! An engine cannot be told new addresses or get a new certificate without a session. It can only leave and join, and it takes the node ID
//! that the certificate authority returns. For this token, that is its old ID, so labels, availability and constraints all stay.
//!
//! Nothing is stored: the token is derived from the managers' join token, the node's ID and its last signing request. So only managers can
//! compute it, and it works once.

use controlapi::internal::cluster_object;
use controlapi_authority::{derived_token, is_same_token};
use store_core::Read;
use store_objects::Orchestration;
use store_objects::wire::Node;

use super::pairs::paired_engines;

/// Returns the token of a paired engine.
pub fn of(state: &impl Read<Schema = Orchestration>, engine: &Node) -> Option<String> {
    let root = cluster_object(state).ok()?.root_ca.as_ref()?;
    let token = &root.join_tokens.as_ref()?.manager;
    let message = [engine.id.as_bytes(), &engine.certificate.as_ref()?.csr].concat();
    (!token.is_empty()).then(|| derived_token(token, &message))
}

/// Returns the ID of the engine that a token belongs to.
pub fn owner(state: &impl Read<Schema = Orchestration>, token: &str) -> Option<String> {
    let has_token =
        |engine: &&Node| of(state, engine).is_some_and(|own| is_same_token(&own, token));
    let engine = paired_engines(state, "").find(has_token)?;
    Some(engine.id.clone())
}
