//! `/networks`: those of the cluster, and the local ones of the engine.
//!
//! As with Docker, the local networks need no leader.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use regex_lite::RegexBuilder;
use serde_json::{Value, json};
use store_objects::Annotated as _;
use store_objects::network::is_ingress;
use store_objects::phrases::IN_USE_BY;
use store_objects::wire::{
    CreateNetworkRequest, Network, NetworkSpec, RemoveNetworkRequest, Service, Task,
};
use tokio::time::{Instant, sleep};

use super::respond;
use crate::call::Call;
use crate::control::Control;
use crate::engine::{Engine, local_network};
use crate::error::{Error, Result};
use crate::filters::Filters;
use crate::json::{FromJson as _, ToJson as _, array};
use crate::lookup::{self, Listed as _, Selection};
use crate::network_status;
use crate::objects::network::{Summary, driver, is_predefined};
use crate::path::ApiVersion;
use crate::query::flag;

/// Maximum size of a compiled pattern in a filter, in bytes: enough for any name.
const PATTERN_BYTES_MAX: usize = 8 << 10;
/// How long a removal waits until the tasks of removed services are told to stop, which usually takes milliseconds.
const STOP_MAX: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_millis(20);

pub(crate) async fn list(call: Call<'_>) -> Result<Response> {
    let filters = call
        .query
        .filters()?
        .only(&["dangling", "driver", "id", "label", "name", "scope", "type"])?;
    let networks = match selected(&call.control, &filters).await {
        Err(_) if call.engine.is_some() && filters.allows("scope", |scope| scope != "swarm") => {
            selected(&call.control.local(), &filters).await?
        }
        networks => networks?,
    };
    let mut shown: Vec<_> = networks
        .iter()
        .map(|network| Summary(network).to_json())
        .collect();
    if let Some(engine) = call.engine
        && filters.allows("scope", |scope| scope != "swarm")
        && let Ok(Value::Array(known)) = engine.get_json(&call.with_query("/networks")?).await
    {
        shown.extend(
            known
                .iter()
                .filter(|network| network["Scope"] != "swarm")
                .map(Value::to_json),
        );
    }
    let mut out = Vec::new();
    array(&mut out, shown, |network, out| out.extend(network));
    Ok(respond::written(out))
}

pub(crate) async fn inspect(call: Call<'_>, id: &str) -> Result<Response> {
    let network = match call.query.text("scope") {
        "swarm" => Some(lookup::find(&call.control, id).await?),
        "" => match of_cluster(&call.control, call.engine, id).await {
            // `docker compose` creates a local network only after the status 404.
            Err(_)
                if matches!(
                    of_cluster(&call.control.local(), call.engine, id).await,
                    Ok(None)
                ) =>
            {
                None
            }
            network => network?,
        },
        _ => None,
    };
    let Some(network) = network else {
        return call.pass_on().await;
    };
    // An engine that runs the network also knows its containers and peers.
    let target = call.with_query(&format!("/networks/{}", network.id))?;
    let mut shown = match call.engine {
        Some(engine) if let Ok(known @ Value::Object(_)) = engine.get_json(&target).await => known,
        _ => serde_json::from_slice(&Summary(&network).to_json()).unwrap_or_default(),
    };
    if call.version >= ApiVersion::WITH_NETWORK_STATUS
        && let Some(status) = network_status::of(&call.control, &network).await?
    {
        shown["Status"] = status;
    }
    Ok(respond::json(&shown))
}

pub(crate) async fn create(mut call: Call<'_>) -> Result<Response> {
    let json = call.json().await?;
    let name: String = json.get("Name")?;
    let same_name = Selection {
        names: vec![name.clone()],
        ..Selection::default()
    };
    let taken = || {
        let text = format!("network with name {name} already exists");
        Error::new(StatusCode::CONFLICT, text)
    };
    let is_of_cluster =
        json.get::<String>("Driver")? == "overlay" || json.get::<String>("Scope")? == "swarm";
    let is_local = !is_of_cluster || json.get("ConfigOnly")?;
    match Network::list(&call.control, same_name).await {
        Ok(found) if !found.is_empty() => return Err(taken()),
        Err(error) if !is_local => return Err(error),
        _ => {}
    }
    if is_local {
        return call.pass_on().await;
    }
    // The leader asks only its own engine, which may not be this manager's engine.
    if let Some(Engine { socket, .. }) = call.engine
        && local_network(socket, &name).await.is_some()
    {
        return Err(taken());
    }
    let spec = Some(NetworkSpec::read(&json)?);
    let created = call.control.call(CreateNetworkRequest { spec }).await?;
    let answer = json!({ "Id": created.network.unwrap_or_default().id, "Warning": "" });
    Ok((StatusCode::CREATED, respond::json(&answer)).into_response())
}

pub(crate) async fn remove(call: Call<'_>, id: &str) -> Result<Response> {
    let network = match (
        of_cluster(&call.control, call.engine, id).await,
        call.engine,
    ) {
        (Err(error), Some(engine)) if error.status().is_server_error() => {
            match engine.get_json(&format!("/networks/{id}")).await {
                Ok(network) if network["Scope"] != "swarm" => None,
                _ => return Err(error),
            }
        }
        (network, _) => network?,
    };
    let Some(network) = network else {
        return call.pass_on().await;
    };
    let request = RemoveNetworkRequest {
        network_id: network.id,
        name: String::new(),
    };
    let end = Instant::now() + STOP_MAX;
    // `docker stack rm` removes a network right after its services, often before their tasks are told to stop.
    while let Err(error) = call.control.call(request.clone()).await {
        if Instant::now() > end || !names_task_of_service(&call.control, &error).await {
            return Err(error);
        }
        sleep(RETRY_AFTER).await;
    }
    Ok(respond::no_content())
}

/// Whether a removal has failed for a task whose service no longer uses the network, and not for an attached container.
async fn names_task_of_service(control: &Control, error: &Error) -> bool {
    let text = error.to_string();
    let Some(id) = blocking_task(&text) else {
        return false;
    };
    let task = lookup::find::<Task>(control, id).await;
    !task.is_ok_and(|task| task.service_id.is_empty())
}

/// Returns the ID of the task that keeps a network from being removed. The error names the task only in its message.
fn blocking_task(message: &str) -> Option<&str> {
    let (_, user) = message.split_once(&format!(" {IN_USE_BY} {} ", Task::KIND))?;
    user.split(';').next()
}

/// Returns the network of the cluster that a text means, or `None` if the engine must answer.
async fn of_cluster(
    control: &Control,
    engine: Option<&Engine>,
    text: &str,
) -> Result<Option<Network>> {
    let mut found = lookup::candidates::<Network>(control, text).await;
    if let Some(engine) = engine {
        let is_exact = match &mut found {
            Ok(found) => {
                found.retain(|network| !is_predefined(network));
                if found.is_empty() {
                    return Ok(None);
                }
                found.iter().any(|it| it.id == text || it.name() == text)
            }
            Err(error) => !error.is_not_found(),
        };
        // A local network's name, such as `db`, can also be the beginning of an ID.
        if !is_exact {
            match engine.get_json(&format!("/networks/{text}")).await {
                Ok(network) if network["Scope"] != "swarm" => return Ok(None),
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
    }
    lookup::only(found?, "network", text).map(Some)
}

async fn selected(control: &Control, filters: &Filters) -> Result<Vec<Network>> {
    if let Some(other) = filters
        .values("type")
        .iter()
        .find(|kind| *kind != "custom" && *kind != "builtin")
    {
        return Err(Error::invalid(format!(
            "invalid filter: 'type'='{other}'; use custom or builtin"
        )));
    }
    let labels = filters.selection().labels;
    let mut networks = Network::list(
        control,
        Selection {
            labels,
            ..Selection::default()
        },
    )
    .await?;
    let (id_matches, name_matches) = (patterns(filters, "id")?, patterns(filters, "name")?);
    networks.retain(|network| {
        !is_predefined(network)
            && filters.allows("scope", |scope| scope == "swarm")
            && filters.allows("type", |kind| kind == "custom")
            && filters.allows("driver", |name| name == driver(network).name)
            && id_matches(&network.id)
            && name_matches(network.name())
    });
    if let Some(dangling) = filters.values("dangling").first() {
        let (dangling, used) = (
            flag("dangling", dangling)?,
            used_by_services(control).await?,
        );
        networks.retain(|network| dangling != (is_ingress(network) || used.contains(&network.id)));
    }
    Ok(networks)
}

/// Returns the test for a filter whose values are regular expressions.
fn patterns(filters: &Filters, key: &str) -> Result<impl Fn(&str) -> bool + use<>> {
    let mut patterns = Vec::new();
    for text in filters.values(key) {
        let pattern = RegexBuilder::new(text)
            .size_limit(PATTERN_BYTES_MAX)
            .build();
        patterns.push(pattern.map_err(|error| {
            Error::invalid(format!("invalid filter: '{key}'='{text}'; {error}"))
        })?);
    }
    Ok(move |text: &str| {
        patterns.is_empty() || patterns.iter().any(|pattern| pattern.is_match(text))
    })
}

async fn used_by_services(control: &Control) -> Result<BTreeSet<String>> {
    let mut used = BTreeSet::new();
    for service in Service::list(control, Selection::default()).await? {
        let spec = service.spec.unwrap_or_default();
        let of_task = spec.task.iter().flat_map(|task| &task.networks);
        used.extend(
            of_task
                .chain(&spec.networks)
                .map(|network| network.target.clone()),
        );
    }
    Ok(used)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_blocking_task_is_found_also_before_details() {
        for (message, task) in [
            ("network n1 is in use by task t1", Some("t1")),
            ("network n1 is in use by task t1; stop it", Some("t1")),
            ("network n1 is in use by service s1", None),
        ] {
            assert_eq!(blocking_task(message), task, "{message}");
        }
    }
}
