//! Names the command that has made a version, from the receipt that `store-service` stores with it.

use std::fmt;
use std::time::SystemTime;

use serde::Deserialize;
use store_core::{DynObject, Event, Schema, Snapshot, Version};

use super::form::Form;
use crate::terminal::printable;

const RECEIPTS: &str = "command_receipt";

/// What a receipt says about its command.
#[derive(Deserialize)]
pub(super) struct Cause {
    /// The request ID, after the caller's name in quotes. If both are too long, it is a quote and a hash of them.
    id: String,
    /// Whether the command had no caller, whatever its ID looks like.
    #[serde(default)]
    is_private: bool,
    #[serde(skip)]
    pub(super) time: Option<SystemTime>,
}

/// The table of receipts, if the schema has one.
pub(super) struct Receipts<S: Schema>(Option<Form<S>>);

impl<S: Schema> Receipts<S> {
    pub(super) fn new() -> Self {
        Self(Form::of(RECEIPTS).ok())
    }

    /// Finds the receipt of a transaction among its changes.
    pub(super) fn among<'a>(
        &self,
        mut events: impl Iterator<Item = &'a Event>,
        version: Version,
    ) -> Option<Cause> {
        let form = self.0.as_ref()?;
        let is_own = |it: &DynObject| it.ordinal() == form.ordinal && it.meta().version == version;
        let created = events.find(|event| matches!(event, Event::Created(it) if is_own(it)))?;
        Cause::of(form, created.object())
    }

    /// Finds the receipt of a version in a state.
    pub(super) fn within(&self, state: &Snapshot<S>, version: Version) -> Option<Cause> {
        let form = self.0.as_ref()?;
        Cause::of(
            form,
            &(form.find)(state, &|it| it.meta().version == version)?,
        )
    }
}

impl Cause {
    fn of<S: Schema>(form: &Form<S>, receipt: &DynObject) -> Option<Self> {
        let cause = serde_json::from_str(&(form.shown)(receipt).json).ok()?;
        Some(Self {
            time: receipt.meta().created,
            ..cause
        })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = printable(&self.id);
        let Some(quoted) = id.strip_prefix('"').filter(|_| !self.is_private) else {
            return write!(out, ", by the request {id}");
        };
        let mut is_escaped = false;
        let end = quoted.find(|it| {
            let is_end = it == '"' && !is_escaped;
            is_escaped = it == '\\' && !is_escaped;
            is_end
        });
        match end.map(|end| (&quoted[..end], &quoted[end + 1..])) {
            Some((caller, request)) => {
                write!(out, ", by the request {request} of the caller \"{caller}\"")
            }
            None => write!(
                out,
                ", by a request whose ID and caller were too long to be stored"
            ),
        }
    }
}
