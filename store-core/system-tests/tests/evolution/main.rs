//! Seeded histories of rollouts and rollbacks, on each log. Members start with any release, write, compact, miss entries, change leaders and
//! restore backups. `truth.rs` checks that no value is lost or misread, and that no record changes outside of the log. `history.rs` checks
//! that a correct program starts, writes and keeps running, and that the advice of a refusal works. `stories` has single cases.
//!
//! The members run in real time, so a seed fixes only the operator's steps.
#![cfg(unix)]

mod canary;
mod facts;
mod families;
mod history;
mod logs;
mod release;
#[path = "../../../../proposer/postgres/tests/conformance/site.rs"]
#[expect(dead_code, reason = "the other programs use the rest")]
mod site;
mod stories;
mod truth;
mod types;

use proposer::testing::for_each_seed;

use crate::families::{families, hotfixes};
use crate::history::{Counts, run};
use crate::logs::{Instances, Journals, Members};

/// Coprime to the number of families, so that consecutive seeds reach all kinds of families early.
const STRIDE: usize = 11;

#[test]
fn on_a_journal() {
    let command = "cargo test --workspace --test evolution on_a_journal";
    for_each_seed(command, 1, |seed| {
        let mut counts = Counts::default();
        for family in &families() {
            run(family, &mut Journals::new(), seed, 80, &mut counts);
        }
        println!("{counts:?}");
        assert!(
            counts.carried > 20 && counts.advised > 0,
            "the histories test too little: {counts:?}"
        );
    });
}

fn family_of(seed: u64) -> families::Family {
    let mut all = families();
    let at = usize::try_from(seed % all.len() as u64).unwrap();
    all.swap_remove(at * STRIDE % all.len())
}

#[test]
fn on_three_members() {
    let command = "cargo test --workspace --test evolution on_three_members";
    for_each_seed(command, 3, |seed| {
        run(
            &family_of(seed),
            &mut Members::new(),
            seed,
            40,
            &mut Counts::default(),
        );
    });
}

#[test]
fn with_hotfixes_on_three_members() {
    let command = "cargo test --workspace --test evolution with_hotfixes";
    for_each_seed(command, 1, |seed| {
        run(
            &hotfixes(),
            &mut Members::new(),
            seed,
            40,
            &mut Counts::default(),
        );
    });
}

#[test]
fn on_postgres() {
    let site = site::site!();
    let command = "cargo test --workspace --test evolution on_postgres";
    for_each_seed(command, 2, |seed| {
        let instances = &mut Instances::new(site.another());
        run(
            &family_of(seed),
            instances,
            seed,
            30,
            &mut Counts::default(),
        );
    });
}
