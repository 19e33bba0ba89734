//! The quota at its edges. The simulation has transactions in flight, followers and elections.

use proposer::{Journal, JournalOptions};
use store_core::{AbortReason, Read as _, RestoreStateError, Store, TransactionError};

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
    assert!(matches!(
        refused,
        Err(TransactionError::Aborted(AbortReason::OverQuota {
            quota: 0,
            ..
        }))
    ));
}

#[test]
fn a_state_above_its_quota_starts_and_shrinks_but_no_restore_grows_it() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        Store::<Runner>::with_options(
            Journal::open(&dir, JournalOptions::default()).unwrap(),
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
