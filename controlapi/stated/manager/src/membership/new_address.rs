//! How a member gets a new address. The log lists it only after another member has reached it there, unless no other one has a vote.
//!
//! The leader probes the address in a follower's report. For its own address it needs a follower: it names the address in its description,
//! and a follower that has reached it there says so in a report.

use controlapi::Refusal;
use store_core::Read as _;
use store_objects::wire::Node;
use store_objects::{Id, pairing};
use tokio::time::sleep;
use tonic::metadata::MetadataMap;

use super::{Membership, RETRY_AFTER, refused};
use crate::cluster::Leader;
use crate::member_name::{full_address, member_id};

/// The label in a manager's description with the address at which no other member has reached it yet.
pub(super) const NEW_ADDRESS_LABEL: &str = store_objects::internal::reserved::NEW_ADDRESS_LABEL;
/// The header of a report with the full address at which the sender has reached the leader.
const PROBED_HEADER: &str = "statehouse-probed";

impl Membership {
    /// Returns the address that this manager advertises, if another member must still reach it there.
    pub(super) fn unconfirmed_address(&self) -> Option<String> {
        let member = self.cluster.member()?;
        let (own, address) = (self.cluster.node(), member.advertised().address);
        let mut members = member.log.members().into_iter();
        let has_others =
            members.any(|it| it.id != member_id(&own) && (it.is_voter || it.is_changing));
        (has_others && self.cluster.listed_address(&own)? != address).then_some(address)
    }

    /// Tells the leader when this manager has reached it at its new address. Also logs why this manager keeps its own old address.
    pub(super) async fn confirm_addresses(&self) -> ! {
        let mut logged = None;
        loop {
            let unconfirmed = self.unconfirmed_address();
            if let Some(new) = unconfirmed.as_ref().filter(|_| unconfirmed != logged) {
                tracing::warn!(
                    "the cluster keeps this manager's previous address until another manager has reached it at {new}; if that does not happen, restart this server with an --advertise that the others reach"
                );
            }
            logged = unconfirmed;
            if let Some((leader, address)) = self.new_address_of_leader()
                && self.cluster.probe(&leader, &address).await.is_ok()
                && let Ok(probed) = full_address(&leader, &address).parse()
            {
                let mut headers = MetadataMap::new();
                headers.insert(PROBED_HEADER, probed);
                // The next round repeats a report that fails.
                let _ = self.report_with(&address, headers).await;
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Returns the node of another manager that leads, and the address that it waits to be reached at.
    fn new_address_of_leader(&self) -> Option<(String, String)> {
        let Leader::At { node, .. } = self.cluster.leader() else {
            return None;
        };
        let view = self.store.partial_view();
        let new = pairing::label(view.get::<Node>(Id::new(&node))?, NEW_ADDRESS_LABEL)?;
        (self.cluster.listed_address(&node)? != new).then(|| (node, new.to_owned()))
    }

    /// Lists the leader's new address if the headers of a report confirm it.
    pub(super) async fn accept_confirmation(&self, headers: &MetadataMap) -> Result<(), Refusal> {
        let own = self.cluster.node();
        if let Some(probed) = headers.get(PROBED_HEADER)
            && let Some(address) = self.unconfirmed_address()
            && *probed == full_address(&own, &address)
        {
            self.list(&own, &address).await?;
        }
        Ok(())
    }

    /// Adds a member to the log, or changes its address.
    pub(super) async fn list(&self, node: &str, address: &str) -> Result<(), Refusal> {
        let added = self
            .member()?
            .log
            .add(member_id(node), full_address(node, address));
        added.await.map_err(refused)?;
        tracing::info!(node, address, "a manager has joined or moved");
        Ok(())
    }
}
