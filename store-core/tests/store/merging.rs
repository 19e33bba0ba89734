//! A saved state that merges with the state which it replaces gives the same result as in an empty store.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::Follower;
use proposer::testing::{Random, for_each_seed};
use store_core::{Query, Read as _, Snapshot, Store, Watch};

use crate::support::{BY_NAME, BY_TAG, Job, Runner, create, job, store};

const JOBS: usize = 300;

/// Changes some jobs. The names of two jobs may be exchanged, which no single update can do.
fn change(store: &Store<Runner>, random: &mut Random) {
    let steps = random.pick(&[0, 1, 5, 20, 300]).unwrap();
    for _ in 0..steps {
        let [id, other] = [(); 2].map(|()| format!("job-{:03}", random.below(JOBS + 20)));
        let (step, tag) = (random.below(4), format!("tag-{}", random.below(5)));
        let _refused = store.update(|tx| {
            let Some(own) = tx.get::<Job>(&id).cloned() else {
                return tx.create(job(&id)).map(drop).map_err(drop);
            };
            match step {
                0 => tx.delete::<Job>(&id).map(drop).map_err(drop),
                1 => {
                    let name = tx.delete::<Job>(&other).map_err(drop)?.name.clone();
                    tx.modify::<Job>(&id, |it| it.name.clone_from(&name))
                        .map_err(drop)?;
                    let (name, other) = (own.name.clone(), job(&other));
                    tx.create(Job { name, ..other }).map(drop).map_err(drop)
                }
                _ => {
                    let changed = tx.modify::<Job>(&id, |it| it.tags = vec![tag.clone()]);
                    changed.map(drop).map_err(drop)
                }
            }
        });
    }
}

fn saved(store: &Store<Runner>) -> Vec<u8> {
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    saved
}

/// Returns the jobs in the order of each index.
fn content(view: &Snapshot<Runner>) -> [Vec<Job>; 3] {
    [Query::all(), BY_NAME.prefix(""), BY_TAG.eq("tag-1")]
        .map(|query| view.find(query).map(|job| Job::clone(job)).collect())
}

/// Returns a follower that has installed these states in turn.
fn installed(states: &[&[u8]]) -> Store<Runner> {
    let log = Arc::new(Follower::new());
    let store = Store::new(Arc::clone(&log)).unwrap();
    for state in states {
        log.restore(&mut &**state).unwrap();
        store.set_quota(Some(u64::MAX));
    }
    store.check_invariants();
    store
}

#[test]
fn a_restore_and_an_installed_state_do_not_depend_on_the_state_before() {
    for_each_seed("cargo test --workspace --test store merging", 25, |seed| {
        let (mut random, own) = (Random::new(seed), store());
        create(&own, (0..JOBS).map(|it| job(&format!("job-{it:03}"))));
        change(&own, &mut random);
        let (backup, wanted) = (saved(&own), own.view());
        change(&own, &mut random);
        let (later, before) = (saved(&own), own.view());

        let [merged, fresh] = [installed(&[&backup, &later]), installed(&[&later])];
        assert_eq!(content(&merged.view()), content(&before));
        assert_eq!(saved(&merged), saved(&fresh));
        assert_eq!(merged.stats().state_bytes, fresh.stats().state_bytes);

        let mut watch = own.watch(Watch::everything());
        own.restore(&*backup).unwrap();
        own.check_invariants();
        assert_eq!(content(&own.view()), content(&wanted));

        // A watcher gets exactly the jobs that differ.
        let by_id = |view| {
            let [jobs, ..] = content(view);
            BTreeMap::from_iter(jobs.into_iter().map(|job| (job.id.clone(), job)))
        };
        let (old, new) = (by_id(&before), by_id(&wanted));
        let mut differing = Vec::from_iter(old.keys().chain(new.keys()).cloned());
        differing.retain(|id| old.get(id) != new.get(id));
        let batch = watch.try_recv().ok();
        let events = batch.iter().flat_map(|batch| batch.iter());
        let mut changed =
            Vec::from_iter(events.map(|it| it.object().of::<Job>().unwrap().id.clone()));
        for ids in [&mut differing, &mut changed] {
            ids.sort();
            ids.dedup();
        }
        assert_eq!(changed, differing);
    });
}
