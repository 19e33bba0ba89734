//! Writes [awkward](crate::awkward) objects in every way, and checks one rule after each write: either the writer, a follower and the
//! writer after a restart read the same objects, or the write is refused with the table, the key and the cause.

use std::path::Path;
use std::sync::Arc;

use proposer::testing::{Random, for_each_seed};
use proposer::{Applied, Incarnation, Payload, Proposal, ProposalId, Proposer as _, Replica};
use proposer_journal::{Journal, JournalOptions};
use store_core::{Kind, Query, Read as _, Store, WriteError, WriteTx};

use crate::awkward::{Cause, Job, Note, Tables, Value};
use crate::support::manual::Manual;

const SEEDS: u64 = 12;
const STEPS: usize = 80;

type Log = Arc<Journal>;

#[test]
fn all_replicas_read_the_same_or_the_write_is_refused() {
    let command = "cargo test --workspace --test store simulation::encodings";
    for_each_seed(command, SEEDS, run);
}

fn run(seed: u64) {
    let (dir, mut random) = (tempfile::tempdir().unwrap(), Random::new(seed));
    let (mut log, mut writer) = open(dir.path());
    let manual = Manual::new();
    let follower = Store::<Tables>::new(manual.clone()).unwrap();
    manual.replica().follow(None);
    let mut backup = Vec::new();
    writer.save(&mut backup).unwrap();
    for _ in 0..STEPS {
        match random.below(20) {
            0 => {
                if random.one_in(2) {
                    log.compact_now().unwrap();
                }
                drop((log, writer));
                (log, writer) = open(dir.path());
            }
            1 => {
                backup.clear();
                writer.save(&mut backup).unwrap();
                // A state that is sent again must not look like another one of the same version.
                manual.replica().restore(&mut backup.as_slice()).unwrap();
            }
            2 => drop(writer.restore(backup.as_slice()).unwrap()),
            _ => write_any(&writer, &mut random),
        }
        let (after, through) = (follower.view().version(), writer.view().version());
        if through.get() > after.get() + 1 {
            // After a leap, the log does not give out the past, so the follower gets the state.
            let mut state = Vec::new();
            writer.save(&mut state).unwrap();
            manual.replica().restore(&mut state.as_slice()).unwrap();
        } else if after < through {
            for change in log.history(after, through, usize::MAX).unwrap() {
                let short = change.payload.shortened().filter(|_| random.one_in(2));
                let id = ProposalId {
                    term: manual.replica().log_position().term.next(),
                    incarnation: Incarnation::default(),
                    version: change.version,
                };
                let (epoch, payload) = (change.epoch, sent(&short.unwrap_or(change.payload)));
                let applied = manual.replica().apply(Proposal { id, epoch, payload });
                assert_eq!(applied, Applied::Accepted);
            }
        }
        assert_eq!(objects(&follower), objects(&writer));
    }
    drop((log, writer));
    assert_eq!(objects(&open(dir.path()).1), objects(&follower));
}

fn open(dir: &Path) -> (Log, Store<Tables>) {
    let log = Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
    (Arc::clone(&log), Store::new(log).unwrap())
}

/// Returns the changes as they arrive at another replica.
fn sent(changes: &dyn Payload, to: &dyn Replica) -> Arc<dyn Payload> {
    let bytes = changes.to_vec();
    assert_eq!(bytes.len(), changes.encoded_len());
    to.decode(&bytes).unwrap()
}

/// Returns the jobs in the order of their index, and the notes.
fn objects(store: &Store<Tables>) -> (Vec<Arc<Job>>, Vec<Arc<Note>>) {
    let view = store.view();
    let jobs = view.find(Job::BY_NAME.all()).cloned().collect();
    (jobs, view.find(Query::all()).cloned().collect())
}

fn write_any(store: &Store<Tables>, random: &mut Random) {
    let id = random.pick(&["a", "b", "c", "d", "e", "A"]).unwrap();
    let rekeyed = (id == "A").then_some("decoding changes its primary key");
    if random.one_in(4) {
        let (note, cause) = Note::random(id, random);
        return write(store, random, &note, [cause, rekeyed]);
    }
    let ((first, cause), (second, other)) = (Value::random(random), Value::random(random));
    let mut job = Job::new(id, vec![first]);
    if other.is_none() {
        job.values.push(second);
    }
    if random.one_in(2) {
        job.name = job.name.to_uppercase();
    }
    write(store, random, &job, [cause, rekeyed]);
}

/// Writes or deletes an object. If there are causes, a write must be refused with one of them.
fn write<O>(store: &Store<Tables>, random: &mut Random, object: &O, causes: [Cause; 2])
where
    O: Kind<Tables, Key = str> + Clone + PartialEq,
{
    let (key, before) = (object.key(), store.view());
    let stored = before.get::<O>(key);
    if stored.is_some() && random.one_in(6) {
        store.update(|tx| tx.delete::<O>(key)).unwrap();
        return;
    }
    let way = random.below(3);
    let step = |tx: &mut WriteTx<'_, Tables>| -> Result<Arc<O>, WriteError> {
        let mut object = object.clone();
        Ok(match (way, stored) {
            (0, _) => tx.upsert(object)?,
            (_, None) => tx.create(object)?,
            (1, Some(_)) => tx.modify(key, |stored| *stored = object)?,
            (_, Some(stored)) => {
                object.set_meta(stored.meta());
                tx.update(object)?
            }
        })
    };
    let outcome = if random.one_in(3) {
        let mut returned = None;
        let report = store.batch(|batch| batch.step(step).map(|object| returned = Some(object)));
        let report = report.map_err(|error| error.to_string());
        report.map(|_| returned.unwrap())
    } else {
        let done = store.update(step);
        done.map(|done| done.value)
            .map_err(|error| error.to_string())
    };
    match outcome {
        Ok(returned) => {
            assert_eq!(causes, [None; 2], "{object:?} was accepted");
            assert_eq!(store.view().get::<O>(key), Some(&returned));
        }
        Err(error) => {
            let named = format!("{} {key} cannot be stored: ", O::TABLE);
            let mut causes = causes.into_iter().flatten();
            let has_cause = causes.any(|cause| error.contains(cause));
            assert!(error.contains(&named) && has_cause, "{object:?}: {error}");
            assert_eq!(store.view().version(), before.version());
        }
    }
}
