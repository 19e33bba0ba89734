//! What a build may not do with stored records, and how its operator gets on. The test program `evolution` has the random histories.

#![allow(dead_code, reason = "some releases only read")]

use std::assert_matches;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use proposer::{AbortReason, HistoryError, StartError, Version};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    Meta, Object, Read as _, Schema, Store, StoreOptions, TransactionError, Watch, check_backup,
};

use crate::releases::run::{Found, compact, open, read, write};
use crate::releases::{added, first, kinds, program, release, required, second};

release! { with_clock { worker: String, size: u8, #[serde(default = "now")] seen: u64 } }
release! { #[object(format = 2)] aliased { #[serde(alias = "worker")] owner: Option<String>, size: u8 } }
release! { #[object(format = 2)] without_alias { owner: Option<String>, size: u8 } }
release! { listed { steps: Vec<Step> } }
release! { timed { steps: Vec<TimedStep> } }

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Step {
    name: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TimedStep {
    name: u8,
    timeout: Option<u8>,
}

fn now() -> u64 {
    static TIME: AtomicU64 = AtomicU64::new(0);
    TIME.fetch_add(1, Ordering::Relaxed)
}

fn open_with<S: Schema>(dir: &Path, options: StoreOptions) -> Result<Store<S>, StartError> {
    let journal = Journal::open_or_create(dir, JournalOptions::default())?;
    Store::with_options(journal, options)
}

fn keeping(fields: &str) -> StoreOptions {
    StoreOptions {
        kept_fields: fields.split(',').map(str::to_owned).collect(),
        ..StoreOptions::default()
    }
}

fn refusal<S: Schema>(opened: Result<Store<S>, StartError>) -> String {
    match opened {
        Err(StartError::Refused(text)) => text,
        other => panic!("{:?} is no refusal", other.map(drop)),
    }
}

#[test]
fn a_reverted_build_starts_with_the_setting_of_its_refusal_and_loses_nothing() {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(
            dir,
            &added::job("dig", "ant".into(), 7, Some("x".into()), 9),
        );
        found.prepare::<added::Program>(dir);
        for options in [StoreOptions::default(), keeping("job.note")] {
            let text = refusal(open_with::<first::Program>(dir, options));
            let setting = "STATEHOUSE_KEEP_FIELDS='job.note,job.priority'";
            assert!(text.contains(setting), "{text}");
            let way_back = "still reads this data, until the first write in a higher format";
            assert!(text.contains(way_back), "{text}");
        }
        let options = keeping("job.note,job.priority");
        let reverted = open_with::<first::Program>(dir, options.clone()).unwrap();
        let grow = |job: &mut first::Job| job.size += 1;
        reverted.update(|tx| tx.modify("dig", grow)).unwrap();
        assert_eq!(reverted.rewrite::<first::Job>().unwrap(), 1);
        drop(reverted);

        // The setting does no harm in a release that reads the fields, and excuses no other field.
        open_with::<required::Program>(dir, options).unwrap();
        let fields = read::<required::Program, required::Job>(dir).unwrap();
        assert_eq!(
            fields,
            "worker: 'ant', size: 8, note: Some('x'), priority: 9"
        );
    }
}

#[test]
fn a_default_that_is_not_constant_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &first::job("dig", "ant".into(), 7));
    let text = refusal(open::<with_clock::Program>(dir.path()));
    assert!(
        text.contains("the field `seen` of job `dig` gets another value"),
        "{text}"
    );
    assert!(!text.contains("KEEP_FIELDS"), "{text}");

    let mut backup = Vec::new();
    let store = open::<first::Program>(dir.path()).unwrap();
    store.save(&mut backup).unwrap();
    let predicted = check_backup::<with_clock::Program>(backup.as_slice(), None);
    assert_eq!(predicted.unwrap_err().to_string(), text);
}

/// With the worker as its key, the last update looks like one of `saw`, and that job was lost.
#[test]
fn a_moved_key_is_refused() {
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "job")]
    struct ByWorker {
        id: String,
        meta: Meta,
        #[key]
        worker: String,
        size: u8,
    }
    program!(Moved(AnyMoved: ByWorker));

    let dir = tempfile::tempdir().unwrap();
    for (id, worker) in [("dig", "ant"), ("saw", "bee"), ("dig", "bee")] {
        write(dir.path(), &first::job(id, worker.into(), 7));
    }
    let text = refusal(open::<Moved>(dir.path()));
    let expected = "table `job` has the primary key `id`, but this build has `worker`";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn a_write_that_may_move_an_unknown_field_is_refused_and_works_in_two_steps() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, timeout) = (dir.path(), Some(9));
    write(dir, &listed::job("dig", Vec::new()));
    let steps = [(1, timeout), (2, None)].map(|(name, timeout)| TimedStep { name, timeout });
    write(dir, &timed::job("dig", steps.into()));

    let earlier = open::<listed::Program>(dir).unwrap();
    let set = |names: &[u8]| {
        let steps = names.iter().map(|name| Step { name: *name }).collect();
        let job = listed::job("dig", steps);
        earlier.update(|tx| tx.upsert(job.clone())).map(drop)
    };
    let error = set(&[3, 4]).unwrap_err().to_string();
    assert!(
        error.contains("the field `steps.timeout` of another release"),
        "{error}"
    );
    set(&[1]).unwrap();
    set(&[4, 1]).unwrap();
    drop(earlier);
    assert_eq!(
        read::<timed::Program, timed::Job>(dir).unwrap(),
        "steps: [TimedStep { name: 4, timeout: None }, TimedStep { name: 1, timeout: Some(9) }]"
    );
}

#[test]
fn a_canary_writes_only_what_the_previous_release_reads() {
    let canary = || StoreOptions {
        is_canary: true,
        ..StoreOptions::default()
    };
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write::<kinds::LongAfter, _>(dir, &kinds::job("dig"));
    let store = open_with::<kinds::WithTools>(dir, canary()).unwrap();
    store.update(|tx| tx.create(kinds::job("nap"))).unwrap();
    assert_matches!(
        store.update(|tx| tx.create(kinds::tool("saw"))),
        Err(TransactionError::Aborted(AbortReason::FirstWrite {
            table: "tool",
            format: 1,
            member: None
        }))
    );
    drop(store);
    assert_eq!(
        open::<kinds::LongAfter>(dir)
            .unwrap()
            .view()
            .len::<kinds::Job>(),
        2
    );

    let dir = tempfile::tempdir().unwrap();
    let (dir, job) = (dir.path(), second::job("saw", "ant".into(), 1));
    write(dir, &first::job("dig", "ant".into(), 7));
    let create = || {
        open_with::<second::Program>(dir, canary())
            .unwrap()
            .update(|tx| tx.create(job.clone()))
            .map(drop)
    };
    let error = create().unwrap_err().to_string();
    assert!(
        error.contains("a canary never makes the first write of table `job` in format 2"),
        "{error}"
    );
    write(dir, &second::job("dig", "ant".into(), 7));
    create().unwrap();
}

#[test]
fn a_rewrite_changes_only_the_versions_of_old_records() {
    let dir = tempfile::tempdir().unwrap();
    let store = open::<first::Program>(dir.path()).unwrap();
    for id in 0..5 {
        let job = first::job(&id.to_string(), "ant".into(), 7);
        store.update(|tx| tx.create(job.clone())).unwrap();
    }
    drop(store);
    write(dir.path(), &second::job("0", "ant".into(), 8));
    compact::<second::Program>(dir.path());

    let store = open::<second::Program>(dir.path()).unwrap();
    let (before, mut events) = store.view_and_watch(Watch::everything());
    assert_eq!(store.rewrite::<second::Job>().unwrap(), 4);
    assert_eq!(events.try_recv().unwrap().events().len(), 4);
    assert_eq!(store.rewrite::<second::Job>().unwrap(), 0);
    let after = store.view();
    assert_eq!(after.version(), before.version().next());
    for id in ["0", "3"] {
        let [old, new] = [&before, &after].map(|it| it.get::<second::Job>(id).unwrap());
        assert_eq!((old.kilos, old.meta.updated), (new.kilos, new.meta.updated));
        assert_eq!(old.meta.version == new.meta.version, id == "0");
    }
}

/// The step that the derive advises for a flattened `Option`.
#[test]
fn a_conversion_keeps_the_values_of_a_flattened_option() {
    /// The derive does not see through an alias.
    type Optional = Option<Step>;
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "job")]
    struct Old {
        #[key]
        id: u8,
        meta: Meta,
        #[serde(flatten)]
        step: Optional,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(format = 2, older(1 = Old))]
    struct Job {
        #[key]
        id: u8,
        meta: Meta,
        step: Option<Step>,
    }
    impl From<Old> for Job {
        fn from(Old { id, meta, step }: Old) -> Self {
            Self { id, meta, step }
        }
    }
    program!(Before(AnyBefore: Old));
    program!(After(AnyAfter: Job));

    let (dir, meta) = (tempfile::tempdir().unwrap(), Meta::default());
    for (id, step) in [(1, Some(Step { name: 7 })), (2, None)] {
        write(dir.path(), &Old { id, meta, step });
    }
    let steps = read::<After, Job>(dir.path()).unwrap();
    assert_eq!(steps, "step: Some(Step { name: 7 }); step: None");
}

/// The new field is optional, so the old record still decodes, as `None`.
#[test]
fn no_watch_resumes_before_a_record_whose_alias_is_gone() {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(dir, &first::job("dig", "ant".into(), 7));
        open::<aliased::Program>(dir)
            .unwrap()
            .rewrite::<aliased::Job>()
            .unwrap();
        found.prepare::<aliased::Program>(dir);

        let store = open::<without_alias::Program>(dir).unwrap();
        let from = |version| {
            store.watch_from(
                store.position_of(Version::new(version))?,
                Watch::everything(),
            )
        };
        assert_matches!(from(0), Err(HistoryError::Compacted { oldest, .. }) if oldest.get() == 1);
        let event = from(1).unwrap().try_recv().unwrap();
        assert!(
            format!("{event:?}").contains(r#"owner: Some("ant")"#),
            "{event:?}"
        );
    }
}
