//! The pods in a store, each in three stowed fields.

use std::hint::black_box;
use std::path::Path;

use anyhow::{Result, anyhow};
use k8s_openapi::api::core::v1::{Pod, PodSpec, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, Stowed, schema};

use super::whole::load;
use super::{Clients, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::sharing;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(tombstone)]
pub(in crate::workloads) struct StowedPod {
    #[key]
    pub(in crate::workloads) name: String,
    meta: Meta,
    #[index]
    node: String,
    metadata: Stowed<ObjectMeta>,
    spec: Stowed<PodSpec>,
    status: Stowed<PodStatus>,
}

schema! { pub(in crate::workloads) struct StowedPods { StowedPod } }

impl StowedPod {
    pub(in crate::workloads) fn new(number: usize) -> Self {
        let pod = pod(number);
        Self {
            name: name(number),
            meta: Meta::default(),
            node: node(number),
            metadata: Stowed::new(&pod.metadata).expect(VALID),
            spec: Stowed::new(&pod.spec.expect(VALID)).expect(VALID),
            status: Stowed::new(&pod.status.expect(VALID)).expect(VALID),
        }
    }
}

pub(in crate::workloads) fn clients(dir: &Path) -> Result<Clients> {
    let store = load::<StowedPods>(dir, |tx, number| {
        tx.create(StowedPod::new(number)).map(drop)
    })?;
    let reading = store.clone();
    let readers = sharing(move || {
        let view = reading.view();
        let row = view.get::<StowedPod>(&random_name()).expect(VALID);
        black_box(Pod {
            metadata: row.metadata.get()?,
            spec: Some(row.spec.get()?),
            status: Some(row.status.get()?),
        });
        Ok(())
    });
    let writers = sharing(move || report_status(&store, &random_name()));
    Ok((writers, Some(readers)))
}

pub(in crate::workloads) fn report_status(store: &Store<StowedPods>, name: &str) -> Result<()> {
    let change = |row: &mut StowedPod| Ok(row.status.modify(report)?);
    let written = store.try_modify::<_, (), anyhow::Error>(name, change);
    written.map(drop).map_err(|error| anyhow!("{error}"))
}
