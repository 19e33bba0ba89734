//! `/_ping`, `/version` and `/info`: the engine's answers with this manager's part of the swarm, or the manager's alone.

use std::env::consts::{ARCH, OS};

use axum::http::HeaderValue;
use axum::response::{IntoResponse as _, Response};
use controlapi_rpc::split_host_port;
use serde_json::{Value, json};
use store_objects::wire::{Cluster, Node};

use super::respond;
use crate::call::Call;
use crate::control::Control;
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::json::ToJson as _;
use crate::lookup;
use crate::objects::node::is_listed;
use crate::pairs::Machine;
use crate::path::ApiVersion;
use crate::rotation;

/// The header from which clients choose their version.
pub(crate) const API_VERSION: &str = "api-version";
/// The node ID that a server without a remote port shows, so that clients ask for it and get [`no_node`].
pub(crate) const NO_NODE: &str = "local";

const RELEASE: &str = env!("CARGO_PKG_VERSION");

pub(crate) async fn ping(call: Call<'_>, is_manager: bool) -> Result<Response> {
    let mut response = match call.engine {
        Some(engine) if let Ok(response) = engine.get_exactly("/_ping").await => response,
        _ => (
            [
                ("ostype", OS),
                ("cache-control", "no-store"),
                ("swarm", "inactive"),
            ],
            "OK",
        )
            .into_response(),
    };
    let headers = response.headers_mut();
    let version = offered(
        headers
            .get(API_VERSION)
            .and_then(|header| header.to_str().ok()),
    );
    headers.insert(API_VERSION, version.into());
    if is_manager {
        headers.insert("swarm", HeaderValue::from_static("active/manager"));
    }
    Ok(response)
}

pub(crate) async fn version(call: Call<'_>) -> Result<Response> {
    let arch = match ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let mut version = of_engine(call.engine, "/version").await.ok().flatten().unwrap_or_else(|| {
        json!({ "Platform": { "Name": "Statehouse" }, "Version": RELEASE, "Os": OS, "Arch": arch, "Components": [] })
    });
    version["ApiVersion"] = offered(version["ApiVersion"].as_str()).to_string().into();
    // Requests about containers must suit the engine, too.
    let oldest = version["MinAPIVersion"]
        .as_str()
        .and_then(ApiVersion::parse);
    version["MinAPIVersion"] = oldest
        .unwrap_or(ApiVersion::OLDEST)
        .max(ApiVersion::OLDEST)
        .to_string()
        .into();
    if let Some(components) = version["Components"].as_array_mut() {
        components.push(json!({ "Name": "Statehouse", "Version": RELEASE }));
    }
    Ok(respond::json(&version))
}

/// `manager` is `None` while the server manages no cluster. The engine's part about swarms then stays as it is.
pub(crate) async fn info(
    call: Call<'_>,
    manager: Option<&str>,
    warning: Option<String>,
) -> Result<Response> {
    let mut problem = None;
    let (cluster, machines) = match manager {
        None => (None, Vec::new()),
        Some(_) => match members(&call.control).await {
            Ok(members) => members,
            Err(error) if error.is_locked() => (None, Vec::new()),
            Err(error) => {
                problem = Some(error);
                members(&call.control.local()).await?
            }
        },
    };
    let mut warnings = rotation::warnings(cluster.as_ref(), &machines);
    warnings.extend(warning.map(|text| format!("WARNING: {text}")));
    let own_id = manager.unwrap_or_default();
    let own = machines.iter().position(|machine| machine.has(own_id));
    let engine_problem = own.and_then(|index| machines[index].engine_problem());
    let nodes: Vec<_> = machines.into_iter().map(Machine::shown).collect();
    let own = own.map(|index| &nodes[index]);
    let mut info = match of_engine(call.engine, "/info").await {
        Ok(Some(info)) => info,
        missing => json!({
            "ID": own_id,
            "Name": own.and_then(|node| node.description.as_deref()).map_or("", |own| &own.hostname),
            "ServerVersion": RELEASE,
            "OSType": OS,
            "Architecture": ARCH,
            "Containers": 0,
            "Images": 0,
            "Plugins": { "Volume": [], "Network": ["overlay"], "Log": [] },
            "Swarm": { "NodeID": "", "NodeAddr": "", "LocalNodeState": "inactive", "ControlAvailable": false, "Error": "", "RemoteManagers": null },
            "Warnings": missing.err().map(|error| [format!("WARNING: {error}")]),
        }),
    };
    if manager.is_some() {
        info["Swarm"] = match cluster {
            Some(cluster) => swarm(&cluster, &nodes, own),
            None => json!({ "LocalNodeState": "locked", "ControlAvailable": false }),
        };
        if let Some(problem) = engine_problem {
            info["Swarm"]["Error"] = problem.into();
        }
    }
    if !warnings.is_empty() {
        let others = info["Warnings"].as_array().cloned().unwrap_or_default();
        let all = others
            .into_iter()
            .chain(warnings.into_iter().map(Value::from));
        info["Warnings"] = all.collect();
    }
    // Without a leader, Docker names the managers that it knows, but does not count them.
    if let Some(problem) = problem {
        let swarm = &mut info["Swarm"];
        swarm["Error"] = problem.to_string().into();
        (swarm["Nodes"], swarm["Managers"]) = (0.into(), 0.into());
    }
    Ok(respond::json(&info))
}

async fn members(control: &Control) -> Result<(Option<Cluster>, Vec<Machine>)> {
    let cluster = lookup::cluster(control).await?;
    Ok((Some(cluster), Machine::all(control).await?))
}

pub(crate) fn no_node() -> Error {
    Error::not_found(
        "this server has no remote port, so it is not a node and none can join; start it with --listen-remote or --engine",
    )
}

fn swarm(cluster: &Cluster, nodes: &[Node], own: Option<&Node>) -> Value {
    let manager = |node: &Node| {
        Some(json!({ "NodeID": node.id, "Addr": node.manager_status.as_ref()?.addr }))
    };
    let managers: Vec<_> = nodes.iter().filter_map(manager).collect();
    let address = own.and_then(|node| split_host_port(&node.manager_status.as_ref()?.addr));
    json!({
        "NodeID": own.map_or(NO_NODE, |node| &node.id),
        "NodeAddr": address.map_or("", |(host, _)| host),
        "LocalNodeState": "active",
        "ControlAvailable": true,
        "Error": "",
        "Nodes": nodes.iter().filter(|node| is_listed(node)).count(),
        "Managers": managers.len(),
        "RemoteManagers": managers,
        "Cluster": serde_json::from_slice::<Value>(&cluster.to_json()).ok(),
    })
}

/// Returns the version for clients that negotiate. Their requests about containers must suit the engine, too.
fn offered(of_engine: Option<&str>) -> ApiVersion {
    let of_engine = of_engine.and_then(ApiVersion::parse);
    of_engine.map_or(ApiVersion::NEWEST, |version| {
        version.min(ApiVersion::NEWEST)
    })
}

/// Returns the object that the engine answers with, if there is an engine.
async fn of_engine(engine: Option<&Engine>, path: &str) -> Result<Option<Value>> {
    let Some(engine) = engine else {
        return Ok(None);
    };
    Ok(Some(engine.get_json(path).await?).filter(Value::is_object))
}
