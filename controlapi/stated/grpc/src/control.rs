//! The `docker.swarmkit.v1.Control` service of a store. It passes each request to the method of [`controlapi::Control`] with its name.

mod addresses;
mod manager;

use std::fmt;
use std::path::PathBuf;

use controlapi::internal::Runtime as _;
use controlapi::{Control, Refusal};
use controlapi_rpc::control_server;
use controlapi_rpc::machine::{CONFIRMATION_HEADER, DEMOTE_HEADER, PROMOTE_HEADER, REMOVE_HEADER};
use controlapi_rpc::statehouse::ADDRESSES_HEADER;
use stated_manager::cluster::Cluster;
use store_core::Store;
use store_objects::Orchestration;
use store_objects::wire::{self, NodeRole};
use tonic::metadata::{AsciiMetadataValue, MetadataMap};
use tonic::{Request, Response, Status};

use self::manager::ThisManager;
use super::long_work::LongWork;

/// Serves `docker.swarmkit.v1.Control` from a store. Clones share one service.
#[derive(Clone)]
pub struct ControlService {
    control: Control,
    store: Store<Orchestration>,
    long_work: LongWork,
}

impl ControlService {
    /// Returns a service for this store.
    #[must_use]
    pub fn new(store: Store<Orchestration>) -> Self {
        Self::in_cluster(store, Cluster::default(), None)
    }

    /// Returns a service for the store of one of these managers. `engine` is the socket of the engine beside it.
    #[doc(hidden)]
    pub fn in_cluster(
        store: Store<Orchestration>,
        cluster: Cluster,
        engine: Option<PathBuf>,
    ) -> Self {
        let long_work = LongWork::new();
        let control = Control::new(store.clone())
            .with_manager(ThisManager { cluster, engine })
            .with_runtime(long_work.clone());
        Self {
            control,
            store,
            long_work,
        }
    }

    /// Returns how many addresses of a network are in use, as [`ADDRESSES_HEADER`] says it.
    async fn count_addresses(&self, network: wire::Network) -> Result<AsciiMetadataValue, Refusal> {
        let view = self.store.view();
        let counting = self.long_work.run(Box::new(move |steps| {
            Box::new(addresses::counts(&view, &network, steps))
        }));
        let counts: Box<String> = counting
            .await?
            .downcast()
            .expect("the value is that of the work");
        Ok(counts
            .parse()
            .expect("a header because it has only digits and separators"))
    }
}

impl fmt::Debug for ControlService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlService")
            .field("control", &self.control)
            .finish_non_exhaustive()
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

fn header(headers: &MetadataMap, name: &str) -> Option<String> {
    Some(String::from_utf8_lossy(headers.get(name)?.as_bytes()).into_owned())
}

/// Says that the headers of [`controlapi_rpc::machine`] were read.
fn confirmed<T>(mut response: Response<T>) -> Response<T> {
    response
        .metadata_mut()
        .insert(CONFIRMATION_HEADER, 1.into());
    response
}

/// Implements the service from a table of its RPCs, and the methods that are written out. For example, the line
///
/// `GetNode get_node(GetNodeRequest) -> GetNodeResponse;`
///
/// becomes
///
/// `async fn get_node(&self, request: Request<..>) -> .. { answer("GetNode", self.control.get_node(request.into_inner()).await) }`
macro_rules! control {
    ({ $($rpc:ident $method:ident($request:ident) -> $response:ident;)* } $($written:tt)*) => {
        #[tonic::async_trait]
        impl control_server::Control for ControlService {
            $(async fn $method(&self, request: Request<wire::$request>) -> Result<Response<wire::$response>, Status> {
                answer(stringify!($rpc), self.control.$method(request.into_inner()).await)
            })*
            $($written)*
        }
    };
}

control! {
    {
        GetNode get_node(GetNodeRequest) -> GetNodeResponse;
        GetTask get_task(GetTaskRequest) -> GetTaskResponse;
        GetService get_service(GetServiceRequest) -> GetServiceResponse;
        GetCluster get_cluster(GetClusterRequest) -> GetClusterResponse;
        GetSecret get_secret(GetSecretRequest) -> GetSecretResponse;
        GetConfig get_config(GetConfigRequest) -> GetConfigResponse;
        GetResource get_resource(GetResourceRequest) -> GetResourceResponse;
        GetVolume get_volume(GetVolumeRequest) -> GetVolumeResponse;
        GetExtension get_extension(GetExtensionRequest) -> GetExtensionResponse;
        ListNodes list_nodes(ListNodesRequest) -> ListNodesResponse;
        ListTasks list_tasks(ListTasksRequest) -> ListTasksResponse;
        ListServices list_services(ListServicesRequest) -> ListServicesResponse;
        ListNetworks list_networks(ListNetworksRequest) -> ListNetworksResponse;
        ListClusters list_clusters(ListClustersRequest) -> ListClustersResponse;
        ListServiceStatuses list_service_statuses(ListServiceStatusesRequest) -> ListServiceStatusesResponse;
        ListSecrets list_secrets(ListSecretsRequest) -> ListSecretsResponse;
        ListConfigs list_configs(ListConfigsRequest) -> ListConfigsResponse;
        ListResources list_resources(ListResourcesRequest) -> ListResourcesResponse;
        ListVolumes list_volumes(ListVolumesRequest) -> ListVolumesResponse;
        CreateService create_service(CreateServiceRequest) -> CreateServiceResponse;
        UpdateService update_service(UpdateServiceRequest) -> UpdateServiceResponse;
        RemoveService remove_service(RemoveServiceRequest) -> RemoveServiceResponse;
        RemoveTask remove_task(RemoveTaskRequest) -> RemoveTaskResponse;
        CreateNetwork create_network(CreateNetworkRequest) -> CreateNetworkResponse;
        RemoveNetwork remove_network(RemoveNetworkRequest) -> RemoveNetworkResponse;
        CreateSecret create_secret(CreateSecretRequest) -> CreateSecretResponse;
        UpdateSecret update_secret(UpdateSecretRequest) -> UpdateSecretResponse;
        RemoveSecret remove_secret(RemoveSecretRequest) -> RemoveSecretResponse;
        CreateConfig create_config(CreateConfigRequest) -> CreateConfigResponse;
        UpdateConfig update_config(UpdateConfigRequest) -> UpdateConfigResponse;
        RemoveConfig remove_config(RemoveConfigRequest) -> RemoveConfigResponse;
        CreateResource create_resource(CreateResourceRequest) -> CreateResourceResponse;
        UpdateResource update_resource(UpdateResourceRequest) -> UpdateResourceResponse;
        RemoveResource remove_resource(RemoveResourceRequest) -> RemoveResourceResponse;
        CreateVolume create_volume(CreateVolumeRequest) -> CreateVolumeResponse;
        UpdateVolume update_volume(UpdateVolumeRequest) -> UpdateVolumeResponse;
        RemoveVolume remove_volume(RemoveVolumeRequest) -> RemoveVolumeResponse;
        CreateExtension create_extension(CreateExtensionRequest) -> CreateExtensionResponse;
        RemoveExtension remove_extension(RemoveExtensionRequest) -> RemoveExtensionResponse;
        UpdateCluster update_cluster(UpdateClusterRequest) -> UpdateClusterResponse;
    }

    async fn get_network(
        &self,
        request: Request<wire::GetNetworkRequest>,
    ) -> Result<Response<wire::GetNetworkResponse>, Status> {
        let is_asked = request.metadata().contains_key(ADDRESSES_HEADER);
        let mut response = answer("GetNetwork", self.control.get_network(request.into_inner()).await)?;
        if is_asked && let Some(network) = response.get_ref().network.clone() {
            let counts = self.count_addresses(network).await?;
            response.metadata_mut().insert(ADDRESSES_HEADER, counts);
        }
        Ok(response)
    }

    async fn update_node(
        &self,
        request: Request<wire::UpdateNodeRequest>,
    ) -> Result<Response<wire::UpdateNodeResponse>, Status> {
        let (headers, _, request) = request.into_parts();
        let other = [(PROMOTE_HEADER, NodeRole::Manager), (DEMOTE_HEADER, NodeRole::Worker)]
            .into_iter()
            .find_map(|(name, role)| Some((header(&headers, name)?, role)));
        let result = match other {
            Some((other, role)) => self.control.update_node_pair(request, &other, role).await,
            None => self.control.update_node(request).await,
        };
        answer("UpdateNode", result).map(confirmed)
    }

    async fn remove_node(
        &self,
        request: Request<wire::RemoveNodeRequest>,
    ) -> Result<Response<wire::RemoveNodeResponse>, Status> {
        let (headers, _, request) = request.into_parts();
        let result = match header(&headers, REMOVE_HEADER) {
            Some(other) => self.control.remove_node_pair(request, &other).await,
            None => self.control.remove_node(request).await,
        };
        answer("RemoveNode", result).map(confirmed)
    }
}
