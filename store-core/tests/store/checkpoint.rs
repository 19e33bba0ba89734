//! Checkpoints: restoring one gives exactly what was saved, or a clear error.

use std::assert_matches;
use std::sync::Arc;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{Loopback, Release, RestoreError, Stamp};
use proptest::prelude::*;
use store_core::{Kind, Query, Read, RestoreStateError, Schema, Store, Version};

/// Size of the header, in bytes.
const HEADER: usize = Stamp::SIZE + 4 * 8 + 4;

fn filled(jobs: usize) -> LocalStore {
    let store = store();
    create(
        &store,
        (0..jobs).map(|number| Job {
            tags: vec![format!("t{}", number % 7)],
            ..job(&format!("{number:05}"))
        }),
    );
    store.update(|tx| tx.create(worker("w"))).unwrap();
    store
}

fn saved(store: &LocalStore) -> Vec<u8> {
    let mut out = Vec::new();
    let position = store.save(&mut out).unwrap();
    assert_eq!(position.version, store.view().version());
    out
}

#[test]
fn a_restored_state_equals_the_saved_one() {
    let source = filled(3_000);
    let bytes = saved(&source);
    let target = store();
    create(
        &target,
        [
            job("foreign"),
            Job {
                priority: 9,
                ..job("00001")
            },
        ],
    );
    let mut events = target.watch(store_core::Watch::everything());
    let (before, epoch) = (target.view().version(), target.view().epoch());

    let version = target.restore(bytes.as_slice()).unwrap();

    assert!(version > before.max(source.view().version()));
    assert!(target.view().epoch() > epoch && target.view().epoch() > source.view().epoch());
    assert_eq!(target.view().digest(), source.view().digest());
    assert_eq!(
        target
            .view()
            .get::<Job>(&"00001".into())
            .unwrap()
            .meta
            .version,
        Version::new(1)
    );
    let batch = events.recv().unwrap();
    assert_eq!(batch.version(), version);
    let mut counts = [0; 3];
    for event in &batch {
        counts[match event {
            store_core::Event::Created(_) => 0,
            store_core::Event::Updated { .. } => 1,
            store_core::Event::Deleted(_) => 2,
        }] += 1;
    }
    assert_eq!(counts, [3_000, 1, 1], "events only for objects that differ");
    target.check_invariants();
}

#[test]
fn objects_from_elsewhere_keep_their_versions_and_must_not_conflict() {
    let (source, target) = (filled(3), filled(5));
    let mut objects = Vec::new();
    source.view().for_each(|object| objects.push(object));
    let last = Version::new(1 << 60);
    assert!(target.restore_objects(last, objects.clone()).unwrap() > last);
    assert_eq!(target.view().digest(), source.view().digest());

    objects.push(objects[0].clone());
    let error = target.restore_objects(last, objects).unwrap_err();
    assert_matches!(error, RestoreStateError::Saved(RestoreError::Object(_)));
    assert_eq!(target.view().digest(), source.view().digest());
}

proptest! {
    /// Regression: an object with the same bytes in another order counted as unchanged, so only the leader restored it.
    #[test]
    fn a_replica_has_the_state_that_the_leader_has_restored(
        names in proptest::collection::vec("[12]{3}", 2..5),
    ) {
        let (log, other) = (Manual::new(), Manual::new());
        let [leader, replica] = [&log, &other].map(|log| Store::<Runner>::new(log.clone()).unwrap());
        for name in names {
            let object = Kind::<Runner>::wrap(Arc::new(Job { name, ..job("a") }));
            std::thread::scope(|scope| {
                let restore = scope.spawn(|| leader.restore_objects(Version::ZERO, [object]).unwrap());
                while log.proposals().is_empty() && !restore.is_finished() {
                    std::thread::yield_now();
                }
                let _ = other.replica().apply(log.proposals().remove(0));
                log.commit(1);
            });
            prop_assert_eq!(replica.view().version(), leader.view().version());
            prop_assert_eq!(replica.view().digest(), leader.view().digest());
        }
    }
}

/// SwarmKit loses an entry of its name index here, because it creates and updates before it deletes.
#[test]
fn names_that_moved_to_other_objects_are_found_after_a_restore() {
    let source = store();
    create(
        &source,
        [
            Job {
                name: "x".into(),
                ..job("new")
            },
            Job {
                name: "p".into(),
                ..job("2")
            },
            Job {
                name: "q".into(),
                ..job("1")
            },
        ],
    );
    let target = store();
    create(
        &target,
        [
            Job {
                name: "x".into(),
                ..job("old")
            },
            Job {
                name: "p".into(),
                ..job("1")
            },
            Job {
                name: "q".into(),
                ..job("2")
            },
        ],
    );
    target.restore(saved(&source).as_slice()).unwrap();
    for (name, id) in [("x", "new"), ("p", "2"), ("q", "1")] {
        assert_eq!(ids(target.view().find(BY_NAME.eq(name))), [id]);
    }
    target.check_invariants();
}

#[test]
fn an_installed_state_sets_the_position_of_a_replica() {
    let source = filled(10);
    let bytes = saved(&source);
    let log = crate::support::manual::Manual::new();
    let replica: Store<Runner> = Store::with_options(log.clone(), options()).unwrap();
    let position = log.replica().restore(&mut bytes.as_slice()).unwrap();
    assert_eq!(
        (replica.view().version(), replica.view().epoch()),
        (position.version, position.epoch)
    );
    assert_eq!(position.version, source.view().version());
    assert_eq!(replica.view().digest(), source.view().digest());
    replica.check_invariants();
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn saving_reports_its_progress() {
    let source = filled(30_000);
    let (mut reported, mut bytes) = (Vec::new(), Vec::new());
    source
        .save_plain_with(&mut bytes, |progress| reported.push(progress))
        .unwrap();
    assert!(reported.len() > 1, "{reported:?}");
    assert!(reported.is_sorted_by_key(|progress| (progress.objects, progress.bytes)));
    let last = reported.pop().unwrap();
    assert_eq!(
        (last.objects, last.objects_total),
        (30_001, 30_001),
        "a worker, too"
    );
    assert_eq!(last.bytes, bytes.len() as u64);
    assert!(reported[0].objects < last.objects, "{reported:?}");

    let mut reported = Vec::new();
    store()
        .save_plain_with(Vec::new(), |progress| {
            reported.push(progress.objects == progress.objects_total);
        })
        .unwrap();
    assert_eq!(reported, [true], "an empty state is complete at once");
}

#[test]
fn an_empty_state_can_be_saved_and_restored() {
    let target = filled(3);
    target.restore(saved(&store()).as_slice()).unwrap();
    assert_eq!(
        (target.view().len::<Job>(), target.view().len::<Worker>()),
        (0, 0)
    );
    assert_eq!(target.view().count(Query::<Job>::all()), 0);
}

#[test]
fn a_checkpoint_with_a_newer_format_is_rejected_as_such() {
    let mut bytes = saved(&filled(3));
    let stamp = Stamp {
        format: 9,
        release: Release(3, 0, 1),
        ..Stamp::decode(bytes.first_chunk().unwrap()).unwrap()
    };
    bytes[..Stamp::SIZE].copy_from_slice(&stamp.encode());
    let error = store().restore(bytes.as_slice()).unwrap_err();
    let RestoreStateError::Saved(RestoreError::Format(newer)) = error else {
        panic!("{error}")
    };
    assert_eq!((newer.found, newer.release), (9, Release(3, 0, 1)));
}

/// Returns the record of each object.
fn records(store: &LocalStore) -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    store.view().for_each(|object| {
        let mut record = Vec::new();
        Runner::def().write_record(&object.into(), &mut record);
        records.push(record);
    });
    records
}

/// Returns a checkpoint with this many records in each frame.
fn framed(records: &[Vec<u8>], in_frame: usize) -> Vec<u8> {
    let mut out = saved(&filled(1))[..HEADER].to_vec();
    for body in records
        .chunks(in_frame)
        .map(<[_]>::concat)
        .chain([Vec::new()])
    {
        out.extend(u32::try_from(body.len()).unwrap().to_le_bytes());
        out.extend(crc32fast::hash(&body).to_le_bytes());
        out.extend(body);
    }
    let count = (records.len() as u64).to_le_bytes();
    out.extend(count);
    out.extend(crc32fast::hash(&count).to_le_bytes());
    out
}

#[test]
fn a_checkpoint_with_a_duplicate_object_is_rejected() {
    let twice = [records(&filled(1)), records(&filled(1))].concat();
    refused(&framed(&twice, twice.len()), "every object twice");
}

/// Other threads decode all but the first frames. A single frame is the sequential case.
#[test]
fn many_frames_give_the_same_state_and_the_same_first_error_as_one() {
    let source = filled(23);
    let intact = records(&source);
    let load = |bytes: Vec<u8>| {
        let report = store_core::check_backup::<Runner>(bytes.as_slice(), None);
        report
            .map(|report| report.digest)
            .map_err(|error| error.to_string())
    };
    assert_eq!(load(framed(&intact, 1)), Ok(source.view().digest()));
    for first in 0..intact.len() - 2 {
        let mut records = intact.clone();
        records[first + 1].clone_from(&intact[first]);
        let twice = load(framed(&records, 1));
        assert!(
            twice.is_err() && twice == load(framed(&records, records.len())),
            "{twice:?}"
        );

        // The error names the first byte of the record.
        (records[first][0], records[first + 1][0]) = (200, 201);
        let unreadable = load(framed(&records, records.len()));
        let start = |frame: usize| HEADER + 8 * frame + records[..frame].concat().len();
        for damaged in first.saturating_sub(1)..=first + 2 {
            let mut bytes = framed(&records, 1);
            bytes[start(damaged) + 8] ^= 1;
            let (offset, what) = (
                start(damaged) as u64,
                "the checksum of a frame is wrong".into(),
            );
            let damage = Err(RestoreError::Damaged { offset, what }.to_string());
            assert_eq!(
                &load(bytes),
                if damaged <= first {
                    &damage
                } else {
                    &unreadable
                }
            );
        }
    }
}

fn refused(bytes: &[u8], what: impl std::fmt::Display) {
    let target = filled(2);
    let before = (target.view().digest(), target.view().version());
    let error = target.restore(bytes).expect_err(&what.to_string());
    assert!(error.to_string().contains("the data"), "{what}: {error}");
    assert_eq!(
        (target.view().digest(), target.view().version()),
        before,
        "{what}: the state must not change"
    );
}

#[test]
fn a_truncated_checkpoint_is_rejected() {
    let bytes = saved(&filled(20));
    for end in 0..bytes.len() {
        refused(&bytes[..end], format!("cut at {end}"));
    }
}

#[test]
fn a_checkpoint_with_a_flipped_bit_is_rejected() {
    let bytes = saved(&filled(5));
    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1 << (at % 8);
        refused(&damaged, format!("bit {} of byte {at} flipped", at % 8));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), with_header in any::<bool>()) {
        let mut input = if with_header { saved(&store())[..HEADER].to_vec() } else { Vec::new() };
        input.extend_from_slice(&bytes);
        let target: LocalStore = Store::new(Loopback::new()).unwrap();
        let _ = target.restore(input.as_slice());
        target.check_invariants();
    }
}
