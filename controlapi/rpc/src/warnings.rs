//! Warns of a service that the server accepts, but that cannot work as written. The control API has no field for warnings, so its clients
//! ask here.

use store_objects::pairing::is_manager_process;
use store_objects::placement::Constraint;
use store_objects::wire::port_config::{Protocol, PublishMode};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    ListNetworksRequest, ListNodesRequest, Node, NodeRole, PortConfig, Service, ServiceSpec,
};
use store_objects::{placement, references};
use tonic::transport::Channel;

use crate::control_client::ControlClient;

/// The predefined network that stands for the network of a node's machine.
const HOST_NETWORK: &str = "host";
/// The port on which engines gossip, with TCP and UDP.
const GOSSIP_PORT: u32 = 7_946;
/// The UDP port of overlay networks, unless the cluster has chosen another.
const DEFAULT_DATA_PATH_PORT: u32 = 4_789;

/// Returns the warnings about a spec that names its networks by their IDs.
///
/// Some warnings depend on the cluster. They are left out if the server does not answer, because a warning must not fail a change.
pub async fn of_service(control: &mut ControlClient<Channel>, spec: &ServiceSpec) -> Vec<String> {
    let task = spec.task.as_deref();
    let mut warnings = task.map_or_default(placement::warnings);
    warnings.extend(of_unmet_constraints(control, spec).await);
    if let Some(resources) = task.and_then(|task| task.resources.as_ref())
        && resources.swap_bytes.is_some()
        && resources
            .limits
            .as_ref()
            .is_none_or(|limits| limits.memory_bytes == 0)
    {
        warnings
            .push("the limit on swap has no effect without a limit on memory; set both".to_owned());
    }
    if let Some(Runtime::Container(container)) = task.and_then(|task| task.runtime.as_ref())
        && let Some(kind) = container
            .healthcheck
            .as_ref()
            .and_then(|it| it.test.first())
        && !["NONE", "CMD", "CMD-SHELL"].contains(&&**kind)
    {
        warnings.push(
            "the health check does not begin with `CMD`, `CMD-SHELL` or `NONE`, so engines never run it, and the tasks stay in `starting`; put one of these words first".to_owned(),
        );
    }
    let ports = spec.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    let ingress: Vec<_> = ports
        .filter(|port| port.publish_mode() == PublishMode::Ingress)
        .collect();
    let networks = references::networks(spec);
    if (networks.len() > 1 || (networks.len() == 1 && !ingress.is_empty()))
        && let Some(host) = host_network(control).await
        && networks.iter().any(|network| network.target == host)
    {
        let advice = if networks.len() > 1 {
            "with another network; remove `host` or the other networks"
        } else {
            "with a port in ingress mode; remove the published ports, because the tasks listen on their nodes directly"
        };
        warnings.push(format!(
            "engines reject tasks that combine the network `host` {advice}"
        ));
    }
    if ingress.iter().any(|port| port.published_port != 0) {
        let managers = managers(control).await;
        warnings.extend(ingress.iter().filter_map(|port| {
            let (user, number) = (user_of(port, &managers)?, port.published_port);
            Some(format!(
                "the swarm needs port {number} for {user}, and publishing it can cut nodes off; publish another port"
            ))
        }));
    }
    warnings
}

/// Such a constraint stops all tasks of a global service, and no task waits to name it.
async fn of_unmet_constraints(
    control: &mut ControlClient<Channel>,
    spec: &ServiceSpec,
) -> Option<String> {
    let task = spec.task.as_deref()?;
    let constraints = Constraint::of_task(task);
    let is_global = matches!(spec.mode?, Mode::Global(_) | Mode::GlobalJob(_));
    // A constraint that can never be met has its own warning.
    if !is_global || constraints.is_empty() || Constraint::flaw(&constraints).is_some() {
        return None;
    }
    let response = control.list_nodes(ListNodesRequest::default()).await;
    let is_engine = |node: &&Node| node.description.is_some() && !is_manager_process(node);
    let nodes = response.ok()?.into_inner().nodes;
    let mut engines = nodes.iter().filter(is_engine);
    (!engines.any(|node| Constraint::all_match(&constraints, node))).then(|| {
        let all: Vec<_> = constraints.iter().map(|it| format!("`{it}`")).collect();
        format!(
            "no node meets {}, so this global service runs no task until one does; check the values",
            all.join(" and ")
        )
    })
}

/// Returns a warning if the server has dropped the registry credentials of a spec that a client has sent.
#[must_use]
pub fn of_credentials(sent: &ServiceSpec, stored: &Service) -> Option<&'static str> {
    let has_credentials = |spec: &ServiceSpec| match spec.task.as_ref()?.runtime.as_ref()? {
        Runtime::Container(container) => {
            Some(!container.pull_options.as_ref()?.registry_auth.is_empty())
        }
        _ => None,
    };
    let [had, has] = [sent, stored.spec.as_ref()?].map(|spec| has_credentials(spec) == Some(true));
    (had && !has).then_some(
        "the image has another registry, so the service has lost its credentials; if the image is private, log in and update with --with-registry-auth",
    )
}

/// Returns what the swarm itself uses a published port for.
fn user_of(port: &PortConfig, managers: &[Node]) -> Option<&'static str> {
    let number = port.published_port;
    let listens = |node: &Node| {
        let address = node
            .manager_status
            .as_ref()
            .and_then(|it| crate::split_host_port(&it.addr));
        address.is_some_and(|(_, port)| u32::from(port) == number)
    };
    let tunnels = |node: &Node| match node.vxlanudp_port {
        0 => number == DEFAULT_DATA_PATH_PORT,
        chosen => number == chosen,
    };
    match port.protocol() {
        _ if number == 0 => None,
        Protocol::Tcp | Protocol::Udp if number == GOSSIP_PORT => Some("the gossip of its engines"),
        Protocol::Tcp if managers.iter().any(listens) => Some("its managers"),
        Protocol::Udp if managers.iter().any(tunnels) => Some("its overlay networks"),
        _ => None,
    }
}

/// Returns the ID of the host's network.
async fn host_network(control: &mut ControlClient<Channel>) -> Option<String> {
    let mut request = ListNetworksRequest::default();
    request.filters.get_or_insert_default().names = vec![HOST_NETWORK.to_owned()];
    let response = control.list_networks(request).await.ok()?;
    Some(response.into_inner().networks.pop()?.id)
}

async fn managers(control: &mut ControlClient<Channel>) -> Vec<Node> {
    let mut request = ListNodesRequest::default();
    request.filters.get_or_insert_default().roles = vec![NodeRole::Manager.into()];
    let response = control.list_nodes(request).await;
    response.map_or_default(|it| it.into_inner().nodes)
}
