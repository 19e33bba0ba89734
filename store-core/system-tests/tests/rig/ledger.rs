//! The tables and the commands of the service.

use std::marker::PhantomData;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::{Liveness, StoreRefusal};
use statehouse::store::{Kind, Schema};

use crate::sabotage::{Part, Sabotage};

/// How long an agent may be silent, and how long a lease lasts.
pub(crate) const LIFETIME: Duration = Duration::from_secs(12);
/// A line that ends with this also pads the first line with spaces, so that its transaction takes two rows. The next one removes them.
pub(crate) const LARGE: char = 'L';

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

/// The mirrors show the slots that are on.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Slot {
    #[key]
    pub(crate) id: u64,
    #[index]
    pub(crate) is_on: bool,
    pub(crate) mark: u64,
    meta: Meta,
}

/// The reconciler's copy of a slot.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(crate) struct Echo {
    #[key]
    pub(crate) id: u64,
    pub(crate) mark: u64,
    pub(crate) meta: Meta,
}

/// Each run of a switch is recorded, so that a rule can rebuild the slots of any version.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Run {
    #[key]
    pub(crate) version: u64,
    pub(crate) switch: Switch,
    meta: Meta,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
pub(crate) struct Agent {
    #[key]
    pub(crate) id: u64,
    #[index]
    pub(crate) is_present: bool,
    was_gone: bool,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Lease {
    #[key]
    pub(crate) id: u64,
    #[expires]
    until: SystemTime,
    meta: Meta,
}

schema! { pub(crate) struct Tables { Line, Receipt, Slot, Echo, Run, Agent, Lease } }

schema! { pub(crate) struct PreviousTables { Line, Receipt } }

pub(crate) type Ledger = Store<Tables>;

pub(crate) fn texts<S: Schema>(view: &Snapshot<S>) -> Vec<String>
where
    Line: Kind<S>,
{
    view.find(Query::<Line>::all())
        .map(|line| line.text.clone())
        .collect()
}

pub(crate) fn liveness() -> Liveness<Agent> {
    let set = |it: &mut Agent, is: bool| (it.is_present, it.was_gone) = (is, it.was_gone || !is);
    Liveness::new(Agent::BY_IS_PRESENT.eq(&true), set, LIFETIME)
}

/// Appends a line, and returns its number with the leader's fencing token.
#[derive(Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub(crate) struct Fenced<S>(pub(crate) String, pub(crate) PhantomData<fn(S)>);

impl<S: Schema> ContextCommand for Fenced<S>
where
    Line: Kind<S>,
    Receipt: Kind<S>,
{
    type Schema = S;
    type State = Store<S>;
    type Reply = (u64, u64);
    type Error = String;

    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, S>,
        context: &CommandContext<'_, Store<S>>,
    ) -> Result<(u64, u64), ExecuteError<String>> {
        Sabotage::BlockedTransaction.wait();
        // The lease may lapse at any time. Zero stands for that.
        let token = context.state.leading_term().unwrap_or_default();
        let number = tx.len::<Line>() as u64;
        tx.create(Line {
            number,
            text: self.0.clone(),
            until: None,
            meta: Meta::default(),
        })?;
        let is_large = self.0.ends_with(LARGE);
        if is_large != tx.get::<Line>(&0).unwrap().text.ends_with(' ') {
            tx.modify::<Line>(&0, |line| {
                line.text
                    .truncate(line.text.find(' ').unwrap_or(line.text.len()));
                line.text += &" ".repeat(if is_large { 1_100_000 } else { 0 });
            })?;
        }
        Ok((number, token.get()))
    }
}

/// Turns one slot on and another off. It refuses if they are the same.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Switch {
    pub(crate) on: u64,
    pub(crate) off: u64,
    pub(crate) mark: u64,
}

impl TypedCommand for Switch {
    type Schema = Tables;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<StoreRefusal>> {
        if self.on == self.off {
            return Err(StoreRefusal::not_found::<Slot>(&self.on).into());
        }
        let (version, mark, meta) = (tx.version().get(), self.mark, Meta::default());
        for (id, is_on) in [(self.on, true), (self.off, false)] {
            tx.upsert(Slot {
                id,
                is_on,
                mark,
                meta,
            })?;
        }
        tx.create(Run {
            version,
            switch: *self,
            meta,
        })?;
        Part::Command.trip();
        Ok(())
    }
}

/// What an agent sends. The reply says whether its presence, or its lease, has lasted so far.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    Join { id: u64 },
    Heartbeat { id: u64 },
    Renew { id: u64 },
}

impl ContextCommand for Report {
    type Schema = Tables;
    type State = Liveness<Agent>;
    type Reply = bool;
    type Error = StoreRefusal;

    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, Tables>,
        context: &CommandContext<'_, Liveness<Agent>>,
    ) -> Result<bool, ExecuteError<StoreRefusal>> {
        let (until, meta) = (tx.now() + LIFETIME, Meta::default());
        Ok(match *self {
            Self::Join { id } => {
                tx.upsert(Agent {
                    id,
                    ..Agent::default()
                })?;
                context.state.hear(tx, &id)?;
                tx.upsert(Lease { id, until, meta })?;
                true
            }
            Self::Heartbeat { id } => {
                context.state.hear(tx, &id)?;
                tx.get::<Agent>(&id).is_some_and(|it| !it.was_gone)
            }
            Self::Renew { id } if tx.get::<Lease>(&id).is_none() => false,
            Self::Renew { id } => {
                tx.modify::<Lease>(&id, |it| it.until = until)?;
                true
            }
        })
    }

    fn drops_unknown_fields(&self) -> bool {
        true
    }
}
