//! The end of a connection that sends requests.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::{Stream, StreamExt, stream};
use openraft::OptionalSend;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult,
    TransferLeaderRequest, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::base::codec::{Decoder, Encode, malformed};
use crate::base::types::{LogId, Types, Vote};
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::greeting::{Greeting, greeting};
use crate::member::protocol::{
    REQUESTS_MAX, decode_append_response, decode_vote_response, encode_vote_request, kind,
    state_transfer,
};
use crate::shared::peers::Peers;
use crate::storage::log::Log;
use crate::storage::saved_states::SavedState;
use crate::transport::Transport;

/// Timeout for a new connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after a failed attempt, because openraft repeats some requests at once.
const RECONNECT_AFTER: Duration = Duration::from_millis(100);
/// Timeout for an answer. A follower flushes its disk before it answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Slowest transfer of a large request, in bytes per millisecond, before it counts as failed.
const BYTES_PER_MS_MIN: usize = 4 << 10;

/// What a member needs to connect to others.
#[derive(Clone)]
pub(crate) struct Dialer {
    /// The member's own ID.
    pub(crate) id: u64,
    pub(crate) log: Arc<dyn Log>,
    pub(crate) transport: Arc<dyn Transport>,
    /// The [formats](Payload::formats) in which the member writes payloads.
    pub(crate) formats: Arc<[u8]>,
    pub(crate) peers: Arc<Peers>,
}

/// Makes connections for openraft.
pub(crate) struct Network {
    dialer: Dialer,
    state_bytes_per_second: u64,
}

/// Requests to one member.
pub(crate) struct Client {
    link: Link,
    state_bytes_per_second: u64,
}

/// Connects to a member when needed.
pub(crate) struct Link {
    dialer: Dialer,
    peer: u64,
    address: Arc<str>,
    /// An idle connection.
    channel: Option<Channel>,
    /// A connection in the making. It outlives a cancelled request, because a heartbeat may be cancelled sooner than a handshake
    /// takes.
    connecting: Option<JoinHandle<io::Result<Channel>>>,
}

impl Network {
    pub(crate) fn new(dialer: Dialer, state_bytes_per_second: u64) -> Self {
        Self {
            dialer,
            state_bytes_per_second,
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, peer: u64, address: &String) -> Client {
        Client {
            link: Link::new(self.dialer.clone(), peer, address),
            state_bytes_per_second: self.state_bytes_per_second,
        }
    }
}

impl Link {
    pub(crate) fn new(dialer: Dialer, peer: u64, address: &str) -> Self {
        Self {
            dialer,
            peer,
            address: address.into(),
            channel: None,
            connecting: None,
        }
    }

    /// Returns a connection, and does not keep it. So one that fails is not used again.
    pub(super) async fn channel(&mut self) -> io::Result<Channel> {
        if let Some(channel) = self.channel.take() {
            return Ok(channel);
        }
        let connecting = self.connecting.get_or_insert_with(|| {
            let (dialer, address) = (self.dialer.clone(), Arc::clone(&self.address));
            let peer = self.peer;
            tokio::spawn(async move {
                let connect = dialer.find(peer, &address);
                let connected = timeout(CONNECT_TIMEOUT, connect).await;
                if !matches!(connected, Ok(Ok(_))) {
                    sleep(RECONNECT_AFTER).await;
                }
                connected?
            })
        });
        let channel = connecting.await;
        self.connecting = None;
        channel?
    }

    /// Sends a request and returns the answer.
    pub(super) async fn call(&mut self, request: Frame) -> io::Result<Vec<u8>> {
        let patience = patience(&request);
        let mut channel = self.channel().await?;
        channel.send(request).await?;
        let answer = answer(&mut channel, patience).await?;
        self.channel = Some(channel);
        Ok(answer)
    }

    /// Sends the report of this member, and reads that of the other one.
    pub(crate) async fn exchange_reports(&mut self) -> io::Result<()> {
        let channel = self.channel().await?;
        // With a member that knows no reports, only the greeting of a new connection shows that it runs.
        if self.dialer.peers.contact(self.peer).is_outdated {
            return Ok(());
        }
        self.channel = Some(channel);
        let report = Frame::new(kind::REPORT, |out| out.extend(self.dialer.report()));
        let answer = self.call(report).await?;
        self.dialer.peers.read_report(self.peer, &answer)
    }

    /// Asks whether the member has an empty log and the same list. Returns the ID of its cluster, if it already has one.
    pub(crate) async fn ask_to_found(
        &mut self,
        list: &BTreeMap<u64, String>,
    ) -> io::Result<Option<u64>> {
        self.channel = Some(self.channel().await?);
        if self.dialer.peers.contact(self.peer).is_outdated {
            return Err(io::Error::other(
                "it runs an earlier release, which cannot start from a list; upgrade it",
            ));
        }
        let request = Frame::new(kind::FOUND, |out| {
            for id in list.keys() {
                out.number(*id);
            }
        });
        let cluster = Decoder(&self.call(request).await?).number()?;
        Ok((cluster != 0).then_some(cluster))
    }

    /// Returns the index that the log must be applied up to, so that a read sees everything committed before this call.
    pub(crate) async fn read_index(&mut self) -> io::Result<u64> {
        let answer = self.call(Frame::new(kind::READ_INDEX, |_| {})).await?;
        Decoder(&answer).number()
    }
}

impl Dialer {
    /// Connects to a member: at its address in the log, or at the one that was reported, whichever answers first.
    ///
    /// `address` may be out of date, because openraft keeps its links when an address changes.
    async fn find(&self, peer: u64, address: &str) -> io::Result<Channel> {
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
        let greeting = greeting(self.id, peer, &*self.log, &self.formats, &self.report());
        channel.send(greeting).await?;
        let answer = answer(&mut channel, CONNECT_TIMEOUT).await?;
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
        let is_outdated = greeting.version < 2;
        self.peers.hear(greeting.sender, |peer| {
            peer.has_same_formats = *greeting.formats == *self.formats;
            peer.is_outdated = is_outdated;
        });
        if is_outdated {
            return self.peers.check_own_log();
        }
        self.peers.read_report(greeting.sender, greeting.report)
    }

    /// Whether a member may still run: something answers at its address, even if it refuses this member.
    pub(crate) async fn may_run(&self, peer: u64, address: &str) -> bool {
        use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
        match timeout(CONNECT_TIMEOUT, self.connect(peer, address)).await {
            Ok(Ok(_)) => true,
            Ok(Err(error)) => !matches!(
                error.kind(),
                ConnectionRefused | HostUnreachable | NetworkUnreachable | TimedOut
            ),
            Err(_) => false,
        }
    }
}

/// Returns the next answer.
async fn answer(channel: &mut Channel, patience: Duration) -> io::Result<Vec<u8>> {
    loop {
        let (kind, content) = timeout(patience, channel.receive()).await??;
        match kind {
            kind::ANSWER => return Ok(content),
            kind::BUSY => {}
            kind::ERROR => return Err(io::Error::other(String::from_utf8_lossy(&content))),
            other => return Err(malformed(format!("unknown kind of answer: {other}"))),
        }
    }
}

fn patience(request: &Frame) -> Duration {
    ANSWER_TIMEOUT + Duration::from_millis((request.len() / BYTES_PER_MS_MIN) as u64)
}

impl Client {
    async fn call(
        &mut self,
        kind: u8,
        option: &RPCOption,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Result<Vec<u8>, RPCError<Types>> {
        let call = self.link.call(Frame::new(kind, write));
        match timeout(option.soft_ttl(), call).await {
            Ok(answer) => answer.map_err(unreachable),
            Err(elapsed) => Err(unreachable(elapsed.into())),
        }
    }
}

fn unreachable(error: io::Error) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string(error))
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = SavedState;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        let write = |out: &mut Vec<u8>| out.append_request(&request);
        let answer = self.call(kind::APPEND, &option, write).await?;
        decode_append_response(&answer).map_err(unreachable)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<Answers<'s>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            let channel = self.link.channel().await.map_err(unreachable)?;
            let pipeline = Pipeline {
                link: &mut self.link,
                channel,
                input,
                has_ended: false,
                sent: VecDeque::new(),
            };
            let answers = stream::unfold(Some(pipeline), async |pipeline| pipeline?.next().await);
            let answers: Answers<'s> = Box::pin(answers);
            Ok(answers)
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let write = |out: &mut Vec<u8>| encode_vote_request(&request, out);
        let answer = self.call(kind::VOTE, &option, write).await?;
        decode_vote_response(&answer).map_err(unreachable)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let write = |out: &mut Vec<u8>| encode_vote_request(&request, out);
        let answer = self.call(kind::PRE_VOTE, &option, write).await?;
        decode_vote_response(&answer).map_err(unreachable)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types, SavedState>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            answer = state_transfer::send(&mut self.link, &vote, &snapshot.snapshot, self.state_bytes_per_second) => {
                let vote = answer.map_err(unreachable)?;
                Ok(SnapshotResponse::new(vote))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<Result<(), openraft::raft::TransferLeaderError<Types>>, RPCError<Types>> {
        let write = |out: &mut Vec<u8>| {
            out.vote(request.from_leader());
            out.number(*request.to_node_id());
            out.log_id(request.last_log_id());
        };
        self.call(kind::TRANSFER, &option, write).await?;
        Ok(Ok(()))
    }
}

type Answers<'s> = BoxStream<'s, Result<StreamAppendResult<Types>, RPCError<Types>>>;

/// Sends requests while earlier ones are under way.
struct Pipeline<'s, S> {
    link: &'s mut Link,
    channel: Channel,
    input: S,
    /// Whether `input` has ended.
    has_ended: bool,
    sent: VecDeque<Sent>,
}

struct Sent {
    /// The log positions before and after the entries of the request.
    range: [Option<LogId>; 2],
    deadline: Instant,
}

impl<S> Pipeline<'_, S> {
    /// Returns the next answer, and the pipeline if it can go on.
    async fn next(
        mut self,
    ) -> Option<(
        Result<StreamAppendResult<Types>, RPCError<Types>>,
        Option<Self>,
    )>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
    {
        match self.next_answer().await {
            Ok(None) => {
                self.link.channel = Some(self.channel);
                None
            }
            Ok(Some(Ok(last))) => Some((Ok(Ok(last)), Some(self))),
            Ok(Some(Err(refused))) => Some((Ok(Err(refused)), None)),
            Err(error) => Some((Err(unreachable(error)), None)),
        }
    }

    async fn next_answer(&mut self) -> io::Result<Option<StreamAppendResult<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
    {
        loop {
            let deadline = match self.sent.front() {
                None if self.has_ended => return Ok(None),
                None => Instant::now(),
                Some(sent) => sent.deadline,
            };
            let has_room = !self.has_ended && self.sent.len() < REQUESTS_MAX;
            tokio::select! {
                biased;
                received = self.channel.receive(), if !self.sent.is_empty() => {
                    let (kind, content) = received?;
                    if kind != kind::ANSWER {
                        return Err(io::Error::other(String::from_utf8_lossy(&content)));
                    }
                    let response = decode_append_response(&content)?;
                    let sent = self.sent.pop_front();
                    let [before, last] = sent.map(|sent| sent.range).unwrap_or_default();
                    return Ok(Some(response.into_stream_result(before, last)));
                }
                request = self.input.next(), if has_room => match request {
                    None => self.has_ended = true,
                    Some(request) => self.send(&request).await?,
                },
                () = sleep_until(deadline), if !self.sent.is_empty() => {
                    return Err(io::ErrorKind::TimedOut.into());
                }
            }
        }
    }

    async fn send(&mut self, request: &AppendEntriesRequest<Types>) -> io::Result<()> {
        let last = request.entries.last().map(|entry| entry.log_id);
        let range = [request.prev_log_id, last.or(request.prev_log_id)];
        let frame = Frame::new(kind::APPEND, |out| out.append_request(request));
        let patience = patience(&frame);
        timeout(patience, self.channel.send(frame)).await??;
        let deadline = Instant::now() + patience;
        self.sent.push_back(Sent { range, deadline });
        Ok(())
    }
}
