//! What a locked manager serves: the call that unlocks it, and the same error for all others.
//!
//! It borrows the listeners of the real server. So clients wait in their queues while the state is read, and a container that has
//! mounted the Docker socket keeps it.

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::time::Duration;

use control_rpc::statehouse::lock_server::{Lock, LockServer};
use control_rpc::statehouse::{CheckLockRequest, CheckLockResponse, UnlockRequest, UnlockResponse};
use control_rpc::unlock_key::{self, LOCKED};
use futures_util::FutureExt as _;
use proposer::Key;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::{Request, Response, Status};

use super::docker::{DockerServer, DockerSocket};
use super::limits::Limits;
use super::listeners::connections;
use super::monitoring::{MonitoringPort, serve_locked};
use crate::manager::shutdown::{self, ShutdownTrigger};

/// Time for the last responses. A client that never closes its connection must not delay the start for longer.
const LAST_RESPONSES: Duration = Duration::from_secs(3);
/// Far more than a key.
const REQUEST_BYTES_MAX: usize = 4 << 10;

/// Accepts a key, or says what is wrong with it.
pub(crate) type TryKey = Arc<dyn Fn(&Key) -> Result<(), String> + Send + Sync>;

/// Serves until `try_key` has accepted a key.
pub(crate) async fn serve(
    local: &UnixListener,
    docker: Option<&DockerSocket>,
    monitoring: Option<&MonitoringPort>,
    limits: &Limits,
    try_key: TryKey,
) -> io::Result<()> {
    let (trigger, unlocked) = shutdown::channel();
    let mut background = JoinSet::new();
    if let Some(port) = monitoring {
        background.spawn(serve_locked(port.listener.try_clone()?).boxed());
    }
    let docker = docker.map(|socket| {
        socket.listener.try_clone().map(|listener| DockerSocket {
            listener,
            engine: socket.engine.clone(),
            version: 0,
        })
    });
    let (docker, in_memory) =
        DockerServer::start(docker.transpose()?, String::new(), None, limits, &unlocked)?;
    let connections = connections(local.try_clone()?, None, in_memory, limits)?;
    let lock =
        LockServer::new(Locked { try_key, trigger }).max_decoding_message_size(REQUEST_BYTES_MAX);
    let routes = Routes::new(lock)
        .into_axum_router()
        .fallback(async || Status::unavailable(LOCKED).into_http::<axum::body::Body>());
    let serving = Server::builder()
        .add_routes(routes.into())
        .serve_with_incoming_shutdown(connections, unlocked.begun());
    tokio::select! {
        served = serving => served.map_err(io::Error::other)?,
        () = async { unlocked.begun().await; sleep(LAST_RESPONSES).await } => {}
    }
    docker.finish().await;
    Ok(())
}

struct Locked {
    try_key: TryKey,
    trigger: ShutdownTrigger,
}

#[tonic::async_trait]
impl Lock for Locked {
    async fn unlock(
        &self,
        request: Request<UnlockRequest>,
    ) -> Result<Response<UnlockResponse>, Status> {
        let key = unlock_key::parse(&request.get_ref().key).map_err(|error| error.to_string());
        key.and_then(|key| (self.try_key)(&key.into()))
            .map_err(Status::invalid_argument)?;
        self.trigger.begin();
        Ok(Response::new(UnlockResponse {}))
    }

    async fn check(
        &self,
        _: Request<CheckLockRequest>,
    ) -> Result<Response<CheckLockResponse>, Status> {
        Err(Status::unavailable(LOCKED))
    }
}
