//! Networks: create, read, remove.

use std::sync::Arc;

use controlapi_rules::{self as validate, Invalid, PREDEFINED_LABEL, request};
use prost::Message as _;
use store_core::Read;
use store_objects::wire::{
    CreateNetworkRequest, CreateNetworkResponse, GetNetworkRequest, GetNetworkResponse,
    ListNetworksRequest, ListNetworksResponse, Network, NetworkSpec, RemoveNetworkRequest,
    RemoveNetworkResponse, Task, TaskState, list_networks_request,
};
use store_objects::{
    Annotated as _, FoldedName, Id, Orchestration, Subnet, network, service, task,
};

use super::services::require_no_rollback_to;
use crate::control::Control;
use crate::list::{Listing, Text};
use crate::refusal::Refusal;
use crate::write::{self, stored};

impl Control {
    /// Returns a network.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no network has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_network(
        &self,
        request: GetNetworkRequest,
    ) -> Result<GetNetworkResponse, Refusal> {
        let network = self.find::<Network>(&request.network_id, "network_id")?;
        Ok(GetNetworkResponse {
            network: Some(network),
        })
    }

    /// Returns the networks that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_networks(
        &self,
        request: ListNetworksRequest,
    ) -> Result<ListNetworksResponse, Refusal> {
        Ok(ListNetworksResponse {
            networks: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a network. An orchestrator that watches networks allocates its addresses.
    ///
    /// # Errors
    /// - `InvalidArgument`, `PermissionDenied`: the spec is invalid or can never be allocated, or a subnet overlaps with one of another
    ///   network.
    /// - `AlreadyExists`: the spec asks for a second ingress network, or another network has the name, in the cluster or on the engine
    ///   beside this manager.
    pub async fn create_network(
        &self,
        request: CreateNetworkRequest,
    ) -> Result<CreateNetworkResponse, Refusal> {
        let spec = validate::network_spec(request.spec.as_ref())?;
        let network = Network {
            id: self.ids.next(),
            spec: Some(spec.clone()),
            ..Network::default()
        };
        let name = network.name();
        if let Some(obstacle) =
            self.aside(spec.encoded_len(), || store_specs::network_obstacle(spec))
        {
            let text = format!("network {name} cannot be allocated: {obstacle}");
            return Err(Invalid::argument(text).at("spec").into());
        }
        if let Some(holder) = self.manager.local_network(name).await {
            return Err(Refusal::NameTaken {
                text: format!("network with name {name} already exists on the paired engine"),
                table: "local network",
                holder,
            });
        }
        let text = || "name conflicts with an existing object".to_owned();
        let created = self
            .write(network.encoded_len(), |tx| match network::ingress(tx) {
                Some(present) if spec.ingress => {
                    let id = present.id.clone();
                    Err(Refusal::IngressExists { id })
                }
                _ => {
                    let overlapping = overlapping(tx, spec).cloned();
                    let created = write::create(tx, network.clone(), text)?;
                    // Reported last: a second network of the same name usually has the same subnet.
                    if let Some(other) = overlapping {
                        validate::subnets_free(spec, &other)?;
                    }
                    Ok(created)
                }
            })
            .await?;
        Ok(CreateNetworkResponse {
            network: Some(created),
        })
    }

    /// Removes a network that is not in use.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no network has this id.
    /// - `FailedPrecondition`: the network is predefined; a service or a task is attached to it; it is the ingress network, and
    ///   a service publishes ports through it.
    pub async fn remove_network(
        &self,
        request: RemoveNetworkRequest,
    ) -> Result<RemoveNetworkResponse, Refusal> {
        let id = request.network_id;
        request::id(&id, "network_id")?;
        self.transact(id.len(), |tx| {
            let network = stored::<Network>(tx, &id)?;
            if label(network, PREDEFINED_LABEL) == Some("true") {
                return Err(Refusal::NetworkPredefined {
                    id: id.clone(),
                    name: network.name().to_owned(),
                });
            }
            if network::is_ingress(network) {
                require_no_published_ports(tx)?;
            } else {
                require_unused(tx, &id)?;
                require_no_rollback_to(tx, &**network, &id)?;
            }
            write::delete::<Network>(tx, &id)
        })
        .await?;
        Ok(RemoveNetworkResponse {})
    }
}

/// Returns a network with a subnet that overlaps with one of the spec's; if there are several, the first by id of those
/// that the index finds first.
fn overlapping<'a>(
    state: &'a impl Read<Schema = Orchestration>,
    spec: &NetworkSpec,
) -> Option<&'a Arc<Network>> {
    let configs = spec.ipam.iter().flat_map(|ipam| &ipam.configs);
    let wanted = configs.filter_map(|config| Subnet::parse(&config.subnet));
    let found = wanted.filter_map(|subnet| network::overlapping(state, &subnet, ""));
    found.min_by_key(|network| &network.id)
}

/// Returns an error if a service publishes a port through the ingress network.
fn require_no_published_ports(state: &impl Read<Schema = Orchestration>) -> Result<(), Refusal> {
    match state.find(service::BY_INGRESS.eq(&true)).next() {
        Some(service) => {
            let service = service.id.clone();
            Err(Refusal::IngressInUse { service })
        }
        None => Ok(()),
    }
}

/// Returns an error if a service, or a task that may still run, is attached to a network.
fn require_unused(state: &impl Read<Schema = Orchestration>, id: &str) -> Result<(), Refusal> {
    let in_use = |table, user: &str| Refusal::NetworkInUse {
        id: id.to_owned(),
        table,
        user: user.to_owned(),
    };
    if let Some(service) = state.find(service::BY_NETWORK.eq(Id::new(id))).next() {
        return Err(in_use("service", &service.id));
    }
    let running = i32::from(TaskState::Running);
    let may_run = |task: &&Arc<Task>| task.desired_state <= running && !task::has_ended(task);
    match state.find(task::BY_NETWORK.eq(Id::new(id))).find(may_run) {
        Some(task) => Err(in_use("task", &task.id)),
        None => Ok(()),
    }
}

fn selected(filters: &list_networks_request::Filters) -> Listing<'_, Network> {
    let list_networks_request::Filters {
        names,
        id_prefixes,
        labels,
        name_prefixes,
    } = filters;
    let name: Text<Network> = |network| Some(network.name().into());
    Listing::new()
        .text(
            names,
            |name| network::BY_NAME.eq(FoldedName::new(name)),
            name,
        )
        .prefix(
            name_prefixes,
            |prefix| network::BY_NAME.prefix(prefix),
            name,
        )
        .prefix(
            id_prefixes,
            |prefix| network::BY_ID.prefix(prefix),
            |network| Some((&*network.id).into()),
        )
        .labelled(labels, |network| Some(&network.annotations()?.labels))
}

fn label<'a>(network: &'a Network, key: &str) -> Option<&'a str> {
    network.annotations()?.labels.get(key).map(String::as_str)
}
