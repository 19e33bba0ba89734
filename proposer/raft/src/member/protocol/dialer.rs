//! Opens connections to other members, and greets them.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};

use crate::base::codec::Decoder;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::greeting::{Greeting, greeting};
use crate::shared::peers::Peers;
use crate::storage::log::Log;
use crate::transport::Transport;

/// What a member needs to connect to others.
#[derive(Clone)]
pub(crate) struct Dialer {
    /// The member's own ID.
    pub(crate) id: u64,
    pub(crate) log: Arc<dyn Log>,
    pub(crate) transport: Arc<dyn Transport>,
    /// The [formats](proposer::Replica::formats) in which the member writes payloads.
    pub(crate) formats: Arc<[u8]>,
    pub(crate) peers: Arc<Peers>,
}

impl Dialer {
    /// Connects to a member: at its address in the log, or at the one that was reported, whichever answers first.
    ///
    /// `address` may be out of date, because openraft keeps its links when an address changes.
    pub(super) async fn find(&self, peer: u64, address: &str) -> io::Result<Channel> {
        let contact = self.peers.contact(peer);
        let address = contact.listed.as_deref().unwrap_or(address);
        let listed = pin!(self.connect(peer, address));
        let Some(reported) = contact.reported.filter(|reported| reported != address) else {
            return listed.await;
        };
        match select(listed, pin!(self.connect(peer, &reported))).await {
            Either::Left((Ok(channel), _)) | Either::Right((Ok(channel), _)) => Ok(channel),
            Either::Left((Err(error), reported)) => reported.await.map_err(|_| error),
            Either::Right((Err(_), listed)) => listed.await,
        }
    }

    /// Connects to a member, and makes sure that it is the right one.
    async fn connect(&self, peer: u64, address: &str) -> io::Result<Channel> {
        let mut channel = Channel::new(self.transport.connect(address).await?);
        let greeting = greeting(
            self.id,
            peer,
            self.log.cluster(),
            &self.formats,
            &self.report(),
        );
        channel.send(greeting).await?;
        let (kind, content) = channel.receive().await?;
        let answer = Frame::answer(kind, content)?;
        let mut from = Decoder(&answer);
        self.meet(&Greeting {
            version: from.number()?,
            formats: from.bytes()?,
            sender: peer,
            report: from.0,
        })?;
        Ok(channel)
    }

    /// Returns the report of this member.
    pub(super) fn report(&self) -> Vec<u8> {
        let mut report = Vec::new();
        self.peers
            .write_report(&self.transport.address(), &mut report);
        report
    }

    /// Records what the other end of a new connection has said.
    ///
    /// # Errors
    /// If this member must not use the connection, because it has forgotten what it stored.
    pub(super) fn meet(&self, greeting: &Greeting<'_>) -> io::Result<()> {
        self.peers.hear(greeting.sender, |peer| {
            peer.formats = Some(greeting.formats.into());
        });
        self.peers.read_report(greeting.sender, greeting.report)
    }
}
