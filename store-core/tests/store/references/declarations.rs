//! Declarations that must compile, also in a program that forbids lints.

// Regression: the macros allowed these lints, which is an error here.
#![forbid(unused_imports, private_bounds)]

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, WriteError, schema};

type Name = String;

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Rack {
    #[key]
    name: String,
    meta: Meta,
}

/// It is more visible than its target.
#[derive(Debug, Default, Serialize, Deserialize, Object)]
pub(crate) struct Shelf {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Rack, cascade)]
    rack: Name,
}

schema! { struct Tables { Rack, Shelf } }

#[test]
fn the_type_of_a_reference_may_be_an_alias() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let written = store.update(|tx| {
        tx.create(Rack::default())?;
        tx.create(Shelf::default())?;
        Ok::<_, WriteError>(tx.delete::<Rack>("")?)
    });
    written.unwrap();
    assert!(store.view().is_empty::<Shelf>());
}
