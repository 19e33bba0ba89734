//! The memory and the size limit of a restore, and the way around that limit.

use std::assert_matches;
use std::fs;
use std::sync::Arc;

use proposer::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, Follower, HistoryError, Key, Limits,
    LogHealth, Loopback, Proposal, ProposalId, Proposer, Rejected, Replica, StartError, Version,
};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::DynObject;
use store_core::internal::payload;
use store_core::{Event, Meta, Object, Read as _, Store, Watch, schema};

use crate::support::manual::Manual;
use crate::support::{Job, Runner, create, job, store};

fn saved(store: &Store<Runner>) -> Vec<u8> {
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    saved
}

#[test]
fn a_loaded_state_shares_the_objects_with_equal_content() {
    let (own, other) = (store(), store());
    create(&own, ["same", "differs"].map(job));
    create(
        &other,
        [
            job("same"),
            Job {
                priority: 9,
                ..job("differs")
            },
        ],
    );
    create(&other, [job("new")]);
    let log = Arc::new(Follower::new());
    let follower = Store::<Runner>::new(Arc::clone(&log)).unwrap();
    log.restore(&mut &*saved(&own)).unwrap();
    let before = [own.view(), follower.view()];
    own.restore(&*saved(&other)).unwrap();
    log.restore(&mut &*saved(&other)).unwrap();
    for views in before.into_iter().zip([own.view(), follower.view()]) {
        let both = |id: &str| {
            (
                views.0.get::<Job>(&id.into()).unwrap(),
                views.1.get::<Job>(&id.into()).unwrap(),
            )
        };
        let (same, differs) = (both("same"), both("differs"));
        assert!(Arc::ptr_eq(same.0, same.1));
        assert_eq!((differs.1.meta, differs.1.priority), (differs.0.meta, 9));
    }
}

/// A log whose limit also applies to restores.
struct Small(Loopback);

impl Proposer for Small {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.0.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let (size, max) = (proposal.payload.encoded_len(), 1_500);
        if size > max {
            return Err(Rejected {
                proposal,
                reason: AbortReason::TooLarge { size, max },
            });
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

#[test]
fn deleted_objects_do_not_count_towards_the_limit_and_a_larger_backup_gets_advice() {
    let large = |id: &str| Job {
        name: id.repeat(1_000),
        ..job(id)
    };
    let log = Arc::new(Small(Loopback::new()));
    let (small, other) = (Store::new(Arc::clone(&log)).unwrap(), store());
    create(
        &small,
        [Job {
            name: "a".repeat(1_300),
            ..job("a")
        }],
    );
    create(&other, [large("b")]);
    let before = saved(&small);
    let version = small.restore(&*saved(&other)).unwrap();
    assert_eq!(small.view().digest(), other.view().digest());

    // The history of a follower has the deleted object, so it must count its size.
    let manual = Manual::new();
    let follower = Store::<Runner>::new(manual.clone()).unwrap();
    let position = manual.replica().restore(&mut &*before).unwrap();
    let Change { epoch, payload, .. } = log
        .history(version.previous().unwrap(), version, usize::MAX)
        .unwrap()
        .remove(0);
    let (term, incarnation, logged) = (position.term, position.incarnation, payload.encoded_len());
    let id = ProposalId {
        term,
        incarnation,
        version,
    };
    assert_eq!(
        manual.replica().apply(Proposal { id, epoch, payload }),
        Applied::Accepted
    );
    assert!(follower.stats().history_bytes > logged);

    create(&other, ["c", "d"].map(large));
    let text = small.restore(&*saved(&other)).unwrap_err().to_string();
    assert!(text.contains("`Journal::bootstrap_from`"), "{text}");
    assert_eq!(small.view().version(), version);
}

#[test]
fn a_journal_begins_with_a_backup_only_in_an_empty_directory() {
    let (base, origin, key) = (
        tempfile::tempdir().unwrap(),
        store(),
        Key::generate().unwrap(),
    );
    let (dir, file) = (base.path().join("new"), base.path().join("backup"));
    create(&origin, ["a", "b"].map(job));
    let journal =
        || Journal::open_or_create_encrypted(&dir, JournalOptions::default(), &key).unwrap();
    let bootstrap = || Store::<Runner>::new(journal().bootstrap_from(&file));
    fs::write(&file, &saved(&origin)[..100]).unwrap();
    assert_matches!(bootstrap(), Err(StartError::Restore { .. }));

    fs::write(&file, saved(&origin)).unwrap();
    let store = bootstrap().unwrap();
    assert_eq!(store.view().digest(), origin.view().digest());
    assert!(store.view().version().has_leapt() && store.view().epoch() != origin.view().epoch());
    assert!(store.leading_term() > origin.leading_term());
    create(&store, [job("c")]);
    store.close();
    assert_matches!(bootstrap(), Err(StartError::Incompatible { .. }));
    assert_eq!(
        Store::<Runner>::new(journal()).unwrap().view().len::<Job>(),
        3
    );
}

#[test]
fn a_damaged_checkpoint_gets_advice() {
    let (dir, origin) = (tempfile::tempdir().unwrap(), store());
    create(&origin, [job("a")]);
    fs::write(
        dir.path().join("state-00000000000000000001"),
        &saved(&origin)[..80],
    )
    .unwrap();
    let error =
        Store::<Runner>::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap())
            .unwrap_err();
    assert!(
        error
            .to_string()
            .ends_with(proposer::internal::SALVAGE_ADVICE),
        "{error}"
    );
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(tombstone)]
struct Note {
    #[key]
    name: String,
    meta: Meta,
    text: String,
}
schema! { struct Notes { Note } }

const TEXT_BYTES: usize = 1 << 20;

fn write_note(store: &Store<Notes>, name: usize) {
    let (name, meta, text) = (name.to_string(), Meta::default(), "x".repeat(TEXT_BYTES));
    let note = Note { name, meta, text };
    store.update(|tx| tx.create(note.clone())).unwrap();
}

#[test]
fn a_journal_restarts_from_a_restore_with_tombstones() {
    let dir = tempfile::tempdir().unwrap();
    let open =
        || Store::<Notes>::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap());
    let (store, mut backup) = (open().unwrap(), Vec::new());
    write_note(&store, 0);
    store.save(&mut backup).unwrap();
    let content = |store: &Store<Notes>| (store.view().digest(), store.stats().state_bytes);
    let saved = content(&store);
    (1..20).for_each(|name| write_note(&store, name));
    store.restore(&*backup).unwrap();
    drop(store);
    assert_eq!(content(&open().unwrap()), saved);
}

/// The entry had each deleted object, and a follower decoded a second copy of it.
#[test]
fn a_large_restore_logs_tombstones_and_watches_get_the_whole_objects() {
    let (log, other) = (Arc::new(Loopback::new()), Manual::new());
    let leader = Store::<Notes>::new(Arc::clone(&log)).unwrap();
    let follower = Store::<Notes>::new(other.clone()).unwrap();
    let write = |name| write_note(&leader, name);
    let (mut backup, mut state) = (Vec::new(), Vec::new());
    write(0);
    leader.save(&mut backup).unwrap();
    leader.update(|tx| tx.delete::<Note>("0")).unwrap();
    (1..20).for_each(write);
    let before = leader.save(&mut state).unwrap();
    other.replica().restore(&mut &*state).unwrap();

    let watches = [&leader, &follower].map(|store| store.watch(Watch::everything()));
    let version = leader.restore(&*backup).unwrap();
    let entry = log
        .history(before.version, version, usize::MAX)
        .unwrap()
        .remove(0);
    assert!(entry.payload.encoded_len() < TEXT_BYTES + 10_000);
    assert!(!entry.payload.grows(), "a full disk would refuse it");
    let id = ProposalId {
        term: before.term,
        incarnation: before.incarnation,
        version,
    };
    let (epoch, payload) = (entry.epoch, entry.payload);
    let applied = other.replica().apply(Proposal { id, epoch, payload });
    assert_eq!(applied, Applied::Accepted);
    for mut watch in watches {
        let batch = watch.recv().unwrap();
        let objects = batch.iter().filter_map(|it| it.object().of::<Note>());
        let sizes: Vec<_> = objects.map(|note| note.text.len()).collect();
        assert_eq!(sizes, [TEXT_BYTES; 20]);
    }
    assert_eq!(follower.view().digest(), leader.view().digest());
}

#[test]
fn a_tombstone_that_cannot_be_decoded_is_not_logged_even_for_an_exact_table() {
    fn not_empty<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        let text = Some(String::deserialize(from)?).filter(|text| !text.is_empty());
        text.ok_or_else(|| serde::de::Error::custom("it is empty"))
    }

    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    #[object(exact, tombstone)]
    struct Note {
        #[key]
        id: u64,
        meta: Meta,
        #[serde(deserialize_with = "not_empty")]
        text: String,
    }
    schema! { struct Notes { Note } }

    let (id, meta, text) = (1, Meta::default(), "x".repeat(100));
    let deletion = Event::Deleted(DynObject::new::<Notes, _>(Arc::new(Note {
        id,
        meta,
        text,
    })));
    assert!(payload(vec![deletion]).shortened().is_none());
}
