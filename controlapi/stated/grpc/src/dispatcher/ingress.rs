//! Makes an engine set up a new ingress network twice.
//!
//! An engine creates its ingress network in the background, before it has noted its own address there. If it first removes a previous
//! ingress network, the creation comes too early and fails. The engine tries again only when its node changes. So a session announces a
//! new ingress network with a message that differs in a detail that the engine does not use, and then sends the real one.

use store_objects::network::is_ingress;
use store_objects::wire::{Meta, Network, Node, SessionMessage};

/// The ingress network that the engine of a session has set up.
#[derive(Debug, Default)]
pub(super) struct KnownIngress(Option<String>);

impl KnownIngress {
    /// Returns the message to send before `next`, if that has an ingress network which may replace another one.
    pub(super) fn announcement(&mut self, next: &SessionMessage) -> Option<SessionMessage> {
        let node = next.node.as_ref()?;
        let (place, ingress) = ingress(node)?;
        let is_new = match self.0.replace(ingress.id.clone()) {
            Some(known) => known != ingress.id,
            // The engine may have another ingress network from an earlier session, unless this network is older than its node.
            None => created(ingress.meta) > created(node.meta),
        };
        let mut first = is_new.then(|| next.clone())?;
        let attachment = &mut first.node.as_mut()?.attachments[place];
        attachment.network.as_mut()?.meta = None;
        Some(first)
    }
}

/// Returns the ingress network of a node, and its place in the attachments.
fn ingress(node: &Node) -> Option<(usize, &Network)> {
    let mut attachments = node.attachments.iter().enumerate();
    attachments.find_map(|(place, attachment)| {
        let network = attachment.network.as_deref()?;
        is_ingress(network).then_some((place, network))
    })
}

fn created(meta: Option<Meta>) -> Option<(i64, i32)> {
    meta?.created_at.map(|time| (time.seconds, time.nanos))
}
