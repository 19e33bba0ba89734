//! Whatever the builder is given, a member either has the data of its directory, or does not start.

use std::assert_matches;
use std::fs;
use std::path::Path;

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Key, MemberId, Raft, RaftBuilder, StartError, Storage};
use store_core::{Read as _, Store};

use crate::support::*;

type Builder = RaftBuilder;
type Finish = fn(Builder) -> Result<Raft, StartError>;

const KEY: [u8; 32] = [7; 32];
/// The last steps of a builder.
const FINISHES: [(&str, Finish); 4] = [
    ("open", Builder::open),
    ("open_or_create", Builder::open_or_create),
    ("bootstrap", Builder::bootstrap),
    ("join", Builder::join),
];

/// How a directory is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Journal,
    Dir,
    Storage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    Members,
    Key,
    Backup,
    BackupKey,
    OtherId,
}

/// Opens a directory with some settings. The backup lies beside the directory.
fn open(
    dir: &Path,
    place: Place,
    settings: &[Setting],
    finish: Finish,
) -> Result<Store<Jobs>, StartError> {
    let has = |setting| settings.contains(&setting);
    let key = Key::from(KEY);
    let id = MemberId::new(1 + u64::from(has(Setting::OtherId)));
    let mut member = Raft::builder(id).transport(InProcess::new().member("here"));
    member = match (place, has(Setting::Key)) {
        (Place::Journal, false) => {
            return Store::new(Journal::open_or_create(dir, JournalOptions::default())?);
        }
        (Place::Journal, true) => {
            let options = JournalOptions::default();
            return Store::new(Journal::open_or_create_encrypted(dir, options, &key)?);
        }
        (Place::Dir, false) => member.dir(dir),
        (Place::Dir, true) => member.dir(dir).key(&key),
        (Place::Storage, false) => member.storage(Storage::open(dir)?),
        (Place::Storage, true) => member.storage(Storage::open_encrypted(dir, &key)?),
    };
    for setting in settings {
        member = match setting {
            Setting::Members => member.members(&[(id, "here")]),
            Setting::Backup => member.backup(dir.with_file_name("backup")),
            Setting::BackupKey => member.backup_key(&key),
            Setting::Key | Setting::OtherId => member,
        };
    }
    Store::new(finish(member)?)
}

fn jobs(store: &Store<Jobs>) -> usize {
    store.partial_view().len::<Job>()
}

fn fill(store: &Store<Jobs>, jobs: usize) {
    let mut jobs = (0..jobs).map(|number| Job::new(number.to_string()));
    let created = store.submit(|tx| jobs.try_for_each(|job| tx.create(job).map(drop)));
    created.wait().unwrap();
}

#[test]
fn the_directory_of_a_closed_member_opens_again_while_its_handles_exist() {
    let dir = tempfile::tempdir().unwrap();
    let start = |finish| open(dir.path(), Place::Dir, &[Setting::Members], finish).unwrap();
    let old = start(Builder::open_or_create);
    until("it leads", || old.leading_term());
    fill(&old, 2);
    old.close();
    let new = start(Builder::open);
    until("it has the jobs", || (jobs(&new) == 2).then_some(()));
    assert_eq!(jobs(&old), 2);
}

/// Returns a directory with a backup of three jobs.
fn with_backup() -> tempfile::TempDir {
    let (base, source) = (tempfile::tempdir().unwrap(), Loopback::new());
    let source = Store::<Jobs>::new(source).unwrap();
    fill(&source, 3);
    let backup = source.backup().to_file(base.path().join("backup"));
    backup.wait().unwrap();
    base
}

/// Returns all pairs of settings, and each setting alone.
fn pairs() -> impl Iterator<Item = [Setting; 2]> {
    use Setting::{Backup, BackupKey, Key, Members, OtherId};
    const ALL: [Setting; 5] = [Members, Key, Backup, BackupKey, OtherId];
    (0..5).flat_map(|one| (one..5).map(move |other| [ALL[one], ALL[other]]))
}

/// `bootstrap` founded an empty cluster in the directory of a journal, and a directory opened under another ID.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn no_pair_of_settings_hides_the_data_of_a_directory() {
    let base = with_backup();
    let (original, dir) = (base.path().join("original"), base.path().join("copy"));
    let places = [Place::Journal, Place::Dir, Place::Storage];
    let kinds = places.map(|place| [(place, &[][..]), (place, &[Setting::Key][..])]);
    for (kind, (writer, written)) in kinds.into_iter().flatten().enumerate() {
        let store = open(&original, writer, written, Builder::bootstrap).unwrap();
        fill(&store, 7);
        drop(store);
        let cases = pairs().flat_map(|pair| [(Place::Dir, pair), (Place::Storage, pair)]);
        let cases = cases.chain([(Place::Journal, [Setting::Key; 2])]);
        for (number, (place, settings)) in cases.enumerate() {
            // Over the kinds of directories, each pair meets each last step.
            let (name, finish) = FINISHES[(kind + number / 2) % FINISHES.len()];
            let case = format!("{place:?} {settings:?} {name} after {writer:?} {written:?}");
            copy(&original, &dir);
            if let Ok(store) = open(&dir, place, &settings, finish) {
                assert_eq!(jobs(&store), 7, "{case}");
                let is_stranger = writer != Place::Journal && settings.contains(&Setting::OtherId);
                assert!(!is_stranger, "{case}");
            } else {
                // A key may have encrypted the directory before the start failed.
                let again = open(&dir, writer, &[Setting::Key], Builder::bootstrap);
                assert_eq!(jobs(&again.expect(&case)), 7, "{case}");
            }
            fs::remove_dir_all(&dir).unwrap();
        }
        fs::remove_dir_all(&original).unwrap();
    }
}

#[test]
fn in_an_empty_directory_each_pair_of_settings_has_its_effect_or_is_refused() {
    let base = with_backup();
    let dir = base.path().join("member");
    for (settings, (name, finish)) in pairs().flat_map(|pair| FINISHES.map(|last| (pair, last))) {
        let has = |setting| settings.contains(&setting);
        let starts = match name {
            "open" | "open_or_create" => has(Setting::Members),
            "bootstrap" => true,
            _ => !has(Setting::Backup),
        };
        let starts = starts && (has(Setting::Backup) || !has(Setting::BackupKey));
        let opened = open(&dir, Place::Dir, &settings, finish);
        assert_eq!(opened.is_ok(), starts, "{settings:?} {name}");
        if let Ok(store) = opened {
            let has_state = store.cluster().unwrap().has_state();
            assert_eq!(
                (has_state, jobs(&store), dir.join("log/data-key").exists()),
                (
                    name != "join" && (name != "open" || has(Setting::Backup)),
                    3 * usize::from(has(Setting::Backup)),
                    has(Setting::Key)
                ),
                "{settings:?} {name}"
            );
        }
        let _ = fs::remove_dir_all(&dir);
    }
}

#[test]
fn the_errors_say_how_to_open_the_directory() {
    let base = tempfile::tempdir().unwrap();
    for (number, (writer, place, settings, advice)) in [
        (Place::Journal, Place::Dir, &[][..], "`take_over_from`"),
        (Place::Dir, Place::Storage, &[], "its subdirectory `log`"),
        (
            Place::Dir,
            Place::Dir,
            &[Setting::OtherId],
            "belongs to member 1",
        ),
    ]
    .into_iter()
    .enumerate()
    {
        let dir = base.path().join(number.to_string());
        fill(&open(&dir, writer, &[], Builder::bootstrap).unwrap(), 1);
        let error = open(&dir, place, settings, Builder::bootstrap).unwrap_err();
        assert!(error.to_string().contains(advice), "{error}");
    }
}

/// Release 0.2.4 did not record the ID. The name of the file is its whole format.
#[test]
fn a_directory_without_an_owner_gets_only_one_that_its_log_lists() {
    let dir = tempfile::tempdir().unwrap();
    let start = |settings| open(dir.path(), Place::Storage, settings, Builder::bootstrap);
    fill(&start(&[]).unwrap(), 7);
    fs::remove_file(dir.path().join("states/member-1")).unwrap();
    let stranger = start(&[Setting::OtherId]).unwrap();
    assert!(!stranger.cluster().unwrap().has_state());
    drop(stranger);
    assert_eq!(jobs(&start(&[]).unwrap()), 7);
    let error = start(&[Setting::OtherId]).unwrap_err();
    assert_matches!(error, StartError::OtherMember { owner: 1, .. });
}

#[test]
fn a_test_cluster_takes_a_key() {
    let key = Key::from(KEY);
    let cluster = Cluster::start_with(3, move |_, member| member.key(&key), Store::new);
    cluster.create("job");
    cluster.stop_all();
    let restarted = [ONE, TWO, THREE].map(|id| cluster.restart(id));
    let view = until("a read", || restarted[0].store.view_latest().wait().ok());
    assert_eq!(view.len::<Job>(), 1);
    let backup = restarted[0].store.backup().to_writer(Vec::new());
    assert!(backup.wait().unwrap().1.is_encrypted);
}
