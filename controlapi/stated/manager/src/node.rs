//! Managers as nodes: each `stated` of a cluster has a node object, but runs no engine.

use controlapi::internal::cluster_object;
use controlapi_authority::{Credentials, Issuer};
use rustix::system::uname;
use store_core::Read;
use store_objects::Orchestration;
use store_objects::pairing::PROGRAM;
use store_objects::wire::node_spec::{Availability, Membership};
use store_objects::wire::node_status::State;
use store_objects::wire::raft_member_status::Reachability;
use store_objects::wire::{
    EngineDescription, Node, NodeDescription, NodeRole, NodeSpec, NodeTlsInfo, Platform,
};

/// Returns how to show a manager that answers, or does not.
pub const fn presence(answers: bool) -> (Reachability, State) {
    if answers {
        (Reachability::Reachable, State::Ready)
    } else {
        (Reachability::Unreachable, State::Down)
    }
}

/// Returns the node of a new manager.
pub fn new_manager(id: &str) -> Node {
    let manager = NodeRole::Manager.into();
    Node {
        id: id.to_owned(),
        role: manager,
        spec: Some(NodeSpec {
            desired_role: manager,
            membership: Membership::Accepted.into(),
            availability: Availability::Drain.into(),
            ..NodeSpec::default()
        }),
        ..Node::default()
    }
}

/// Describes this machine, and the root that its certificate rests on.
pub fn describe(
    credentials: &Credentials,
    state: &impl Read<Schema = Orchestration>,
) -> NodeDescription {
    let system = uname();
    let text = |text: &std::ffi::CStr| text.to_string_lossy().into_owned();
    let issuer = cluster_object(state).map(|cluster| Issuer::of(cluster));
    let issuer = issuer.ok().and_then(Result::ok);
    let root = issuer
        .filter(|issuer| issuer.has_signed(&credentials.certificates))
        .and_then(|issuer| issuer.name_and_key());
    NodeDescription {
        hostname: text(system.nodename()),
        platform: Some(Platform {
            architecture: text(system.machine()),
            os: text(system.sysname()).to_lowercase(),
        }),
        engine: Some(EngineDescription {
            engine_version: format!("{PROGRAM}{}", env!("CARGO_PKG_VERSION")),
            ..EngineDescription::default()
        }),
        tls_info: root.map(|(name, key)| NodeTlsInfo {
            trust_root: credentials.roots.clone(),
            cert_issuer_subject: name,
            cert_issuer_public_key: key,
        }),
        ..NodeDescription::default()
    }
}
