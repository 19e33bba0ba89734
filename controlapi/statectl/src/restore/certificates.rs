//! Finds the certificates that a restore has left valid against the operator's expectation.
//!
//! A certificate is valid unless the state revokes it, and a restore replaces the state with its nodes and revocations.

use std::collections::BTreeSet;

use store_objects::wire::{Cluster, Node, NodeRole};

use crate::cluster::DEFAULT;
use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind as _, name_or_id};
use crate::resolve::resolve;
use crate::selection::Selection;

/// A rotation needs no names, so its warning has at most this many.
const NAMES_MAX: usize = 10;

/// What one state knows about certificates.
pub(super) struct Certificates {
    root: Vec<u8>,
    /// The IDs of the nodes whose certificates are revoked.
    revoked: BTreeSet<String>,
    /// The nodes that have a manager's rights, but no server that would register them again.
    operators: Vec<Node>,
    nodes: BTreeSet<String>,
}

impl Certificates {
    pub(super) async fn read(client: &mut Client) -> Result<Self, Error> {
        let cluster = resolve::<Cluster>(client, DEFAULT).await?;
        let nodes = Node::list(client, &Selection::default()).await?;
        let is_operator =
            |node: &Node| node.role() == NodeRole::Manager && node.description.is_none();
        Ok(Self {
            root: cluster.root_ca.unwrap_or_default().ca_cert,
            revoked: cluster.blacklisted_certificates.into_keys().collect(),
            nodes: nodes.iter().map(|node| node.id.clone()).collect(),
            operators: nodes.into_iter().filter(is_operator).collect(),
        })
    }

    /// Returns the warnings for a restore that has replaced this state.
    pub(super) fn warnings(&self, restored: &Self) -> Vec<String> {
        let mut warnings = Vec::new();
        let revived = self.revoked.difference(&restored.revoked).cloned();
        let (listed, removed): (Vec<_>, Vec<_>) =
            revived.partition(|id| restored.nodes.contains(id));
        if !listed.is_empty() {
            warnings.push(format!(
                "the backup brings back removed nodes, and their certificates work again; revoke them with `statectl node rm`: {}",
                listed.join(" ")
            ));
        }
        let is_known = |id| restored.nodes.contains(id) || restored.revoked.contains(id);
        let newer = self.operators.iter().filter(|node| !is_known(&node.id));
        let unlisted: Vec<_> = newer.map(name_or_id).chain(removed).collect();
        if !unlisted.is_empty() && self.root == restored.root {
            warnings.push(format!(
                "the certificates of these nodes work although the backup lacks the nodes; revoke them with `statectl cluster rotate-root`: {}",
                first_of(&unlisted)
            ));
        }
        warnings
    }
}

fn first_of(names: &[String]) -> String {
    match names.split_at(names.len().min(NAMES_MAX)) {
        (all, []) => all.join(" "),
        (first, more) => format!("{} and {} more", first.join(" "), more.len()),
    }
}
