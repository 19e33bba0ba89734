//! The `docker.swarmkit.v1.Control` service of a store.
//!
//! Each kind of object has a file with its handlers; the table at the end of this file maps RPCs to handlers. A handler
//! takes the plain request and returns the plain response or a [`Refusal`]; it does not depend on gRPC. Handlers never
//! block a runtime thread: they wait for the log as tasks, and `long_work.rs` runs long computations elsewhere.

mod backend;
mod clusters;
mod configs;
mod extensions;
mod list;
mod long_work;
mod networks;
mod nodes;
mod resources;
mod secrets;
mod secrets_and_configs;
mod services;
mod tasks;
mod volumes;

use std::fmt;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use control_rpc::control_server::Control;
use control_rpc::machine::CONFIRMATION_HEADER;
use proposer::{AnyProposer, Proposer};
use store_core::{Changes, Store};
use store_objects::{Orchestration, wire};
use tonic::{Request, Response, Status};

use self::backend::Backend;
pub(crate) use self::clusters::configure;
use crate::manager::cluster::Cluster;
use crate::refusal::Refusal;

/// Serves `docker.swarmkit.v1.Control` from a store. Clones share one service.
pub struct ControlService<P: Proposer<Changes<Orchestration>> = AnyProposer<Changes<Orchestration>>>
{
    backend: Arc<Backend>,
    log: PhantomData<fn() -> P>,
}

impl<P: Proposer<Changes<Orchestration>>> ControlService<P> {
    /// Returns a service for this store.
    #[must_use]
    pub fn new(store: Store<Orchestration, P>) -> Self {
        Self::in_cluster(store, Cluster::default(), None)
    }

    /// Returns a service for the store of one of these managers. `engine` is the socket of the engine beside it.
    pub(crate) fn in_cluster(
        store: Store<Orchestration, P>,
        cluster: Cluster,
        engine: Option<PathBuf>,
    ) -> Self {
        #[expect(deprecated, reason = "the public signature takes a store of any type")]
        let store = store.erase();
        Self {
            backend: Arc::new(Backend::new(store, cluster, engine)),
            log: PhantomData,
        }
    }
}

impl<P: Proposer<Changes<Orchestration>>> Clone for ControlService<P> {
    fn clone(&self) -> Self {
        Self {
            backend: Arc::clone(&self.backend),
            log: PhantomData,
        }
    }
}

impl<P: Proposer<Changes<Orchestration>>> fmt::Debug for ControlService<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlService")
            .field("store", self.backend.store())
            .finish()
    }
}

/// Converts a handler's result to a gRPC response, and logs errors.
fn answer<T>(rpc: &'static str, result: Result<T, Refusal>) -> Result<Response<T>, Status> {
    result.map(Response::new).map_err(|refusal| {
        let status = Status::from(refusal);
        tracing::debug!(rpc, code = ?status.code(), message = status.message(), "refused");
        status
    })
}

/// Implements [`Control`] from a table of its RPCs. For example, the line
///
/// `GetNode get_node(GetNodeRequest) -> GetNodeResponse = nodes::get;`
///
/// becomes
///
/// `async fn get_node(&self, request: Request<..>) -> .. { answer("GetNode", nodes::get(&self.backend, &request)) }`
///
/// The sections differ only in how they call the handler. The handlers of the last one read the headers of [`control_rpc::machine`].
macro_rules! control {
    (
        get { $($get:ident $get_fn:ident($get_request:ident) -> $get_response:ident = $get_by:path;)* }
        list_or_write { $($rpc:ident $rpc_fn:ident($request:ident) -> $response:ident = $by:path;)* }
        machine { $($both:ident $both_fn:ident($both_request:ident) -> $both_response:ident = $both_by:path;)* }
    ) => {
        #[tonic::async_trait]
        impl<P: Proposer<Changes<Orchestration>>> Control for ControlService<P> {
            $(async fn $get_fn(&self, request: Request<wire::$get_request>) -> Result<Response<wire::$get_response>, Status> {
                answer(stringify!($get), $get_by(&self.backend, request.get_ref()))
            })*
            $(async fn $rpc_fn(&self, request: Request<wire::$request>) -> Result<Response<wire::$response>, Status> {
                answer(stringify!($rpc), $by(&self.backend, request.into_inner()).await)
            })*
            $(async fn $both_fn(&self, request: Request<wire::$both_request>) -> Result<Response<wire::$both_response>, Status> {
                let (headers, _, request) = request.into_parts();
                let mut response = answer(stringify!($both), $both_by(&self.backend, request, &headers).await)?;
                response.metadata_mut().insert(CONFIRMATION_HEADER, 1.into());
                Ok(response)
            })*
        }
    };
}

control! {
    get {
        GetNode get_node(GetNodeRequest) -> GetNodeResponse = nodes::get;
        GetTask get_task(GetTaskRequest) -> GetTaskResponse = tasks::get;
        GetService get_service(GetServiceRequest) -> GetServiceResponse = services::get;
        GetNetwork get_network(GetNetworkRequest) -> GetNetworkResponse = networks::get;
        GetCluster get_cluster(GetClusterRequest) -> GetClusterResponse = clusters::get;
        GetSecret get_secret(GetSecretRequest) -> GetSecretResponse = secrets::get;
        GetConfig get_config(GetConfigRequest) -> GetConfigResponse = configs::get;
        GetResource get_resource(GetResourceRequest) -> GetResourceResponse = resources::get;
        GetVolume get_volume(GetVolumeRequest) -> GetVolumeResponse = volumes::get;
        GetExtension get_extension(GetExtensionRequest) -> GetExtensionResponse = extensions::get;
    }
    list_or_write {
        ListNodes list_nodes(ListNodesRequest) -> ListNodesResponse = nodes::list;
        ListTasks list_tasks(ListTasksRequest) -> ListTasksResponse = tasks::list;
        ListServices list_services(ListServicesRequest) -> ListServicesResponse = services::list;
        ListNetworks list_networks(ListNetworksRequest) -> ListNetworksResponse = networks::list;
        ListClusters list_clusters(ListClustersRequest) -> ListClustersResponse = clusters::list;
        ListServiceStatuses list_service_statuses(ListServiceStatusesRequest) -> ListServiceStatusesResponse = services::statuses;
        ListSecrets list_secrets(ListSecretsRequest) -> ListSecretsResponse = secrets::list;
        ListConfigs list_configs(ListConfigsRequest) -> ListConfigsResponse = configs::list;
        ListResources list_resources(ListResourcesRequest) -> ListResourcesResponse = resources::list;
        ListVolumes list_volumes(ListVolumesRequest) -> ListVolumesResponse = volumes::list;
        CreateService create_service(CreateServiceRequest) -> CreateServiceResponse = services::create;
        UpdateService update_service(UpdateServiceRequest) -> UpdateServiceResponse = services::update;
        RemoveService remove_service(RemoveServiceRequest) -> RemoveServiceResponse = services::remove;
        RemoveTask remove_task(RemoveTaskRequest) -> RemoveTaskResponse = tasks::remove;
        CreateNetwork create_network(CreateNetworkRequest) -> CreateNetworkResponse = networks::create;
        RemoveNetwork remove_network(RemoveNetworkRequest) -> RemoveNetworkResponse = networks::remove;
        CreateSecret create_secret(CreateSecretRequest) -> CreateSecretResponse = secrets::create;
        UpdateSecret update_secret(UpdateSecretRequest) -> UpdateSecretResponse = secrets::update;
        RemoveSecret remove_secret(RemoveSecretRequest) -> RemoveSecretResponse = secrets::remove;
        CreateConfig create_config(CreateConfigRequest) -> CreateConfigResponse = configs::create;
        UpdateConfig update_config(UpdateConfigRequest) -> UpdateConfigResponse = configs::update;
        RemoveConfig remove_config(RemoveConfigRequest) -> RemoveConfigResponse = configs::remove;
        CreateResource create_resource(CreateResourceRequest) -> CreateResourceResponse = resources::create;
        UpdateResource update_resource(UpdateResourceRequest) -> UpdateResourceResponse = resources::update;
        RemoveResource remove_resource(RemoveResourceRequest) -> RemoveResourceResponse = resources::remove;
        CreateVolume create_volume(CreateVolumeRequest) -> CreateVolumeResponse = volumes::create;
        UpdateVolume update_volume(UpdateVolumeRequest) -> UpdateVolumeResponse = volumes::update;
        RemoveVolume remove_volume(RemoveVolumeRequest) -> RemoveVolumeResponse = volumes::remove;
        CreateExtension create_extension(CreateExtensionRequest) -> CreateExtensionResponse = extensions::create;
        RemoveExtension remove_extension(RemoveExtensionRequest) -> RemoveExtensionResponse = extensions::remove;
        UpdateCluster update_cluster(UpdateClusterRequest) -> UpdateClusterResponse = clusters::update;
    }
    machine {
        UpdateNode update_node(UpdateNodeRequest) -> UpdateNodeResponse = nodes::update;
        RemoveNode remove_node(RemoveNodeRequest) -> RemoveNodeResponse = nodes::remove;
    }
}
