//! Who belongs to the cluster, whether their states agree, and which problems they have.

use std::time::Duration;

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{self, DigestRequest, DigestResponse, Member, StatusResponse};
use stated_manager::cluster::{Cluster, Leader, ManagerStatus};
use store_core::{ProblemKind, Store, Version};
use store_objects::Orchestration;
use store_service::internal::TrackedState;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::digest::digest_at;
use super::problems;

/// The id of a server without a remote port, which is not a node.
const LOCAL: &str = "local";
/// Timeout for the version of another member.
const VERSION_MAX: Duration = Duration::from_secs(3);
/// How long a member that is behind may take to reach the newest version.
const CATCH_UP_MAX: Duration = Duration::from_secs(3);
/// Timeout for a digest. A member encodes every object that has changed since the last time. With [`VERSION_MAX`], it stays below the 30
/// seconds that `statectl` waits.
const DIGEST_MAX: Duration = Duration::from_secs(20);

/// Asks all members for their digests at the newest of their versions. Also returns a line for each of their problems.
pub(super) async fn status(
    store: &Store<Orchestration>,
    cluster: &Cluster,
) -> (StatusResponse, Vec<String>) {
    let state = TrackedState::begin(store);
    let own_version = state.version().get();
    let is_own = |manager: &ManagerStatus| manager.node == cluster.node();
    let (own, others): (Vec<_>, Vec<_>) = cluster.members().into_iter().partition(is_own);
    let mut asking = JoinSet::new();
    for manager in others {
        let cluster = cluster.clone();
        asking.spawn(async move {
            let asked = timeout(VERSION_MAX, ask(&cluster, &manager)).await;
            (manager, asked.ok().flatten())
        });
    }
    let asked = asking.join_all().await;
    let versions = asked.iter().filter_map(|(_, asked)| asked.as_ref());
    let newest = versions.fold(own_version, |newest, asked| newest.max(asked.version));

    let mut lines = named(cluster.node(), &problems::own(store, cluster));
    for (manager, asked) in &asked {
        if let Some(asked) = asked {
            lines.extend(named(manager.node.clone(), &asked.problems));
        }
    }

    let began = Instant::now();
    for asked in asked.iter().filter_map(|(_, asked)| asked.as_ref()) {
        // If the connection has broken, reading the digest fails, too.
        let _ = asked.requests.try_send(DigestRequest { version: newest });
    }
    let digest = timeout(DIGEST_MAX, own_digest(store, state, Version::new(newest))).await;
    let digest = digest.ok().flatten();
    // A member that is behind may be stuck. So it gets little more time than this one has taken.
    let behind_max = DIGEST_MAX.min(began.elapsed() * 2 + CATCH_UP_MAX);
    let mut members = Vec::new();
    for (manager, asked) in asked {
        let version = asked.as_ref().map(|asked| asked.version);
        let limit = if version == Some(newest) {
            DIGEST_MAX
        } else {
            behind_max
        };
        let digest = async { Some(asked?.responses.message().await.ok()??.digest) };
        let digest = timeout_at(began + limit, digest).await;
        members.push(member(manager, version, digest.ok().flatten()));
    }
    members.extend(
        own.into_iter()
            .map(|own| member(own, Some(own_version), digest.clone())),
    );
    members.sort_by(|one, two| one.id.cmp(&two.id));
    let leader = match cluster.leader() {
        Leader::Here => name(cluster.node()),
        Leader::At { node, .. } => node,
        Leader::Unknown => String::new(),
    };
    let status = StatusResponse {
        leader,
        members,
        digest_version: newest,
    };
    (status, lines)
}

/// Puts the name of a member before each of its problems.
fn named(node: String, problems: &[String]) -> Vec<String> {
    let id = name(node);
    let line = |problem| format!("member {id}: {problem}");
    problems.iter().map(line).collect()
}

/// Returns the ids of the members whose disks hang.
pub(super) fn hanging(store: &Store<Orchestration>, cluster: &Cluster) -> Vec<String> {
    let hangs_here = store
        .health()
        .iter()
        .any(|it| it.kind == ProblemKind::DiskHangs);
    let own = cluster.node();
    let members = cluster.members().into_iter();
    let hanging = members.filter(|it| it.is_flush_overdue || (hangs_here && it.node == own));
    hanging.map(|member| name(member.node)).collect()
}

/// Returns the digest of this member at a version. `None` if it does not get there soon.
async fn own_digest(
    store: &Store<Orchestration>,
    state: TrackedState<Orchestration>,
    version: Version,
) -> Option<String> {
    let stuck = timeout(CATCH_UP_MAX, store.wait_for(version));
    tokio::select! {
        digest = digest_at(state, version) => Some(digest.ok()?.to_string()),
        Err(_) = stuck => None,
    }
}

/// Describes a member. `version` is `None` if it has not answered.
fn member(manager: ManagerStatus, version: Option<u64>, digest: Option<String>) -> Member {
    Member {
        id: name(manager.node),
        address: manager.address,
        reachable: version.is_some(),
        version: version.unwrap_or_default(),
        digest: digest.unwrap_or_default(),
    }
}

/// Returns the id of a node. A server without a remote port is none.
fn name(node: String) -> String {
    if node.is_empty() {
        LOCAL.to_owned()
    } else {
        node
    }
}

/// Another member that has told its version, and waits to be asked for a digest.
struct Asked {
    version: u64,
    problems: Vec<String>,
    requests: mpsc::Sender<DigestRequest>,
    responses: Streaming<DigestResponse>,
}

/// Asks another member for its version and its problems. `None` if it does not answer.
async fn ask(cluster: &Cluster, manager: &ManagerStatus) -> Option<Asked> {
    cluster.probe(&manager.node, &manager.address).await.ok()?;
    let channel = cluster.connect(&manager.address).await.ok()?;
    let (requests, receiver) = mpsc::channel(1);
    let mut client = StoreClient::new(channel);
    let responses = client.digest(ReceiverStream::new(receiver)).await.ok()?;
    let problems = statehouse::problems(responses.metadata());
    let mut responses = responses.into_inner();
    let version = responses.message().await.ok()??.version;
    Some(Asked {
        version,
        problems,
        requests,
        responses,
    })
}
