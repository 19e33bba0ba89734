//! Whatever is damaged in the directory of a member, it either runs with its whole state, or gives the one safe advice.
//!
//! Only damage of a plain log did. Other errors had no advice, or that for a single node, and a missing checkpoint went unnoticed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use proposer::testing::{Random, for_each_seed, report_progress};
use proposer::{Key, StartError};
use proposer_journal::internal::ADVICE;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Raft, RaftBuilder, RaftOptions, Storage};
use store_core::{Read as _, Store};

use crate::support::*;

const JOBS: usize = 6;

#[derive(Clone, Copy, Debug)]
enum Damage {
    Flipped,
    FlippedInHead,
    Zeroed,
    Cut,
    Emptied,
    Missing,
}

impl Damage {
    const ALL: [Self; 6] = [
        Self::Flipped,
        Self::FlippedInHead,
        Self::Zeroed,
        Self::Cut,
        Self::Emptied,
        Self::Missing,
    ];

    /// Changes a file in place, so that a running member sees it.
    fn apply(self, file: &Path, random: &mut Random) {
        let mut bytes = fs::read(file).unwrap();
        // A running log has zeros after its last record.
        let len = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) + 1;
        bytes.resize(len.max(bytes.len()), 0);
        match self {
            Self::Flipped => bytes[random.below(len)] ^= 1 << random.below(8),
            Self::FlippedInHead => bytes[random.below(len.min(60))] ^= 1 << random.below(8),
            Self::Zeroed => bytes[random.below(len)..].fill(0),
            Self::Cut => bytes.truncate(random.below(len)),
            Self::Emptied => bytes.clear(),
            Self::Missing => return fs::remove_file(file).unwrap(),
        }
        fs::write(file, bytes).unwrap();
    }
}

/// Flips a bit after the head of a checkpoint, which a running member does not read again.
fn flip_in_content(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    *bytes.iter_mut().nth_back(40).unwrap() ^= 1;
    fs::write(file, bytes).unwrap();
}

#[track_caller]
fn assert_advice(text: &str, dir: &Path, case: &str) {
    let (before, after) = text
        .split_once(ADVICE)
        .unwrap_or_else(|| panic!("{case}: {text}"));
    assert!(before.contains(dir.to_str().unwrap()), "{case}: {text}");
    let rest = format!("{before}{after}").to_lowercase();
    for other in [
        "restore",
        "cut this",
        "elsewhere",
        "nothing is damaged",
        "this member",
    ] {
        assert!(!rest.contains(other), "{case}: {text}");
    }
}

fn storage(dir: &Path, key: Option<&Key>) -> Result<Storage, StartError> {
    key.map_or_else(
        || Storage::open(dir),
        |key| Storage::open_encrypted(dir, key),
    )
}

type Log = Arc<Raft>;

fn start(dir: &Path, key: Option<&Key>) -> Result<(Store<Jobs>, Log), StartError> {
    let member = Raft::builder(ONE).transport(InProcess::new().member("member-1"));
    let raft = Arc::new(member.storage(storage(dir, key)?).bootstrap()?);
    Ok((Store::new(Arc::clone(&raft))?, raft))
}

/// Starts the only member of a cluster that others can join.
fn start_cluster(dir: &Path, key: Option<&Key>) -> (Cluster, Node) {
    let cluster = in_memory(0, RaftOptions::default());
    let leader = cluster.restart_with(ONE, |member| member.storage(storage(dir, key)?).bootstrap());
    (cluster, leader.unwrap())
}

fn create(store: &Store<Jobs>, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let job = Job::new(number.to_string());
        store.update(|tx| tx.create(job.clone())).unwrap();
    }
}

/// Writes the directory of a member. It may have begun as that of a journal, and may have purged its log.
fn record(dir: &Path, key: Option<&Key>, was_journal: bool, is_compacted: bool) {
    let first = if was_journal {
        let journal = Journal::open_or_create(dir, JournalOptions::default()).unwrap();
        let store = Store::new(journal).unwrap();
        create(&store, 0..2);
        store.close();
        2
    } else {
        0
    };
    let (store, raft) = start(dir, key).unwrap();
    create(&store, first..4);
    if is_compacted {
        raft.compact_now().wait().unwrap();
    }
    create(&store, 4..JOBS);
    store.close();
}

/// Returns the files whose content the member reads.
fn files_with_content(dir: &Path) -> Vec<PathBuf> {
    let mut files = files_in(dir);
    files.retain(|file| !file.ends_with("reserve") && !file.ends_with("lock"));
    files
}

#[test]
fn all_damage_at_the_start_gives_the_advice_or_does_no_harm() {
    for_each_seed("cargo test --workspace --test raft damage", 6, |seed| {
        let (mut random, base) = (Random::new(seed), tempfile::tempdir().unwrap());
        let (whole, dir) = (base.path().join("whole"), base.path().join("damaged"));
        let key = (seed % 2 == 1).then(|| Key::from([7; 32]));
        record(&whole, key.as_ref(), seed % 8 >= 4, seed % 4 >= 2);
        fs::write(whole.join("reserve"), "").unwrap();
        let check = |case: String, damage: &mut dyn FnMut()| {
            let copied = Command::new("cp").arg("-R").args([&whole, &dir]).status();
            assert!(copied.unwrap().success());
            damage();
            match start(&dir, key.as_ref()) {
                Ok((store, raft)) => {
                    assert_eq!(store.view().len::<Job>(), JOBS, "{case}");
                    assert!(raft.leading_term().is_some(), "{case}");
                    store.close();
                }
                Err(error) => assert_advice(&error.to_string(), &dir, &case),
            }
            fs::remove_dir_all(&dir).unwrap();
            report_progress();
        };
        for file in files_with_content(&whole) {
            let file = dir.join(file.strip_prefix(&whole).unwrap());
            for damage in Damage::ALL {
                let case = format!("{} is {damage:?}", file.display());
                check(case, &mut || damage.apply(&file, &mut random));
            }
        }
        for folder in ["log", "states"] {
            let remove = &mut || fs::remove_dir_all(dir.join(folder)).unwrap();
            check(format!("{folder} is missing"), remove);
        }
        if whole.join("states/state").exists() {
            check("only the checkpoint is left".to_owned(), &mut || {
                fs::remove_dir_all(dir.join("log")).unwrap();
                for file in ["log-end", "reserve", "stored"] {
                    let _ = fs::remove_file(dir.join(file));
                }
            });
        }
    });
}

/// A member reads its files again when it converts them, and when it sends their content to another member.
#[test]
fn damage_that_a_running_member_finds_gives_the_advice() {
    for_each_seed("cargo test --workspace --test raft damage", 2, |seed| {
        let mut random = Random::new(seed);
        let (key, other) = (Key::from([7; 32]), Key::from([8; 32]));
        let key = (seed % 2 == 1).then_some(&key);
        let running = |is_compacted| {
            let dir = tempfile::tempdir().unwrap();
            record(dir.path(), key, false, is_compacted);
            let member = start(dir.path(), key).unwrap();
            (member, dir)
        };
        for damage in [Damage::Flipped, Damage::Cut, Damage::Missing] {
            let ((store, raft), dir) = running(false);
            let file = files_in(&dir.path().join("log")).pop().unwrap();
            damage.apply(&file, &mut random);
            let text = if matches!(damage, Damage::Flipped) {
                let new = key.is_none().then_some(&other);
                raft.set_key(new).unwrap_err().to_string()
            } else {
                let _ = store.update(|tx| tx.create(Job::new("next")));
                until("a failure", || store.failure()).to_string()
            };
            assert_advice(&text, dir.path(), &format!("the log is {damage:?}"));
        }
        let ((_store, raft), dir) = running(true);
        flip_in_content(&dir.path().join("states/state"));
        let error = raft.set_key(key.is_none().then_some(&other)).unwrap_err();
        assert_advice(&error.to_string(), dir.path(), "a state is converted");
    });
}

#[test]
fn a_leader_that_cannot_read_its_log_for_a_follower_gives_the_advice() {
    let dir = tempfile::tempdir().unwrap();
    record(dir.path(), None, false, false);
    let (cluster, leader) = start_cluster(dir.path(), None);
    let file = files_in(&dir.path().join("log")).pop().unwrap();
    Damage::FlippedInHead.apply(&file, &mut Random::new(0));
    let second = cluster.restart_with(TWO, RaftBuilder::join).unwrap();
    let _adding = leader.raft.add(second.id, &*second.address);
    let failure = until("a failure", || leader.store.failure());
    assert_advice(&failure.to_string(), dir.path(), "a follower needs the log");
}

/// It sent the damaged file again and again, without a word.
#[test]
fn a_leader_replaces_a_damaged_checkpoint_that_a_follower_needs() {
    for key in [None, Some(Key::from([7; 32]))] {
        let dir = tempfile::tempdir().unwrap();
        record(dir.path(), key.as_ref(), false, true);
        let (cluster, leader) = start_cluster(dir.path(), key.as_ref());
        Damage::Cut.apply(&dir.path().join("states/state"), &mut Random::new(0));
        cluster.join(TWO);
        leader.raft.compact_now().wait().unwrap();
        flip_in_content(&dir.path().join("states/state"));
        cluster.join(THREE);
        cluster.assert_agreement(cluster.create("last"));
    }
}
