//! Regression tests. Each comment describes the defect that was fixed.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{
    Accepted, Applied, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Loopback,
    Proposal, Proposer, Rejected, Replica, StartError,
};
use store_core::{
    AbortReason, BatchReport, CreateError, EventBatch, NoBatch, Query, Read, Store,
    TransactionError, Version, Watch,
};

fn manual() -> (Store<Runner>, Manual) {
    let log = Manual::new();
    (Store::with_options(log.clone(), options()).unwrap(), log)
}

fn manual_with(batch_changes_max: usize) -> (Store<Runner>, Manual) {
    let log = Manual::new();
    let mut options = options();
    options.batch_changes_max = batch_changes_max;
    (Store::with_options(log.clone(), options).unwrap(), log)
}

/// `a` ends as unknown. `b` reuses its version with the next incarnation, and `c` reads `b`. The log contains all three,
/// in this order. So `a` is applied and `b` skipped; then `c` must be skipped too, because it depends on `b`.
#[test]
fn a_transaction_that_depends_on_a_skipped_one_is_skipped() {
    let (store, log) = manual();
    let _a = store.submit(|tx| tx.create(job("a")).map(drop));
    let a = log.drop_after(0, true);
    let _b = store.submit(|tx| tx.create(job("b")).map(drop));
    let c = store.submit(|tx| {
        assert!(tx.get::<Job>(&"b".to_owned()).is_some());
        tx.create(job("child-of-b")).map(drop)
    });
    let later = log.proposals();
    let replica = log.replica();
    assert_eq!(replica.apply(a[0].clone()), Applied::Accepted);
    assert_eq!(replica.apply(later[0].clone()), Applied::Skipped);
    let applied = replica.apply(later[1].clone());
    let view = store.view();
    assert!(view.get::<Job>(&"b".to_owned()).is_none());
    assert!(
        view.get::<Job>(&"child-of-b".to_owned()).is_none(),
        "{applied:?}: committed although it read data that never existed; reported {:?}",
        c.wait()
    );
}

/// A restore swaps two unique names. A replica that applied its events one by one rejected the first.
#[test]
fn a_restore_that_swaps_names_applies_on_a_follower() {
    let named = |id: &str, name: &str| Job {
        name: name.into(),
        ..job(id)
    };
    let source = store();
    create(&source, [named("1", "q"), named("2", "p")]);
    let mut bytes = Vec::new();
    source.save(&mut bytes).unwrap();

    let (leader, log) = manual();
    let pending = leader.submit(|tx| {
        tx.create(named("1", "p"))?;
        tx.create(named("2", "q")).map(drop)
    });
    let first = log.proposals();
    log.commit(1);
    pending.wait().unwrap();
    let (follower, follower_log) = manual();
    assert_eq!(
        follower_log.replica().apply(first[0].clone()),
        Applied::Accepted
    );

    let restored = std::thread::scope(|scope| {
        let restore = scope.spawn(|| leader.restore(bytes.as_slice()));
        while log.taken().is_empty() {
            std::thread::yield_now();
        }
        let proposals = log.proposals();
        log.commit(1);
        restore.join().unwrap().unwrap();
        proposals
    });
    assert_eq!(
        follower_log.replica().apply(restored[0].clone()),
        Applied::Accepted
    );
    assert_eq!(follower.view().digest(), leader.view().digest());
}

/// A batch returned a rejection although the data that its step had read was not committed.
#[test]
fn a_batch_does_not_return_a_rejection_based_on_uncommitted_data() {
    let (store, log) = manual();
    let _first = store.submit(|tx| tx.create(job("a")).map(drop));
    let result = store.batch(|batch| {
        let step = batch.step(|tx| tx.create(job("a")).map(drop));
        assert!(step.is_err(), "the step sees the job that is in flight");
        log.drop_after(0, false);
        step
    });
    let error = result.unwrap_err().cause;
    assert_matches!(
        error,
        TransactionError::Aborted(_),
        "the rejection is based on an aborted transaction: {error:?}"
    );
}

/// After one of its transactions was aborted, a batch continued, and its report left out what it committed after that.
#[test]
fn a_batch_stops_after_an_aborted_transaction() {
    let (store, log) = manual_with(1);
    let error = store
        .batch(|batch| {
            batch.step(|tx| tx.create(job("a")).map(drop))?;
            log.drop_after(0, false);
            batch.step(|tx| tx.create(job("b")).map(drop))?;
            if !log.taken().is_empty() {
                log.commit(1);
            }
            Ok::<_, CreateError>(())
        })
        .unwrap_err();
    assert_eq!(
        error.committed.steps,
        store.view().len::<Job>(),
        "every committed step is reported: {error}"
    );
}

/// A batch whose only step failed, or changed nothing, reported a transaction that did not exist.
#[test]
fn a_batch_without_a_change_reports_no_transaction() {
    let store = store();
    create(&store, [job("a")]);
    let report = store
        .batch(|batch| {
            let _ = batch.step(|tx| tx.create(job("a")).map(drop));
            Ok::<_, !>(())
        })
        .unwrap();
    assert_eq!(report, BatchReport::default());
}

/// A read-only transaction that depended on an aborted one was reported as unknown, or with the reason of the other one.
#[test]
fn a_reader_of_an_aborted_transaction_may_retry() {
    for unknown in [true, false] {
        let (store, log) = manual();
        let _author = store.submit(|tx| tx.create(job("a")).map(drop));
        let reader = store.submit(|tx| Ok::<_, !>(tx.len::<Job>()));
        log.drop_after(0, unknown);
        let error = reader.wait().unwrap_err();
        assert_matches!(error, TransactionError::Aborted(AbortReason::Superseded));
    }
}

/// On a follower, a transaction failed as superseded whenever another one was applied while it ran.
#[test]
fn a_follower_says_that_it_does_not_lead_during_an_apply() {
    let (leader, log) = manual();
    let _pending = leader.submit(|tx| tx.create(job("a")).map(drop));
    let entry = log.proposals().remove(0);

    let (follower, follower_log) = manual();
    follower_log.replica().follow(None);
    let read = follower.submit(|tx| {
        assert_eq!(
            follower_log.replica().apply(entry.clone()),
            Applied::Accepted
        );
        Ok::<_, !>(tx.len::<Job>())
    });
    assert_matches!(
        read.wait(),
        Err(TransactionError::Aborted(AbortReason::NotLeader { .. }))
    );
}

/// An update that was read back from the log had no old object. So a resumed query watch did not learn that an object had
/// left the result.
#[test]
fn a_resumed_watch_reports_that_an_object_left_the_result() {
    let mut options = options();
    options.history_changes_max = 1;
    let store = Store::<Runner>::with_options(Recoding(Loopback::new()), options).unwrap();
    let mut one = job("a");
    one.worker = Some("ant".into());
    let from = create(&store, [one]);
    store
        .update(|tx| {
            let mut moved = Job::clone(tx.get::<Job>(&"a".to_owned()).unwrap());
            moved.worker = Some("bee".into());
            tx.update(moved).map(drop)
        })
        .unwrap();
    create(&store, [job("z"), job("y")]);
    let mut events = store
        .watch_from(from, Watch::query(BY_WORKER.eq("ant")))
        .unwrap();
    let first: Result<EventBatch<Runner>, NoBatch> = events.try_recv();
    assert!(
        first.is_ok(),
        "the job left the query in version 2: {first:?}"
    );
}

/// A loopback whose history is encoded and decoded, like that of a durable log.
struct Recoding(Loopback);

impl Proposer for Recoding {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.0.start(replica)
    }
    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.0.propose(proposal, caller)
    }
    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let mut changes = self.0.history(after, through, bytes_max)?;
        for change in &mut changes {
            change.payload = Arc::new(change.payload.to_vec());
        }
        Ok(changes)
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

/// For the same reason, a durable store did not open again after a restore.
#[test]
fn a_journal_opens_again_after_a_restore_that_swaps_names() {
    let named = |id: &str, name: &str| Job {
        name: name.into(),
        ..job(id)
    };
    let source = store();
    create(&source, [named("1", "q"), named("2", "p")]);
    let mut bytes = Vec::new();
    source.save(&mut bytes).unwrap();
    let dir = std::env::temp_dir().join(format!("store-core-review-{}", std::process::id()));
    let open = || {
        let journal = proposer_journal::Journal::open_or_create(
            &dir,
            proposer_journal::JournalOptions::default(),
        )
        .unwrap();
        Store::<Runner>::with_options(journal, options())
    };
    let store = open().unwrap();
    create(&store, [named("1", "p"), named("2", "q")]);
    store.restore(bytes.as_slice()).unwrap();
    drop(store);
    let again = open().map(|store| store.view().version());
    std::fs::remove_dir_all(&dir).unwrap();
    assert!(again.is_ok(), "{again:?}");
}

/// The state that a view shows is committed, so a watch can start at its version.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_watch_can_start_at_the_version_of_a_view() {
    let store = store();
    let done = AtomicBool::new(false);
    let failed = std::thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0..10_000 {
                if done.load(Ordering::Relaxed) {
                    break;
                }
                let mut one = job("a");
                one.priority = number;
                store
                    .update(|tx| {
                        if tx.get::<Job>(&"a".to_owned()).is_some() {
                            tx.delete::<Job>(&"a".to_owned()).unwrap();
                        }
                        tx.create(one.clone()).map(drop)
                    })
                    .unwrap();
            }
            done.store(true, Ordering::Relaxed);
        });
        let mut failed = None;
        while !done.load(Ordering::Relaxed) {
            let version = store.view().version();
            if let Err(error) = store.watch_from(version, Watch::everything()) {
                failed = Some(error);
                done.store(true, Ordering::Relaxed);
            }
        }
        failed
    });
    assert!(failed.is_none(), "{failed:?}");
}

/// After one thread had used batches of two stores at once, the first store rejected every transaction of this thread.
#[test]
fn the_writer_locks_of_two_stores_can_be_released_in_any_order() {
    let mut few = options();
    few.batch_changes_max = 2;
    let from: LocalStore = Store::with_options(Loopback::new(), few).unwrap();
    let to = store();
    from.batch(|a| {
        a.step(|tx| tx.create(job("1")).map(drop))?;
        to.batch(|b| {
            b.step(|tx| tx.create(job("1")).map(drop))?;
            a.step(|tx| tx.create(job("2")).map(drop))
        })
        .map(drop)
        .unwrap();
        Ok::<_, CreateError>(())
    })
    .unwrap();
    create(&from, [job("3")]);
}

/// A transaction inside another one of the same store deadlocked if a transaction of a second store was in between.
#[test]
fn a_nested_transaction_is_rejected_even_through_another_store() {
    let (reported, hears) = mpsc::channel();
    std::thread::spawn(move || {
        let (a, b) = (store(), store());
        let _pending = a.submit(|_| {
            let _pending = b.submit(|_| {
                let nested = a.submit(|_| Ok::<_, !>(())).wait();
                reported.send(nested.is_err())
            });
            Ok::<_, !>(())
        });
    });
    assert_eq!(
        hears.recv_timeout(PATIENCE),
        Ok(true),
        "it must fail, not deadlock"
    );
}

/// A page of size 0 claimed to be the last one.
#[test]
fn paging_with_size_zero_reaches_the_end() {
    let store = store();
    create(&store, ["a", "b", "c"].map(job));
    let view = store.view();
    let (mut token, mut all) = (None::<String>, Vec::new());
    loop {
        let page = view
            .page_after(Query::<Job>::all(), 0, token.as_deref())
            .unwrap();
        all.extend(page.objects.iter().map(|job| job.id.clone()));
        token = page.next;
        if token.is_none() {
            break;
        }
    }
    assert_eq!(all, ["a", "b", "c"]);
}
