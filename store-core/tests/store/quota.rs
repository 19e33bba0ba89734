//! The quota at its edges. The simulation has transactions in flight, followers and elections.

use std::assert_matches;
use std::io::{self, Read as _};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    AbortReason, Meta, Object, Read as _, RestoreStateError, Store, TransactionError, schema,
};

use crate::support::{Job, Runner, create, job, options, store};

#[test]
fn a_longer_version_is_no_growth_but_a_longer_field_is() {
    let store = store();
    create(&store, [job("a")]);
    assert_eq!(store.stats().state_bytes, None);
    store.set_quota(Some(0));
    let before = store.stats().state_bytes;
    for _ in 0..12 {
        store
            .update(|tx| tx.modify::<Job>(&"a".into(), |job| job.priority = 7))
            .unwrap();
    }
    assert!(store.stats().state_bytes > before);
    let refused = store.update(|tx| tx.modify::<Job>(&"a".into(), |job| job.name.push('x')));
    assert_matches!(
        refused,
        Err(TransactionError::Aborted(AbortReason::OverQuota {
            quota: 0,
            ..
        }))
    );
}

#[test]
fn a_state_above_its_quota_starts_and_shrinks_but_no_restore_grows_it() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        Store::<Runner>::with_options(
            Journal::open_or_create(&dir, JournalOptions::default()).unwrap(),
            options(),
        )
        .unwrap()
    };
    create(&open(), ["a", "b", "c"].map(job));
    let (store, mut saved) = (open(), Vec::new());
    let size = store.stats().state_bytes.unwrap();
    store.save(&mut saved).unwrap();
    store.set_quota(Some(1));
    store.update(|tx| tx.delete::<Job>(&"a".into())).unwrap();

    store.set_quota(Some(size - 1));
    let Err(RestoreStateError::Transaction(TransactionError::Aborted(reason))) =
        store.restore(&*saved)
    else {
        panic!("the restore exceeds the quota");
    };
    assert_eq!(
        reason,
        AbortReason::OverQuota {
            size,
            quota: size - 1
        }
    );
    store.set_quota(Some(size));
    store.restore(&*saved).unwrap();
    assert_eq!(store.view().len::<Job>(), 3);
}

#[test]
fn a_backup_that_exceeds_the_quota_only_by_its_versions_is_restored() {
    let (older, newer, mut saved) = (store(), store(), Vec::new());
    // From 128 on, a version takes a further byte.
    for _ in 0..128 {
        create(&newer, [job("a")]);
        newer.update(|tx| tx.delete::<Job>(&"a".into())).unwrap();
    }
    for store in [&older, &newer] {
        create(store, ["a", "b", "c"].map(job));
        store.set_quota(Some(0));
    }
    assert!(newer.stats().state_bytes > older.stats().state_bytes);
    newer.save(&mut saved).unwrap();
    older.restore(&*saved).unwrap();
    assert_eq!(older.view().len::<Job>(), 3);
}

/// A restore loaded the whole backup before it checked the quota, so a wrong file could get the leader killed.
#[test]
fn a_restore_holds_no_more_of_a_backup_than_the_quota_allows() {
    /// Each decoded blob has a reference.
    static DECODED: LazyLock<Arc<()>> = LazyLock::new(Arc::default);
    static HELD_MAX: AtomicUsize = AtomicUsize::new(0);

    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    struct Blob {
        #[key]
        id: u32,
        meta: Meta,
        text: String,
        #[serde(skip, default = "count")]
        _counted: Arc<()>,
    }

    fn count() -> Arc<()> {
        HELD_MAX.fetch_max(Arc::strong_count(&DECODED), Relaxed);
        Arc::clone(&DECODED)
    }

    schema! { struct Blobs { Blob } }

    /// Counts the references when the restore looks for the end of its input, which follows the last object.
    struct End(usize);

    impl io::Read for End {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            self.0 = Arc::strong_count(&DECODED);
            Ok(0)
        }
    }

    let open = || {
        let store = Store::<Blobs>::new(Loopback::new()).unwrap();
        store.set_quota(Some(u64::MAX));
        store
    };
    let (large, mut saved) = (open(), Vec::new());
    for id in 0..200 {
        let blob = Blob {
            id,
            text: "x".repeat(100_000),
            ..Blob::default()
        };
        large.update(|tx| tx.create(blob.clone())).unwrap();
    }
    large.save(&mut saved).unwrap();
    let (size, quota) = (large.stats().state_bytes.unwrap(), 1_050_000);

    let small = open();
    small.set_quota(Some(quota));
    let before = Arc::strong_count(&DECODED);
    HELD_MAX.store(before, Relaxed);
    let mut end = End(before);
    let refused = small.restore(saved.as_slice().chain(&mut end));
    let Err(RestoreStateError::Transaction(TransactionError::Aborted(reason))) = refused else {
        panic!("the restore exceeds the quota");
    };
    assert_eq!(reason, AbortReason::OverQuota { size, quota });
    let kept = end.0 - before;
    assert!((1..=10).contains(&kept), "{kept} blobs were kept");
    // Ten of the 200 fit, and each decoding thread holds a few more.
    let held = HELD_MAX.load(Relaxed) - before;
    assert!((1..=50).contains(&held), "{held} blobs were held");
}
