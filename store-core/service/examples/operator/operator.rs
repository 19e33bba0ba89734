//! The operator: its tables, its commands, and the function that makes the hosts agree with the tables.
//!
//! Invariant: a machine runs on no host but the one that it has claimed.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::{ReconcilerStatus, Refusal, StoreRefusal};
use statehouse::store::WatchEnd;
use tokio::task::JoinHandle;

use super::hypervisor::Hypervisor;

/// Keeps the cascade of a machine within one transaction.
const VOLUMES_MAX: usize = 32;
/// A machine that has crashed is started again after at most this time.
const CHECK_EVERY: Duration = Duration::from_mins(5);

#[derive(Debug, Serialize, Deserialize, Object)]
pub(crate) struct Host {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
pub(crate) struct Machine {
    #[key]
    pub(crate) name: String,
    /// Where the user wants it to run.
    #[references(Host)]
    pub(crate) host: String,
    /// The user wants it deleted. Only the reconciler deletes it.
    is_deleting: bool,
    /// Where it may be running. The reconciler stores this before a start, and replaces it only after a stop.
    #[references(Host)]
    claimed: Option<String>,
    /// Whether the last check has found it running on the claimed host.
    pub(crate) is_running: bool,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
pub(crate) struct Volume {
    #[key]
    pub(crate) name: String,
    #[references(Machine, cascade)]
    machine: String,
    meta: Meta,
}

schema! { pub(crate) struct Tables { Host, Machine, Volume, Receipt } }

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    AddHost(String),
    RemoveHost(String),
    Create { name: String, host: String },
    Move { name: String, host: String },
    Delete(String),
    AddVolume { name: String, machine: String },
}

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Denied {
    #[error(transparent)]
    Store(StoreRefusal),
    #[error("a machine has at most {VOLUMES_MAX} volumes")]
    TooManyVolumes,
}

impl Refusal for Denied {
    fn from_store(refusal: StoreRefusal) -> Option<Self> {
        Some(Self::Store(refusal))
    }
}

impl TypedCommand for Request {
    type Schema = Tables;
    type Reply = ();
    type Error = Denied;

    fn execute(&self, tx: &mut WriteTx<Tables>) -> Result<(), ExecuteError<Denied>> {
        let meta = Meta::default();
        match self.clone() {
            Self::AddHost(name) => drop(tx.create(Host { name, meta })?),
            Self::RemoveHost(name) => drop(tx.delete::<Host>(&name)?),
            Self::Create { name, host } => drop(tx.create(Machine {
                name,
                host,
                ..Machine::default()
            })?),
            Self::Move { name, host } => drop(tx.modify::<Machine>(&name, |it| it.host = host)?),
            Self::Delete(name) => drop(tx.modify::<Machine>(&name, |it| it.is_deleting = true)?),
            Self::AddVolume { name, machine } => {
                if tx.count(Volume::BY_MACHINE.eq(&machine)) >= VOLUMES_MAX {
                    return Err(Denied::TooManyVolumes.into());
                }
                tx.create(Volume {
                    name,
                    machine,
                    meta,
                })?;
            }
        }
        Ok(())
    }
}

/// Starts the reconciler. It works while this member leads, and ends with the store.
pub(crate) fn start(
    store: &Store<Tables>,
    hypervisor: &Hypervisor,
) -> (ReconcilerStatus, JoinHandle<WatchEnd>) {
    let machines = Reconciler::new(store, Query::<Machine>::all())
        .watches(Query::<Volume>::all(), |it, _| [it.machine.clone()])
        .timeout(Duration::from_secs(30));
    let (status, store, hypervisor) = (machines.status(), store.clone(), hypervisor.clone());
    let work = move |item| reconcile(store.clone(), hypervisor.clone(), item);
    (status, tokio::spawn(machines.run(work)))
}

/// Takes one step. A step that writes the machine causes the next run.
async fn reconcile(
    store: Store<Tables>,
    hypervisor: Hypervisor,
    item: Item<Machine>,
) -> Result<Next, Failure> {
    let (view, name) = (store.view(), &item.object.name);
    let Some(machine) = view.get::<Machine>(name).filter(|_| !item.is_gone) else {
        // The finalizer has already cleaned up.
        return Ok(Next::Done);
    };
    let (host, token) = (&machine.host, (item.term, view.version()));

    if machine.is_deleting || machine.claimed.as_ref() != Some(host) {
        if let Some(claimed) = &machine.claimed {
            hypervisor.stop(claimed, name, token).await?;
        }
        let claim = |it: &mut Machine| (it.claimed, it.is_running) = (Some(host.clone()), false);
        let step = store.update_async(|tx| {
            if tx.get::<Machine>(name) != Some(machine) {
                // The decision is outdated, and the change causes another run.
            } else if machine.is_deleting {
                tx.delete::<Machine>(name)?;
            } else {
                tx.modify::<Machine>(name, claim)?;
            }
            Ok::<_, WriteError>(Next::Done)
        });
        return Ok(step.await?.value);
    }

    let volumes = view.find(Volume::BY_MACHINE.eq(name));
    let volumes = volumes.map(|volume| volume.name.clone()).collect();
    let outcome = hypervisor.run(host, name, volumes, token).await;
    let report = |it: &mut Machine| it.is_running = outcome.is_ok();
    let reported = store.update_async(|tx| tx.modify_if_changed::<Machine>(name, report));
    reported.await?;
    outcome.map(|()| Next::After(CHECK_EVERY))
}
