//! The server of a process without a store, which is locked or waits for a cluster. It answers every call with the reason, except for
//! the call that unlocks it.
//!
//! It borrows the listeners of the real server. So clients wait in their queues while the state is read.

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::time::Duration;

use controlapi_rpc::statehouse::lock_server::{Lock, LockServer};
use controlapi_rpc::statehouse::{
    CheckLockRequest, CheckLockResponse, UnlockRequest, UnlockResponse,
};
use controlapi_rpc::unlock_key::{self, LOCKED};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use proposer::Key;
use stated_manager::cluster::Cluster;
use stated_manager::shutdown::{self, ShutdownTrigger};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tonic::{Request, Response, Status};

use super::caller::Origin;
use super::docker::Translator;
use super::http2;
use super::limits::Limits;
use super::listeners::connections;
use super::monitoring::{MonitoringPort, serve_not_ready};
use super::routes::Routes;

/// Time for the last responses. A client that never closes its connection must not delay the start for longer.
const LAST_RESPONSES: Duration = Duration::from_secs(3);
/// Far more than a key.
const REQUEST_BYTES_MAX: usize = 4 << 10;

/// Accepts a key, or says what is wrong with it.
pub(crate) type TryKey = Arc<dyn Fn(&Key) -> Result<(), String> + Send + Sync>;

/// Why the process has no store.
pub enum Reason {
    Locked(TryKey),
    /// It manages no cluster. The text says what to do.
    Waiting(String),
}

/// Serves until a key is accepted. A server that waits for a cluster serves until the future is dropped.
#[inline(never)]
pub fn serve<'a>(
    local: &'a UnixListener,
    docker: Option<&'a Translator>,
    monitoring: Option<&'a MonitoringPort>,
    limits: &'a Limits,
    reason: Reason,
) -> BoxFuture<'a, io::Result<()>> {
    Box::pin(async move {
        let (trigger, unlocked) = shutdown::channel();
        let trigger = Arc::new(trigger);
        let (routes, reason, in_memory) = match reason {
            Reason::Locked(try_key) => {
                let trigger = Arc::clone(&trigger);
                let lock = LockServer::new(Locked { try_key, trigger });
                (
                    Routes::new(Status::unavailable(LOCKED))
                        .with(lock.max_decoding_message_size(REQUEST_BYTES_MAX)),
                    LOCKED.to_owned(),
                    docker.map(|docker| docker.attach(String::new(), None, None, &unlocked)),
                )
            }
            Reason::Waiting(text) => (Routes::new(Status::failed_precondition(&text)), text, None),
        };
        let mut background = JoinSet::new();
        if let Some(port) = monitoring {
            background.spawn(serve_not_ready(port.listener.try_clone()?, reason).boxed());
        }
        let connections = connections(local.try_clone()?, None, in_memory, limits)?;
        let alone = Cluster::default();
        let handler = Arc::new(move |request, _: &Origin| routes.answer(request));
        tokio::select! {
            () = http2::serve(connections, handler, &alone, limits, unlocked.begun()) => {}
            () = async { unlocked.begun().await; sleep(LAST_RESPONSES).await } => {}
        }
        Ok(())
    })
}

struct Locked {
    try_key: TryKey,
    trigger: Arc<ShutdownTrigger>,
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
