//! Runs releases on the directory of a journal.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proposer::StartError;
use proposer_journal::{Journal, JournalOptions};
use store_core::{Kind, Meta, Query, Read as _, Schema, Store};

pub(crate) type Durable<S> = Store<S>;

pub(crate) fn open<S: Schema>(dir: &Path) -> Result<Durable<S>, StartError> {
    Store::new(Arc::new(Journal::open_or_create(
        dir,
        JournalOptions::default(),
    )?))
}

/// Copies a directory.
pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in from.read_dir().unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

/// What the next program finds.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Found {
    Log,
    Checkpoint,
}

impl Found {
    pub(crate) const BOTH: [Self; 2] = [Self::Log, Self::Checkpoint];

    /// Lets a program save the state, if the next one should find that.
    pub(crate) fn prepare<S: Schema>(self, dir: &Path) {
        match self {
            Self::Log => {}
            Self::Checkpoint => compact::<S>(dir),
        }
    }
}

/// Lets the journal save the state, so that the next program reads this instead of the log.
pub(crate) fn compact<S: Schema>(dir: &Path) {
    let log = Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
    let _store = Store::<S>::new(Arc::clone(&log)).unwrap();
    log.compact_now().unwrap();
}

/// Does what the subcommands `rewrite` and `compact` do.
pub(crate) fn rewrite<S: Schema, O: Kind<S>>(dir: &Path) {
    open::<S>(dir).unwrap().rewrite::<O>().unwrap();
    compact::<S>(dir);
}

pub(crate) fn write<S: Schema, O: Kind<S> + Clone>(dir: &Path, object: &O) {
    let store = open::<S>(dir).unwrap();
    store.update(|tx| tx.upsert(object.clone())).unwrap();
}

/// Returns the fields of all objects of a kind, or why the program does not start.
pub(crate) fn read<S: Schema, O: Kind<S> + Clone>(dir: &Path) -> Result<String, String> {
    let store = open::<S>(dir).map_err(|error| error.to_string())?;
    store.check_invariants();
    Ok(stored::<S, O>(&store))
}

/// Returns the fields of all objects of a kind, without their IDs and times.
pub(crate) fn stored<S: Schema, O: Kind<S> + Clone>(store: &Durable<S>) -> String {
    let view = store.view();
    let fields = view.find(Query::<O>::all()).map(|object| {
        let mut object = O::clone(object);
        object.set_meta(Meta::default());
        let text = format!("{object:?}").replace('"', "'");
        let (_, fields) = text
            .split_once(&format!("meta: {:?}, ", Meta::default()))
            .unwrap();
        fields.strip_suffix(" }").unwrap().to_owned()
    });
    fields.collect::<Vec<_>>().join("; ")
}

/// What a program should read: these fields, or an error with this text.
pub(crate) type Expected = Result<&'static str, &'static str>;

#[track_caller]
fn expect<S: Schema, O: Kind<S> + Clone>(dir: &Path, expected: Expected, what: &str) {
    let before = files(dir);
    match (read::<S, O>(dir), expected) {
        (Ok(fields), Ok(expected)) => assert_eq!(fields, expected, "{what}"),
        (Err(error), Err(expected)) => {
            assert!(error.contains(expected), "{what}: {error}");
            let says = |texts: [&str; 2]| texts.iter().all(|it| error.contains(it));
            assert!(
                says(["table `job`", "nothing is damaged"])
                    || says(["job `dig`", "has changed nothing"]),
                "{what}: {error}"
            );
            assert!(files(dir) == before, "{what}: it has changed a file");
        }
        (read, expected) => panic!("{what}: {read:?} instead of {expected:?}"),
    }
}

/// Returns the log and the checkpoints.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let lists = [dir.to_owned(), dir.join("log")].map(|dir| dir.read_dir().unwrap());
    let paths = lists
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path());
    let is_data = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.starts_with("state-") || name.ends_with(".wal")
    };
    let mut files: Vec<_> = paths
        .filter(is_data)
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect();
    files.sort();
    files
}

/// Checks a row of the guide. The new release reads `old`, which the previous one has written. Then the previous one reads `new`,
/// which the new one has written in its place.
#[track_caller]
pub(crate) fn row<Old: Schema, New: Schema, A: Kind<Old> + Clone, B: Kind<New> + Clone>(
    change: &str,
    (old, new_release): (A, Expected),
    (new, previous_release): (B, Expected),
) {
    for found in Found::BOTH {
        let (dir, what) = (tempfile::tempdir().unwrap(), format!("{change}, {found:?}"));
        let dir = dir.path();
        write::<Old, A>(dir, &old);
        found.prepare::<Old>(dir);
        expect::<New, B>(dir, new_release, &format!("{what}, new release"));
        if new_release.is_err() {
            continue;
        }
        // Opening alone changes nothing for the previous release.
        read::<Old, A>(dir).unwrap();
        write::<New, B>(dir, &new);
        found.prepare::<New>(dir);
        expect::<Old, A>(dir, previous_release, &format!("{what}, previous release"));
    }
}
