//! Digests: equal for equal content, however it was reached, and cached for tables that did not change.

use std::cell::Cell;

use proposer::Loopback;
use store_core::plumbing::Indexes;
use store_core::{Encoding, DecodeError, Digest, Meta, Object, Schema, Store, Watch, schema};

thread_local! {
    /// Number of objects that this thread has encoded.
    static ENCODED: Cell<usize> = const { Cell::new(0) };
}

/// Defines a kind whose objects consist of an id and a number.
macro_rules! kind {
    ($kind:ident, $table:literal) => {
        #[derive(Clone, Debug, Default)]
        struct $kind {
            id: String,
            number: u8,
        }

        impl Object for $kind {
            type Key = String;
            const TABLE: &'static str = $table;

            fn key(&self) -> &String {
                &self.id
            }
            fn meta(&self) -> Meta {
                Meta::default()
            }
            fn set_meta(&mut self, _: Meta) {}
            fn indexes(_: &mut Indexes<Self>) {}
        }

        impl Encoding for $kind {
            fn encode(&self, out: &mut Vec<u8>) {
                ENCODED.set(ENCODED.get() + 1);
                out.push(self.number);
                out.extend_from_slice(self.id.as_bytes());
            }
            fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
                let (number, id) = bytes.split_first().ok_or("no number")?;
                let id = String::from_utf8(id.to_vec())?;
                let number = *number;
                Ok(Self { id, number })
            }
        }
    };
}

kind!(Apple, "apple");
kind!(Pear, "pear");

#[derive(Debug)]
struct Orchard;

schema! {
    /// A fruit.
    enum Fruit for Orchard { Apple, Pear }
}

impl Schema for Orchard {
    type Any = Fruit;
}

type Fruits = Store<Orchard>;

fn apple(number: u8) -> Apple {
    let id = "an apple".to_owned();
    Apple { id, number }
}

/// Returns a store with one apple and `pears` pears.
fn store(pears: u8) -> Fruits {
    let store = Fruits::new(Loopback::new()).unwrap();
    store
        .update(|tx| {
            for number in 0..pears {
                let id = number.to_string();
                tx.create(Pear { id, number })?;
            }
            tx.create(apple(0)).map(drop)
        })
        .unwrap();
    store
}

/// Returns the digest of the committed state, and the number of objects encoded for it.
fn digest(store: &Fruits) -> (Digest, usize) {
    let before = ENCODED.get();
    let digest = store.view().digest();
    (digest, ENCODED.get() - before)
}

#[test]
fn a_digest_reads_only_tables_that_have_changed() {
    let store = store(100);
    let (first, read) = digest(&store);
    assert_eq!(read, 101);
    assert_eq!(digest(&store), (first, 0), "nothing has changed");

    let set = |number| store.update(|tx| tx.update(apple(number)).map(drop));
    set(1).unwrap();
    let (second, read) = digest(&store);
    assert_eq!(read, 1, "the pears have not changed");
    assert_ne!(first, second);
    set(0).unwrap();
    assert_eq!(digest(&store), (first, 1), "the content is as before");
}

#[test]
fn an_aborted_transaction_keeps_the_cached_digests() {
    let store = store(10);
    let (first, _) = digest(&store);
    let end = store.update(|tx| {
        tx.update(apple(9)).map_err(|error| error.to_string())?;
        Err::<(), _>("changed my mind".to_owned())
    });
    assert!(end.is_err());
    assert_eq!(digest(&store), (first, 0));
}

/// Also if the snapshot is older than the committed state when its digest is computed.
#[test]
fn a_digest_belongs_to_its_snapshot() {
    let store = store(10);
    let view = store.view();
    store.update(|tx| tx.update(apple(1)).map(drop)).unwrap();
    let (now, _) = digest(&store);
    let copy = Fruits::new(Loopback::new()).unwrap();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    copy.restore(saved.as_slice()).unwrap();
    assert_eq!(
        digest(&copy).0,
        now,
        "a different store with the same content"
    );
    assert_ne!(view.digest(), now);
    assert_eq!(view.digest(), self::store(10).view().digest());
}

/// So that replicas can compare their states at one version while transactions continue.
#[test]
fn a_digest_follows_the_transactions_of_a_watch() {
    let store = store(10);
    let (view, mut changes) = store.view_and_watch(Watch::everything());
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    let pear = |number| Pear {
        id: "a pear".to_owned(),
        number,
    };
    store.update(|tx| tx.update(apple(1)).map(drop)).unwrap();
    store
        .update(|tx| {
            tx.create(pear(1)).map_err(|error| error.to_string())?;
            tx.update(pear(2)).map_err(|error| error.to_string())?;
            tx.delete::<Apple>(&"an apple".to_owned())
                .map_err(|error| error.to_string())
        })
        .unwrap();
    let before_restoring = store.view();
    store.restore(saved.as_slice()).unwrap();

    let mut digest = view.digest();
    while let Ok(transaction) = changes.try_recv() {
        digest = digest.after(&transaction).unwrap();
        if transaction.version() == before_restoring.version() {
            assert_eq!(digest, before_restoring.digest());
            assert_ne!(digest, view.digest());
        }
    }
    assert_eq!(digest, store.view().digest());
    assert_eq!(digest, view.digest(), "everything is as it was saved");
}
