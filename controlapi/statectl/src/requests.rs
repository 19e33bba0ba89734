//! The requests of each kind: one table for what the API offers for all of them alike.
//!
//! Requests that only one kind has are in the kind's own file.

use store_objects::Annotated;
use store_objects::wire::{
    self, Cluster, Config, Meta, Network, Node, Secret, Service, Task, Version, Volume,
};
use tonic::Status;

use crate::connect::Client;
use crate::kind::{Kind, Requests, present};
use crate::selection::Selection;

/// A kind whose objects users can create.
pub(crate) trait Create: Kind {
    /// Creates an object.
    async fn create(client: &mut Client, spec: Self::Spec) -> Result<Self, Status>;
}

/// A kind whose objects users can change.
pub(crate) trait Update: Kind {
    /// Replaces the spec of the object with this id, if the object still has this version.
    async fn replace(
        client: &mut Client,
        id: &str,
        version: Version,
        spec: Self::Spec,
    ) -> Result<Self, Status>;
}

/// A kind whose objects users can remove.
pub(crate) trait Remove: Kind {
    /// Removes an object. `force` removes it even if it is in use, and has no effect for kinds without that option.
    async fn remove(client: &mut Client, id: &str, force: bool) -> Result<(), Status>;
}

/// Implements the traits above from a table: for each kind the names of its RPCs and of the fields in their messages.
///
/// For example, `get get_node(GetNodeRequest)` in the row `Node(node_id, node, ..)` becomes
///
/// `async fn get(..) { client.control.get_node(GetNodeRequest { node_id: id, .. }).await?.into_inner().node }`
macro_rules! requests {
    ($($kind:ident($id:ident, $object:ident, $spec:ident) {
        get $get:ident($get_request:ident);
        list $list:ident($list_request:ident, $filters:ident, $labels:ident) -> $objects:ident;
        $(create $create:ident($create_request:ident);)?
        $(update $update:ident($update_request:ident, $version:ident);)?
        $(remove $remove:ident($remove_request:ident $(, $force:ident)?);)?
    })+) => {
        $(
            #[allow(clippy::needless_update, reason = "some messages have more fields")]
            impl Requests for $kind {
                type Filters = wire::$filters::Filters;
                type Spec = wire::$spec;

                fn id(&self) -> &str {
                    &self.id
                }

                fn meta(&self) -> Option<&Meta> {
                    self.meta.as_ref()
                }

                fn spec(&self) -> Option<&Self::Spec> {
                    // Some specs are `Shared`.
                    let spec: &Self::Spec = self.spec.as_ref()?;
                    Some(spec)
                }

                fn filters(selection: &Selection) -> Self::Filters {
                    Self::Filters {
                        names: selection.names.clone(),
                        name_prefixes: selection.name_prefixes.clone(),
                        id_prefixes: selection.id_prefixes.clone(),
                        $labels: selection.labels.clone(),
                        ..Default::default()
                    }
                }

                async fn get(client: &mut Client, id: &str) -> Result<Self, Status> {
                    let request = wire::$get_request { $id: id.into(), ..Default::default() };
                    present(client.control.$get(client.freshness.request(request)).await?.into_inner().$object)
                }

                async fn fetch(client: &mut Client, filters: Self::Filters) -> Result<Vec<Self>, Status> {
                    let request = wire::$list_request { filters: Some(filters), ..Default::default() };
                    Ok(client.control.$list(client.freshness.request(request)).await?.into_inner().$objects)
                }
            }

            $(impl Create for $kind {
                async fn create(client: &mut Client, spec: Self::Spec) -> Result<Self, Status> {
                    let request = wire::$create_request { spec: Some(spec) };
                    present(Box::pin(client.control.$create(request)).await?.into_inner().$object)
                }
            })?

            $(#[allow(clippy::needless_update, reason = "some messages have more fields")]
            impl Update for $kind {
                async fn replace(
                    client: &mut Client,
                    id: &str,
                    version: Version,
                    spec: Self::Spec,
                ) -> Result<Self, Status> {
                    let request = wire::$update_request {
                        $id: id.into(),
                        $version: Some(version),
                        spec: Some(spec),
                        ..Default::default()
                    };
                    present(Box::pin(client.control.$update(request)).await?.into_inner().$object)
                }
            })?

            $(#[allow(unused_variables, clippy::needless_update, reason = "some messages have more fields")]
            impl Remove for $kind {
                async fn remove(client: &mut Client, id: &str, force: bool) -> Result<(), Status> {
                    let request = wire::$remove_request {
                        $id: id.into(),
                        $($force: force,)?
                        ..Default::default()
                    };
                    client.control.$remove(request).await.map(drop)
                }
            })?
        )+

        /// Returns the name of an object, if it exists and has one. `kind` is the name of its kind.
        pub(crate) async fn name_of(client: &mut Client, kind: &str, id: &str) -> Option<String> {
            let name = match kind {
                $(<$kind as Annotated>::KIND => $kind::get(client, id).await.ok()?.display_name(),)+
                _ => return None,
            };
            Some(name).filter(|name| !name.is_empty())
        }
    };
}

requests! {
    Service(service_id, service, ServiceSpec) {
        get get_service(GetServiceRequest);
        list list_services(ListServicesRequest, list_services_request, labels) -> services;
        create create_service(CreateServiceRequest);
        update update_service(UpdateServiceRequest, service_version);
        remove remove_service(RemoveServiceRequest);
    }
    Task(task_id, task, TaskSpec) {
        get get_task(GetTaskRequest);
        list list_tasks(ListTasksRequest, list_tasks_request, labels) -> tasks;
        remove remove_task(RemoveTaskRequest);
    }
    Node(node_id, node, NodeSpec) {
        get get_node(GetNodeRequest);
        list list_nodes(ListNodesRequest, list_nodes_request, node_labels) -> nodes;
        update update_node(UpdateNodeRequest, node_version);
        remove remove_node(RemoveNodeRequest, force);
    }
    Network(network_id, network, NetworkSpec) {
        get get_network(GetNetworkRequest);
        list list_networks(ListNetworksRequest, list_networks_request, labels) -> networks;
        create create_network(CreateNetworkRequest);
        remove remove_network(RemoveNetworkRequest);
    }
    Secret(secret_id, secret, SecretSpec) {
        get get_secret(GetSecretRequest);
        list list_secrets(ListSecretsRequest, list_secrets_request, labels) -> secrets;
        create create_secret(CreateSecretRequest);
        update update_secret(UpdateSecretRequest, secret_version);
        remove remove_secret(RemoveSecretRequest);
    }
    Config(config_id, config, ConfigSpec) {
        get get_config(GetConfigRequest);
        list list_configs(ListConfigsRequest, list_configs_request, labels) -> configs;
        create create_config(CreateConfigRequest);
        update update_config(UpdateConfigRequest, config_version);
        remove remove_config(RemoveConfigRequest);
    }
    Volume(volume_id, volume, VolumeSpec) {
        get get_volume(GetVolumeRequest);
        list list_volumes(ListVolumesRequest, list_volumes_request, labels) -> volumes;
        create create_volume(CreateVolumeRequest);
        update update_volume(UpdateVolumeRequest, volume_version);
        remove remove_volume(RemoveVolumeRequest, force);
    }
    Cluster(cluster_id, cluster, ClusterSpec) {
        get get_cluster(GetClusterRequest);
        list list_clusters(ListClustersRequest, list_clusters_request, labels) -> clusters;
        update update_cluster(UpdateClusterRequest, cluster_version);
    }
}
