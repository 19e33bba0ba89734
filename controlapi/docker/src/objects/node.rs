//! Nodes.

use store_objects::wire::{
    Annotations, EngineDescription, ManagerStatus, Node, NodeDescription, NodeSpec, NodeStatus,
    NodeTlsInfo, PluginDescription,
};

use super::words::{AVAILABILITY, NODE_STATE, REACHABILITY, ROLE};
use crate::error::{Error, Result};
use crate::json::{FromJson, Value, Words, to_json};

to_json! {
    Node(id) + meta {
        "Spec" => spec as Present,
        "Description" => description as Present,
        "Status" => status as Present,
        "ManagerStatus" => manager_status,
    }
    NodeSpec + annotations { "Role" => desired_role in ROLE, "Availability" => availability in AVAILABILITY }
    NodeDescription {
        "Hostname" => hostname,
        "Platform" => platform as Present,
        "Resources" => resources as Present,
        "Engine" => engine as Present,
        "TLSInfo" => tls_info as Present,
    }
    EngineDescription { "EngineVersion" => engine_version, "Labels" => labels, "Plugins" => plugins }
    PluginDescription { "Type" => r#type, "Name" => name }
    NodeTlsInfo {
        "TrustRoot" => trust_root as Text,
        "CertIssuerSubject" => cert_issuer_subject as Base64,
        "CertIssuerPublicKey" => cert_issuer_public_key as Base64,
    }
    NodeStatus { "State" => state in NODE_STATE, "Message" => message, "Addr" => addr }
    ManagerStatus { "Leader" => leader, "Reachability" => reachability in REACHABILITY, "Addr" => addr }
}

/// Whether lists, counts and events include a node. Clients expect a host name and an address, which an operator's certificate never gets,
/// and a machine only with its first session. The ID finds every node, so that all certificates can be revoked.
pub(crate) const fn is_listed(node: &Node) -> bool {
    node.description.is_some()
}

impl FromJson for NodeSpec {
    fn read(json: &Value) -> Result<Self> {
        // With defaults, a request that names only labels would demote a manager.
        let required = |name, words: Words| {
            if json.get::<String>(name)?.is_empty() {
                return Err(Error::invalid(format!(
                    "invalid {name}: \"\"; send the node's whole spec"
                )));
            }
            words.read(json, name)
        };
        Ok(Self {
            annotations: Some(Annotations::read(json)?),
            desired_role: required("Role", ROLE)?,
            availability: required("Availability", AVAILABILITY)?,
            ..Self::default()
        })
    }
}
