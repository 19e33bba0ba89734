//! A leader keeps one state for the proposals that its log has joined. Only the number of states that readers see may tell.

use std::collections::VecDeque;
use std::iter;

use proposer::Applied;
use proptest::prelude::*;
use store_core::{Pending, Read as _, Store, Version, Watch, WriteError};

use crate::support::manual::Manual;
use crate::support::*;

/// A step of a leader's log. A run is a list of transactions that end together.
#[derive(Clone, Debug)]
enum Step {
    Submit(Vec<u8>),
    CommitOldest,
    DropNewest { is_unknown: bool },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => prop::collection::vec(0..8_u8, 1..12).prop_map(Step::Submit),
        2 => Just(Step::CommitOldest),
        1 => any::<bool>().prop_map(|is_unknown| Step::DropNewest { is_unknown }),
    ]
}

fn manual() -> (Store<Runner>, Manual) {
    let log = Manual::new();
    (Store::with_options(log.clone(), options()).unwrap(), log)
}

/// Deletes a job, or creates it if it is missing. Returns whether it was missing.
fn toggle(store: &Store<Runner>, id: u8) -> Pending<bool, WriteError> {
    store.submit(|tx| {
        let id = id.to_string();
        let is_missing = tx.get::<Job>(&id).is_none();
        if is_missing {
            tx.create(job(&id))?;
        } else {
            tx.delete::<Job>(&id)?;
        }
        Ok(is_missing)
    })
}

/// Returns what readers, writers and a watcher of a leader get.
fn led(steps: &[Step], joins: bool) -> Vec<String> {
    let (store, log) = manual();
    let mut watch = store.watch(Watch::everything());
    let (mut runs, mut writes, mut seen) = (VecDeque::new(), Vec::new(), Vec::new());
    for step in steps {
        match step {
            Step::Submit(ids) => {
                for (place, id) in ids.iter().enumerate() {
                    log.join(joins && place > 0);
                    writes.push(toggle(&store, *id));
                }
                runs.push_back(ids.len());
            }
            Step::CommitOldest => {
                let count = runs.pop_front().unwrap_or(0);
                assert_eq!(log.commit_together(count), Applied::Accepted);
            }
            Step::DropNewest { is_unknown } => {
                if runs.pop_back().is_some() {
                    log.drop_after(runs.iter().sum(), *is_unknown);
                }
            }
        }
        store.check_invariants();
        let view = store.view();
        seen.push(format!("{} {}", view.version(), view.len::<Job>()));
    }
    assert_eq!(log.commit_together(runs.iter().sum()), Applied::Accepted);
    store.close();
    seen.extend(
        writes
            .into_iter()
            .map(|write| format!("{:?}", write.wait())),
    );
    let batches = iter::from_fn(|| watch.recv().ok());
    seen.extend(
        batches.map(|batch| format!("{} {:?}", batch.version(), batch.iter().collect::<Vec<_>>())),
    );
    seen
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(64), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn joined_proposals_have_the_effect_of_single_ones(steps in prop::collection::vec(step(), 1..30)) {
        prop_assert_eq!(led(&steps, true), led(&steps, false));
    }
}

#[test]
fn a_log_that_separates_joined_proposals_means_divergence_and_changes_nothing() {
    let (store, log) = manual();
    let _first = toggle(&store, 1);
    log.join(true);
    let _second = toggle(&store, 2);
    let Applied::Diverged(what) = log.commit_together(1) else {
        panic!("the store has no state after the first proposal")
    };
    assert!(what.contains("has separated proposals"), "{what}");
    assert_eq!(store.view().version(), Version::ZERO);
}
