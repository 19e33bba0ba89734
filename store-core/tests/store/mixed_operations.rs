//! Transactions that mix operations, and what they return.

use std::assert_matches;

use crate::support::*;
use store_core::{Read as _, TransactionError, Watch, WriteError};

#[test]
fn an_upsert_creates_or_replaces() {
    let store = store();
    let put = |name: &str| {
        let object = Job {
            name: name.to_owned(),
            ..job("a")
        };
        store.update(|tx| tx.upsert(object.clone())).unwrap().value
    };
    let (first, second) = (put("one"), put("two"));
    assert_eq!((&*first.name, &*second.name), ("one", "two"));
    assert_eq!(first.meta.created, second.meta.created);
    assert!(first.meta.version < second.meta.version);
    assert_eq!(store.view().get::<Job>(&"a".into()), Some(&second));
}

#[test]
fn all_operations_share_an_error_type() {
    let store = store();
    let error = store.update(|tx| {
        tx.create(job("a"))?;
        tx.modify::<Job>(&"a".into(), |job| job.priority = 7)?;
        tx.delete::<Job>(&"b".into())?;
        Ok::<_, WriteError>(())
    });
    let error = error.unwrap_err();
    assert_matches!(error, TransactionError::Rejected(WriteError::Delete(_)));
    let own = || -> Result<(), Box<dyn std::error::Error>> {
        store.update(|_| Err::<(), _>(WriteError::Other("no worker".into())))?;
        Ok(())
    };
    assert_eq!(own().unwrap_err().to_string(), "no worker");
}

#[test]
fn a_watch_continues_after_a_transaction() {
    let store = store();
    let done = store.update(|tx| tx.create(job("a"))).unwrap();
    assert_eq!(done.position(), store.view().position());
    let mut watch = store
        .watch_from(done.position(), Watch::everything())
        .unwrap();
    let next = store.update(|tx| tx.create(job("b"))).unwrap();
    assert_eq!(watch.recv().unwrap().position(), next.position());
}
