//! Watches on a manager that lacks a part of the history: it has received the leader's checkpoint, or its log has no old objects.

use std::sync::{Arc, Mutex, OnceLock};

use controlapi_rpc::watch_server::Watch;
use proposer::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, HistoryError, Incarnation, Key,
    Limits, LogHealth, Loopback, Proposal, ProposalId, Proposer, Rejected, Replica, StartError,
    Tail, Term,
};
use stated::{Shutdown, WatchService, shutdown};
use store_core::{Store, StoreOptions, Version, WriteError, WriteTx};
use store_objects::wire::select_by::By;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    self, Annotations, Extension, Node, Resource, SelectBy, Task, WatchMessage, WatchRequest,
};
use store_objects::{Id, Orchestration};
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Status};

type Messages = <WatchService as Watch>::WatchStream;

/// The log of a follower. It has only what the test passes on, and no old objects.
#[derive(Default)]
struct FollowerLog {
    replica: OnceLock<Arc<dyn Replica>>,
    tail: Mutex<Option<Tail>>,
}

impl Proposer for FollowerLog {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.replica.get_or_init(|| replica);
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let reason = AbortReason::NotLeader { leader: None };
        Err(Rejected { proposal, reason })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.tail
            .lock()
            .unwrap()
            .as_ref()
            .unwrap()
            .between(after, through)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {}
}

struct Pair {
    leader: Store<Orchestration>,
    /// Keeps no history in memory.
    follower: Store<Orchestration>,
    log: Arc<FollowerLog>,
}

impl Pair {
    fn new() -> Self {
        let log = Arc::new(FollowerLog::default());
        let options = StoreOptions {
            history_changes_max: 0,
            ..StoreOptions::default()
        };
        Self {
            leader: Store::new(Loopback::new()).unwrap(),
            follower: Store::with_options(Arc::clone(&log), options).unwrap(),
            log,
        }
    }

    /// Sends the leader's checkpoint to the follower.
    fn transfer(&self) {
        let mut saved = Vec::new();
        self.leader.save(&mut saved).unwrap();
        let position = self.log.replica.get().unwrap().restore(&mut &saved[..]);
        *self.log.tail.lock().unwrap() = Some(Tail::new(position.unwrap(), 100, usize::MAX));
    }

    /// Commits a transaction on both members.
    fn replicate(
        &self,
        transaction: impl Fn(&mut WriteTx<'_, Orchestration>) -> Result<(), WriteError>,
    ) {
        let mut changes = self.leader.watch(store_core::Watch::everything());
        let done = self.leader.update(transaction).unwrap();
        let sent = store_core::internal::payload(changes.recv().unwrap().events().to_vec());
        let payload = self
            .log
            .replica
            .get()
            .unwrap()
            .decode(&sent.to_vec())
            .unwrap();
        let (version, epoch) = (done.version, done.epoch);
        let change = Change {
            version,
            epoch,
            payload: payload.clone(),
        };
        drop(
            self.log
                .tail
                .lock()
                .unwrap()
                .as_mut()
                .unwrap()
                .push(change, 1),
        );
        let id = ProposalId {
            term: Term::new(9),
            incarnation: Incarnation::ZERO,
            version,
        };
        let applied = self
            .log
            .replica
            .get()
            .unwrap()
            .apply(Proposal { id, epoch, payload });
        assert_eq!(applied, Applied::Accepted);
    }

    /// Watches on the follower from a version, and takes the first, empty message.
    async fn watch(
        &self,
        kind: &str,
        by: Option<By>,
        from: u64,
        shutdown: &Shutdown,
    ) -> Result<Messages, Status> {
        let request = WatchRequest {
            entries: vec![WatchEntry {
                kind: kind.to_owned(),
                action: 7,
                filters: vec![SelectBy { by }],
            }],
            resume_from: Some(wire::Version { index: from }),
            include_old_object: true,
        };
        let service = WatchService::new(self.follower.clone(), shutdown.clone());
        let mut messages = service.watch(Request::new(request)).await?.into_inner();
        assert_eq!(messages.next().await.unwrap()?, WatchMessage::default());
        Ok(messages)
    }
}

fn node(id: &str) -> Node {
    Node {
        id: id.to_owned(),
        ..Node::default()
    }
}

/// The stream went on without the skipped transactions.
#[tokio::test]
async fn a_watch_ends_when_its_manager_receives_the_leaders_checkpoint() {
    let (pair, (_trigger, shutdown)) = (Pair::new(), shutdown());
    let create = |id| pair.leader.update(|tx| tx.create(node(id))).unwrap();
    create("first");
    pair.transfer();
    // The two states do not differ for the second watch.
    let mut watches = Vec::new();
    for by in [None, Some(By::Id("brief".to_owned()))] {
        watches.push(pair.watch("node", by, 1, &shutdown).await.unwrap());
    }
    create("brief");
    pair.leader
        .update(|tx| tx.delete::<Node>(Id::new("brief")))
        .unwrap();
    create("stays");
    pair.transfer();
    pair.replicate(|tx| Ok(tx.create(node("brief")).map(drop)?));

    for mut messages in watches {
        let status = messages.next().await.unwrap().unwrap_err();
        assert_eq!(status.code(), Code::OutOfRange, "{status}");
        assert!(
            status
                .message()
                .ends_with("list again, then watch from there"),
            "{status}"
        );
        assert!(messages.next().await.is_none());
    }
    let resumed = pair.watch("node", None, 1, &shutdown).await;
    assert_eq!(resumed.map(drop).unwrap_err().code(), Code::OutOfRange);
    let mut messages = pair.watch("node", None, 4, &shutdown).await.unwrap();
    assert_eq!(messages.next().await.unwrap().unwrap().events.len(), 1);
}

/// A resumed watch of one kind of resources received the updates of other kinds.
#[tokio::test]
async fn selectors_resume_exactly_without_old_objects() {
    let (pair, (_trigger, shutdown)) = (Pair::new(), shutdown());
    let names = ["mine", "theirs"];
    let created = pair.leader.update(|tx| {
        for name in names {
            let id = || name.to_owned();
            let annotations = Annotations {
                name: id(),
                ..Annotations::default()
            };
            tx.create(Extension {
                id: id(),
                annotations: Some(annotations.clone()),
                ..Extension::default()
            })?;
            tx.create(Resource {
                id: id(),
                kind: id(),
                annotations: Some(annotations.clone()),
                ..Resource::default()
            })?;
            tx.create(Task {
                id: id(),
                node_id: id(),
                service_id: id(),
                ..Task::default()
            })?;
        }
        Ok::<_, WriteError>(())
    });
    created.unwrap();
    pair.transfer();
    pair.replicate(|tx| {
        for name in names {
            tx.modify::<Resource>(Id::new(name), |_| {})?;
            tx.modify::<Task>(Id::new(name), |_| {})?;
        }
        Ok(())
    });
    let mine = || "mine".to_owned();
    for (kind, by) in [
        ("mine", None),
        ("task", Some(By::NodeId(mine()))),
        ("task", Some(By::ServiceId(mine()))),
        ("task", Some(By::IdPrefix(mine()))),
    ] {
        let mut messages = pair.watch(kind, by, 1, &shutdown).await.unwrap();
        let events = messages.next().await.unwrap().unwrap().events;
        let ids: Vec<_> = events
            .iter()
            .map(|event| event.object.as_ref().unwrap().id())
            .collect();
        assert_eq!(ids, ["mine"], "{kind}");
    }
}
