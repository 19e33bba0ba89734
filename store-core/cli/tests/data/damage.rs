//! Damages each file of a journal in turn, and does what the errors advise.
//!
//! The rule: the result has every transaction that the intact files can rebuild. If history is lost, no version or watch position is used
//! again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::{Random, for_each_seed};
use proposer::{Key, Loopback, StartError};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::RaftBuilder;
use proposer_raft::testing::TestCluster;
use proposer_testing::is_linux_or_skip;
use store_core::{Digest, Position, Store, Watch};

use crate::support::*;

const COMMAND: &str = "cargo test --workspace --test data damage";

type Log = Journal;

/// A stopped journal that has compacted, and all its states.
struct History {
    site: Site,
    key: Option<Key>,
    files: BTreeMap<PathBuf, Vec<u8>>,
    states: Vec<(Position, Digest)>,
    /// A backup, and its version.
    backup: (Vec<u8>, u64),
}

impl History {
    fn new(random: &mut Random, key: Option<Key>) -> Self {
        let site = Site::new();
        fs::write(site.path("key"), [7; 32]).unwrap();
        let (mut states, mut backup) = (Vec::new(), (Vec::new(), 0));
        let (backed_up, restored) = (random.below(24), 12 + random.below(24));
        for run in 0..3 {
            let journal = Arc::new(open(&site.path("data"), key.as_ref()).unwrap());
            let store = Store::<Tables>::new(Arc::clone(&journal)).unwrap();
            for step in run * 8..(run + 1) * 8 {
                if step == restored {
                    let (other, mut saved) =
                        (Store::<Tables>::new(Loopback::new()).unwrap(), Vec::new());
                    fill(&other);
                    other.save_plain(&mut saved).unwrap();
                    store.restore(&*saved).unwrap();
                } else {
                    add(&store, step as u64 % 5, &"w".repeat(1 + random.below(300)));
                }
                states.push((store.view().position(), store.view().digest()));
                if step == backed_up {
                    let (bytes, report) = store.backup().to_writer(Vec::new()).wait().unwrap();
                    backup = (bytes, report.version.get());
                }
                if step == 10 {
                    journal.compact_now().unwrap();
                }
            }
            store.close();
        }
        let mut files = files(&site.path("data"));
        files.retain(|path, _| !path.ends_with("lock") && !path.ends_with("reserve"));
        // `the_advice_works_without_the_data_key` damages this one.
        files.retain(|path, _| !path.ends_with("data-key"));
        Self {
            site,
            key,
            files,
            states,
            backup,
        }
    }

    fn last(&self) -> (Position, Digest) {
        *self.states.last().unwrap()
    }

    /// Restores the directory, with another content for one file.
    fn lay(&self, damaged: &Path, content: Option<&[u8]>) {
        fs::remove_dir_all(self.site.path("data/log")).unwrap();
        fs::create_dir(self.site.path("data/log")).unwrap();
        _ = fs::remove_file(self.site.path("data/backup"));
        _ = fs::remove_dir_all(self.site.path("new"));
        for (path, bytes) in &self.files {
            fs::write(path, bytes).unwrap();
        }
        content
            .map_or_else(|| fs::remove_file(damaged), |it| fs::write(damaged, it))
            .unwrap();
    }

    /// Returns the version that all other files rebuild, together with a backup of the version `reached`.
    fn rebuilt_without(&self, damaged: &Path, mut reached: u64) -> u64 {
        // The version before a log file follows its stamp, and the preamble of an encrypted one.
        let at = if self.key.is_some() { 80 } else { 24 };
        let mut log = Vec::new();
        for (path, bytes) in &self.files {
            let name = path.file_name().unwrap().to_str().unwrap();
            if path.extension().is_some() {
                log.push((
                    path,
                    u64::from_le_bytes(bytes[at..][..8].try_into().unwrap()),
                ));
            } else if let Some(version) = name.strip_prefix("state-").filter(|_| path != damaged) {
                reached = reached.max(version.parse().unwrap());
            }
        }
        let ends = log.iter().skip(1).map(|(_, before)| *before);
        for ((path, before), end) in log.iter().zip(ends.chain([self.last().0.version.get()])) {
            if *path != damaged && *before <= reached {
                reached = reached.max(end);
            }
        }
        reached
    }

    fn run(&self, command: &str) -> Result<String, String> {
        let key = self.key.as_ref().map_or("", |_| " --key-file key");
        self.site.run::<Tables>(&format!("{command} data{key}"))
    }

    /// Follows the advice of `export`. Returns `None` if it can salvage nothing.
    fn export_and_restore(&self) -> Option<Store<Tables>> {
        let export = match self.run("export") {
            Ok(export) => export,
            Err(advice) => {
                let (version, _) = advice.split_once("`export --at ")?.1.split_once('`')?;
                self.run(&format!("export --at {version}")).unwrap()
            }
        };
        self.site.import::<Tables>(export).unwrap();
        Some(self.site.restored("new.backup"))
    }

    /// Follows the advice of a start. Returns `None` if it can salvage nothing.
    fn start(&self, has_backup: bool) -> Option<Store<Tables>> {
        let (data, key) = (self.site.path("data"), self.key.as_ref());
        let advice = match open(&data, key).and_then(Store::<Tables>::new) {
            Ok(store) => return Some(store),
            Err(error) => error.to_string(),
        };
        assert_has(&advice, "under the name `backup`");
        assert_has(&advice, "`Journal::bootstrap_from`");
        if has_backup {
            fs::write(data.join("backup"), &self.backup.0).unwrap();
        }
        let before = files(&data);
        let new = open(&self.site.path("new"), key).unwrap();
        let salvaged = Store::<Tables>::new(new.bootstrap_from(&data)).map(|store| store.close());
        assert!(files(&data) == before, "the salvage has changed a file");
        match salvaged {
            Ok(()) => {
                Some(Store::<Tables>::new(open(&self.site.path("new"), key).unwrap()).unwrap())
            }
            Err(error) => {
                assert_has(&error.to_string(), "nothing can be salvaged");
                None
            }
        }
    }

    fn check_rule(&self, result: Option<Store<Tables>>, rebuilt: u64) {
        let Some(store) = result else {
            return assert_eq!(rebuilt, 0, "nothing was salvaged");
        };
        let digest = store.view().digest();
        let kept = self.states.iter().position(|(_, it)| *it == digest);
        let (kept, lost) = self.states.split_at(kept.expect("a past state") + 1);
        let reached = kept.last().unwrap().0.version.get();
        assert!(reached >= rebuilt, "it has {reached} of {rebuilt} versions");
        add(&store, 9, "new");
        assert!(store.view().version() > self.last().0.version);
        for position in lost.iter().flat_map(|(it, _)| [*it, it.version.into()]) {
            store.watch_from(position, Watch::everything()).unwrap_err();
        }
    }
}

fn open(dir: &Path, key: Option<&Key>) -> Result<Log, StartError> {
    let options = JournalOptions {
        file_entries_max: 5,
        ..JournalOptions::default()
    };
    match key {
        Some(key) => Journal::open_or_create_encrypted(dir, options, key),
        None => Journal::open_or_create(dir, options),
    }
}

fn damage_each_file(seed: u64, key: Option<Key>) {
    let mut random = Random::new(seed);
    let history = History::new(&mut random, key);
    for (path, whole) in &history.files {
        let (mut flipped, at) = (whole.clone(), random.below(whole.len()));
        flipped[at] ^= 1 << random.below(8);
        for content in [Some(&flipped[..]), Some(&whole[..at]), None] {
            let len = content.map(<[u8]>::len);
            println!("{}: byte {at}, length {len:?}", path.display());
            history.lay(path, content);
            let rebuilt = history.rebuilt_without(path, 0);
            let exported = history.export_and_restore();
            let digest = exported.map(|store| store.view().digest());
            let exported = history.states.iter().find(|(_, it)| Some(*it) == digest);
            let exported = exported.map_or(0, |(position, _)| position.version.get());
            assert!(exported >= rebuilt, "{exported} of {rebuilt} are exported");
            if len == Some(whole.len()) {
                assert_has(&history.run("check").unwrap_err(), path.to_str().unwrap());
            }
            history.check_rule(history.start(false), rebuilt);

            history.lay(path, content);
            let rebuilt = history.rebuilt_without(path, history.backup.1);
            history.check_rule(history.start(true), rebuilt);
        }
    }
}

/// One flipped bit in a file that the checkpoint covers made the advice discard all later writes. The advised cut reused versions.
#[test]
fn the_advice_loses_no_intact_write_and_reuses_no_version() {
    for_each_seed(COMMAND, 1, |seed| damage_each_file(seed, None));
}

#[test]
fn the_advice_works_for_an_encrypted_journal() {
    for_each_seed(COMMAND, 1, |seed| {
        damage_each_file(seed, Some([7; 32].into()));
    });
}

/// The advice named a backup of the directory, which no guide had asked for.
#[test]
fn the_advice_works_without_the_data_key() {
    let history = History::new(&mut Random::new(0), Some([7; 32].into()));
    let (site, key) = (&history.site, history.key.as_ref());
    let (data, file) = (site.path("data"), site.path("data/data-key"));
    let whole = fs::read(&file).unwrap();
    let mut flipped = whole.clone();
    flipped[70] ^= 1;
    fs::write(site.path("newest.backup"), &history.backup.0).unwrap();
    for content in [Some(&flipped[..]), Some(&whole[..9]), None] {
        history.lay(&file, content);
        let start = || open(&data, key).and_then(Store::<Tables>::new);
        for advice in [
            start().unwrap_err().to_string(),
            history.run("check").unwrap_err(),
        ] {
            assert_has(&advice, "a copy of its file `data-key`, put that back");
            assert_has(&advice, "start an empty directory from your newest backup");
        }
        let new = open(&site.path("new"), key).unwrap();
        let restored = Store::<Tables>::new(new.bootstrap_from(site.path("newest.backup")));
        history.check_rule(restored.ok(), history.backup.1);
        fs::write(&file, &whole).unwrap();
        assert_eq!(start().unwrap().view().digest(), history.last().1);
    }
}

/// The advice led to the last backup, although the log had later writes.
#[test]
fn the_advice_for_a_lone_member_leads_to_its_intact_writes() {
    let site = Site::new();
    let dir = site.path("data");
    let cluster = TestCluster::start_with(1, move |_, it| it.dir(&dir), Store::<Tables>::new);
    let member = cluster.leader();
    add(&member.store, 1, "intact");
    let intact = member.store.view().digest();
    add(&member.store, 2, "broken");
    add(&member.store, 3, "last");
    let (id, lost) = (member.id, member.store.view().version());
    cluster.stop(id);
    drop(member);
    let (file, mut bytes) = files(&site.path("data/log/log")).pop_last().unwrap();
    let at = bytes.windows(6).position(|it| it == b"broken").unwrap();
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();

    let advice = cluster
        .restart_with(id, RaftBuilder::bootstrap)
        .unwrap_err();
    assert_has(
        &advice.to_string(),
        "the subcommand `check`, run it on this directory",
    );
    let advice = site.run::<Tables>("check data").unwrap_err();
    let (version, _) = advice
        .split_once("`export --at ")
        .unwrap()
        .1
        .split_once('`')
        .unwrap();
    let export = site.run::<Tables>(&format!("export --at {version} data"));
    site.import::<Tables>(export.unwrap()).unwrap();
    let restore = |it: RaftBuilder| {
        it.dir(site.path("new"))
            .backup(site.path("new.backup"))
            .bootstrap()
    };
    let view = cluster.restart_with(id, restore).unwrap().store.view();
    assert!(view.digest() == intact && view.version() > lost);
}

/// The error offered two ways without versions, and the first one lost writes.
#[test]
fn the_advice_for_a_backup_that_is_newer_than_the_directory_leads_to_that_backup() {
    let (site, mut saved) = (Site::new(), Vec::new());
    let data = site.path("data");
    let journal = Arc::new(open(&data, None).unwrap());
    let store = Store::<Tables>::new(Arc::clone(&journal)).unwrap();
    add(&store, 1, "ant");
    store.save(&mut saved).unwrap();
    add(&store, 2, "bee");
    journal.compact_now().unwrap();
    store.restore(&*saved).unwrap();
    add(&store, 3, "late");
    store.backup().to_file(data.join("backup")).wait().unwrap();
    store.close();
    fs::remove_file(files(&data.join("log")).pop_last().unwrap().0).unwrap();

    let start =
        |from: &Path| Store::<Tables>::new(open(&site.path("new"), None)?.bootstrap_from(from));
    let advice = start(&data).unwrap_err().to_string();
    assert_has(&advice, "it has version 4 in epoch");
    assert_has(
        &advice,
        "at most version 2. It is newer than all that is intact here",
    );
    assert_has(&advice, "restore it alone");
    let restored = start(&data.join("backup")).unwrap();
    assert_eq!(restored.view().digest(), store.view().digest());
}

/// For 18 minutes after a leap, the clock separated nothing, and a stale copy overwrote a newer write.
#[test]
fn starts_from_one_source_differ_soon_after_a_leap() {
    let site = Site::new();
    fill(&site.journal());
    let start = |name: &str, from: &str| {
        let new = open(&site.path(name), None).unwrap();
        Store::<Tables>::new(new.bootstrap_from(site.path(from))).unwrap()
    };
    let salvaged = start("salvaged", "data");
    salvaged
        .backup()
        .to_file(site.path("backup"))
        .wait()
        .unwrap();
    salvaged.close();
    for source in ["backup", "salvaged"] {
        let versions = (0..4).map(|run| start(&format!("{source}-{run}"), source).view().version());
        let versions: BTreeSet<_> = versions.map(store_core::Version::get).collect();
        // Two of them are equal in one run of three thousand.
        assert!(versions.len() > 2, "{versions:?}");
        let least = salvaged.view().version().get() + 1_000_000_000;
        assert!(versions.iter().all(|it| (least..1 << 53).contains(it)));
    }
}

#[test]
fn check_names_a_damaged_checkpoint_that_the_log_replaces() {
    let site = Site::new();
    fill(&site.journal());
    let state = site.path("data/state-00000000000000000002");
    fs::write(&state, "damaged").unwrap();
    let error = site.run::<Tables>("check data").unwrap_err();
    assert_has(
        &error,
        &format!("damaged files: 1\n  {}: ", state.display()),
    );
    assert_has(&error, "No transaction is lost");
}

#[test]
fn a_salvage_says_what_is_lost_and_refuses_the_backup_of_another_journal() {
    let site = Site::new();
    fill(&site.journal());
    let (log, mut bytes) = files(&site.path("data/log")).pop_first().unwrap();
    let bee = bytes.windows(3).position(|it| it == b"bee").unwrap();
    bytes[bee] ^= 1;
    fs::write(log, bytes).unwrap();
    let salvage = || {
        let new = open(&site.path("new"), None)?.bootstrap_from(site.path("data"));
        let new = Arc::new(new);
        Store::<Tables>::new(Arc::clone(&new)).map(|_| new.stats())
    };

    let other = Store::<Tables>::new(Loopback::new()).unwrap();
    fill(&other);
    other
        .backup()
        .to_file(site.path("data/backup"))
        .wait()
        .unwrap();
    assert_has(
        &salvage().unwrap_err().to_string(),
        "this backup is of another epoch",
    );
    let backup = fs::read(site.path("data/backup")).unwrap();
    fs::write(site.path("data/backup"), &backup[..backup.len() - 1]).unwrap();
    assert_has(
        &salvage().unwrap_err().to_string(),
        "Put an older backup in its place",
    );
    fs::remove_file(site.path("data/backup")).unwrap();
    let stats = salvage().unwrap();
    assert_eq!(
        [stats.salvaged, stats.lost].map(|it| it.unwrap().get()),
        [1, 3]
    );
}

#[test]
fn a_backup_is_salvaged_if_nothing_is_left_of_the_log() {
    for is_removed in [false, true] {
        let site = Site::new();
        let store = site.journal();
        fill(&store);
        store
            .backup()
            .to_file(site.path("data/backup"))
            .wait()
            .unwrap();
        let saved = store.view().digest();
        add(&store, 9, "lost");
        let lost = store.view().version();
        store.close();
        drop(store);
        for log in files(&site.path("data/log")).into_keys() {
            if is_removed {
                fs::remove_file(log)
            } else {
                fs::write(log, [])
            }
            .unwrap();
        }
        let new = open(&site.path("new"), None).unwrap();
        let new = Arc::new(new.bootstrap_from(site.path("data")));
        let view = Store::<Tables>::new(Arc::clone(&new)).unwrap().view();
        assert_eq!((view.digest(), new.stats().lost), (saved, Some(lost)));
    }
}

/// `export` advised to go back to the checkpoint.
#[test]
fn a_member_is_exported_despite_damage_before_its_checkpoint() {
    let site = Site::new();
    let dir = site.path("data");
    let cluster = TestCluster::start_with(1, move |_, it| it.dir(&dir), Store::<Tables>::new);
    let member = cluster.leader();
    add(&member.store, 1, "early");
    let (first, mut bytes) = files(&site.path("data/log/log")).pop_first().unwrap();
    member.raft.compact_now().wait().unwrap();
    add(&member.store, 2, "late");
    wait_until(|| !first.exists());
    cluster.stop(member.id);
    // As if the compaction had kept the file.
    bytes.truncate(bytes.windows(5).position(|it| it == b"early").unwrap());
    fs::write(&first, bytes).unwrap();
    assert_has(&site.run::<Tables>("export data").unwrap(), r#""late""#);
    assert_has(
        &site.run::<Tables>("check data").unwrap_err(),
        first.to_str().unwrap(),
    );
}

#[test]
fn a_power_loss_leaves_a_whole_salvage_or_none() {
    let history = History::new(&mut Random::new(1), None);
    let program = |run: &mut Run<bool>| {
        let new = || open(&run.dir.join("new"), None).unwrap();
        let salvaged = Store::<Tables>::new(new().bootstrap_from(history.site.path("data")));
        assert!(salvaged.is_err() || !run.promised(), "the state is gone");
        let store = salvaged.or_else(|_| Store::<Tables>::new(new())).unwrap();
        run.promise(|exists| *exists = true);
        assert_eq!(store.view().digest(), history.last().1);
    };
    if is_linux_or_skip() {
        for_each_seed("cargo test --workspace --test data power_loss", 1, |seed| {
            simulate(seed, 10, program);
        });
    }
}
