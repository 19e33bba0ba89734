//! What one release of a program stores, another reads, or refuses with the reason. Nothing is misread.
//!
//! `fixtures/release-0.1.0` is the directory of a journal that release 0.1.0 wrote, with the schema of `support`.

use std::assert_matches;
use std::fs;
use std::path::Path;

use crate::support::manual::empty_replica;
use crate::support::{Job, Runner, Worker, create, job, worker};
use proposer::{Loopback, StartError};
use proposer_journal::{Journal, JournalOptions};
use store_core::plumbing::Indexes;
use store_core::{DecodeError, Encoding, Index, Meta, Object, Read as _, Schema, Store, schema};

/// Declares a schema under a name, with the tables in this order.
macro_rules! schemas {
    ($($name:ident($any:ident: $($kind:ident),+) $numbered:expr;)+) => {
        $(
            #[derive(Debug)]
            struct $name;
            schema! {
                /// One object of any kind.
                enum $any for $name { $($kind),+ }
            }
            impl Schema for $name {
                type Any = $any;
                const NUMBERED_TABLES: &'static [&'static str] = $numbered;
            }
        )+
    };
}

schemas! {
    Reversed(AnyReversed: Worker, Job) &[];
    Longer(AnyLonger: Tool, Job, Worker) &["job", "worker"];
    Shorter(AnyShorter: Job) &["job"];
    Twice(AnyTwice: Tool, Hammer) &[];
    NewTool(AnyNewTool: Later) &[];
    TwoIndexes(AnyTwoIndexes: Indexed) &[];
}

/// Declares a kind with nothing but a key.
macro_rules! kinds {
    ($($kind:ident($table:literal, $format:literal, [$($index:expr),*], |$older:ident| $decoded:expr);)+) => {
        $(
            #[derive(Clone, Debug)]
            struct $kind {
                id: String,
                meta: Meta,
            }
            impl Object for $kind {
                type Key = String;
                const TABLE: &'static str = $table;
                fn key(&self) -> &String {
                    &self.id
                }
                fn meta(&self) -> Meta {
                    self.meta
                }
                fn set_meta(&mut self, meta: Meta) {
                    self.meta = meta;
                }
                fn indexes(_list: &mut Indexes<Self>) {
                    $(_list.add($index);)*
                }
            }

            impl Encoding for $kind {
                const FORMAT: u32 = $format;
                fn encode(&self, out: &mut Vec<u8>) {
                    self.meta.encode(out);
                    out.extend(self.id.bytes());
                }
                fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
                    let (meta, id) = Meta::decode(bytes)?;
                    Ok(Self { id: str::from_utf8(id)?.to_owned(), meta })
                }
                fn decode_older(_: u32, bytes: &[u8]) -> Result<Self, DecodeError> {
                    let $older = Self::decode(bytes)?;
                    $decoded
                }
            }
        )+
    };
}

kinds! {
    Tool("tool", 1, [], |tool| Ok(tool));
    Hammer("tool", 1, [], |tool| Ok(tool));
    Later("tool", 2, [], |tool| Ok(Self { id: format!("older {}", tool.id), ..tool }));
    Indexed("indexed", 1, [
        Index::<Self, str>::unique("name", |tool, keys| keys.push(&tool.id)),
        Index::<Self, i64>::non_unique("name", |_, keys| keys.push(&1))
    ], |tool| Ok(tool));
}

fn journal<S: Schema>(dir: &Path) -> Result<Store<S>, StartError> {
    Store::new(Journal::open_or_create(dir, JournalOptions::default())?)
}

/// Writes a job and a worker, to a log and to a checkpoint.
fn written(dir: &Path) -> Vec<u8> {
    let store = journal::<Runner>(dir).unwrap();
    create(&store, [job("dig")]);
    store.update(|tx| tx.create(worker("ant"))).unwrap();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    store.close();
    saved
}

fn restored<S: Schema>(saved: &[u8]) -> Store<S> {
    let store = Store::new(Loopback::new()).unwrap();
    store.restore(saved).unwrap();
    store
}

/// Tables were numbered by their place in the schema: with the places swapped, worker `ant` became a job.
#[test]
fn tables_are_found_by_name_whatever_their_order() {
    let dir = tempfile::tempdir().unwrap();
    let saved = written(dir.path());
    let reversed = journal::<Reversed>(dir.path()).unwrap().view();
    assert_eq!(
        reversed.get::<Job>(&"dig".to_owned()).unwrap().name,
        "name-dig"
    );
    assert_eq!(
        reversed.get::<Worker>(&"ant".to_owned()).unwrap().host,
        "host-ant"
    );
    let reversed = restored::<Reversed>(&saved).view();
    assert_eq!((reversed.len::<Job>(), reversed.len::<Worker>()), (1, 1));

    // A kind that is new in front.
    let longer = journal::<Longer>(dir.path()).unwrap().view();
    assert_eq!(
        (
            longer.len::<Job>(),
            longer.len::<Worker>(),
            longer.len::<Tool>()
        ),
        (1, 1, 0)
    );
    assert_eq!(restored::<Longer>(&saved).view().len::<Worker>(), 1);
}

#[test]
fn a_table_that_the_schema_lacks_is_named_and_nothing_is_changed() {
    let dir = tempfile::tempdir().unwrap();
    let saved = written(dir.path());
    let file = dir.path().join("log/00000000000000000001.wal");
    let before = fs::read(&file).unwrap();
    let from_log = journal::<Shorter>(dir.path()).unwrap_err();
    assert_matches!(from_log, StartError::Incompatible { .. });
    let store = Store::<Shorter>::new(Loopback::new()).unwrap();
    let from_saved = store.restore(saved.as_slice()).unwrap_err();
    for error in [from_log.to_string(), from_saved.to_string()] {
        assert!(error.contains("table `worker`"), "{error}");
        assert!(error.contains("nothing is damaged"), "{error}");
        assert!(!error.contains("cut"), "{error}");
    }
    assert_eq!(fs::read(&file).unwrap(), before);
    assert_eq!(
        journal::<Runner>(dir.path())
            .unwrap()
            .view()
            .len::<Worker>(),
        1
    );
}

fn copy_of_release_0_1_0() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/release-0.1.0");
    fs::create_dir(dir.path().join("log")).unwrap();
    for file in ["state-00000000000000000002", "log/00000000000000000001.wal"] {
        fs::copy(from.join(file), dir.path().join(file)).unwrap();
    }
    dir
}

#[test]
fn a_directory_of_release_0_1_0_opens_when_its_tables_are_listed() {
    let dir = copy_of_release_0_1_0();
    for restart in 0..2 {
        let store = journal::<Longer>(dir.path()).unwrap();
        let view = store.view();
        assert_eq!(view.version().get(), 5 + restart);
        assert_eq!(view.get::<Job>(&"dig".to_owned()).unwrap().priority, 7);
        assert_eq!(view.get::<Job>(&"carry".to_owned()).unwrap().tags, ["day"]);
        assert_eq!(
            view.get::<Worker>(&"bee".to_owned()).unwrap().host,
            "host-bee"
        );
        assert!(view.get::<Worker>(&"ant".to_owned()).is_none());
        // The past can be read, too, across the formats.
        let mut watch = store.watch_from(proposer::Version::ZERO, store_core::Watch::everything());
        for version in 1..=5 + restart {
            assert_eq!(
                watch.as_mut().unwrap().try_recv().unwrap().version().get(),
                version
            );
        }
        let new = job(&format!("new {restart}"));
        store.update(|tx| tx.create(new.clone())).unwrap();
        store.close();
    }
}

#[test]
fn a_directory_of_release_0_1_0_is_refused_when_its_tables_are_not_listed() {
    let dir = copy_of_release_0_1_0();
    let error = journal::<Runner>(dir.path()).unwrap_err().to_string();
    assert!(error.contains("release 0.1.0 wrote this"), "{error}");
    assert!(error.contains("`Schema::NUMBERED_TABLES`"), "{error}");
    assert!(error.contains("nothing is damaged"), "{error}");
}

#[test]
fn the_format_of_an_object_is_stored_beside_it() {
    let saved_by_later = {
        let store = Store::<NewTool>::new(Loopback::new()).unwrap();
        let tool = Later {
            id: "saw".to_owned(),
            meta: Meta::default(),
        };
        store.update(|tx| tx.create(tool.clone())).unwrap();
        let mut saved = Vec::new();
        store.save(&mut saved).unwrap();
        saved
    };
    let store = Store::<Longer>::new(Loopback::new()).unwrap();
    let error = store
        .restore(saved_by_later.as_slice())
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("table `tool` has format 2, this program reads formats up to 1"),
        "{error}"
    );

    let tool = Tool {
        id: "saw".to_owned(),
        meta: Meta::default(),
    };
    store.update(|tx| tx.create(tool.clone())).unwrap();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    let view = restored::<NewTool>(&saved).view();
    assert!(view.get::<Later>(&"older saw".to_owned()).is_some());
}

#[test]
fn a_schema_with_two_tables_or_indexes_of_one_name_is_refused() {
    let tables = Store::<Twice>::new(Loopback::new()).unwrap_err();
    let indexes = Store::<TwoIndexes>::new(Loopback::new()).unwrap_err();
    assert_eq!(
        [tables.to_string(), indexes.to_string()],
        [
            "the schema is invalid: two kinds have the table name `tool`: store::stored_formats::Tool and store::stored_formats::Hammer; \
             give the second another name",
            "the schema is invalid: table `indexed` has two indexes named `name`"
        ]
    );
}

#[test]
fn a_release_knows_which_formats_of_others_it_reads() {
    fn check<By: Schema, Of: Schema>() -> Result<(), String> {
        let formats = empty_replica::<Of>().formats();
        for cut in 1..formats.len() {
            // Cut or not, foreign bytes never panic.
            let _ = empty_replica::<By>().check_formats(&formats[..cut]);
        }
        empty_replica::<By>()
            .check_formats(&formats)
            .map_err(|error| error.to_string())
    }
    assert_eq!(check::<Longer, Shorter>(), Ok(()));
    assert_eq!(
        check::<Shorter, Reversed>(),
        Err("table `worker` is unknown".to_owned())
    );
    let newer = check::<Longer, NewTool>();
    assert_eq!(
        newer,
        Err("table `tool` has format 2, but only formats up to 1 can be read".to_owned())
    );
    assert_eq!(check::<NewTool, NewTool>(), Ok(()));
}
