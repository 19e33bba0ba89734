//! A follower applies the proposals of a group to one copy of its tables. Only the number of states that readers see may tell.

use std::iter;

use proposer::{Applied, Proposal};
use proptest::prelude::*;
use store_core::{Index, Read as _, Store, Subscription, Version, Watch, WriteError};

use crate::support::manual::Manual;
use crate::support::*;

type Log = Manual;
type Proposals = Vec<Proposal>;

/// No table declares it, so a follower that adds it can refuse what the leader has accepted.
const ONE_PER_PRIORITY: Index<Job, i64> =
    Index::unique("rank", |job, keys| keys.push(&job.priority));

fn manual() -> (Store<Runner>, Log) {
    let log = Log::new();
    (Store::with_options(log.clone(), options()).unwrap(), log)
}

/// Returns a proposal for each list. An item gives a job a priority, or deletes the job if it has that priority.
fn proposals(transactions: &[Vec<(u8, i64)>]) -> Proposals {
    let (leader, log) = manual();
    for items in transactions {
        drop(leader.submit(|tx| {
            for &(id, priority) in items {
                let id = id.to_string();
                match tx.get::<Job>(&id).map(|job| Job::clone(job)) {
                    None => drop(tx.create(Job {
                        priority,
                        ..job(&id)
                    })?),
                    Some(job) if job.priority == priority => drop(tx.delete::<Job>(&id)?),
                    Some(job) => drop(tx.update(Job { priority, ..job })?),
                }
            }
            Ok::<_, WriteError>(())
        }));
    }
    log.proposals()
}

/// Closes a store, and returns everything that a watch has received.
fn received(store: &Store<Runner>, mut watch: Subscription<Runner>) -> Vec<String> {
    store.close();
    let batches = iter::from_fn(|| watch.recv().ok());
    batches
        .map(|batch| format!("{} {:?}", batch.version(), batch.iter().collect::<Vec<_>>()))
        .collect()
}

/// Returns what a follower answers, and what its readers and watchers get, if it receives groups of this size.
fn followed(
    proposals: &Proposals,
    size: usize,
    has_index: bool,
) -> impl PartialEq + std::fmt::Debug {
    let (store, log) = manual();
    if has_index {
        store.add_index(ONE_PER_PRIORITY).unwrap();
    }
    let live = store.watch(Watch::everything());
    let (mut left, mut refusals) = (proposals.iter().cloned(), Vec::new());
    while left.len() > 0 && !matches!(refusals.last(), Some((_, Applied::Diverged(_)))) {
        match log.replica().apply_group(&mut left.by_ref().take(size)) {
            Applied::Accepted => {}
            refusal => refusals.push((left.len(), refusal)),
        }
        store.check_invariants();
    }
    let resumed = store
        .watch_from(Version::ZERO, Watch::everything())
        .unwrap();
    let state = (store.view().digest(), log.replica().log_position());
    (
        refusals,
        state,
        received(&store, live),
        received(&store, resumed),
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(64), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_group_has_the_effect_of_its_proposals_one_by_one(
        transactions in prop::collection::vec(prop::collection::vec((0..8_u8, 0..40_i64), 1..12), 1..80),
        repeated in prop::option::of(any::<(prop::sample::Index, prop::sample::Index)>()),
        size in 2..100_usize,
        has_index: bool,
    ) {
        let mut proposals = proposals(&transactions);
        if let Some((which, place)) = repeated && !proposals.is_empty() {
            proposals.insert(place.index(proposals.len()), which.get(&proposals).clone());
        }
        prop_assert_eq!(followed(&proposals, size, has_index), followed(&proposals, 1, has_index));
    }
}

#[test]
fn readers_see_a_group_as_one_change_unless_it_is_long() {
    let (store, log) = manual();
    let transactions: Vec<_> = (0..300).map(|priority| vec![(0, priority)]).collect();
    let mut seen = Vec::new();
    let all = proposals(&transactions).into_iter();
    let mut group = all.inspect(|_| seen.push(store.view().version().get()));
    assert_eq!(log.replica().apply_group(&mut group), Applied::Accepted);
    seen.dedup();
    assert_eq!((seen, store.view().version().get()), (vec![0, 256], 300));
}

#[test]
fn an_index_that_is_added_within_a_group_gets_all_its_objects() {
    let (store, log) = manual();
    let all = proposals(&[vec![(1, 1)], vec![(2, 2)], vec![(3, 3)]]).into_iter();
    let mut group = all.inspect(|next| {
        if next.id.version == Version::new(3) {
            store.add_index(ONE_PER_PRIORITY).unwrap();
        }
    });
    assert_eq!(log.replica().apply_group(&mut group), Applied::Accepted);
    assert_eq!(
        ids(store.view().find(ONE_PER_PRIORITY.all())),
        ["1", "2", "3"]
    );
}
