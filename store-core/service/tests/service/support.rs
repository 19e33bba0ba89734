//! A table of counters, and commands for it.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Proposer;
use proposer::testing::Minimal;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Schema, Store, StoreOptions, Version, WriteTx, schema};
use store_service::{ExecuteError, Receipt, Refusal, RequestId, TypedCommand};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(crate) struct Counter {
    #[key]
    pub(crate) id: u32,
    pub(crate) value: u32,
    pub(crate) meta: Meta,
}

#[derive(Debug)]
pub(crate) struct Tables;
schema! { pub(crate) enum AnyObject for Tables { Counter, Receipt } }
impl Schema for Tables {
    type Any = AnyObject;
}

/// Each increments counter 0 first.
#[derive(Serialize, Deserialize)]
pub(crate) enum Increment {
    Plain,
    Refuse,
    RefuseWith(usize),
    Conflict,
    Panic,
    Carry(String),
    Reply(usize),
    Write(u32),
    #[serde(skip_deserializing)]
    OfLaterRelease,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Unwanted {
    #[error("not {0}")]
    Value(u32),
    #[error("too long")]
    Text(String),
}

impl Refusal for Unwanted {}

impl TypedCommand for Increment {
    type Schema = Tables;
    type Reply = String;
    type Error = Unwanted;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<Unwanted>> {
        let value = tx.get::<Counter>(&0).map_or(0, |counter| counter.value) + 1;
        let last = if let Self::Write(last) = self {
            *last
        } else {
            0
        };
        for id in 0..=last {
            tx.upsert(Counter {
                id,
                value,
                ..Counter::default()
            })?;
        }
        match self {
            Self::Refuse => Err(Unwanted::Value(value).into()),
            Self::RefuseWith(bytes) => Err(Unwanted::Text("x".repeat(*bytes)).into()),
            Self::Conflict => Ok(tx.create(Counter::default())?.value.to_string()),
            Self::Panic => panic!("as ordered"),
            Self::Reply(bytes) => Ok("x".repeat(*bytes)),
            _ => Ok(value.to_string()),
        }
    }
}

/// A small limit that still has room for the largest reply.
pub(crate) const LOG_BYTES_MAX: usize = 100_000;

/// Returns a store whose log reports no more than every log must.
pub(crate) fn store() -> Store<Tables> {
    open(Minimal::new(LOG_BYTES_MAX))
}

/// Opens a store whose clock is a day ahead.
pub(crate) fn open(log: impl Proposer) -> Store<Tables> {
    let options = StoreOptions {
        transaction_changes_max: 100,
        clock: Arc::new(|| SystemTime::now() + Duration::from_hours(24)),
        ..StoreOptions::default()
    };
    Store::with_options(log, options).unwrap()
}

pub(crate) fn set(store: &Store<Tables>, id: u32, value: u32) -> Version {
    store
        .update(|tx| {
            tx.upsert(Counter {
                id,
                value,
                ..Counter::default()
            })
        })
        .unwrap()
        .version
}

/// Returns the value of counter 0.
pub(crate) fn value(store: &Store<Tables>) -> u32 {
    store
        .view()
        .get::<Counter>(&0)
        .map_or(0, |counter| counter.value)
}

pub(crate) fn id(number: usize) -> RequestId {
    number.to_string().parse().unwrap()
}
