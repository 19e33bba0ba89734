//! `/swarm/init`, `/swarm/join` and `/swarm/leave`, and the answer of a server that manages no cluster.

use axum::http::StatusCode;
use axum::response::Response;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};

use super::respond;
use crate::call::Call;
use crate::change::{Change, Init, Reply};
use crate::error::{Error, Result};

/// Hands a request to the server, and waits for the outcome. `server` is `None` if the command line decides about the cluster.
pub(crate) async fn change(
    mut call: Call<'_>,
    verb: &str,
    server: Option<&mpsc::Sender<(Change, Reply)>>,
) -> Result<Response> {
    let Some(server) = server else {
        return Err(fixed(verb));
    };
    let change = match verb {
        "init" => Change::Init(Box::new(Init::read(call.json().await?)?)),
        "join" => Change::Join(Box::new(call.spec().await?)),
        _ => Change::Leave {
            force: call.query.flag("force")?,
        },
    };
    let (reply, outcome) = oneshot::channel();
    // A failure drops the reply.
    let _ = server.send((change, Reply(reply))).await;
    let node = outcome.await.map_err(|_| {
        Error::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            "the server has stopped meanwhile; its log says why. After its next start, `docker info` shows whether the request took effect",
        )
    })??;
    Ok(match verb {
        "init" => respond::json(&Value::String(node)),
        _ => respond::done(),
    })
}

/// Refuses a request about the cluster, with Docker's words for what this machine is.
pub(crate) async fn not_a_manager(call: Call<'_>) -> Result<Response> {
    let info = match call.engine {
        Some(engine) => engine.get_json("/info").await.unwrap_or_default(),
        None => Value::Null,
    };
    let swarm = &info["Swarm"];
    let advice = match swarm["LocalNodeState"].as_str() {
        None | Some("inactive") => {
            r#"Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again."#
        }
        Some(state) if state == "locked" || swarm["ControlAvailable"] == true => {
            "Its Docker Engine manages a swarm of its own; use the engine's socket, or take that swarm over with `stated import`."
        }
        Some(_) => {
            "Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node."
        }
    };
    Err(Error::unavailable(format!(
        "This node is not a swarm manager. {advice}"
    )))
}

fn fixed(verb: &str) -> Error {
    match verb {
        // On this path, the status 503 means that the node is in no swarm, which clients take for success.
        "leave" => Error::unsupported(
            "a manager of Statehouse cannot leave by itself; stop it, and run `docker node demote` and `docker node rm` on another one",
        ),
        _ => Error::unavailable(
            "This node is already part of a swarm. DOCKER_HOST names a manager of Statehouse; unset it to reach a Docker Engine",
        ),
    }
}
