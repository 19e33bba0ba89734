//! What the store writes, it can read. `simulation/encodings.rs` checks that for single writes; these are the other cases.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use proposer::{Loopback, StartError};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize, Serializer};
use store_core::{
    CreateError, DecodeError, Encoding, Meta, Object, Read as _, RuleError, Schema, Store,
    TransactionError, schema,
};

use crate::awkward::{self, Value};

/// Declares a schema with one table.
macro_rules! program {
    ($name:ident($any:ident: $kind:ident)) => {
        #[derive(Debug)]
        struct $name;
        schema! { enum $any for $name { $kind } }
        impl Schema for $name {
            type Any = $any;
        }
    };
}

/// Writes jobs as release 0.2.2 did: without reading them back.
#[derive(Clone, Debug)]
struct Unchecked(awkward::Job);

impl Object for Unchecked {
    type Key = str;
    const TABLE: &'static str = "job";
    fn key(&self) -> &str {
        self.0.key()
    }
    fn meta(&self) -> Meta {
        self.0.meta
    }
    fn set_meta(&mut self, meta: Meta) {
        self.0.meta = meta;
    }
}

impl Encoding for Unchecked {
    const ENCODING_IS_EXACT: bool = true;

    fn check_encoding(&self) -> Result<(), RuleError> {
        match self.0.id.as_str() {
            "" => Err(RuleError::new(std::fmt::Error)),
            _ => Ok(()),
        }
    }
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        awkward::Job::decode(bytes).map(Self)
    }
}

program!(Before(AnyBefore: Unchecked));

/// The next release of [`awkward::Job`], which leaves out the values that it cannot read.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "job", format = 2, older(1 = LenientJob))]
struct Repaired {
    #[key]
    id: String,
    meta: Meta,
    values: Vec<Value>,
}

#[derive(Deserialize)]
struct LenientJob {
    id: String,
    meta: Meta,
    values: Vec<Lenient>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Lenient {
    Readable(Value),
    Unreadable(serde::de::IgnoredAny),
}

impl From<LenientJob> for Repaired {
    fn from(LenientJob { id, meta, values }: LenientJob) -> Self {
        let values = values.into_iter().filter_map(|value| match value {
            Lenient::Readable(value) => Some(value),
            Lenient::Unreadable(_) => None,
        });
        let values = values.collect();
        Self { id, meta, values }
    }
}

program!(After(AnyAfter: Repaired));

fn open<S: Schema>(dir: &Path) -> Result<(Store<S>, Arc<Journal>), StartError> {
    let log = Arc::new(Journal::open_or_create(dir, JournalOptions::default())?);
    Ok((Store::new(Arc::clone(&log))?, log))
}

/// Returns a directory in which release 0.2.2 has written these jobs.
fn written_before(jobs: &[awkward::Job], is_compacted: bool) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let (store, log) = open::<Before>(dir.path()).unwrap();
    for job in jobs {
        store
            .update(|tx| tx.upsert(Unchecked(job.clone())))
            .unwrap();
    }
    if is_compacted {
        log.compact_now().unwrap();
    }
    dir
}

/// A nested field with `skip_serializing_if` and no `default` was committed, and no replica could read the log any more.
#[test]
fn a_loopback_refuses_what_no_log_could_read() {
    let store = Store::<awkward::Tables>::new(Loopback::new()).unwrap();
    let job = awkward::Job::new("dig", vec![Value::Required { args: Vec::new() }]);
    let error = store.update(|tx| tx.create(job.clone())).unwrap_err();
    assert_eq!(
        error.to_string(),
        "job dig cannot be stored: its encoding cannot be decoded: missing field `args`"
    );
}

#[test]
fn an_error_of_check_encoding_keeps_its_type() {
    let store = Store::<Before>::new(Loopback::new()).unwrap();
    let ended = store.update(|tx| tx.create(Unchecked(awkward::Job::new("", Vec::new()))));
    let Err(TransactionError::Rejected(CreateError::Rule(error))) = ended else {
        panic!("{ended:?}");
    };
    assert!(error.downcast_ref::<std::fmt::Error>().is_some());
}

#[test]
fn a_new_format_opens_a_directory_with_an_unreadable_object() {
    let (good, bad) = (
        Value::Optional(Some(Some(7))),
        Value::Required { args: Vec::new() },
    );
    let jobs = [
        awkward::Job::new("before", vec![good.clone()]),
        awkward::Job::new("bad", vec![bad, good.clone()]),
        awkward::Job::new("after", vec![good.clone()]),
    ];
    for is_compacted in [false, true] {
        let dir = written_before(&jobs, is_compacted);
        let error = open::<awkward::Tables>(dir.path()).unwrap_err().to_string();
        for part in ["\"Unreadable objects\"", "`job`", "missing field `args`"] {
            assert!(error.contains(part), "{error}");
        }
        for _ in 0..2 {
            let (store, log) = open::<After>(dir.path()).unwrap();
            for job in &jobs {
                let view = store.view();
                assert_eq!(
                    view.get::<Repaired>(&job.id).unwrap().values,
                    std::slice::from_ref(&good)
                );
            }
            log.compact_now().unwrap();
        }
    }
}

/// Release 0.2.2 acknowledged a value with 1 100 levels, and did not open again. Fewer levels could overflow the stack of the reader.
#[test]
fn deep_objects_are_read_on_a_small_stack() {
    let deep = |depth| awkward::Job::new("deep", vec![Value::nested(depth)]);
    let dir = written_before(&[deep(1_100)], false);
    let small = proposer::internal::threads::builder("small").stack_size(1 << 20);
    let (store, _log) = std::thread::scope(|scope| {
        let opened = small.spawn_scoped(scope, || open::<awkward::Tables>(dir.path()));
        opened.unwrap().join().unwrap().unwrap()
    });
    let values = || {
        store
            .view()
            .get::<awkward::Job>("deep")
            .unwrap()
            .values
            .clone()
    };
    assert!(values() == deep(1_100).values);
    // The job and its list are two levels.
    store.update(|tx| tx.upsert(deep(1_021))).unwrap();
    assert!(values() == deep(1_021).values);
    let error = store.update(|tx| tx.upsert(deep(5_000))).unwrap_err();
    assert!(
        error.to_string().contains("more than 1023 levels"),
        "{error}"
    );
}

/// A release that can read an old object, but not what it would write for it.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "job")]
struct Careless {
    #[key]
    id: String,
    meta: Meta,
    #[serde(rename = "values")]
    list: List,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Vec<Value>", into = "Option<Vec<Value>>")]
struct List(Vec<Value>);

impl From<Vec<Value>> for List {
    fn from(values: Vec<Value>) -> Self {
        Self(values)
    }
}

impl From<List> for Option<Vec<Value>> {
    fn from(List(values): List) -> Self {
        (!values.is_empty()).then_some(values)
    }
}

program!(Later(AnyLater: Careless));

#[test]
fn an_old_object_that_cannot_be_written_again_keeps_its_record_in_checkpoints_restores_and_deletions()
 {
    for is_compacted in [false, true] {
        let dir = written_before(&[awkward::Job::new("dig", Vec::new())], is_compacted);
        let ((store, log), mut backup) = (open::<Later>(dir.path()).unwrap(), Vec::new());
        log.compact_now().unwrap();
        store.save(&mut backup).unwrap();
        let update = store.update(|tx| tx.upsert(careless("dig", Vec::new())));
        let error = update.unwrap_err().to_string();
        assert!(error.contains("job dig cannot be stored"), "{error}");
        store.update(|tx| tx.delete::<Careless>("dig")).unwrap();
        store.restore(backup.as_slice()).unwrap();
        drop((store, log));

        let (store, _log) = open::<Later>(dir.path()).unwrap();
        assert!(store.view().get::<Careless>("dig").is_some());
    }
}

fn careless(id: &str, values: Vec<Value>) -> Careless {
    let (id, meta, list) = (id.to_owned(), Meta::default(), List(values));
    Careless { id, meta, list }
}

#[test]
fn a_save_names_the_object_whose_encoder_panics() {
    static IS_BROKEN: AtomicBool = AtomicBool::new(false);

    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    fn breaking<S: Serializer>(id: &u64, to: S) -> Result<S::Ok, S::Error> {
        assert!(*id == 1 || !IS_BROKEN.load(Ordering::Relaxed), "it broke");
        id.serialize(to)
    }

    #[derive(Debug, Default, Serialize, Deserialize, Object)]
    struct Note {
        #[key]
        #[serde(serialize_with = "breaking")]
        id: u64,
        meta: Meta,
    }
    schema! { struct Notes { Note } }

    let store = Store::<Notes>::new(Loopback::new()).unwrap();
    for id in [1, 2] {
        let meta = Meta::default();
        store.update(|tx| tx.create(Note { id, meta })).unwrap();
    }
    IS_BROKEN.store(true, Ordering::Relaxed);
    let error = store.save(Vec::new()).unwrap_err().to_string();
    assert_eq!(error, "note 2 cannot be saved: its code panicked: it broke");
}
