//! The measured objects, and the transactions that write them.

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;

use crate::Result;

/// The objects in one transaction.
const GROUP: u32 = 100;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Record {
    #[key]
    id: String,
    meta: Meta,
    #[index]
    service: String,
    #[index]
    node: String,
    #[index]
    state: String,
    note: String,
}

schema! { pub(crate) struct Tables { Record } }

impl Record {
    pub(crate) fn new(number: u32, note_bytes: u32) -> Self {
        Self {
            id: id(number),
            meta: Meta::default(),
            service: format!("service-{}", number / 100),
            node: format!("node-{}", number % 1_000),
            state: "state-0".to_owned(),
            note: "x".repeat(note_bytes as usize),
        }
    }
}

/// Has 25 bytes. The odd factor scatters the IDs, and keeps them distinct.
fn id(number: u32) -> String {
    let scattered = u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    format!("{scattered:016x}{number:09}")
}

pub(crate) fn load(store: &Store<Tables>, objects: u32, note_bytes: u32) -> Result {
    write_each(store, objects, |tx, number| {
        tx.create(Record::new(number, note_bytes))?;
        Ok(())
    })
}

/// Writes `updates` times, to the first `objects` objects in turn.
pub(crate) fn update(store: &Store<Tables>, objects: u32, updates: u32) -> Result {
    write_each(store, updates, |tx, number| {
        let state = format!("state-{}", 1 + number / objects);
        tx.modify::<Record>(&id(number % objects), |it| it.state = state)?;
        Ok(())
    })
}

fn write_each(
    store: &Store<Tables>,
    count: u32,
    write: impl Fn(&mut WriteTx<'_, Tables>, u32) -> Result,
) -> Result {
    for first in (0..count).step_by(GROUP as usize) {
        let group = first..count.min(first + GROUP);
        let written = store.update(|tx| group.clone().try_for_each(|number| write(tx, number)));
        written.map_err(|error| error.to_string())?;
    }
    Ok(())
}
