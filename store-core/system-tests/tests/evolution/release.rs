//! A release, and a store that runs it, without their types.

use std::collections::BTreeMap;
use std::fs;
use std::marker::PhantomData;
use std::sync::Arc;

use clap::Parser as _;
use proposer::{AbortReason, Cluster, Epoch, Proposer, StartError, Version};
use statehouse::cli::DataCommand;
use store_core::{
    Kind, ProblemKind, Query, Read as _, Schema, Store, StoreOptions, TransactionError, WriteError,
    check_backup,
};

use crate::facts::{Dice, Facts, Part};

/// The only table of a release.
pub(crate) trait Row: Clone {
    type Part: Part;

    fn new(id: u8, part: Self::Part) -> Self;
    fn part(&mut self) -> &mut Self::Part;
}

type Open = fn(Arc<dyn Proposer>, StoreOptions) -> Result<Box<dyn Running>, StartError>;

#[derive(Clone, Copy)]
pub(crate) struct Release {
    pub(crate) open: Open,
    /// Whether a backup passes its check.
    pub(crate) accepts: fn(&[u8]) -> bool,
    /// Exports a backup, and returns the backup that the import writes.
    pub(crate) export_and_import: fn(&[u8]) -> Vec<u8>,
    pub(crate) format: u32,
    /// Whether it drops the field `b`.
    pub(crate) drops: bool,
}

impl Release {
    pub(crate) const fn of<S: Schema, O: Kind<S, Key = u8> + Row>() -> Self {
        Self {
            open: |log, options| {
                Ok(Box::new(Typed::<S, O>(
                    Store::with_options(log, options)?,
                    PhantomData,
                )))
            },
            accepts: |backup| check_backup::<S>(backup, None).is_ok(),
            export_and_import: |backup| {
                let dir = tempfile::tempdir().unwrap();
                let [saved, export, imported] = ["saved", "export", "imported"]
                    .map(|it| dir.path().join(it).display().to_string());
                fs::write(&saved, backup).unwrap();
                fs::write(&export, data::<S>(&["export", &saved]).unwrap()).unwrap();
                data::<S>(&["import", &export, &imported]).unwrap();
                fs::read(imported).unwrap()
            },
            format: O::FORMAT,
            drops: false,
        }
    }
}

/// Runs a subcommand for stored data, and returns its output.
pub(crate) fn data<S: Schema>(words: &[&str]) -> Result<String, String> {
    let mut out = Vec::new();
    let command = DataCommand::parse_from(["jobs"].iter().chain(words));
    command
        .run::<S>(&mut out)
        .map_err(|error| error.to_string())?;
    Ok(String::from_utf8(out).unwrap())
}

/// The version and the facts of each object.
pub(crate) type Objects = BTreeMap<u8, (Version, Facts)>;

pub(crate) trait Running {
    /// Waits until it has all that is committed. Returns `Ok(false)` while it cannot tell.
    fn catch_up(&self) -> Result<bool, AbortReason>;
    fn leads(&self) -> bool;
    fn has_problem(&self, kind: ProblemKind) -> bool;
    fn cluster(&self) -> Option<&dyn Cluster>;
    fn epoch(&self) -> Epoch;
    fn objects(&self) -> Objects;
    /// Creates or edits an object, or deletes it if there are no dice.
    fn write(&self, id: u8, dice: Option<&mut Dice>) -> Result<(), TransactionError<WriteError>>;
    fn rewrite(&self);
    fn save(&self) -> Vec<u8>;
    fn restore(&self, saved: &[u8]);
}

struct Typed<S: Schema, O>(Store<S>, PhantomData<O>);

impl<S: Schema, O: Kind<S, Key = u8> + Row> Running for Typed<S, O> {
    fn catch_up(&self) -> Result<bool, AbortReason> {
        let is_current = self.0.view_latest().wait().is_ok();
        self.0.failure().map_or(Ok(is_current), Err)
    }

    fn leads(&self) -> bool {
        self.0.leading_term().is_some()
    }

    fn has_problem(&self, kind: ProblemKind) -> bool {
        self.0.health().iter().any(|it| it.kind == kind)
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.0.cluster()
    }

    fn epoch(&self) -> Epoch {
        self.0.view().epoch()
    }

    fn objects(&self) -> Objects {
        let facts = |row: &Arc<O>| {
            let mut facts = Facts::new();
            O::clone(row).part().facts("", &mut facts);
            (*row.key(), (row.meta().version, facts))
        };
        self.0.view().find(Query::<O>::all()).map(facts).collect()
    }

    fn write(&self, id: u8, dice: Option<&mut Dice>) -> Result<(), TransactionError<WriteError>> {
        let pending = self.0.submit(|tx| match dice {
            None => Ok(tx.delete::<O>(&id)?),
            Some(dice) if tx.get::<O>(&id).is_none() => Ok(tx.create(O::new(id, Part::new(dice)))?),
            Some(dice) => Ok(tx.modify::<O>(&id, |row| row.part().edit(dice))?),
        });
        pending.wait().map(drop)
    }

    fn rewrite(&self) {
        _ = self.0.rewrite::<O>();
    }

    fn save(&self) -> Vec<u8> {
        let mut saved = Vec::new();
        self.0.save(&mut saved).unwrap();
        saved
    }

    fn restore(&self, saved: &[u8]) {
        _ = self.0.restore(saved);
    }
}
