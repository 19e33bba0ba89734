//! A service whose commands append to a list.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::proposer::{AbortReason, Version};
use statehouse::store::TransactionError;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Line {
    /// Counts from 0, without gaps.
    #[key]
    pub(crate) number: u64,
    pub(crate) text: String,
    #[expires]
    pub(crate) until: Option<SystemTime>,
    pub(crate) meta: Meta,
}

schema! { pub(crate) struct Tables { Line, Receipt } }

pub(crate) type Ledger = Store<Tables>;

/// Appends a line, and returns its number.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append(pub(crate) String);

impl TypedCommand for Append {
    type Schema = Tables;
    type Reply = u64;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<u64, ExecuteError<String>> {
        Ok(add_line(tx, &self.0)?)
    }
}

pub(crate) fn add_line(tx: &mut WriteTx<'_, Tables>, text: &str) -> Result<u64, WriteError> {
    let (number, text) = (tx.len::<Line>() as u64, text.to_owned());
    tx.create(Line {
        number,
        text,
        until: None,
        meta: Meta::default(),
    })?;
    Ok(number)
}

/// How a write has ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Written {
    At(Version),
    Aborted(AbortReason),
    Unknown,
}

pub(crate) fn try_write(store: &Ledger, text: &str) -> Written {
    match store.update(|tx| add_line(tx, text)) {
        Ok(committed) => Written::At(committed.version),
        Err(TransactionError::Aborted(reason)) => Written::Aborted(reason),
        Err(TransactionError::Unknown { .. }) => Written::Unknown,
        Err(error) => panic!("{error}"),
    }
}

#[track_caller]
pub(crate) fn write(store: &Ledger, text: &str) -> Version {
    match try_write(store, text) {
        Written::At(version) => version,
        failed => panic!("{failed:?}"),
    }
}

pub(crate) fn texts(view: &Snapshot<Tables>) -> Vec<String> {
    view.find(Query::<Line>::all())
        .map(|line| line.text.clone())
        .collect()
}

pub(crate) fn backup(store: &Ledger) -> Vec<u8> {
    store.backup().to_writer(Vec::new()).wait().unwrap().0
}

pub(crate) fn large_backup(megabytes: usize) -> Vec<u8> {
    let source = Ledger::new(Loopback::new()).unwrap();
    for _ in 0..megabytes {
        write(&source, &"x".repeat(1_000_000));
    }
    backup(&source)
}
