//! The tables, the same tables in two later releases, and a command.

use std::collections::BTreeMap;
use std::time::SystemTime;

use crate::meter::mix;
use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::StoreRefusal;
use statehouse::store::Key;

pub(crate) const TENANTS: usize = 100;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Tenant {
    #[key]
    pub(crate) name: String,
    pub(crate) meta: Meta,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
pub(crate) enum Phase {
    Pending,
    Starting,
    Running,
    Done,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Spec {
    pub(crate) image: String,
    pub(crate) args: Vec<String>,
    pub(crate) cpu_millis: u32,
    pub(crate) memory_mib: u32,
}

macro_rules! workload {
    ($name:ident $(, #[$attribute:meta])*) => {
        /// About 500 bytes of JSON, with three indexes and a foreign key.
        #[derive(Clone, Debug, Serialize, Deserialize, Object)]
        #[index(phase, desc(priority), name = QUEUE)]
        $(#[$attribute])*
        pub(crate) struct $name {
            #[key]
            pub(crate) id: String,
            pub(crate) meta: Meta,
            #[references(Tenant, cascade)]
            pub(crate) tenant: String,
            #[unique]
            pub(crate) name: String,
            #[index]
            pub(crate) labels: BTreeMap<String, String>,
            pub(crate) spec: Spec,
            pub(crate) phase: Phase,
            pub(crate) priority: u8,
            pub(crate) node: String,
            pub(crate) message: String,
            pub(crate) restarts: u64,
        }
    };
}

workload!(Workload);
workload!(Indexed, #[object(table = "workload")], #[index(spec.image: String)]);
workload!(Migrated, #[object(table = "workload", format = 2, older(1 = Workload))]);

impl From<Workload> for Migrated {
    fn from(old: Workload) -> Self {
        let Workload {
            id,
            meta,
            tenant,
            name,
            labels,
            spec,
            phase,
            priority,
            node,
            message,
            restarts,
        } = old;
        Self {
            id,
            meta,
            tenant,
            name,
            labels,
            spec,
            phase,
            priority,
            node,
            message,
            restarts: restarts + 1,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Lease {
    #[key]
    pub(crate) id: String,
    pub(crate) meta: Meta,
    pub(crate) holder: String,
    #[expires]
    pub(crate) until: SystemTime,
}

/// An object that consists of a long list of small structs.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(crate) struct Rollout {
    #[key]
    id: u32,
    meta: Meta,
    pub(crate) steps: Vec<Step>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Step {
    node: String,
    phase: Phase,
    seconds: Option<f32>,
}

pub(crate) fn step(number: usize) -> Step {
    let seconds = number.is_multiple_of(3).then_some(1.5);
    Step {
        node: format!("node-{number}"),
        phase: Phase::Done,
        seconds,
    }
}

schema! { pub(crate) struct Tables { Tenant, Workload, Lease, Rollout, Receipt } }
schema! {
    pub(crate) struct WithIndex { Tenant, Indexed }

    const RETIRED_TABLES: &[&str] = &["lease", "rollout", "command_receipt"];
}
schema! {
    pub(crate) struct WithMigration { Tenant, Migrated }

    const RETIRED_TABLES: &[&str] = &["lease", "rollout", "command_receipt"];
}

/// Counts a restart of a workload.
#[derive(Serialize, Deserialize)]
pub(crate) struct Restart {
    pub(crate) id: String,
}

impl TypedCommand for Restart {
    type Schema = Tables;
    type Reply = u64;
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<u64, ExecuteError<StoreRefusal>> {
        Ok(tx
            .modify::<Workload>(&self.id, |it| it.restarts += 1)?
            .restarts)
    }
}

pub(crate) fn id(number: usize) -> String {
    format!("wl-{:016x}", mix(number))
}

pub(crate) fn name(number: usize) -> String {
    format!("checkout-worker-{number}")
}

pub(crate) fn tenant(number: usize) -> String {
    format!("tenant-{:02}", number % TENANTS)
}

/// A tenth of the workloads have each `zone`, a quarter each `env`, and a hundredth each `app`.
pub(crate) fn workload(number: usize) -> Workload {
    let pick = |salt: usize, values: usize| mix(mix(number) ^ salt) % values;
    let labels = [
        ("app", format!("app-{}", pick(1, 100))),
        (
            "env",
            ["prod", "stage", "test", "dev"][pick(2, 4)].to_owned(),
        ),
        ("team", format!("team-{}", pick(3, 30))),
        ("zone", format!("zone-{}", pick(4, 10))),
    ];
    Workload {
        id: id(number),
        meta: Meta::default(),
        tenant: tenant(number),
        name: name(number),
        labels: labels
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .collect(),
        spec: Spec {
            image: format!("registry.example/shop/checkout:1.{}.0", pick(5, 50)),
            args: vec![
                "--listen=:8080".to_owned(),
                format!("--shard={}", pick(6, 64)),
            ],
            cpu_millis: 250,
            memory_mib: 512,
        },
        phase: [Phase::Pending, Phase::Starting, Phase::Running, Phase::Done][pick(7, 4)],
        priority: pick(8, 200).try_into().unwrap(),
        node: format!("node-{:04}", pick(9, 1000)),
        message: format!(
            "pulled the image and started the container {:016x}",
            mix(!number)
        ),
        restarts: 0,
    }
}
