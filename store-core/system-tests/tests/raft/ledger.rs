//! A service whose commands append to a list.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Schema, WriteTx, schema};
use store_service::{CommandOptions, Commands, ExecuteError, Receipt, TypedCommand};

use crate::support::{Node, PATIENCE};

#[derive(Debug, Serialize, Deserialize, Object)]
pub(crate) struct Line {
    /// Counts from 0, without gaps.
    #[key]
    pub(crate) number: u64,
    pub(crate) text: String,
    #[expires]
    pub(crate) until: Option<SystemTime>,
    pub(crate) meta: Meta,
}

#[derive(Debug)]
pub(crate) struct Ledger;
schema! { pub(crate) enum AnyObject for Ledger { Line, Receipt } }
impl Schema for Ledger {
    type Any = AnyObject;
}

/// Appends a line, and returns a fencing token.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append(pub(crate) String);

impl TypedCommand for Append {
    type Schema = Ledger;
    type Reply = u64;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Ledger>) -> Result<u64, ExecuteError<String>> {
        tx.create(Line {
            number: tx.len::<Line>() as u64,
            text: self.0.clone(),
            until: None,
            meta: Meta::default(),
        })?;
        assert!(self.0 != "panic", "as ordered");
        Ok(tx.version().get())
    }
}

pub(crate) fn commands(member: &Node<Ledger>) -> Commands<Append> {
    let mut options = CommandOptions::default();
    options.timeout = PATIENCE;
    Commands::with_options(&member.store, options)
}
