//! `#[object(exact)]`: the store skips reading objects back only if it is told to, and debug builds test the promise.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::Arc;

use proposer::{Loopback, RestoreError};
use serde::{Deserialize, Serialize};
use store_core::{
    DecodeError, Event, Key, KeyBuf, Meta, Object, Read as _, Schema, Store, StoreOptions, Table,
    schema,
};

use crate::awkward::Value;
use crate::support::manual::Manual;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    text: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(exact)]
struct Promise {
    #[key]
    id: u64,
    meta: Meta,
    value: Option<Box<Value>>,
}

mod renamed {
    use std::default::Default as Deserialize;

    use serde::Serialize;
    use store_core::{Meta, Object};

    #[derive(Debug, Serialize, Deserialize, Object)]
    pub(super) struct Listener {
        #[key]
        id: u64,
        meta: Meta,
    }

    impl<'de> serde::Deserialize<'de> for Listener {
        fn deserialize<D: serde::Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
            Err(serde::de::Error::custom("no port"))
        }
    }
}

schema! { struct Tables { Note, Promise, renamed::Listener } }

fn promise(value: Value) -> Promise {
    Promise {
        value: Some(Box::new(value)),
        ..Promise::default()
    }
}

/// Regression: the derive took the word `Deserialize` for serde's derive, skipped the check, and the store never opened again.
#[test]
fn a_table_without_the_attribute_is_checked_whatever_it_looks_like() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let written = store.update(|tx| tx.create(renamed::Listener::default()));
    let error = written.unwrap_err().to_string();
    assert!(error.ends_with("cannot be decoded: no port"), "{error}");
}

#[test]
fn an_exact_object_is_stored_as_it_is_given_and_has_the_size_of_its_encoding() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let map: HashMap<_, _> = (0..20).map(|key| (key, None)).collect();
    let given = promise(Value::Map(map));
    let address = |promise: &Promise| promise.value.as_deref().map(std::ptr::from_ref);
    let (before, mut encoded) = (address(&given), Vec::new());
    let written = store.submit(|tx| {
        let created = tx.create(given);
        Tables::def().encode_changes(tx.changes(), &mut encoded);
        created.map(|stored| (address(&stored), tx.bytes()))
    });
    assert_eq!(written.wait().unwrap().value, (before, encoded.len()));
}

#[cfg(debug_assertions)]
#[test]
fn a_debug_build_refuses_an_object_that_breaks_the_promise() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let write = |value| store.submit(|tx| tx.create(promise(value)));
    for (written, cause) in [
        (write(Value::Required { args: Vec::new() }), "missing field"),
        (write(Value::Skipped { cache: 1 }), "it changes"),
    ] {
        let error = written.wait().unwrap_err().to_string();
        let advice = "promise 0 cannot be stored: remove `#[object(exact)]`";
        assert!(
            error.starts_with(advice) && error.contains(cause),
            "{error}"
        );
    }
}

/// The maps of two replicas have different orders.
#[test]
fn a_replica_accepts_a_checkpoint_of_its_own_version_whose_maps_have_another_order() {
    let log = Manual::new();
    let store = Store::<Tables>::new(log.clone()).unwrap();
    let map = (0..20).map(|key| (key, None)).collect();
    let _pending = store.submit(|tx| tx.create(promise(Value::Map(map))));
    log.commit(1);
    let mut saved = Vec::new();
    let position = log.replica().save(&mut saved).unwrap();
    assert_eq!(log.replica().restore(&mut &saved[..]).unwrap(), position);
}

#[test]
fn a_replica_refuses_a_checkpoint_of_its_own_version_with_other_content() {
    let [(own, store), (other, _store)] = [1, 2].map(|number| {
        let log = Manual::new();
        let store = Store::<Tables>::new(log.clone()).unwrap();
        let _pending = store.submit(|tx| tx.create(promise(Value::Wide(number))));
        log.commit(1);
        (log, store)
    });
    let (before, mut saved) = (store.view().digest(), Vec::new());
    other.replica().save(&mut saved).unwrap();
    let error = own.replica().restore(&mut &saved[..]).unwrap_err();
    assert!(matches!(error, RestoreError::Older { .. }), "{error}");
    assert_eq!(store.view().digest(), before);
}

/// Regression: the write was refused if the thread had already freed its buffers.
#[test]
fn the_destructor_of_a_thread_local_can_write() {
    struct Farewell(Store<Tables>);
    impl Drop for Farewell {
        fn drop(&mut self) {
            let _ = self.0.update(|tx| tx.upsert(Note::default()));
        }
    }
    thread_local!(static FAREWELL: OnceCell<Farewell> = const { OnceCell::new() });
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let own = store.clone();
    let thread = std::thread::spawn(move || {
        FAREWELL.with(|cell| drop(cell.set(Farewell(own.clone()))));
        own.update(|tx| tx.create(Note::default())).unwrap().version
    });
    assert_eq!(thread.join().unwrap().next(), store.view().version());
}

/// An update allocates the object twice, and some blocks for the transaction and the check.
#[test]
#[cfg_attr(
    feature = "safe-memory",
    ignore = "needs the engine with `unsafe`: cargo xtask ci test"
)]
fn an_update_allocates_little_and_a_get_nothing() {
    const UPDATES: u64 = 100;
    let options = StoreOptions {
        history_changes_max: 1,
        ..StoreOptions::default()
    };
    let store = Store::<Tables>::with_options(Loopback::new(), options).unwrap();
    store.update(|tx| tx.create(Note::default())).unwrap();
    let update_all = || {
        for _ in 0..UPDATES {
            store.update(|tx| tx.modify::<Note>(&0, |_| {})).unwrap();
        }
    };
    update_all();
    let each = allocation_counter::measure(update_all).count_total / UPDATES;
    assert!(each <= 14, "{each} allocations");
    let get = || assert!(store.view().get::<Note>(&0).is_some());
    assert_eq!(allocation_counter::measure(get).count_total, 0);
}

/// All its values are equal, but their keys are not.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Loose(u8);

impl PartialEq for Loose {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Key for Loose {
    fn encode(&self, out: &mut KeyBuf) {
        self.0.encode(out);
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(row, seat, name = BY_PLACE)]
struct Ticket {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    class: Loose,
    row: u8,
    seat: u8,
}

/// An update compares the plain fields of an index instead of its keys.
#[test]
fn an_update_of_any_field_of_an_index_moves_the_object() {
    let ticket = |[class, row, seat]: [u8; 3]| {
        Arc::new(Ticket {
            id: 1,
            meta: Meta::default(),
            class: Loose(class),
            row,
            seat,
        })
    };
    let mut tickets = Table::from_objects([ticket([0; 3])]).unwrap();
    for fields @ [class, row, seat] in [[0, 0, 0], [1, 0, 0], [1, 1, 0], [1, 1, 1]] {
        tickets.update(ticket(fields)).unwrap();
        assert_eq!(tickets.count(Ticket::BY_CLASS.eq(&Loose(class))), 1);
        assert_eq!(tickets.count(Ticket::BY_PLACE.eq(&(row, seat))), 1);
    }
}
