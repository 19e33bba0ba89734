//! Finds the object that a client means: by its ID, else by its name, else by the beginning of its ID.

use std::collections::BTreeMap;

use store_objects::Annotated;
use store_objects::limits::ID_PREFIX_CHARS_MIN;
use store_objects::wire::{self, Cluster, ListClustersRequest};

use crate::control::Control;
use crate::error::{Error, Result};

/// The filters that the lists of all kinds have.
#[derive(Default)]
pub(crate) struct Selection {
    pub(crate) names: Vec<String>,
    pub(crate) name_prefixes: Vec<String>,
    pub(crate) id_prefixes: Vec<String>,
    pub(crate) labels: BTreeMap<String, String>,
}

/// A kind of object that can be listed.
pub(crate) trait Listed: Annotated + Sized + Send {
    fn id(&self) -> &str;

    fn list(
        control: &Control,
        selection: Selection,
    ) -> impl Future<Output = Result<Vec<Self>>> + Send;
}

macro_rules! listed {
    ($($kind:ident: $request:ident $objects:ident;)+) => {$(
        impl Listed for wire::$kind {
            fn id(&self) -> &str {
                &self.id
            }

            async fn list(control: &Control, selection: Selection) -> Result<Vec<Self>> {
                let mut request = wire::$request::default();
                let filters = request.filters.get_or_insert_default();
                filters.names = selection.names;
                filters.name_prefixes = selection.name_prefixes;
                filters.id_prefixes = selection.id_prefixes;
                filters.labels = selection.labels;
                Ok(control.call(request).await?.$objects)
            }
        }
    )+};
}

listed! {
    Config: ListConfigsRequest configs;
    Network: ListNetworksRequest networks;
    Node: ListNodesRequest nodes;
    Secret: ListSecretsRequest secrets;
    Service: ListServicesRequest services;
    Task: ListTasksRequest tasks;
}

/// Returns the one object that a text means.
pub(crate) async fn find<O: Listed>(control: &Control, text: &str) -> Result<O> {
    only(candidates(control, text).await?, O::KIND, text)
}

/// Returns the objects that match a text equally well. Fails as "not found" if it matches only as a prefix that is too short.
pub(crate) async fn candidates<O: Listed>(control: &Control, text: &str) -> Result<Vec<O>> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let mut by_id = O::list(
        control,
        Selection {
            id_prefixes: vec![text.to_owned()],
            ..Selection::default()
        },
    )
    .await?;
    if let Some(exact) = by_id.iter().position(|object| object.id() == text) {
        return Ok(vec![by_id.swap_remove(exact)]);
    }
    let by_name = O::list(
        control,
        Selection {
            names: vec![text.to_owned()],
            ..Selection::default()
        },
    )
    .await?;
    if !by_name.is_empty() {
        return Ok(by_name);
    }
    if text.len() < ID_PREFIX_CHARS_MIN && !by_id.is_empty() {
        return Err(Error::not_found(format!(
            "{} {text} not found; a prefix of an ID needs at least {ID_PREFIX_CHARS_MIN} characters",
            O::KIND
        )));
    }
    Ok(by_id)
}

/// Returns the candidate if there is exactly one.
pub(crate) fn only<T>(mut candidates: Vec<T>, kind: &str, text: &str) -> Result<T> {
    match candidates.len() {
        0 => Err(Error::not_found(format!("{kind} {text} not found"))),
        1 => Ok(candidates.remove(0)),
        count => Err(Error::invalid(format!(
            "{kind} {text} is ambiguous ({count} matches found)"
        ))),
    }
}

pub(crate) async fn cluster(control: &Control) -> Result<Cluster> {
    let clusters = control.call(ListClustersRequest::default()).await?.clusters;
    let cluster = clusters.into_iter().next();
    cluster.ok_or_else(|| {
        Error::unavailable("this manager does not have the cluster's state yet; try again")
    })
}
