//! Carries the program's requests to the leader, and their answers back.
//!
//! A follower has one connection for them, so that they never delay heartbeats. After an empty frame of kind `FORWARD`, each frame
//! contains all messages that have queued up. A message has the number of the call, a flag, and bytes with their length. The flag is
//! unset in the answer of a member without a handler. Answers come in any order.
//!
//! The follower reads while it writes. Otherwise, two large frames could wait for each other.
//!
//! A connection is valid only in the term in which the leader has accepted it. The network may deliver a request long after its caller
//! has given up, and has read under another leader that nothing happened. So a leader of a later term refuses the request as if it had no
//! handler, and closes the connection. That needs nothing from the follower.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::OptionFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use proposer::{ForwardError, Term};
use tokio::time::{Instant, timeout};

use crate::base::codec::{Decoder, Encode, malformed};
use crate::base::sync::lock;
use crate::member::Member;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::kind;
use crate::member::protocol::link::Lane;
use crate::shared::calls::{Call, Caller, Queue};

/// A frame takes no further message once it has this size.
const FRAME_BYTES: usize = 1 << 18;
/// The leader stops reading from a member while it works on this many of its requests: as many as a store has in flight.
const RUNNING_MAX: usize = 1_024;

/// The callers of sent requests, and since when they wait.
type Waiting = Mutex<BTreeMap<u64, (Instant, Caller)>>;

/// Sends the queued requests to whichever member leads.
pub(crate) async fn forward(member: Arc<Member>, mut queue: Queue) {
    while let Some(first) = queue.recv().await {
        let mut leadership = member.shared.reported.subscribe();
        let connected = tokio::select! {
            biased;
            _ = leadership.changed() => Err(ForwardError::Undelivered("the leader has changed".to_owned())),
            connected = connect(&member) => connected,
        };
        match connected {
            Ok(channel) => {
                let ((receives, sends), waiting) = (channel.split(), Waiting::default());
                // Whatever ends the connection, dropping `waiting` tells the callers.
                tokio::select! {
                    biased;
                    _ = receive_answers(receives, &waiting, member.shared.options.commit_timeout) => {}
                    _ = leadership.changed() => {}
                    _ = send_requests(sends, first, &mut queue, &waiting) => {}
                }
            }
            Err(error) => {
                for _ in 0..queue.len() {
                    if let Ok((_, caller)) = queue.try_recv() {
                        let _ = caller.send(Err(error.clone()));
                    }
                }
                let _ = first.1.send(Err(error));
            }
        }
    }
}

async fn connect(member: &Member) -> Result<Channel, ForwardError> {
    let members = member.status();
    let Some(leader) = members
        .iter()
        .find(|other| other.is_leader && other.id.get() != member.shared.id)
    else {
        let silent = members.iter().filter(|other| !other.is_in_contact);
        let silent: Vec<_> = silent.map(|other| &*other.address).collect();
        return Err(ForwardError::Undelivered(if members.is_empty() {
            member.shared.without_cluster()
        } else if let Some(disks) = member.hanging_disks() {
            format!("this member knows no leader; {disks}")
        } else if silent.is_empty() {
            "this member knows no leader".to_owned()
        } else {
            format!(
                "this member knows no leader, and cannot reach {}",
                silent.join(", ")
            )
        }));
    };
    let (id, address) = (leader.id.get(), &leader.address);
    let failed =
        |error| ForwardError::Undelivered(format!("cannot reach the leader at {address}: {error}"));
    let link = member.links.get(id, address, Lane::Forwarding);
    let mut channel = link.lock().await.take_channel().await.map_err(failed)?;
    channel
        .send(Frame::new(kind::FORWARD, |_| {}))
        .await
        .map_err(failed)?;
    Ok(channel)
}

async fn send_requests(
    mut channel: Channel,
    first: Call,
    queue: &mut Queue,
    waiting: &Waiting,
) -> io::Result<()> {
    let (mut next, mut number) = (Some(first), 0);
    while next.is_some() {
        let frame = Frame::new(kind::FORWARD, |out| {
            let (mut waiting, now) = (lock(waiting), Instant::now());
            while out.len() < FRAME_BYTES
                && let Some((request, caller)) = next.take().or_else(|| queue.try_recv().ok())
            {
                if !caller.is_closed() {
                    number += 1;
                    encode(number, Some(&request), out);
                    waiting.insert(number, (now, caller));
                }
            }
        });
        channel.send(frame).await?;
        next = queue.recv().await;
    }
    Ok(())
}

async fn receive_answers(
    mut channel: Channel,
    waiting: &Waiting,
    patience: Duration,
) -> io::Result<()> {
    loop {
        let Ok(frame) = timeout(patience / 4, channel.receive()).await else {
            if lock(waiting)
                .values()
                .next()
                .is_some_and(|(since, _)| since.elapsed() > patience)
            {
                return Err(io::ErrorKind::TimedOut.into());
            }
            continue;
        };
        for (number, answer) in decode(&frame?)? {
            let (_, caller) = lock(waiting)
                .remove(&number)
                .ok_or_else(|| malformed("an answer without a request"))?;
            let no_handler = || {
                ForwardError::Undelivered("the program of the leader takes no commands".to_owned())
            };
            let _ = caller.send(answer.ok_or_else(no_handler));
        }
    }
}

/// Whether this member leads another term than the one in which it has accepted a connection.
pub(super) fn has_outlasted(member: &Member, accepted_in: Term) -> bool {
    let leads = member.shared.leading_term();
    leads.is_some_and(|term| term != accepted_in)
}

/// Answers the requests of one member until its connection ends, or has outlasted its term.
pub(super) async fn answer(member: &Member, term: Term, mut channel: Channel) -> io::Result<()> {
    let (mut running, mut is_late) = (FuturesUnordered::new(), false);
    while !(is_late && running.is_empty()) {
        tokio::select! {
            biased;
            Some(first) = running.next() => {
                let mut next: Option<(u64, Option<Vec<u8>>)> = Some(first);
                let frame = Frame::new(kind::FORWARD, |out| {
                    while out.len() < FRAME_BYTES
                        && let Some((number, answer)) = next.take().or_else(|| running.next().now_or_never()?)
                    {
                        encode(number, answer.as_deref(), out);
                    }
                });
                channel.send(frame).await?;
            }
            frame = channel.receive(), if !is_late && running.len() < RUNNING_MAX => {
                for (number, request) in decode(&frame?)? {
                    is_late |= has_outlasted(member, term);
                    let handler = member.shared.calls.handler.get().filter(|_| !is_late);
                    let answer = handler.zip(request).map(|(handler, request)| handler.answer(request));
                    running.push(OptionFuture::from(answer).map(move |answer| (number, answer)));
                }
            }
        }
    }
    Ok(())
}

fn encode(number: u64, bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    out.number(number);
    out.push(bytes.is_some().into());
    out.bytes(bytes.unwrap_or_default());
}

fn decode((kind, content): &(u8, Vec<u8>)) -> io::Result<Vec<(u64, Option<Vec<u8>>)>> {
    if *kind != kind::FORWARD {
        return Err(malformed(format!("unexpected kind of message: {kind}")));
    }
    let (mut from, mut messages) = (Decoder(content), Vec::new());
    while !from.0.is_empty() {
        let (number, is_some, bytes) = (from.number()?, from.flag()?, from.bytes()?);
        messages.push((number, is_some.then(|| bytes.to_vec())));
    }
    Ok(messages)
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION_2: &[u8] = include_bytes!("../../../tests/fixtures/forward-2");

    #[test]
    fn messages_keep_their_format() {
        let mut out = Vec::new();
        encode(1, Some(b"yes"), &mut out);
        encode(2, None, &mut out);
        assert_eq!(out, VERSION_2);
        assert_eq!(
            decode(&(kind::FORWARD, out)).unwrap(),
            [(1, Some(b"yes".to_vec())), (2, None)]
        );
        decode(&(kind::FORWARD, VERSION_2[..5].to_vec())).unwrap_err();
    }
}
