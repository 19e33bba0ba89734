//! Probes: a follower asks other members for their terms, and the leader for its commit index, to [read](crate::member::reads).
//!
//! A probe changes nothing at its receiver, and waits for no flush. In particular it renews no lease, so readers cannot delay an election.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::mem::take;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt as _;
use openraft::RaftState;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::base::codec::{Decoder, Encode as _};
use crate::base::sync::lock;
use crate::base::types::{LogId, Membership, Types};
use crate::member::protocol::frame::Frame;
use crate::member::protocol::kind;
use crate::member::protocol::link::{Lane, Link, Links};

/// Probes in flight to one member: about one per millisecond of a long round trip. Further readers share the next probe.
const IN_FLIGHT_MAX: usize = 256;

/// The state of a member at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) term: u64,
    /// The last committed entry, if the member leads and that entry is of its term.
    pub(crate) committed: Option<LogId>,
    /// The entry of its newest membership.
    pub(crate) membership: Option<LogId>,
}

impl Answer {
    pub(crate) fn of(state: &RaftState<Types>) -> Self {
        let term = state.vote_ref().leader_id.term;
        // Followers may have applied an entry that the leader has not stored yet.
        let committed = state.cluster_committed().max(state.local_committed());
        let is_newest =
            |entry: &LogId| state.server_state.is_leader() && entry.leader_id.term == term;
        Self {
            term,
            committed: committed.copied().filter(is_newest),
            membership: *state.membership_state.effective().log_id(),
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.number(self.term);
        out.log_id(self.committed.as_ref());
        out.log_id(self.membership.as_ref());
    }

    pub(super) fn decode(content: &[u8]) -> io::Result<Self> {
        let mut from = Decoder(content);
        let answer = Self {
            term: from.number()?,
            committed: from.log_id()?,
            membership: from.log_id()?,
        };
        from.end().map(|()| answer)
    }
}

type Reader = oneshot::Sender<Answer>;

/// Sends the probes of a member, with one task for each other member.
pub(crate) struct Probes {
    links: Arc<Links>,
    queues: Mutex<BTreeMap<u64, UnboundedSender<Reader>>>,
}

impl Probes {
    pub(crate) fn new(links: Arc<Links>) -> Self {
        let queues = Mutex::default();
        Self { links, queues }
    }

    /// Returns the answer to a probe that is sent after this call. Returns `None` if the member fails or refuses.
    pub(crate) async fn ask(&self, peer: u64, members: &Membership) -> Option<Answer> {
        let ((reader, answer), address) = (oneshot::channel(), members.get_node(&peer)?);
        {
            let mut queues = lock(&self.queues);
            queues.retain(|id, _| members.get_node(id).is_some());
            queues
                .entry(peer)
                .or_insert_with(|| self.start(peer, address.clone()))
                .send(reader)
                .ok()?;
        }
        answer.await.ok()
    }

    fn start(&self, peer: u64, address: String) -> UnboundedSender<Reader> {
        let links = Arc::clone(&self.links);
        let (sender, mut queue) = unbounded_channel();
        let task = async move {
            let mut first = Vec::new();
            while queue.recv_many(&mut first, usize::MAX).await > 0 {
                let link = links.get(peer, &address, Lane::Probes);
                // An error drops the waiting readers, which then ask the leader.
                let _ = exchange(&mut *link.lock().await, take(&mut first), &mut queue).await;
            }
        };
        tokio::spawn(task.boxed());
        sender
    }
}

/// Sends one probe for the readers that have queued up, without waiting for earlier answers. Returns when none is in flight.
async fn exchange(
    link: &mut Link,
    mut next: Vec<Reader>,
    queue: &mut UnboundedReceiver<Reader>,
) -> io::Result<()> {
    link.open().await?;
    let mut sent = VecDeque::<Vec<Reader>>::new();
    while !(next.is_empty() && sent.is_empty()) {
        if !next.is_empty() {
            link.send(Frame::new(kind::PROBE, |_| {})).await?;
            sent.push_back(take(&mut next));
        }
        tokio::select! {
            biased;
            answer = link.receive() => {
                let answer = Answer::decode(&answer?)?;
                for reader in sent.pop_front().into_iter().flatten() {
                    _ = reader.send(answer);
                }
            }
            1.. = queue.recv_many(&mut next, usize::MAX), if sent.len() < IN_FLIGHT_MAX => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_keeps_its_format() {
        let recorded = include_bytes!("../../../tests/fixtures/probe-1");
        let answer = Answer {
            term: 7,
            committed: Some(LogId::new_term_index(7, 300)),
            membership: Some(LogId::new_term_index(2, 5)),
        };
        let mut out = Vec::new();
        answer.encode(&mut out);
        assert_eq!((kind::PROBE, &out[..]), (16, &recorded[..]));
        assert_eq!(Answer::decode(recorded).unwrap(), answer);
    }
}
