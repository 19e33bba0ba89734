//! A deletion in portions stops when an operator protects its target, or restores a backup.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{
    Checked, CreateError, Meta, Object, Read as _, RuleError, Rules, StateView, Store, schema,
};

const RECORDS: usize = 1_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Tenant {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Record {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Tenant, cascade)]
    tenant: Option<u64>,
}

schema! { struct Tenants { Tenant with rules, Record } }

/// A record without a tenant protects all tenants, although it refers to none.
impl Rules<Tenants> for Tenant {
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, Tenants>) -> Result<(), RuleError> {
        if matches!(change, Checked::Delete(_)) && state.get::<Record>(&u64::MAX).is_some() {
            return Err(RuleError::new(io::Error::other("legal hold")));
        }
        Ok(())
    }
}

fn record(id: u64, tenant: Option<u64>) -> Record {
    let meta = Meta::default();
    Record { id, meta, tenant }
}

fn filled() -> Store<Tenants> {
    let store = Store::new(Loopback::new()).unwrap();
    let filled = store.update(|tx| {
        tx.create(Tenant::default())?;
        for id in 0..RECORDS as u64 {
            tx.create(record(id, Some(0)))?;
        }
        Ok::<_, CreateError>(())
    });
    filled.unwrap();
    store
}

/// Regression: the plan of an abandoned deletion let the next one empty a protected tenant.
#[test]
fn a_portion_checks_the_rule_of_its_target_again() {
    let store = filled();
    let portion = || store.update(|tx| tx.delete_cascade_portion::<Tenant>(&0));
    assert!(portion().unwrap().value.more);
    let hold = store.update(|tx| tx.create(record(u64::MAX, None)));
    let protected = hold.unwrap().version;
    let error = portion().unwrap_err().to_string();
    assert!(error.contains("legal hold"), "{error}");
    assert_eq!(store.view().version(), protected);
}

/// Regression: the deletion went on, and removed what the restore had brought back.
#[test]
fn a_restore_ends_a_deletion() {
    let (store, mut backup) = (filled(), Vec::new());
    store.save(&mut backup).unwrap();
    let mut deletion = pin!(store.delete_cascade_async::<Tenant>(&0));
    let mut context = Context::from_waker(Waker::noop());
    assert!(deletion.as_mut().poll(&mut context).is_pending());
    assert!(store.view().len::<Record>() < RECORDS);
    store.restore(&backup[..]).unwrap();
    let Poll::Ready(ended) = deletion.poll(&mut context) else {
        panic!("the deletion goes on");
    };
    assert!(ended.unwrap().more);
    assert_eq!(store.view().len::<Record>(), RECORDS);
}
