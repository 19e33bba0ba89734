//! Objects that use the store when they are dropped. So the store must not drop objects while it holds a lock that its
//! methods need.

use std::iter;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;

use crate::support::PATIENCE;
use crate::support::manual::Manual;
use proposer::{AbortReason, Applied, Incarnation, Outcome, Proposal, ProposalId, Replica, Term};
use store_core::internal::payload;
use store_core::plumbing::Indexes;
use store_core::{Encoding, DecodeError, Event, Index, Meta, Object, Read, Schema, Store, Version, schema};

/// An object that calls its store when it is dropped.
#[derive(Clone, Debug, Default)]
struct UsesStoreOnDrop {
    id: String,
    meta: Meta,
    access: StoreAccess,
}

/// Access to the store, while it exists.
#[derive(Clone, Debug, Default)]
struct StoreAccess {
    store: Arc<Mutex<Option<ManualStore>>>,
    dropped: Arc<AtomicUsize>,
    /// What the first dropped object does, in addition to reading statistics.
    act: Arc<Mutex<Option<Act>>>,
}

type ManualStore = Store<TestSchema>;
/// Something that an object does with its store.
type Act = fn(&ManualStore);

impl UsesStoreOnDrop {
    fn named(id: &str) -> Self {
        let mut object = Self::default();
        id.clone_into(&mut object.id);
        object
    }
}

impl Drop for UsesStoreOnDrop {
    fn drop(&mut self) {
        let store = self.access.store.lock().unwrap().clone();
        if let Some(store) = store {
            assert!(store.stats().version.get() > 0);
            store.check_invariants();
            self.access.dropped.fetch_add(1, Ordering::Relaxed);
            let act = self.access.act.lock().unwrap().take();
            if let Some(act) = act {
                act(&store);
            }
        }
    }
}

impl Object for UsesStoreOnDrop {
    type Key = String;
    const TABLE: &'static str = "object";
    fn key(&self) -> &String {
        &self.id
    }
    fn meta(&self) -> Meta {
        self.meta
    }
    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }
    fn indexes(_: &mut Indexes<Self>) {}
}

impl Encoding for UsesStoreOnDrop {
    /// A decoded object would have no access to the store. No test here reads the log.
    const ENCODING_IS_EXACT: bool = true;

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.id.as_bytes());
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self::named(std::str::from_utf8(bytes)?))
    }
}

#[derive(Debug)]
struct TestSchema;

schema! {
    /// One object of any kind.
    enum AnyObject for TestSchema { UsesStoreOnDrop }
}

impl Schema for TestSchema {
    type Any = AnyObject;
}

/// A store whose history has room for three changes.
struct Fixture {
    store: ManualStore,
    log: Manual,
    access: StoreAccess,
}

impl Fixture {
    /// Creates or deletes objects in one transaction.
    fn commit(&self, ids: &[&str], lives: bool) {
        let pending = self.store.submit(|tx| {
            for id in ids {
                if lives {
                    tx.create(self.object(id)).unwrap();
                } else {
                    tx.delete::<UsesStoreOnDrop>(&(*id).to_owned()).unwrap();
                }
            }
            Ok::<_, !>(())
        });
        self.log.commit(1);
        pending.wait().unwrap();
    }

    /// Submits the creation of an object and leaves it in flight.
    fn submit(&self, id: &str) -> ProposalId {
        let _pending = self.store.submit(|tx| tx.create(self.object(id)).map(drop));
        self.log.proposals().last().unwrap().id
    }

    fn object(&self, id: &str) -> UsesStoreOnDrop {
        let mut object = UsesStoreOnDrop::named(id);
        object.access = self.access.clone();
        object
    }

    fn dropped(&self) -> usize {
        self.access.dropped.load(Ordering::Relaxed)
    }
}

fn open() -> (ManualStore, Manual) {
    let (log, mut options) = (Manual::new(), crate::support::options());
    options.history_changes_max = 3;
    (Store::with_options(log.clone(), options).unwrap(), log)
}

/// Runs a test with a timeout, because it may deadlock.
fn with_timeout(test: impl FnOnce(&Fixture) + Send + 'static) {
    let (tell, reported) = mpsc::channel();
    thread::spawn(move || {
        let (store, log) = open();
        let access = StoreAccess::default();
        *access.store.lock().unwrap() = Some(store.clone());
        let fixture = Fixture { store, log, access };
        test(&fixture);
        fixture.store.check_invariants();
        // The objects refer to their own store, so it would never be dropped.
        let store = fixture.access.store.lock().unwrap().take();
        drop(store);
        tell.send(()).unwrap();
    });
    let ends = reported.recv_timeout(PATIENCE);
    assert!(ends.is_ok(), "deadlock or panic: {ends:?}");
}

/// Regression: when the history discarded several transactions at once, it dropped all but the last under its lock.
#[test]
fn transactions_that_leave_the_history_together() {
    with_timeout(|fixture| {
        fixture.commit(&["a"], true);
        fixture.commit(&["a"], false);
        fixture.commit(&["b"], true);
        fixture.store.collect();
        assert_eq!(fixture.dropped(), 0, "the history still contains them");
        fixture.commit(&["c", "d", "e"], true);
        fixture.store.collect();
        assert_eq!(fixture.dropped(), 1);
    });
}

/// Regression: installing a state dropped the previous history under its lock.
#[test]
fn a_history_replaced_by_an_installed_state() {
    let (other, log) = open();
    for version in 1..=5 {
        let pending = other.submit(|tx| {
            tx.create(UsesStoreOnDrop::named(&version.to_string()))
                .map(drop)
        });
        log.commit(1);
        pending.wait().unwrap();
    }
    let mut saved = Vec::new();
    other.save(&mut saved).unwrap();
    with_timeout(move |fixture| {
        fixture.commit(&["a"], true);
        fixture.commit(&["a"], false);
        fixture.store.collect();
        assert_eq!(fixture.dropped(), 0);
        fixture
            .log
            .replica()
            .restore(&mut saved.as_slice())
            .unwrap();
        assert_eq!(fixture.dropped(), 1);
    });
}

/// How the log drops the transactions in flight from a proposal on.
type Way = fn(&dyn Replica, ProposalId);

/// Regression: transactions in flight were dropped under the lock of the pipeline, whatever ended them.
#[test]
fn transactions_in_flight_that_the_log_drops() {
    let ways: [Way; 5] = [
        |replica, from| {
            let reason = AbortReason::Superseded;
            replica.settle(Outcome::Aborted { from, reason });
        },
        |replica, _| replica.lead(Term::new(2)),
        |replica, _| replica.follow(None),
        |replica, from| {
            let foreign = foreign(replica, from.version.get());
            assert_eq!(replica.apply(foreign), Applied::Accepted);
        },
        // The second transaction is applied without the first.
        |replica, from| {
            let late = Proposal {
                id: ProposalId {
                    version: from.version.next(),
                    ..from
                },
                epoch: replica.log_position().epoch,
                payload: payload(Vec::new()),
            };
            assert_eq!(replica.apply(late), Applied::Skipped);
        },
    ];
    for way in ways {
        with_timeout(move |fixture| {
            fixture.commit(&["a"], true);
            let [from, _] = ["b", "c"].map(|id| fixture.submit(id));
            // Neither the log nor a later transaction refers to them any more.
            fixture.log.forget();
            way(&*fixture.log.replica(), from);
            fixture.store.collect();
            assert_eq!(fixture.dropped(), 2);
        });
    }
}

/// Regression: what a leader's last transactions had replaced was never freed after it lost its leadership, because it
/// made no further transactions that would free it.
#[test]
fn a_former_leader_frees_what_its_transactions_replaced() {
    with_timeout(|fixture| {
        fixture.commit(&["a"], true);
        fixture.commit(&["a"], false);
        fixture.commit(&["b", "c", "d"], true);
        let replica = fixture.log.replica();
        replica.follow(None);
        for number in 4..8 {
            assert_eq!(replica.apply(foreign(&*replica, number)), Applied::Accepted);
        }
        assert_eq!(fixture.dropped(), 1);
    });
}

/// Regression: a follower dropped replaced objects under the lock that serializes commits.
#[test]
fn objects_freed_by_a_follower_may_change_the_store() {
    const BY_LENGTH: Index<UsesStoreOnDrop, u64> = Index::non_unique("length", |object, keys| {
        keys.push(&(object.id.len() as u64));
    });
    let acts: [Act; 2] = [
        |store| store.close(),
        |store| {
            store.add_index(BY_LENGTH).unwrap();
        },
    ];
    for (act, adds_an_index) in iter::zip(acts, [false, true]) {
        with_timeout(move |fixture| {
            fixture.commit(&["a"], true);
            fixture.commit(&["a"], false);
            fixture.commit(&["b", "c", "d"], true);
            *fixture.access.act.lock().unwrap() = Some(act);
            let replica = fixture.log.replica();
            replica.follow(None);
            for number in 4..8 {
                assert_eq!(replica.apply(foreign(&*replica, number)), Applied::Accepted);
            }
            assert!(fixture.access.act.lock().unwrap().is_none());
            let view = fixture.store.view();
            assert_eq!(view.len::<UsesStoreOnDrop>(), 7);
            if adds_an_index {
                assert_eq!(view.count(BY_LENGTH.eq(&1)), 7);
            }
        });
    }
}

/// Returns a proposal of another leader that creates an object.
fn foreign(replica: &dyn Replica, number: u64) -> Proposal {
    let version = Version::new(number);
    let mut object = UsesStoreOnDrop::named(&number.to_string());
    object.meta.version = version;
    Proposal {
        id: ProposalId {
            term: Term::new(2),
            incarnation: Incarnation::ZERO,
            version,
        },
        epoch: replica.log_position().epoch,
        payload: payload(vec![Event::Created(AnyObject::UsesStoreOnDrop(Arc::new(object)).into())]),
    }
}
