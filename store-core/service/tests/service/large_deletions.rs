//! Every stored object can be deleted, in every way, although the log stores a deleted object whole.

use std::assert_matches;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use proposer::{
    Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Loopback, Proposal,
    Proposer, Rejected, Replica, StartError,
};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    AbortReason, EachError, FailedItem, ItemError, Meta, Object, Query, Read as _, Schema, Store,
    TransactionError, Version, WriteTx, schema,
};
use store_service::{
    Commands, ExecuteError, Receipt, RequestId, StoreRefusal, TypedCommand, expire,
};

const LIMIT: usize = 4_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(table = "note")]
struct FirstNote {
    #[key]
    id: u64,
    meta: Meta,
    parent: Option<u64>,
    until: Option<SystemTime>,
    text: String,
}

/// The next release has a further field.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Self, cascade)]
    parent: Option<u64>,
    #[expires]
    until: Option<SystemTime>,
    text: String,
    author: Option<String>,
}

schema! { struct First { FirstNote, Receipt } }
schema! { struct Next { Note, Receipt } }

#[derive(Serialize, Deserialize)]
enum Delete {
    One(u64),
    Portion,
    CascadePortion,
}

impl TypedCommand for Delete {
    type Schema = Next;
    /// Whether more is left.
    type Reply = bool;
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Next>) -> Result<bool, ExecuteError<StoreRefusal>> {
        Ok(match self {
            Self::One(id) => tx.delete::<Note>(id).map(|_| false)?,
            Self::Portion => tx.delete_portion(Query::<Note>::all().rev())?.more,
            Self::CascadePortion => tx.delete_cascade_portion::<Note>(&0)?.more,
        })
    }
}

fn open<S: Schema>(dir: &Path) -> Store<S> {
    let options = JournalOptions {
        payload_bytes_max: LIMIT,
        ..JournalOptions::default()
    };
    Store::new(Journal::open_or_create(dir, options).unwrap()).unwrap()
}

/// Writes note 0 and two notes that belong to it. All have expired, and grow until the log refuses one more byte.
fn fill(store: &Store<First>) {
    for id in 0..3 {
        let (parent, until) = ((id > 0).then_some(0), Some(SystemTime::UNIX_EPOCH));
        let mut texts = (LIMIT - 200..LIMIT).rev().map(|len| "x".repeat(len));
        let is_stored = texts.any(|text| {
            let note = FirstNote {
                id,
                parent,
                until,
                text,
                ..FirstNote::default()
            };
            store.update(|tx| tx.create(note.clone())).is_ok()
        });
        assert!(is_stored);
    }
}

/// Each failed with "split it".
#[tokio::test]
async fn objects_at_the_limit_are_deleted_in_every_way_after_their_table_has_grown() {
    for way in 0..8 {
        let dir = tempfile::tempdir().unwrap();
        fill(&open(dir.path()));
        let store = open::<Next>(dir.path());
        let commands = Commands::new(&store);
        let send = async |command| {
            let done = commands.send(&RequestId::random(), &command).await;
            done.unwrap().value
        };
        let ids = [2, 1, 0];
        match way {
            0 => {
                for id in ids {
                    store.update(|tx| tx.delete::<Note>(&id)).unwrap();
                }
            }
            1 => _ = store.delete_where(Query::<Note>::all().rev()).unwrap(),
            2 => _ = store.delete_cascade::<Note>(&0).unwrap(),
            3 => {
                store
                    .batch_each(&ids, |tx, id| tx.delete::<Note>(id).map(drop))
                    .unwrap();
            }
            4 => {
                for id in ids {
                    send(Delete::One(id)).await;
                }
            }
            5 => while send(Delete::Portion).await {},
            6 => while send(Delete::CascadePortion).await {},
            _ => expire_until(&store, 0).await,
        }
        store.close();
        assert!(
            open::<Next>(dir.path()).view().is_empty::<Note>(),
            "way {way}"
        );
    }
}

async fn expire_until(store: &Store<Next>, left: usize) {
    let deleted = async {
        // One snapshot, because the last deletion may commit between two.
        while let view = store.view()
            && view.len::<Note>() > left
        {
            store.wait_for(view.version().next()).await.unwrap();
        }
    };
    tokio::select! {
        end = expire::<Note, _>(store) => panic!("{end}"),
        done = tokio::time::timeout(Duration::from_mins(10), deleted) => done.unwrap(),
    }
}

fn note(id: u64, bytes: usize) -> Note {
    let (until, text) = (Some(SystemTime::UNIX_EPOCH), "x".repeat(bytes));
    Note {
        id,
        until,
        text,
        ..Note::default()
    }
}

#[test]
fn only_one_deleted_object_is_exempt() {
    let store = Store::<Next>::new(Loopback::new().with_payload_bytes_max(LIMIT)).unwrap();
    for id in 0..3 {
        store
            .update(|tx| tx.create(note(id, LIMIT * 2 / 3)))
            .unwrap();
    }
    let delete =
        |count| store.update(|tx| (0..count).try_for_each(|id| tx.delete::<Note>(&id).map(drop)));
    assert_matches!(
        delete(3),
        Err(TransactionError::Aborted(AbortReason::TooLarge { .. }))
    );
    delete(2).unwrap();
}

/// A user's log that counts all bytes, and whose limit can be lowered.
struct Strict(Loopback, AtomicUsize);

impl Proposer for Strict {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.0.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let (size, max) = (
            proposal.payload.encoded_len(),
            self.1.load(Ordering::Relaxed),
        );
        if size > max {
            let reason = AbortReason::TooLarge { size, max };
            return Err(Rejected { proposal, reason });
        }
        self.0.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.0.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.0.limits()
    }

    fn health(&self) -> LogHealth {
        self.0.health()
    }

    fn key(&self) -> Option<Key> {
        self.0.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.0.cluster()
    }

    fn stop(&self) {
        self.0.stop();
    }
}

#[tokio::test(start_paused = true)]
async fn on_a_log_that_exempts_nothing_a_large_object_blocks_no_others() {
    let log = Arc::new(Strict(Loopback::new(), usize::MAX.into()));
    let store = Store::new(Arc::clone(&log)).unwrap();
    for (id, bytes) in (0..).zip([1, LIMIT, 1, 1]) {
        store.update(|tx| tx.create(note(id, bytes))).unwrap();
    }
    log.1.store(LIMIT, Ordering::Relaxed);
    let ended = store.batch_each(&[0, 1], |tx, id| tx.delete::<Note>(id).map(drop));
    let Err(EachError::Items(failed)) = ended else {
        panic!("{ended:?}")
    };
    assert_matches!(
        failed[..],
        [FailedItem {
            index: 1,
            error: ItemError::TooLarge
        }]
    );
    expire_until(&store, 1).await;
    assert!(store.view().get::<Note>(&1).is_some());
}
