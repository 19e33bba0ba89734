//! Single changes of a table that have once lost a value, or refused a correct program. They run on a journal.

#![allow(dead_code, reason = "some releases only read")]

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use proposer_journal::{Journal, JournalOptions};
use store_core::{Schema, Store};
use tempfile::TempDir;

/// Declares one release of the table `job`. Each schema counts as a build.
macro_rules! release {
    ($(#[$on:meta])* $name:ident { $($(#[$on_field:meta])* $field:ident: $type:ty),* }) => {
        mod $name {
            #[allow(unused_imports, clippy::wildcard_imports, reason = "each table needs other types")]
            use super::*;

            #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, store_core::Object)]
            $(#[$on])*
            pub(super) struct Job {
                #[key]
                pub(super) id: u64,
                pub(super) meta: store_core::Meta,
                $($(#[$on_field])* pub(super) $field: $type),*
            }

            store_core::schema! { pub(super) struct Tables { Job } }
        }
    };
}

/// Declares the types of fields.
macro_rules! parts {
    ($($item:item)*) => { $(#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)] $item)* };
}

/// Creates a job with a release.
macro_rules! create {
    ($dir:expr, $release:ident { $($field:tt)* }) => {{
        let job = $release::Job { $($field)*, ..Default::default() };
        $crate::stories::open::<$release::Tables>(&$dir).unwrap().update(|tx| tx.create(job.clone())).unwrap();
    }};
}

/// Changes job 0 with a release.
macro_rules! modify {
    ($dir:expr, $release:ident, $change:expr) => {
        $crate::stories::open::<$release::Tables>(&$dir).and_then(|store| {
            let modified = store.modify::<$release::Job>(&0, $change);
            modified
                .map(drop)
                .map_err(|error| $crate::stories::chain(&error))
        })
    };
}

/// Reads job 0 with a release.
macro_rules! read {
    ($dir:expr, $release:ident) => {
        $crate::stories::open::<$release::Tables>(&$dir).map(|store| {
            let view = store.view();
            $release::Job::clone(store_core::Read::get::<$release::Job>(&view, &0).unwrap())
        })
    };
}

#[cfg(feature = "k8s-openapi")]
mod kubernetes;
mod leftovers;
mod rollbacks;
mod starts;
mod tools;

fn chain(error: &dyn Error) -> String {
    let cause = error
        .source()
        .map_or_default(|it| format!(": {}", chain(it)));
    format!("{error}{cause}")
}

fn dir() -> TempDir {
    tempfile::tempdir().unwrap()
}

fn journal(dir: impl AsRef<Path>) -> Arc<Journal> {
    Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap())
}

fn open<S: Schema>(dir: impl AsRef<Path>) -> Result<Store<S>, String> {
    Store::new(journal(dir)).map_err(|error| chain(&error))
}

fn compact<S: Schema>(dir: impl AsRef<Path>) {
    let log = journal(dir);
    let _store = Store::<S>::new(Arc::clone(&log)).unwrap();
    log.compact_now().unwrap();
}

#[track_caller]
fn assert_refused<T>(result: Result<T, String>, advice: &str) {
    let refusal = result.map(drop).unwrap_err();
    assert!(refusal.contains(advice), "{refusal}");
}
