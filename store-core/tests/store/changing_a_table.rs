//! One program writes a journal, and another one with changed tables reads it. The tests of `proposer-raft` do the same on a cluster.

use std::assert_matches;

use crate::releases::run::{Found, compact, open, read, rewrite, row, stored, write};
use crate::releases::*;
use proposer::{HistoryError, Version};
use store_core::{KEY_BYTES_MAX, Kind, Position, Read as _, Schema, Watch};

fn ant() -> String {
    "ant".to_owned()
}

/// Checks rows. The new release reads the first object, which the previous one has written. Then the previous one reads the second
/// object, which the new one has written in its place.
macro_rules! rows {
    ($($change:literal: $old:expr => $new_release:expr, $new:expr => $previous_release:expr;)+) => {
        $(row($change, ($old, $new_release), ($new, $previous_release));)+
    };
}

#[test]
fn fields() {
    let first = || first::job("dig", ant(), 7);
    rows! {
        "add fields with a default":
            first() => Ok("worker: 'ant', size: 7, note: None, priority: 5"),
            added::job("dig", ant(), 8, Some(ant()), 9) => Ok("worker: 'ant', size: 8");
        "add a field without a default":
            first() => Err("an object of table `job` cannot be read: missing field `priority`; nothing is damaged"),
            required::job("dig", ant(), 8, None, 9) => Ok("");
        "remove a field":
            first() => Err("`#[object(format = 2, dropped(worker))]`"),
            removed::job("dig", 8) => Ok("");
        "remove a field, and raise the format":
            first() => Err("`#[object(format = 2, dropped(worker))]`"),
            removed_with_format::job("dig", 8) => Ok("");
        "remove a field, and declare it":
            first() => Ok("size: 7"),
            dropped::job("dig", 8) => Err("has format 2");
        "remove a field that is `None`":
            added::job("dig", ant(), 7, None, 5) => Err("the field `note` of job `dig` is not read"),
            first() => Ok("");
        "rename a field without a format":
            first() => Err("the field `worker` of job `dig` gets another name"),
            only_alias::job("dig", ant(), 8) => Ok("");
        "rename a field":
            first() => Ok("machine: 'ant', size: 7"),
            renamed::job("dig", ant(), 8) => Err("has format 2");
        "reorder fields":
            first() => Ok("size: 7, worker: 'ant'"),
            reordered::job("dig", 8, ant()) => Ok("worker: 'ant', size: 8");
        "make a field optional, with a value":
            first() => Ok("worker: Some('ant'), size: 7"),
            optional::job("dig", Some(ant()), 8) => Ok("worker: 'ant', size: 8");
        "make a field optional, without a value":
            first() => Ok("worker: Some('ant'), size: 7"),
            optional::job("dig", None, 8) => Err("cannot be read: invalid type");
        "a larger number that fits":
            first() => Ok("worker: 'ant', size: 7"),
            large::job("dig", ant(), 255) => Ok("worker: 'ant', size: 255");
        "a larger number that does not fit":
            first() => Ok("worker: 'ant', size: 7"),
            large::job("dig", ant(), 256) => Err("cannot be read: invalid value: integer `256`");
        "a smaller number that does not fit":
            large::job("dig", ant(), 256) => Err("cannot be read: invalid value: integer `256`"),
            first() => Ok("");
        "make a field required":
            optional::job("dig", None, 7) => Ok("worker: '', size: 7"),
            never_none::job("dig", ant(), 8) => Err("has format 2");
    }
}

#[test]
fn enums_and_structs_in_fields() {
    let (image, user) = ("saw".to_owned(), Some(ant()));
    let spec = Spec {
        image: image.clone(),
    };
    rows! {
        "reorder variants, and add one that no object has":
            state::job("dig", State::Running) => Ok("state: Running"),
            more_states::job("dig", MoreStates::Waiting) => Ok("state: Waiting");
        "add a variant":
            state::job("dig", State::Running) => Ok("state: Running"),
            more_states::job("dig", MoreStates::Failed(ant())) => Err("unknown variant `Failed`");
        "rename a variant without a format":
            state::job("dig", State::Running) => Err("the field `state` of job `dig` is read as another value"),
            only_state_alias::job("dig", RenamedState::Active) => Ok("");
        "rename a variant":
            state::job("dig", State::Running) => Ok("state: Active"),
            renamed_state::job("dig", RenamedState::Active) => Err("has format 2");
        "remove a variant":
            state::job("dig", State::Running) => Ok("state: Waiting"),
            fewer_states::job("dig", OneState::Waiting) => Err("has format 2");
        "add a field to a struct in a field":
            spec::job("dig", spec.clone()) => Ok("spec: LongerSpec { image: 'saw', user: None }"),
            longer_spec::job("dig", LongerSpec { image, user }) => Ok("spec: Spec { image: 'saw' }");
    }
}

#[test]
fn formats() {
    let first = || first::job("dig", ant(), 7);
    rows! {
        "a new format, and no older one":
            first() => Ok("worker: 'ant', size: 7, note: None"),
            guarded::job("dig", ant(), 8, None) => Err("has format 2, this program reads formats up to 1");
        "a new format with a conversion":
            first() => Ok("worker: 'ant', kilos: 7"),
            second::job("dig", ant(), 8) => Err("has format 2, this program reads formats up to 1");
        "a conversion that fails":
            first::job("dig", ant(), 200) => Err("too large to fit"),
            second::job("dig", ant(), 8) => Ok("");
        "from the first format to the third":
            first() => Ok("worker: 'ant', weight: '7 kg'"),
            third::job("dig", ant(), ant()) => Err("has format 3, this program reads formats up to 1");
        "from the second format to the third":
            second::job("dig", ant(), 7) => Ok("worker: 'ant', weight: '7 kg'"),
            third::job("dig", ant(), ant()) => Err("has format 3, this program reads formats up to 2");
    }
}

#[test]
fn a_conversion_also_gets_former_values() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &first::job("dig", ant(), 200));
    write(dir.path(), &first::job("dig", ant(), 7));
    let error = open::<second::Program>(dir.path()).unwrap_err().to_string();
    assert!(error.contains("too large to fit"), "{error}");
    compact::<first::Program>(dir.path());
    open::<second::Program>(dir.path()).unwrap();
}

/// The previous release could not read the checkpoint of a release with a new format, although that had written no object.
#[test]
fn the_previous_release_reads_a_checkpoint_until_an_object_is_written_in_the_new_format() {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        for (id, size) in [("dig", 1), ("nap", 2), ("saw", 3), ("dig", 4)] {
            write(dir, &first::job(id, ant(), size));
        }
        found.prepare::<first::Program>(dir);
        let store = open::<second::Program>(dir).unwrap();
        store.update(|tx| tx.delete::<second::Job>("nap")).unwrap();
        let undone = store.update(|tx| {
            tx.upsert(second::job("dig", ant(), 9)).unwrap();
            Err::<(), _>("undone")
        });
        undone.unwrap_err();
        let mut backup = Vec::new();
        store.save(&mut backup).unwrap();
        drop(store);
        compact::<second::Program>(dir);

        let sizes = "worker: 'ant', size: 4; worker: 'ant', size: 3";
        assert_eq!(read::<first::Program, first::Job>(dir).unwrap(), sizes);
        let other = tempfile::tempdir().unwrap();
        let restored = open::<first::Program>(other.path()).unwrap();
        restored.restore(&backup[..backup.len() - 1]).unwrap_err();
        restored.restore(backup.as_slice()).unwrap();
        assert_eq!(stored::<_, first::Job>(&restored), sizes);

        compact::<third::Program>(dir);
        assert_eq!(read::<first::Program, first::Job>(dir).unwrap(), sizes);

        write(dir, &second::job("dig", ant(), 5));
        compact::<second::Program>(dir);
        let error = read::<first::Program, first::Job>(dir).unwrap_err();
        assert!(error.contains("has format 2"), "{error}");
        let kilos = read::<second::Program, second::Job>(dir).unwrap();
        assert_eq!(kilos, "worker: 'ant', kilos: 5; worker: 'ant', kilos: 3");
    }
}

/// The fixture is a checkpoint of `second` with release 0.2, with a job that it has converted.
#[test]
fn a_recorded_state_with_two_formats_is_read_by_both_releases() {
    fn restored<S: Schema, O: Kind<S> + Clone>() -> String {
        let dir = tempfile::tempdir().unwrap();
        let store = open::<S>(dir.path()).unwrap();
        store
            .restore(&include_bytes!("../fixtures/saved-two-formats")[..])
            .unwrap();
        stored::<S, O>(&store)
    }
    assert_eq!(
        restored::<first::Program, first::Job>(),
        "worker: 'ant', size: 7"
    );
    assert_eq!(
        restored::<second_for_good::Program, second_for_good::Job>(),
        "worker: 'ant', kilos: 7"
    );
}

#[test]
fn the_previous_release_keeps_an_added_field_in_what_it_writes() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &first::job("dig", ant(), 6));
    write(dir.path(), &added::job("dig", ant(), 7, None, 9));
    write(dir.path(), &first::job("dig", ant(), 8));
    compact::<first::Program>(dir.path());
    let fields = read::<added::Program, added::Job>(dir.path()).unwrap();
    assert_eq!(fields, "worker: 'ant', size: 8, note: None, priority: 9");
}

#[test]
fn a_kind_gets_another_name() {
    rows! {
        "rename the struct":
            first::job("dig", ant(), 7) => Ok("worker: 'ant', size: 7"),
            another_key::old_job("dig", &ant(), 8) => Ok("worker: 'ant', size: 8");
    }
}

#[test]
fn the_previous_release_starts_without_a_trace_of_an_added_kind() {
    use kinds::{LongAfter as Previous, Tool, WithTools, tool};
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write::<Previous, _>(dir, &kinds::job("dig"));
    open::<WithTools>(dir).unwrap();
    open::<Previous>(dir).unwrap();

    write::<WithTools, _>(dir, &tool("saw"));
    let refused = || open::<Previous>(dir).unwrap_err().to_string();
    assert!(refused().contains("it holds objects of table `tool`"));
    compact::<WithTools>(dir);
    assert!(refused().contains("it holds objects of table `tool`"));

    let store = open::<WithTools>(dir).unwrap();
    store.update(|tx| tx.delete::<Tool>("saw")).unwrap();
    drop(store);
    assert!(refused().contains("it holds objects of table `tool`"));
    compact::<WithTools>(dir);
    open::<Previous>(dir).unwrap();
}

#[test]
fn kinds_are_reordered_and_get_rules() {
    use kinds::{Job, Reordered, Ruled, Tool, WithTools};
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write::<WithTools, _>(dir, &kinds::job("dig"));
    write::<Reordered, _>(dir, &kinds::tool("saw"));
    for both in [
        [read::<WithTools, Job>(dir), read::<WithTools, Tool>(dir)],
        [read::<Reordered, Job>(dir), read::<Reordered, Tool>(dir)],
        [read::<Ruled, Job>(dir), read::<Ruled, Tool>(dir)],
    ] {
        assert_eq!(both.map(Result::unwrap), ["worker: 'ant'", "size: 1"]);
    }
    let ruled = open::<Ruled>(dir).unwrap();
    let error = ruled.update(|tx| tx.upsert(kinds::job("dig"))).unwrap_err();
    assert_eq!(error.to_string(), "no jobs");
}

#[test]
fn a_retired_kind_loses_its_objects() {
    use kinds::{Job, Tool, WithTools, WithoutTools};
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write::<WithTools, _>(dir, &kinds::job("dig"));
    write::<WithTools, _>(dir, &kinds::tool("saw"));
    assert_eq!(read::<WithoutTools, Job>(dir).unwrap(), "worker: 'ant'");
    write::<WithoutTools, _>(dir, &kinds::job("dig"));
    // The previous release finds the objects that the log still has.
    assert_eq!(read::<WithTools, Tool>(dir).unwrap(), "size: 1");
    compact::<WithoutTools>(dir);
    assert_eq!(read::<WithTools, Tool>(dir).unwrap(), "");
    assert_eq!(read::<WithTools, Job>(dir).unwrap(), "worker: 'ant'");

    let error = open::<kinds::Confused>(dir).unwrap_err().to_string();
    let expected = "the table `tool` is in use, and in `Schema::RETIRED_TABLES`";
    assert!(error.contains(expected), "{error}");
}

#[test]
fn objects_move_to_a_table_with_another_primary_key() {
    use another_key::{Job, JobSize, LongAfter, OldJob, Program, Wrong, move_jobs, old_job};
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(dir, &first::job("dig", ant(), 7));
        write(dir, &first::job("dig", "bee".into(), 7));
        write(dir, &first::job("saw", "bee".into(), 7));
        found.prepare::<first::Program>(dir);
        let error = open::<Wrong>(dir).unwrap_err().to_string();
        let expected = "if this release has changed the primary key of table `job`";
        assert!(error.contains(expected), "{error}");

        write(dir, &first::job("saw", ant(), 8));
        let store = open::<Program>(dir).unwrap();
        let before = store.view().version();
        move_jobs(&store).unwrap();
        assert_eq!(stored::<_, JobSize>(&store), "size: 8; size: 7");
        assert!(store.view().get::<Job>("ant").unwrap().meta.version > before);
        // After an interruption, some objects are in the new table and others in the old one.
        store
            .update(|tx| tx.create(old_job("nap", "cat", 1)))
            .unwrap();
        move_jobs(&store).unwrap();
        assert_eq!(
            (store.view().len::<Job>(), store.view().len::<OldJob>()),
            (3, 0)
        );
        drop(store);
        let error = open::<first::Program>(dir).unwrap_err().to_string();
        assert!(error.contains("it holds objects of table `job_"), "{error}");

        open::<LongAfter>(dir).unwrap_err();
        compact::<Program>(dir);
        assert_eq!(open::<LongAfter>(dir).unwrap().view().len::<Job>(), 3);
    }
}

/// Checks that old code can be deleted after a rewrite. `Old` has written `object`, `New` has the code that reads it, and
/// `Later` no longer has this code.
#[track_caller]
fn deletes_code<
    Old: Schema,
    New: Schema,
    Later: Schema,
    A: Kind<Old> + Clone,
    B: Kind<New>,
    C: Kind<Later> + Clone,
>(
    object: &A,
    unreadable: &str,
    fields: &str,
) {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write::<Old, A>(dir, object);
        found.prepare::<Old>(dir);
        let mut backup = Vec::new();
        open::<Old>(dir).unwrap().save(&mut backup).unwrap();

        let error = open::<Later>(dir).unwrap_err().to_string();
        assert!(error.contains(unreadable), "{error}");
        rewrite::<New, B>(dir);
        assert_eq!(read::<Later, C>(dir).unwrap(), fields);

        let later = open::<Later>(dir).unwrap();
        let begin = Position {
            version: Version::ZERO,
            epoch: later.view().epoch(),
        };
        let resumed = later.watch_from(begin, Watch::everything());
        assert_matches!(resumed, Err(HistoryError::Compacted { .. }));

        // A release with the old code makes a backup readable.
        let error = later.restore(backup.as_slice()).unwrap_err().to_string();
        assert!(error.contains(unreadable), "{error}");
        let other = tempfile::tempdir().unwrap();
        let store = open::<New>(other.path()).unwrap();
        store.restore(backup.as_slice()).unwrap();
        store.rewrite::<B>().unwrap();
        backup.clear();
        store.save(&mut backup).unwrap();
        later.restore(backup.as_slice()).unwrap();
        assert_eq!(stored::<_, C>(&later), fields);
    }
}

#[test]
fn old_code_is_deleted() {
    let job = first::job("dig", ant(), 7);
    deletes_code::<_, second::Program, _, _, second::Job, second_for_good::Job>(
        &job,
        "missing field `kilos`",
        "worker: 'ant', kilos: 7",
    );
    deletes_code::<_, renamed::Program, _, _, renamed::Job, renamed_for_good::Job>(
        &job,
        "missing field `machine`",
        "machine: 'ant', size: 7",
    );
    deletes_code::<_, dropped::Program, _, _, dropped::Job, removed_with_format::Job>(
        &job,
        "the field `worker` of job `dig` is not read",
        "size: 7",
    );
    deletes_code::<_, added::Program, _, _, added::Job, required::Job>(
        &job,
        "missing field `priority`",
        "worker: 'ant', size: 7, note: None, priority: 5",
    );
    deletes_code::<
        kinds::WithTools,
        kinds::WithoutTools,
        kinds::LongAfter,
        _,
        kinds::Job,
        kinds::Job,
    >(&kinds::tool("saw"), "table `tool`", "");
}

#[test]
fn indexes() {
    let none = |worker| first::job("dig", worker, 7);
    let indexed = || indexed::job("dig", ant(), 7);
    let unique = || unique::job("dig", ant(), 7);
    let same = Ok("worker: 'ant', size: 7");
    rows! {
        "add an index": none(ant()) => same, indexed() => same;
        "remove an index": indexed() => same, none(ant()) => same;
        "rename an index": indexed() => same, renamed_index::job("dig", ant(), 7) => same;
        "add a unique index": none(ant()) => same, unique() => same;
        "make an index unique": indexed() => same, unique() => same;
        "remove a unique index": unique() => same, none(ant()) => same;
        "make an index non-unique": unique() => same, indexed() => same;
    }

    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), &none(ant()));
    let store = open::<indexed::Program>(dir.path()).unwrap();
    assert_eq!(store.view().count(BY_WORKER.eq("ant")), 1);
    drop(store);
    write(dir.path(), &none("a".repeat(KEY_BYTES_MAX)));
    let error = open::<indexed::Program>(dir.path())
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("a key of job is too long; index worker"),
        "{error}"
    );
    // Only the last state counts, so the correction needs no compaction.
    write(dir.path(), &none(ant()));
    open::<indexed::Program>(dir.path()).unwrap();
}

/// These errors named only the table.
#[test]
fn an_error_about_one_object_names_it() {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(dir, &first::job("dig", ant(), 7));
        write(dir, &first::job("saw", "a".repeat(KEY_BYTES_MAX), 200));
        found.prepare::<first::Program>(dir);
        for error in [
            open::<second::Program>(dir).unwrap_err(),
            open::<indexed::Program>(dir).unwrap_err(),
        ] {
            assert!(error.to_string().contains("key `saw`"), "{error}");
        }
    }
}

/// With the worker as its key, the store had a job of `bee`, and none of `ant`.
#[test]
fn a_moved_primary_key_is_refused_if_a_deletion_finds_another_object() {
    let dir = tempfile::tempdir().unwrap();
    for (id, worker) in [("dig", "ant"), ("saw", "bee"), ("saw", "ant")] {
        write(dir.path(), &first::job(id, worker.into(), 7));
    }
    let store = open::<first::Program>(dir.path()).unwrap();
    store.update(|tx| tx.delete::<first::Job>("dig")).unwrap();
    drop(store);
    let error = open::<another_key::Wrong>(dir.path())
        .unwrap_err()
        .to_string();
    assert!(
        error.contains(
            "job ant, but that key has version 3; if this release has changed the primary key"
        ),
        "{error}"
    );
}

/// In the log, this update looks like one that has found the wrong object.
#[test]
fn an_object_may_take_the_fields_and_the_creation_time_of_another() {
    let dir = tempfile::tempdir().unwrap();
    let store = open::<first::Program>(dir.path()).unwrap();
    let [dig, saw] = ["dig", "saw"].map(|id| {
        store
            .update(|tx| tx.create(first::job(id, id.into(), 7)))
            .unwrap()
            .value
    });
    let mut copy = first::job("dig", "saw".into(), 7);
    copy.meta = dig.meta;
    store
        .update(|tx| tx.update_created_at(copy.clone(), saw.meta.created.unwrap()))
        .unwrap();
    store.close();
    assert_eq!(
        open::<first::Program>(dir.path()).unwrap().view().digest(),
        store.view().digest()
    );
}

/// The release with the unique index may be the new or the previous one.
#[test]
fn a_unique_index_needs_unique_keys_only_at_the_end() {
    for found in Found::BOTH {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(dir, &unique::job("dig", ant(), 7));
        write(dir, &first::job("saw", ant(), 7));
        found.prepare::<first::Program>(dir);
        let error = open::<unique::Program>(dir).unwrap_err().to_string();
        assert!(
            error.contains("worker conflicts with an existing object; job dig holds it"),
            "{error}"
        );
        assert!(
            error.contains("do not declare the index as unique"),
            "{error}"
        );
        open::<indexed::Program>(dir).unwrap();

        write(dir, &first::job("saw", "bee".into(), 7));
        let store = open::<unique::Program>(dir).unwrap();
        store.check_invariants();
        assert_eq!(store.view().count(BY_UNIQUE_WORKER.eq("ant")), 1);
        let again = store.update(|tx| tx.create(unique::job("nap", ant(), 1)));
        assert_eq!(
            again.unwrap_err().to_string(),
            "worker conflicts with an existing object; job dig holds it"
        );
    }
}

/// An update of the added field would look like one of another object.
#[test]
fn a_conversion_cannot_widen_a_key() {
    use proposer_journal::{Journal, JournalOptions};
    use serde::{Deserialize, Serialize};
    use store_core::{Meta, Object, Store, schema};

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "split")]
    struct Narrow {
        #[key]
        id: u8,
        meta: Meta,
        tenant: u8,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "split", format = 2, older(1 = Narrow))]
    struct Wide {
        #[key]
        key: (u8, u8),
        meta: Meta,
    }
    impl From<Narrow> for Wide {
        fn from(Narrow { id, meta, tenant }: Narrow) -> Self {
            let key = (tenant, id);
            Self { key, meta }
        }
    }
    schema! { struct Before { Narrow } }
    schema! { struct After { Wide } }

    let dir = tempfile::tempdir().unwrap();
    let journal = || Journal::open_or_create(&dir, JournalOptions::default()).unwrap();
    let opens = [1, 2].map(|tenant| {
        let (before, id, meta) = (Store::<Before>::new(journal()).unwrap(), 7, Meta::default());
        before
            .update(|tx| tx.upsert(Narrow { id, meta, tenant }))
            .unwrap();
        drop(before);
        Store::<After>::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap())
            .is_ok()
    });
    assert_eq!(opens, [false, false]);
}
