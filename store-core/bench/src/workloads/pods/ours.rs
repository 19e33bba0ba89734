//! The pods in a store: whole in a checked or an exact table, or in three stowed fields.

use std::hint::black_box;
use std::path::Path;

use anyhow::Result;
use k8s_openapi::api::core::v1::{Pod, PodSpec, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use store_core::{
    CreateError, Meta, Object, Read as _, Schema, Store, Stowed, TransactionError, UpdateError,
    WriteTx, schema,
};

use super::{Clients, PODS, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::sharing;
use crate::workloads::open_store;

fn load<S: Schema>(
    dir: &Path,
    create: impl Fn(&mut WriteTx<'_, S>, usize) -> Result<(), CreateError>,
) -> Result<Store<S>> {
    let store = open_store(dir)?;
    for first in (0..PODS).step_by(100) {
        store.update(|tx| (first..first + 100).try_for_each(|number| create(tx, number)))?;
    }
    Ok(store)
}

macro_rules! whole {
    ($system:ident $(, $option:meta)?) => {
        pub(in crate::workloads) fn $system(dir: &Path) -> Result<Clients> {
            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$option])?
            struct Row {
                #[key]
                name: String,
                meta: Meta,
                #[index]
                node: String,
                pod: Pod,
            }

            schema! { struct Tables { Row } }

            let store = load::<Tables>(dir, |tx, number| {
                let (name, meta, node, pod) = (name(number), Meta::default(), node(number), pod(number));
                tx.create(Row { name, meta, node, pod }).map(drop)
            })?;
            let reading = store.clone();
            let readers = sharing(move || {
                black_box(&reading.view().get::<Row>(&random_name()).expect(VALID).pod);
                Ok(())
            });
            let writers = sharing(move || {
                let (name, change) = (random_name(), |row: &mut Row| report(row.pod.status.as_mut().expect(VALID)));
                Ok(store.update(|tx| tx.modify::<Row>(&name, change)).map(drop)?)
            });
            Ok((writers, Some(readers)))
        }
    };
}

whole!(checked);
whole!(exact, object(exact));

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct StowedPod {
    #[key]
    name: String,
    meta: Meta,
    #[index]
    node: String,
    metadata: Stowed<ObjectMeta>,
    spec: Stowed<PodSpec>,
    status: Stowed<PodStatus>,
}

schema! { struct StowedPods { StowedPod } }

/// Like the peers' clients, a writer changes the status outside of any lock, and retries if the version has changed.
pub(in crate::workloads) fn stowed(dir: &Path) -> Result<Clients> {
    let store = load::<StowedPods>(dir, |tx, number| {
        let pod = pod(number);
        let row = StowedPod {
            name: name(number),
            meta: Meta::default(),
            node: node(number),
            metadata: Stowed::new(&pod.metadata).expect(VALID),
            spec: Stowed::new(&pod.spec.expect(VALID)).expect(VALID),
            status: Stowed::new(&pod.status.expect(VALID)).expect(VALID),
        };
        tx.create(row).map(drop)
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
    let writers = sharing(move || {
        let name = random_name();
        loop {
            let mut row = StowedPod::clone(store.view().get::<StowedPod>(&name).expect(VALID));
            row.status.modify(report)?;
            match store.update(|tx| tx.update(row.clone())) {
                Err(TransactionError::Rejected(UpdateError::OutOfSequence { .. })) => {}
                written => return Ok(written.map(drop)?),
            }
        }
    });
    Ok((writers, Some(readers)))
}
