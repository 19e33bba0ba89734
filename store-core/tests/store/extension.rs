//! Schemas that extend one with the default encoding. `store-objects` tests the extensions of a base with an encoding of its own.

use std::panic::{AssertUnwindSafe, catch_unwind};

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::internal::payload;
use store_core::{BaseOf, CreateError, Meta, Object, Read as _, Schema, Store, WriteTx, schema};

use crate::support::manual::empty_replica;

macro_rules! tables {
    ($($(#[$option:meta])* $table:ident),+) => {$(
        #[derive(Debug, Default, Serialize, Deserialize, Object)]
        $(#[$option])*
        struct $table {
            #[key]
            id: u64,
            meta: Meta,
        }

        impl From<u64> for $table {
            fn from(id: u64) -> Self {
                Self { id, ..Self::default() }
            }
        }
    )+};
}

tables! {
    Host,
    Rack,
    Gone,
    #[object(table = "host")]
    SecondHost,
    #[object(table = "rack", format = 2, older(1 = Rack))]
    NewRack
}

impl From<Rack> for NewRack {
    fn from(Rack { id, meta }: Rack) -> Self {
        Self { id, meta }
    }
}

schema! { struct Base { Host } const RETIRED_TABLES: &[&str] = &["gone"]; }
schema! { struct Mine: Base { Rack } }
schema! { struct Upgraded: Base { NewRack } }
schema! { struct Rest: Base {} const RETIRED_TABLES: &[&str] = &["rack"]; }
schema! { struct Flat { Gone, Rack, Host } }

/// Returns the bytes of a transaction in the log, and the checkpoint after it.
fn written<S: Schema>(
    write: impl Fn(&mut WriteTx<'_, S>) -> Result<(), CreateError>,
) -> (Vec<u8>, Vec<u8>) {
    let store = Store::<S>::new(Loopback::new()).unwrap();
    let changes = store.update(|tx| write(tx).map(|()| tx.changes().to_vec()));
    let (mut entry, mut saved) = (Vec::new(), Vec::new());
    payload(changes.unwrap().value).encode(&mut entry);
    store.save(&mut saved).unwrap();
    (entry, saved)
}

/// Returns the tables of the changes in their order, and the number of saved objects.
fn read<S: Schema>((entry, saved): &(Vec<u8>, Vec<u8>)) -> (Vec<&'static str>, usize) {
    let changes = S::def().decode_changes(entry).unwrap();
    let tables = changes
        .iter()
        .map(|change| change.object().table())
        .collect();
    let report = store_core::check_backup::<S>(&saved[..], None).unwrap();
    (tables, report.objects())
}

#[test]
fn an_extension_and_a_list_of_the_same_tables_read_each_other() {
    let expected = (vec!["host", "rack", "host"], 3);
    let flat = written::<Flat>(|tx| {
        tx.create(Host::from(1))?;
        tx.create(Gone::from(1))?;
        tx.create(Rack::from(1))?;
        tx.create(Host::from(2)).map(drop)
    });
    assert_eq!(read::<Mine>(&flat), expected);
    let mine = written::<Mine>(|tx| {
        tx.create(Host::from(1))?;
        tx.create(Rack::from(1))?;
        tx.create(Host::from(2)).map(drop)
    });
    assert_eq!(read::<Flat>(&mine), expected);
    assert_eq!(read::<Upgraded>(&mine), expected);
    assert_eq!(read::<Rest>(&mine), (vec!["host", "host"], 2));
    let error = Base::def().decode_changes(&mine.0).unwrap_err().to_string();
    assert!(error.contains("objects of table `rack`"), "{error}");
}

#[test]
fn members_compare_all_tables_and_accept_those_that_a_base_has_retired() {
    empty_replica::<Mine>()
        .check_formats(&empty_replica::<Flat>().formats())
        .unwrap();
    let error = empty_replica::<Base>()
        .check_formats(&empty_replica::<Mine>().formats())
        .unwrap_err();
    assert_eq!(error.to_string(), "table `rack` is unknown");
}

#[test]
fn the_previous_release_reads_what_an_upgraded_extension_has_only_converted() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::<Mine>::new(journal(dir.path())).unwrap();
    let mixed = |tx: &mut WriteTx<'_, Mine>| {
        tx.create(Host::from(1))?;
        tx.create(Rack::from(7))
    };
    store.update(mixed).unwrap();
    drop(store);
    let upgraded = Store::<Upgraded>::new(journal(dir.path())).unwrap();
    let mut saved = Vec::new();
    upgraded.save(&mut saved).unwrap();
    let previous = Store::<Mine>::new(Loopback::new()).unwrap();
    previous.restore(&saved[..]).unwrap();
    assert!(previous.view().get::<Rack>(&7).is_some());
}

fn journal(dir: &std::path::Path) -> proposer_journal::Journal {
    proposer_journal::Journal::open_or_create(dir, proposer_journal::JournalOptions::default())
        .unwrap()
}

#[test]
fn a_table_name_of_the_base_is_refused() {
    schema! { struct Twice: Mine { SecondHost } }
    schema! { struct Revived: Mine { Gone } }
    assert_eq!(
        Store::<Twice>::new(Loopback::new())
            .unwrap_err()
            .to_string(),
        "the schema is invalid: two kinds have the table name `host`: store::extension::Host and store::extension::SecondHost; \
         give the second another name"
    );
    let error = Store::<Revived>::new(Loopback::new()).unwrap_err();
    assert!(error.to_string().contains("`gone` is in use"), "{error}");
}

#[test]
fn code_for_the_base_is_a_part_of_the_transaction_even_if_it_panics() {
    let store = Store::<Mine>::new(Loopback::new()).unwrap();
    let committed = store.update(|tx| {
        tx.create(Rack::from(1))?;
        let undone = tx.step(|tx| {
            Base::write(tx, |tx| {
                tx.create(Host::from(1))?;
                tx.create(Host::from(1))
            })
        });
        assert!(undone.is_err());
        let panics = |tx: &mut WriteTx<'_, Base>| {
            tx.create(Host::from(2)).unwrap();
            std::panic::resume_unwind(Box::new(()))
        };
        assert!(catch_unwind(AssertUnwindSafe(|| Base::write(tx, panics))).is_err());
        tx.create(Rack::from(2))?;
        assert_eq!(tx.bytes(), payload(tx.changes().to_vec()).encoded_len());
        let of_base = tx
            .changes()
            .iter()
            .map(|it| it.object().to_any::<Base>().is_some());
        Ok::<_, CreateError>(of_base.collect::<Vec<_>>())
    });
    assert_eq!(committed.unwrap().value, [false, true, false]);
    store.check_invariants();
    let base = Base::view(store.view());
    assert_eq!(base.table_sizes().collect::<Vec<_>>(), [("host", 1)]);
    assert_eq!(base.position(), store.view().position());
}
