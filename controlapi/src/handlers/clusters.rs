//! Clusters: read them without their secrets, update their settings.

mod raft_settings;
mod update;

use controlapi_rules::{self as validate, request};
use prost::Message as _;
use store_core::Store;
use store_objects::wire::{
    Cluster, ClusterSpec, GetClusterRequest, GetClusterResponse, KeyRotation, ListClustersRequest,
    ListClustersResponse, UpdateClusterRequest, UpdateClusterResponse, list_clusters_request,
};
use store_objects::{Annotated as _, FoldedName, Orchestration, cluster};

use self::update::Update;
use crate::cluster::cluster_object;
use crate::control::Control;
use crate::list::{Listing, Text};
use crate::refusal::Refusal;
use crate::revocations;

impl Control {
    /// Returns a cluster without its secrets.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no cluster has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_cluster(
        &self,
        request: GetClusterRequest,
    ) -> Result<GetClusterResponse, Refusal> {
        request::id(&request.cluster_id, "cluster_id")?;
        let view = self.state()?;
        let mut cluster = self.find::<Cluster>(&request.cluster_id, "cluster_id")?;
        revocations::show(&view, &mut cluster, self.now());
        Ok(GetClusterResponse {
            cluster: Some(cluster),
        })
    }

    /// Returns the clusters that match the filters, without their secrets.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_clusters(
        &self,
        request: ListClustersRequest,
    ) -> Result<ListClustersResponse, Refusal> {
        let view = self.state()?;
        let mut clusters = self.list(request.filters, selected).await?;
        for cluster in &mut clusters {
            revocations::show(&view, cluster, self.now());
        }
        Ok(ListClustersResponse { clusters })
    }

    /// Replaces the settings of a cluster, rotates tokens and keys if requested, and returns the cluster without its secrets.
    ///
    /// # Errors
    /// - `InvalidArgument`: id, version or spec is missing; the spec is invalid; certificate and key do not form a root, or
    ///   need an external CA.
    /// - `NotFound`: no cluster has this id.
    /// - `Unimplemented`: the update needs a new unlock key, and no [`Manager`](crate::Manager) supports autolock.
    /// - `Internal`: the cluster's root certificate is damaged, or cannot sign the next one.
    /// - `Aborted`: the cluster has changed since the given version; read it again and repeat the change.
    pub async fn update_cluster(
        &self,
        request: UpdateClusterRequest,
    ) -> Result<UpdateClusterResponse, Refusal> {
        let id = request.cluster_id;
        request::id(&id, "cluster_id")?;
        let seen = request::version(request.cluster_version, "cluster_version")?;
        let update = Update {
            spec: validate::cluster_spec(request.spec.as_ref())?,
            seen,
            supports_autolock: self.manager.supports_autolock(),
            rotation: request.rotation.unwrap_or_default(),
            now: self.now().into(),
        };
        let before = self.find::<Cluster>(&id, "cluster_id").ok();
        let view = self.state()?;
        let mut updated = self
            .write(update.spec.encoded_len(), |tx| update.run(tx, &id))
            .await?;
        revocations::show(&view, &mut updated, self.now());
        if let Some(before) = before {
            raft_settings::warn_of_changes(&before, &updated);
        }
        Ok(UpdateClusterResponse {
            cluster: Some(updated),
        })
    }
}

/// Replaces the settings of the cluster while no server runs.
///
/// # Errors
/// Those of [`Control::update_cluster`].
pub fn configure(store: &Store<Orchestration>, spec: &ClusterSpec) -> Result<(), Refusal> {
    let view = store.view();
    let before = cluster_object(&view)?;
    let update = Update {
        spec: validate::cluster_spec(Some(spec))?,
        seen: before
            .meta
            .and_then(|meta| meta.version)
            .unwrap_or_default(),
        supports_autolock: true,
        rotation: KeyRotation::default(),
        now: store.now().into(),
    };
    let updated = store.update(|tx| update.run(tx, &before.id))?.value;
    raft_settings::warn_of_changes(before, &updated);
    Ok(())
}

fn selected(filters: &list_clusters_request::Filters) -> Listing<'_, Cluster> {
    let list_clusters_request::Filters {
        names,
        id_prefixes,
        labels,
        name_prefixes,
    } = filters;
    let name: Text<Cluster> = |cluster| Some(cluster.name().into());
    Listing::new()
        .text(
            names,
            |name| cluster::BY_NAME.eq(FoldedName::new(name)),
            name,
        )
        .prefix(
            name_prefixes,
            |prefix| cluster::BY_NAME.prefix(prefix),
            name,
        )
        .prefix(
            id_prefixes,
            |prefix| cluster::BY_ID.prefix(prefix),
            |cluster| Some((&*cluster.id).into()),
        )
        .labelled(labels, |cluster| Some(&cluster.annotations()?.labels))
}
