//! Releases of one program. Each changes the tables of [`first`] as a row of the guide "Changing a table" says.

#![allow(dead_code, reason = "the tests print the fields")]

use serde::{Deserialize, Serialize};
use store_core::{
    Checked, DecodeError, Encoding, Meta, Object, Read as _, RuleError, Rules, Schema, StateView,
    Stowed, WriteError, WriteTx, messagepack, schema,
};

use super::rig::Release;

/// Declares the schema of a release, whose first kind is the job.
macro_rules! tables {
    ($name:ident($any:ident: $($kind:ident $(with $rules:ident)?),+) $(without $retired:literal)?, $job:ty, |$tx:ident, $id:ident| $write:expr) => {
        #[derive(Debug)]
        pub(crate) struct $name;
        schema! { pub(crate) enum $any for $name { $($kind $(with $rules)?),+ } }
        impl Schema for $name {
            type Any = $any;
            $(const RETIRED_TABLES: &'static [&'static str] = &[$retired];)?
        }
        impl Release for $name {
            type Job = $job;

            fn write($tx: &mut WriteTx<'_, Self>, $id: &str) -> Result<(), WriteError> {
                $write.map(drop)
            }
        }
    };
}

/// Declares a release with one table. The values are those that it writes.
macro_rules! release {
    ($(#[$on_job:meta])* $name:ident: $job:ident $(with $rules:ident)? {
        $($(#[$on_field:meta])* $field:ident: $type:ty = $value:expr),+
    }) => {
        pub(crate) mod $name {
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$on_job])*
            pub(crate) struct $job {
                #[key]
                pub(crate) id: String,
                pub(crate) meta: Meta,
                $($(#[$on_field])* pub(crate) $field: $type),+
            }

            pub(crate) fn job(id: &str) -> $job {
                $job { id: id.to_owned(), meta: Meta::default(), $($field: $value),+ }
            }

            tables!(Tables(AnyObject: $job $(with $rules)?), $job, |tx, id| tx.upsert(job(id)));
        }
    };
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum State {
    Waiting,
    Running,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reordered {
    #[serde(rename = "Running")]
    Active,
    Waiting,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MoreStates {
    Waiting,
    #[serde(alias = "Running")]
    Active,
    Failed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum OneState {
    Waiting,
}

release! { first: Job { worker: Option<String> = Some("ant".into()), size: u8 = 7, state: State = State::Running } }

// Everything that leaves the stored bytes as they are.
release! {
    #[object(table = "job")]
    cosmetic: Task with rules {
        state: Reordered = Reordered::Active,
        #[index] size: u8 = 8,
        #[serde(rename = "worker")] #[references(Self)] owner: Option<String> = Some("dig".into())
    }
}

impl Rules<cosmetic::Tables> for cosmetic::Task {
    fn check(
        change: &Checked<'_, Self>,
        _: &StateView<'_, cosmetic::Tables>,
    ) -> Result<(), RuleError> {
        match change {
            Checked::Create(task) | Checked::Update(task) if task.size < 8 => {
                Err(RuleError::new("too small"))
            }
            _ => Ok(()),
        }
    }
}

release! {
    added: Job {
        worker: Option<String> = None, size: u8 = 8, state: State = State::Waiting, #[serde(default)] args: Vec<u8> = Vec::new()
    }
}
release! {
    #[object(format = 2)]
    renamed: Job { #[serde(alias = "worker")] owner: Option<String> = Some("bee".into()), size: u8 = 8, state: MoreStates = MoreStates::Active }
}
release! {
    #[object(format = 2)]
    without_alias: Job { owner: Option<String> = None, size: u8 = 9, state: MoreStates = MoreStates::Active }
}
release! { #[object(format = 2, dropped(worker, size))] removed: Job { state: State = State::Waiting } }
release! {
    #[object(format = 2)]
    wider: Job { worker: Option<String> = None, size: Option<u64> = Some(256), state: MoreStates = MoreStates::Failed }
}
release! {
    #[object(format = 2, older(1 = first::Job))]
    converted: Job { worker: String = "bee".into(), size: String = "8 kg".into(), state: OneState = OneState::Waiting }
}

impl From<first::Job> for converted::Job {
    fn from(old: first::Job) -> Self {
        Self {
            id: old.id,
            meta: old.meta,
            worker: old.worker.unwrap_or_default(),
            size: format!("{} kg", old.size),
            state: OneState::Waiting,
        }
    }
}

release! {
    #[object(format = 2, older(1 = first::Job))]
    stowed: Job { worker: Stowed<Option<String>> = Stowed::default(), size: u8 = 8 }
}

impl From<first::Job> for stowed::Job {
    fn from(old: first::Job) -> Self {
        Self {
            id: old.id,
            meta: old.meta,
            worker: Stowed::new(&old.worker).unwrap(),
            size: old.size,
        }
    }
}

release! { idle: Job { worker: Option<String> = None, size: u8 = 8, state: State = State::Waiting } }
release! { unique: Job { #[unique] worker: Option<String> = Some("bee".into()), size: u8 = 8, state: State = State::Running } }

/// A table with another primary key.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct BySize {
    #[key]
    size: u8,
    meta: Meta,
}

use first::Job;

tables!(Moving(AnyMoving: BySize, Job), Job, |tx, id| write_or_move(
    tx, id
));

/// Writes the job `dig`. For any other ID, moves that job to the new table.
fn write_or_move(tx: &mut WriteTx<'_, Moving>, id: &str) -> Result<(), WriteError> {
    if id == "dig" {
        tx.upsert(first::job(id))?;
    } else if tx.get::<Job>("dig").is_some() {
        let (size, meta) = (tx.delete::<Job>("dig")?.size, Meta::default());
        tx.create(BySize { size, meta })?;
    }
    Ok(())
}

tables!(Retired(AnyRetired: Job) without "by_size", Job, |tx, id| tx.upsert(first::job(id)));

/// A job that cannot be decoded if it has no arguments, written as release 0.2.2 did: without reading it back.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Careless {
    id: String,
    meta: Meta,
    size: u8,
    state: State,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    args: Vec<u8>,
}

impl Object for Careless {
    type Key = str;
    const TABLE: &'static str = "job";

    fn key(&self) -> &str {
        &self.id
    }

    fn meta(&self) -> Meta {
        self.meta
    }

    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }
}

impl Encoding for Careless {
    const ENCODING_IS_EXACT: bool = true;

    fn encode(&self, out: &mut Vec<u8>) {
        messagepack::encode(self, out);
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        messagepack::decode(bytes)
    }
}

// The arguments are the bytes of the ID.
tables!(Unchecked(AnyUnchecked: Careless), Careless, |tx, id| tx
    .upsert(Careless {
        id: id.to_owned(),
        meta: Meta::default(),
        size: 7,
        state: State::Running,
        args: id.into(),
    }));
