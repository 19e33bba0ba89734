//! The pods in a store: whole, in a checked or an exact table.

use std::hint::black_box;
use std::path::Path;

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Read as _, Schema, Store, WriteTx, schema};

use super::{Clients, PODS, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::sharing;
use crate::workloads::open_store;

/// Opens a store, and creates the pods unless it has them.
pub(super) fn load<S: Schema>(
    dir: &Path,
    create: impl Fn(&mut WriteTx<'_, S>, usize) -> Result<(), CreateError>,
) -> Result<Store<S>> {
    let store = open_store(dir)?;
    let loaded: usize = store.view().table_sizes().map(|(_, len)| len).sum();
    for first in (loaded..PODS).step_by(100) {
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
                Ok(store.modify::<Row>(&name, change).map(drop)?)
            });
            Ok((writers, Some(readers)))
        }
    };
}

whole!(checked);
whole!(exact, object(exact));
