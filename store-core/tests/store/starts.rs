//! A store that has replayed a log is like the store that wrote it.

use std::assert_matches;
use std::sync::Arc;
use std::{iter, thread};

use proposer::testing::{Random, for_each_seed};
use proposer::{Applied, Proposal, Proposer as _, Replica, Version};
use proposer_journal::{Journal, JournalOptions};
use store_core::internal::payload;
use store_core::{Event, Position, Query, Read as _, Store, Watch, WriteError, WriteTx};

use crate::support::changes_in;
use crate::support::manual::Manual;
use crate::support::*;

const REPLAY: &str = "cargo test --workspace --test store starts::";

/// Creates, updates and deletes a few of 3 000 jobs, or many. Some get a tag of `bytes`.
fn change(
    tx: &mut WriteTx<'_, Runner>,
    random: &mut Random,
    bytes: usize,
) -> Result<(), WriteError> {
    for _ in 0..if random.one_in(50) {
        400
    } else {
        1 + random.below(3)
    } {
        let id = format!("a-job-with-a-long-id-{}", random.below(3_000));
        if tx.get::<Job>(&id).is_none() {
            tx.create(job(&id))?;
        } else if random.one_in(8) {
            tx.delete::<Job>(&id)?;
        } else {
            tx.modify::<Job>(&id, |job| {
                job.priority += 1;
                job.tags = vec!["t".repeat(random.below(bytes)); 4];
            })?;
        }
    }
    Ok(())
}

/// Returns the first transactions that a watch from each position gets, or its error.
fn resumed(store: &Store<Runner>, positions: &[Position]) -> Vec<String> {
    let from = |position: &Position| match store
        .watch_from(*position, Watch::everything().with_old_objects())
    {
        Ok(mut watch) => {
            let batches = iter::from_fn(|| watch.try_recv().ok()).take(3);
            let show = |batch: store_core::EventBatch<Runner>| {
                format!(
                    "{:?} {:?}",
                    batch.position(),
                    batch.iter().collect::<Vec<_>>()
                )
            };
            batches.map(show).collect()
        }
        Err(error) => error.to_string(),
    };
    positions.iter().map(from).collect()
}

#[test]
fn a_start_has_the_state_and_the_history_of_the_writer() {
    for_each_seed(REPLAY, 3, |seed| {
        let (random, dir) = (&mut Random::new(seed), tempfile::tempdir().unwrap());
        let history = [100, 3_000, 0][(seed % 3) as usize];
        let of_log = JournalOptions {
            memory_entries_max: 1 + random.below(20),
            file_entries_max: if seed % 4 == 0 {
                1_000
            } else {
                1 + random.below(50)
            },
            history_entries_kept: 0,
            ..JournalOptions::default()
        };
        let open = || {
            let log = Arc::new(Journal::open_or_create(&dir, of_log.clone()).unwrap());
            let mut options = options();
            options.history_changes_max = history;
            (Store::with_options(Arc::clone(&log), options).unwrap(), log)
        };
        // Other threads decode only a long log.
        let (transactions, bytes) = if seed % 4 == 0 { (900, 500) } else { (200, 9) };
        let ((writer, log), mut positions) = (open(), Vec::new());
        let restore_at = random.below(2 * transactions);
        for number in 0..transactions {
            let committed = writer.update_mut(|tx| change(tx, random, bytes)).unwrap();
            if random.one_in(transactions / 4) || number + 3 == transactions {
                positions.push(committed.position());
            }
            if number == restore_at {
                let mut saved = Vec::new();
                writer.save(&mut saved).unwrap();
                writer.restore(&saved[..]).unwrap();
            }
        }
        assert!(seed > 0 || log.stats().bytes > 4 << 20);
        let observe = |store: &Store<Runner>| {
            let (view, stats) = (store.view(), store.stats());
            let history = (stats.history_changes, stats.history_bytes);
            (
                view.position(),
                view.digest(),
                history,
                resumed(store, &positions),
            )
        };
        let written = observe(&writer);
        writer.close();
        let (started, log) = open();
        started.check_invariants();
        assert_eq!(observe(&started), written);

        // The journal has its newest entries in memory, so they outlast their files.
        let end = log.compact_now().unwrap().version;
        let kept = of_log.memory_entries_max as u64;
        if restore_at >= transactions {
            let newest = log.history(Version::new(end.get() - kept), end, usize::MAX);
            assert_eq!(newest.unwrap().len() as u64, kept);
        }
    });
}

/// Proposals with their encoded payloads.
type Encoded = Vec<Proposal<Vec<u8>>>;

fn encoded(proposals: &[Proposal]) -> Encoded {
    let encode = |&Proposal {
                      id,
                      epoch,
                      ref payload,
                  }: &Proposal| {
        let mut bytes = Vec::new();
        payload.encode(&mut bytes);
        Proposal {
            id,
            epoch,
            payload: bytes,
        }
    };
    proposals.iter().map(encode).collect()
}

fn replay(replica: &dyn Replica, encoded: &[Proposal<Vec<u8>>]) -> usize {
    let borrowed = encoded.iter().map(
        |&Proposal {
             id,
             epoch,
             ref payload,
         }| Proposal {
            id,
            epoch,
            payload: &payload[..],
        },
    );
    replica.replay(&borrowed.collect::<Vec<_>>())
}

/// Returns a store with 80 transactions in flight, and its log.
fn writer(random: &mut Random) -> (Store<Runner>, Manual) {
    let log = Manual::new();
    let store = Store::with_options(log.clone(), options()).unwrap();
    for _ in 0..80 {
        drop(store.submit(|tx| change(tx, random, 9)));
    }
    (store, log)
}

/// A store that opens changes its tables in place, so it has to take back the beginning of the bad transaction.
#[test]
fn a_replay_leaves_the_first_bad_transaction_to_the_log() {
    for_each_seed(REPLAY, 10, |seed| {
        let random = &mut Random::new(seed);
        let (writer, log) = writer(random);
        let (mut proposals, bad) = (log.proposals(), random.below(80));
        log.commit(bad);
        // Creating a job twice fails after a part of the transaction.
        let mut changes = changes_in(&*proposals[bad].payload);
        if let Some(job) = writer.view().find(Query::<Job>::all()).last()
            && changes
                .iter()
                .all(|it| it.of::<Job>().unwrap().object().id != job.id)
        {
            changes.push(Event::Deleted(AnyObject::Job(Arc::clone(job)).into()));
        }
        changes.extend(vec![
            Event::Created(
                AnyObject::Job(Arc::new(job("twice"))).into()
            );
            2
        ]);
        proposals[bad].payload = payload(changes);
        let mut encoded = encoded(&proposals);
        if random.one_in(4) {
            encoded[bad].payload.pop();
        }
        let work = move |replica: &dyn Replica| {
            assert_eq!(replay(replica, &encoded), bad);
            assert_eq!(replay(replica, &encoded[bad..=bad]), 0);
        };
        let (of_reader, is_opening) = (Manual::new(), seed % 3 > 0);
        if is_opening {
            of_reader.on_start(work.clone());
        }
        let reader = Store::<Runner>::with_options(of_reader.clone(), options()).unwrap();
        if !is_opening {
            work(&*of_reader.replica());
        }
        let applied = of_reader.replica().apply(proposals.remove(bad));
        assert_matches!(applied, Applied::Diverged(_));
        reader.check_invariants();
        assert_eq!(reader.view().digest(), writer.view().digest());
    });
}

#[test]
fn a_log_saves_whole_states_while_it_replays() {
    let (writer, log) = writer(&mut Random::new(0));
    let (encoded, mut states) = (encoded(&log.proposals()), Vec::new());
    for _ in 0..=encoded.len() {
        let mut state = Vec::new();
        log.replica().save(&mut state).unwrap();
        states.push(state);
        log.commit(log.taken().len().min(1));
    }
    let of_reader = Manual::new();
    of_reader.on_start(move |replica| {
        thread::scope(|scope| {
            let replaying = scope.spawn(|| {
                encoded
                    .chunks(3)
                    .map(|it| replay(replica, it))
                    .sum::<usize>()
            });
            while !replaying.is_finished() {
                let mut state = Vec::new();
                let version = replica.save(&mut state).unwrap().version.get();
                assert!(
                    state == states[usize::try_from(version).unwrap()],
                    "version {version}"
                );
            }
        });
    });
    let reader = Store::<Runner>::with_options(of_reader, options()).unwrap();
    assert_eq!(reader.view().digest(), writer.view().digest());
}

/// The writer counts each transaction, and the other store counts its state on several threads.
#[test]
fn the_size_of_a_state_does_not_depend_on_when_counting_begins() {
    let random = &mut Random::new(0);
    let logs = [(); 2].map(|()| Manual::new());
    let [writer, _reader] = logs
        .clone()
        .map(|log| Store::<Runner>::with_options(log, options()).unwrap());
    assert_eq!(logs[0].replica().state_bytes(), Some(0));
    for round in 0..200 {
        drop(writer.submit(|tx| {
            for number in 0..50 {
                tx.create(job(&format!("{round}-{number}")))?;
            }
            change(tx, random, 9)
        }));
        logs[0].commit(1);
    }
    let mut saved = Vec::new();
    logs[0].replica().save(&mut saved).unwrap();
    logs[1].replica().restore(&mut &saved[..]).unwrap();
    assert_eq!(
        logs[1].replica().state_bytes(),
        logs[0].replica().state_bytes()
    );
}
