//! The pods in a store: whole in a checked or an exact table, or split into two tables.

use std::path::Path;

use anyhow::Result;
use k8s_openapi::api::core::v1::{Pod, PodStatus};
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Schema, Store, WriteTx, schema};

use super::{PODS, name, node, pod, random_name, report};
use crate::transactions::VALID;
use crate::workloads::clients::{Loaded, sharing};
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
        pub(in crate::workloads) fn $system(dir: &Path) -> Result<Loaded> {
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
            Ok(sharing(move || {
                let (name, change) = (random_name(), |row: &mut Row| report(row.pod.status.as_mut().expect(VALID)));
                Ok(store.update(|tx| tx.modify::<Row>(&name, change)).map(drop)?)
            }))
        }
    };
}

whole!(checked);
whole!(exact, object(exact));

/// A pod without its status, as text.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Spec {
    #[key]
    name: String,
    meta: Meta,
    #[index]
    node: String,
    json: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Report {
    #[key]
    name: String,
    meta: Meta,
    status: PodStatus,
}

schema! { struct Split { Spec, Report } }

pub(in crate::workloads) fn split(dir: &Path) -> Result<Loaded> {
    let store = load::<Split>(dir, |tx, number| {
        let (name, meta, node, mut pod) =
            (name(number), Meta::default(), node(number), pod(number));
        let status = pod.status.take().expect(VALID);
        let json = serde_json::to_string(&pod).expect(VALID);
        tx.create(Report {
            name: name.clone(),
            meta,
            status,
        })?;
        tx.create(Spec {
            name,
            meta,
            node,
            json,
        })
        .map(drop)
    })?;
    Ok(sharing(move || {
        let name = random_name();
        store.update(|tx| tx.modify::<Report>(&name, |row| report(&mut row.status)))?;
        Ok(())
    }))
}
