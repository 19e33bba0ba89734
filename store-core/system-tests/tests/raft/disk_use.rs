//! The directory of a journal or a member stays within the bound of `docs/operations/limits.md`, however its state grows and shrinks.
//!
//! The log kept its last entries whatever their size, and only a growing log made it save the state. So after a cleanup, a directory was
//! larger than before, and stayed so.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use proposer::testing::{Random, for_each_seed, report_progress};
use proposer::{CompactionLimit, Proposer as _};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Schema, Store, Version, schema};
use tempfile::TempDir;

use crate::support::{files_in, until};

const KIB: u64 = 1 << 10;
const COMPACT_AFTER_BYTES: u64 = 256 * KIB;
/// Allows 256 KiB of log before the checkpoint.
const ENTRIES_KEPT: u64 = 32;
const PAGES: u64 = 12;
const STEPS: usize = 12;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Page {
    #[key]
    number: u64,
    text: String,
    meta: Meta,
}

#[derive(Debug)]
struct Book;
schema! { enum AnyObject for Book { Page } }
impl Schema for Book {
    type Any = AnyObject;
}

/// The documented bound, for the options of this test.
fn bound(state: u64) -> u64 {
    let log = COMPACT_AFTER_BYTES + state.max(ENTRIES_KEPT * 8 * KIB);
    let saved = state + (state / 2).max(COMPACT_AFTER_BYTES / 8);
    let (reserve, zeros_and_small_files) = (saved + 1_024 * KIB, 160 * KIB);
    log + saved + reserve + zeros_and_small_files
}

type Member = Arc<Raft>;

/// A single journal, or three members.
struct Machines {
    dir: TempDir,
    network: InProcess,
    /// `None` while a machine is down.
    running: Vec<Option<(Store<Book>, Option<Member>)>>,
}

impl Machines {
    fn new(count: usize) -> Self {
        let mut machines = Self {
            dir: tempfile::tempdir().unwrap(),
            network: InProcess::new(),
            running: vec![None; count],
        };
        machines.start_all();
        machines
    }

    fn path(&self, place: usize) -> PathBuf {
        self.dir.path().join(place.to_string())
    }

    fn start_all(&mut self) {
        for place in 0..self.running.len() {
            if self.running[place].is_none() {
                self.running[place] = Some(self.start(place));
            }
        }
    }

    fn start(&self, place: usize) -> (Store<Book>, Option<Member>) {
        if self.running.len() == 1 {
            let options = JournalOptions {
                compact_after_bytes: CompactionLimit::Fixed(COMPACT_AFTER_BYTES),
                history_entries_kept: ENTRIES_KEPT,
                ..JournalOptions::default()
            };
            let journal = Journal::open_or_create(self.path(place), options).unwrap();
            return (Store::new(journal).unwrap(), None);
        }
        let options = RaftOptions {
            compact_after_bytes: CompactionLimit::Fixed(COMPACT_AFTER_BYTES),
            entries_kept: ENTRIES_KEPT,
            ..RaftOptions::default()
        };
        let first = [1, 2, 3].map(|id| (MemberId::new(id), id.to_string()));
        let (id, transport) = (first[place].0, self.network.member(&first[place].1));
        let storage = Storage::open(self.path(place)).unwrap();
        let member = Arc::new(
            Raft::builder(id)
                .members(&first)
                .transport(transport)
                .storage(storage)
                .options(options)
                .open_or_create()
                .unwrap(),
        );
        (Store::new(Arc::clone(&member)).unwrap(), Some(member))
    }

    fn stop(&mut self, place: usize) {
        if let Some((store, _)) = self.running[place].take() {
            store.close();
        }
    }

    fn stores(&self) -> impl Iterator<Item = &Store<Book>> {
        self.running.iter().flatten().map(|(store, _)| store)
    }

    /// Repeats a write until one of the machines commits it.
    fn commit(&self, write: impl Fn(&Store<Book>) -> Option<Version>) -> Version {
        until("a commit", || self.stores().find_map(&write))
    }

    /// Gives a page a text of this size, or deletes it.
    fn set(&self, number: u64, bytes: Option<usize>) -> Version {
        self.commit(|store| {
            let done = store.update(|tx| {
                let text = "x".repeat(bytes.unwrap_or(0));
                match (tx.get::<Page>(&number).is_some(), bytes) {
                    (false, None) => {}
                    (true, None) => drop(tx.delete::<Page>(&number).unwrap()),
                    (true, Some(_)) => {
                        drop(
                            tx.modify(&number, |page: &mut Page| page.text = text)
                                .unwrap(),
                        );
                    }
                    (false, Some(_)) => {
                        let meta = Meta::default();
                        tx.create(Page { number, text, meta }).unwrap();
                    }
                }
                Ok::<_, ()>(())
            });
            Some(done.ok()?.version)
        })
    }

    /// Waits until all running machines have a version, and returns the checkpoint.
    fn save_at(&self, version: Version) -> Vec<u8> {
        until("the newest version", || {
            let has_it = |store: &Store<Book>| store.view().version() >= version;
            self.stores().all(has_it).then_some(())
        });
        let mut saved = Vec::new();
        self.stores().next().unwrap().save(&mut saved).unwrap();
        saved
    }

    /// Waits until the directories of all running machines are within the bound. Writes nothing.
    fn settle(&self, state_bytes: u64) {
        for place in (0..self.running.len()).filter(|place| self.running[*place].is_some()) {
            let bound = bound(state_bytes);
            let what = format!("machine {place} to keep {state_bytes} bytes in {bound}");
            until(&what, || (size(&self.path(place)) <= bound).then_some(()));
        }
    }

    fn follower(&self) -> usize {
        let leads = |(_, member): &(_, Option<Member>)| {
            member
                .as_ref()
                .is_some_and(|it| it.leading_term().is_some())
        };
        let leader = until("a leader", || {
            let mut running = self.running.iter();
            running.position(|machine| machine.as_ref().is_some_and(leads))
        });
        (leader + 1) % 3
    }
}

/// Returns `u64::MAX` if a file vanishes meanwhile.
fn size(dir: &Path) -> u64 {
    let files = files_in(dir).into_iter();
    let sizes = files.map(|file| Some(file.metadata().ok()?.len()));
    sizes.sum::<Option<u64>>().unwrap_or(u64::MAX)
}

fn grow_and_shrink(count: usize, seed: u64) {
    let (mut random, mut machines) = (Random::new(seed), Machines::new(count));
    let mut version = machines.set(0, Some(1));
    let mut backups = vec![machines.save_at(version)];
    for step in 0..STEPS {
        report_progress();
        let pages = u64::from(random.one_in(3)) * PAGES / 3..PAGES;
        let set_all = |machines: &Machines, bytes| {
            let versions = pages.clone().map(|page| machines.set(page, bytes));
            versions.max().unwrap()
        };
        version = match (step % 2, random.below(4)) {
            (0, 0) if backups.len() > 1 => {
                machines.commit(|store| store.restore(&backups[1][..]).ok())
            }
            (0, _) => set_all(&machines, Some(40_000 + random.below(80_000))),
            (_, 0) => set_all(&machines, None),
            (_, 1) => machines.commit(|store| store.restore(&backups[0][..]).ok()),
            // The state shrinks, but the log hardly grows.
            _ => set_all(&machines, Some(random.below(100))),
        };
        let saved = machines.save_at(version);
        match random.below(4) {
            // Before the machines could shrink their files.
            0 => {
                machines.stop(random.below(count));
                machines.start_all();
            }
            1 if count > 1 && machines.stores().count() == count => {
                machines.stop(machines.follower());
            }
            _ => {}
        }
        machines.save_at(version);
        machines.settle(saved.len() as u64);
        if step == 0 {
            backups.push(saved);
        }
    }
    machines.start_all();
    machines.settle(machines.save_at(version).len() as u64);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn the_directory_of_a_journal_follows_its_state() {
    for_each_seed(
        "cargo test --workspace --test raft disk_use -- --include-ignored",
        4,
        |seed| {
            grow_and_shrink(1, seed);
        },
    );
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn the_directories_of_members_follow_their_state() {
    for_each_seed(
        "cargo test --workspace --test raft disk_use -- --include-ignored",
        2,
        |seed| {
            grow_and_shrink(3, seed);
        },
    );
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_follower_that_is_a_little_behind_gets_the_log_although_the_state_was_saved() {
    let machines = Machines::new(3);
    let first = machines.set(0, Some(1));
    machines.save_at(first);
    let place = machines.follower();
    let (_, member) = machines.running[place].as_ref().unwrap();
    let (address, member) = ((place + 1).to_string(), member.as_ref().unwrap());
    // Each round misses a fifth of the log between two saves.
    for _ in 0..12 {
        machines.network.isolate(&address);
        let last = (0..4).map(|_| machines.set(0, Some(13_000))).max().unwrap();
        machines.network.reconnect(&address);
        machines.save_at(last);
        member
            .history(first, last, usize::MAX)
            .expect("no checkpoint");
    }
    assert!((0..3).all(|place| machines.path(place).join("states/state").exists()));
}
