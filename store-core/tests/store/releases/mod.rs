//! Releases of one program, for `changing_a_table.rs`. Each module changes the tables of another one in one way.

#![allow(dead_code, reason = "the tests print most fields, and read only some")]

pub(crate) mod run;

use serde::{Deserialize, Serialize};
use store_core::{Checked, Index, Meta, Object, RuleError, Rules, StateView};

/// Declares a schema with these kinds.
macro_rules! program {
    ($name:ident($any:ident: $($kind:ident $(with $rules:ident)?),+) $(without $($retired:literal),+)?) => {
        #[derive(Debug)]
        pub(crate) struct $name;
        store_core::schema! {
            /// One object of any kind.
            pub(crate) enum $any for $name { $($kind $(with $rules)?),+ }
        }
        impl store_core::Schema for $name {
            type Any = $any;
            $(const RETIRED_TABLES: &'static [&'static str] = &[$($retired),+];)?
        }
    };
}

/// Declares a release with the table `Job`, whose fields `id` and `meta` are always the same, and a function that creates a job.
macro_rules! release {
    ($(#[$on_job:meta])* $name:ident {
        $($(#[$on_field:meta])* $field:ident: $type:ty),+
    }) => {
        pub(crate) mod $name {
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$on_job])*
            pub(crate) struct Job {
                #[key]
                pub(crate) id: String,
                pub(crate) meta: Meta,
                $($(#[$on_field])* pub(crate) $field: $type),+
            }

            pub(crate) fn job(id: &str, $($field: $type),+) -> Job {
                Job { id: id.to_owned(), meta: Meta::default(), $($field),+ }
            }

            program!(Program(AnyObject: Job));
        }
    };
}

pub(crate) use {program, release};

release! { first { worker: String, size: u8 } }

// Fields.
release! { added { worker: String, size: u8, note: Option<String>, #[serde(default = "five")] priority: u8 } }
release! { required { worker: String, size: u8, note: Option<String>, priority: u8 } }
release! { removed { size: u8 } }
release! { #[object(format = 2)] removed_with_format { size: u8 } }
release! { #[object(format = 2, dropped(worker))] dropped { size: u8 } }
release! { reordered { size: u8, worker: String } }
release! { only_alias { #[serde(alias = "worker")] machine: String, size: u8 } }
release! { #[object(format = 2)] renamed { #[serde(alias = "worker")] machine: String, size: u8 } }
release! { #[object(format = 2)] renamed_for_good { machine: String, size: u8 } }
release! { large { worker: String, size: u64 } }
release! { optional { worker: Option<String>, size: u8 } }

fn five() -> u8 {
    5
}

// Enums and structs in fields.
release! { state { state: State } }
release! { more_states { state: MoreStates } }
release! { only_state_alias { state: RenamedState } }
release! { #[object(format = 2)] renamed_state { state: RenamedState } }
release! { spec { spec: Spec } }
release! { longer_spec { spec: LongerSpec } }

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum State {
    Waiting,
    Running,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MoreStates {
    Failed(String),
    Running,
    Waiting,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum RenamedState {
    Waiting,
    #[serde(alias = "Running")]
    Active,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Spec {
    pub(crate) image: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LongerSpec {
    pub(crate) image: String,
    pub(crate) user: Option<String>,
}

// Formats.
release! { #[object(format = 2)] guarded { worker: String, size: u8, note: Option<String> } }
release! { #[object(format = 2, older(1 = super::first::Job))] second { worker: String, kilos: i8 } }
release! { #[object(format = 2)] second_for_good { worker: String, kilos: i8 } }
release! {
    #[object(format = 3, older(1 = super::first::Job, 2 = super::second::Job))]
    third { worker: String, weight: String }
}
release! { #[object(format = 2, older(1 = super::optional::Job))] never_none { worker: String, size: u8 } }
release! { #[object(format = 2, older(1 = super::state::Job))] fewer_states { state: OneState } }

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum OneState {
    Waiting,
}

impl TryFrom<first::Job> for second::Job {
    type Error = std::num::TryFromIntError;

    fn try_from(old: first::Job) -> Result<Self, Self::Error> {
        Ok(Self {
            id: old.id,
            meta: old.meta,
            worker: old.worker,
            kilos: old.size.try_into()?,
        })
    }
}

impl From<second::Job> for third::Job {
    fn from(old: second::Job) -> Self {
        Self {
            id: old.id,
            meta: old.meta,
            worker: old.worker,
            weight: format!("{} kg", old.kilos),
        }
    }
}

impl TryFrom<first::Job> for third::Job {
    type Error = std::num::TryFromIntError;

    fn try_from(old: first::Job) -> Result<Self, Self::Error> {
        second::Job::try_from(old).map(Self::from)
    }
}

impl From<optional::Job> for never_none::Job {
    fn from(old: optional::Job) -> Self {
        Self {
            id: old.id,
            meta: old.meta,
            worker: old.worker.unwrap_or_default(),
            size: old.size,
        }
    }
}

impl From<state::Job> for fewer_states::Job {
    fn from(old: state::Job) -> Self {
        Self {
            id: old.id,
            meta: old.meta,
            state: OneState::Waiting,
        }
    }
}

// Indexes.
release! { #[object(index = BY_WORKER)] indexed { worker: String, size: u8 } }
release! { #[object(index = BY_MACHINE)] renamed_index { worker: String, size: u8 } }
release! { #[object(index = BY_UNIQUE_WORKER)] unique { worker: String, size: u8 } }

pub(crate) const BY_WORKER: Index<indexed::Job, str> =
    Index::non_unique("worker", |job, keys| keys.push(&job.worker));
const BY_MACHINE: Index<renamed_index::Job, str> =
    Index::non_unique("machine", |job, keys| keys.push(&job.worker));
pub(crate) const BY_UNIQUE_WORKER: Index<unique::Job, str> =
    Index::unique("worker", |job, keys| keys.push(&job.worker));

/// Releases with another kind besides jobs.
pub(crate) mod kinds {
    use super::*;

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    pub(crate) struct Job {
        #[key]
        pub(crate) id: String,
        pub(crate) meta: Meta,
        pub(crate) worker: String,
    }

    pub(crate) fn job(id: &str) -> Job {
        let (id, worker) = (id.to_owned(), "ant".to_owned());
        Job {
            id,
            meta: Meta::default(),
            worker,
        }
    }

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    pub(crate) struct Tool {
        #[key]
        pub(crate) id: String,
        pub(crate) meta: Meta,
        pub(crate) size: u8,
    }

    pub(crate) fn tool(id: &str) -> Tool {
        let (id, meta) = (id.to_owned(), Meta::default());
        Tool { id, meta, size: 1 }
    }

    program!(WithTools(AnyObject: Tool, Job));
    program!(Reordered(AnyReordered: Job, Tool));
    program!(WithoutTools(AnyJob: Job) without "tool");
    program!(LongAfter(AnyLater: Job));
    program!(Confused(AnyConfused: Tool) without "tool");
    program!(Ruled(AnyRuled: Job with rules, Tool));

    impl Rules<Ruled> for Job {
        fn check(_: &Checked<'_, Self>, _: &StateView<'_, Ruled>) -> Result<(), RuleError> {
            Err(RuleError::new("no jobs"))
        }
    }
}

/// The primary key of jobs becomes their worker, and their sizes get a table of their own.
pub(crate) mod another_key {
    use store_core::{BatchError, BatchReport, Query, Read as _, Store, WriteError};

    use super::*;

    /// Wrong: the same table with another key.
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "job")]
    pub(crate) struct Rekeyed {
        pub(crate) id: String,
        pub(crate) meta: Meta,
        #[key]
        pub(crate) worker: String,
    }

    /// The table of the first release.
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "job")]
    pub(crate) struct OldJob {
        #[key]
        pub(crate) id: String,
        pub(crate) meta: Meta,
        pub(crate) worker: String,
        pub(crate) size: u8,
    }

    pub(crate) fn old_job(id: &str, worker: &str, size: u8) -> OldJob {
        let (id, worker) = (id.to_owned(), worker.to_owned());
        OldJob {
            id,
            meta: Meta::default(),
            worker,
            size,
        }
    }

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "job_by_worker")]
    pub(crate) struct Job {
        #[key]
        pub(crate) worker: String,
        pub(crate) meta: Meta,
    }

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    pub(crate) struct JobSize {
        #[key]
        pub(crate) worker: String,
        pub(crate) meta: Meta,
        pub(crate) size: u8,
    }

    /// Moves all jobs to the new table. If it is interrupted, the next call moves the others.
    pub(crate) fn move_jobs(store: &Store<Program>) -> Result<BatchReport, BatchError<WriteError>> {
        let view = store.view();
        store.batch(|batch| {
            let mut jobs = view.find(Query::<OldJob>::all());
            jobs.try_for_each(|old| {
                batch.step(|tx| {
                    let (worker, meta, size) = (old.worker.clone(), Meta::default(), old.size);
                    tx.delete::<OldJob>(&old.id)?;
                    tx.create(JobSize {
                        worker: worker.clone(),
                        meta,
                        size,
                    })?;
                    tx.create(Job { worker, meta })?;
                    Ok(())
                })
            })
        })
    }

    program!(Wrong(AnyWrong: Rekeyed));
    program!(Program(AnyObject: OldJob, Job, JobSize));
    program!(LongAfter(AnyLater: Job, JobSize));
}
