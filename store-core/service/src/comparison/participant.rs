//! The side of a comparison that answers. It also answers its own member.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use proposer::{ClusterFuture, Comparer, Handler};
use store_core::{Schema, Store, Version};
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::STEP_TIME;
use super::message::{Answer, Request, decode, encode};
use super::tracked::TrackedState;

/// Each member sends one request at a time, so only a stalled task fills a queue of this length.
const QUEUED_MAX: usize = 64;

/// The differing tables of each member that was compared.
pub(super) type Findings = BTreeMap<u64, Vec<String>>;
type Reply = oneshot::Sender<Answer>;
type Requests = mpsc::Receiver<(Request, Reply)>;

/// Passes requests from the log's thread to [`serve`].
pub(super) struct Participant {
    requests: mpsc::Sender<(Request, Reply)>,
    findings: Mutex<Findings>,
}

impl Participant {
    pub(super) fn new() -> (Arc<Self>, Requests) {
        let ((requests, queue), findings) = (mpsc::channel(QUEUED_MAX), Mutex::default());
        (Arc::new(Self { requests, findings }), queue)
    }

    pub(super) async fn ask(&self, request: Request) -> Option<Answer> {
        let (reply, answer) = oneshot::channel();
        self.requests.try_send((request, reply)).ok()?;
        answer.await.ok()
    }

    /// Replaces the findings. A difference stays until its member is compared again.
    pub(super) fn publish(&self, new: Findings) {
        let mut findings = self.findings.lock().unwrap_or_else(PoisonError::into_inner);
        findings.retain(|_, tables| !tables.is_empty());
        findings.extend(new);
    }
}

impl Handler for Participant {
    fn answer(self: Arc<Self>, request: Vec<u8>) -> ClusterFuture<Vec<u8>> {
        let answer = async move { Some(encode(&self.ask(decode(&request)?).await?)) };
        Box::pin(async { answer.await.unwrap_or_default() })
    }
}

impl Comparer for Participant {
    fn differing_tables(&self, member: u64) -> Option<Vec<String>> {
        let findings = self.findings.lock().unwrap_or_else(PoisonError::into_inner);
        findings.get(&member).cloned()
    }
}

/// Answers requests, with one session for each member that asks. It drops the reply to a request that it cannot answer.
pub(super) async fn serve<S: Schema>(store: &Store<S>, own_release: &str, mut requests: Requests) {
    let (mut begun, mut sessions) = (BTreeMap::new(), FuturesUnordered::new());
    loop {
        let (request, reply) = tokio::select! {
            Some(request) = requests.recv() => request,
            Some(_) = sessions.next() => continue,
            else => return,
        };
        match request {
            Request::Begin { release, .. } if release != own_release => {
                _ = reply.send(Answer::OtherRelease);
            }
            Request::Begin { .. } if !store.view().has_state() => {}
            Request::Begin { asker, .. } => {
                let (state, (choose, chosen)) = (TrackedState::begin(store), oneshot::channel());
                let version = state.version().get();
                _ = reply.send(Answer::Begun {
                    version,
                    opens_stowed: true,
                });
                begun.insert(asker, choose);
                sessions.push(session(state, chosen));
            }
            Request::Hash { asker, version } => {
                if let Some(choose) = begun.remove(&asker) {
                    _ = choose.send((Version::new(version), reply));
                }
            }
        }
    }
}

/// Holds a state until its version is chosen, and hashes it there.
async fn session<S: Schema>(
    state: TrackedState<S>,
    chosen: oneshot::Receiver<(Version, Reply)>,
) -> Option<()> {
    // The asker may have waited for a slower member.
    let (version, reply) = timeout(2 * STEP_TIME, chosen).await.ok()?.ok()?;
    let state = timeout(STEP_TIME, state.reach(version)).await.ok()?.ok()?;
    let hashes = spawn_blocking(move || state.table_hashes()).await.ok()?;
    let hashes = hashes
        .into_iter()
        .map(|(table, hash)| (table.to_owned(), hash));
    reply.send(Answer::Hashed(hashes.collect())).ok()
}
