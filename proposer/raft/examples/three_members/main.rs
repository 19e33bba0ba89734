//! A lock service with a registry, on three machines.
//!
//! `cargo run -p proposer-raft --example three_members` plays a whole cluster on this machine: see `play.rs`.

mod play;

use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Sse, sse::Event};
use axum::routing::{get, put};
use axum::{Json, Router};
use futures_util::TryStreamExt;
use proposer_raft::{MemberId, Raft};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read, Store, Watch, WriteTx, schema};
use store_inspect::Inspector;
use store_service::{
    CommandError, Commands, ExecuteError, Failure, Item, Next, Receipt, Reconciler, Refusal,
    RequestId, TypedCommand,
};
use tokio::net::TcpListener;

/// A lease. It ends if its holder does not renew it for `seconds`.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Lock {
    #[key]
    name: String,
    holder: String,
    /// The fencing token: greater than that of every earlier holder.
    token: u64,
    seconds: u16,
    meta: Meta,
}

/// An address of a service. It is listed as long as a lock is held.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Endpoint {
    #[key]
    address: String,
    #[index]
    service: String,
    #[index]
    lock: String,
    meta: Meta,
}

schema! { struct Tables { Lock, Endpoint, Receipt } }

#[derive(Serialize, Deserialize)]
struct Request {
    lock: String,
    #[serde(flatten)]
    action: Action,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Acquire {
        holder: String,
        seconds: u16,
    },
    Renew {
        token: u64,
    },
    Release {
        token: u64,
    },
    Register {
        token: u64,
        service: String,
        address: String,
    },
}

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
enum LockError {
    #[error("{0} holds the lock")]
    HeldBy(String),
    #[error("nobody holds the lock")]
    Free,
    #[error("the address is already registered")]
    AddressTaken,
}

impl Refusal for LockError {}

impl TypedCommand for Request {
    type Schema = Tables;
    /// The fencing token.
    type Reply = u64;
    type Error = LockError;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<u64, ExecuteError<LockError>> {
        let (name, meta) = (self.lock.clone(), Meta::default());
        match (self.action.clone(), tx.get::<Lock>(&name).cloned()) {
            (Action::Acquire { holder, seconds }, None) => {
                let token = tx.version().get();
                tx.create(Lock {
                    name,
                    holder,
                    token,
                    seconds,
                    meta,
                })?;
                Ok(token)
            }
            (Action::Renew { token }, Some(lock)) if lock.token == token => {
                // The new version restarts the lease.
                tx.modify::<Lock>(&name, |_| {})?;
                Ok(token)
            }
            (Action::Release { token }, Some(lock)) if lock.token == token => {
                release(tx, &name)?;
                Ok(token)
            }
            (
                Action::Register {
                    token,
                    service,
                    address,
                },
                Some(lock),
            ) if lock.token == token => {
                if tx.get::<Endpoint>(&address).is_some() {
                    return Err(LockError::AddressTaken.into());
                }
                tx.create(Endpoint {
                    address,
                    service,
                    lock: name,
                    meta,
                })?;
                Ok(token)
            }
            (_, Some(lock)) => Err(LockError::HeldBy(lock.holder.clone()).into()),
            (_, None) => Err(LockError::Free.into()),
        }
    }
}

fn release(tx: &mut WriteTx<'_, Tables>, name: &str) -> Result<(), store_core::DeleteError> {
    let endpoints: Vec<_> = tx.find(Endpoint::BY_LOCK.eq(name)).cloned().collect();
    for endpoint in endpoints {
        tx.delete::<Endpoint>(&endpoint.address)?;
    }
    tx.delete::<Lock>(name).map(drop)
}

/// Ends a lease that nobody has renewed. A new leader counts from zero, so no lease ends early.
async fn expire(store: &Store<Tables>, item: Item<Lock>) -> Result<Next, Failure> {
    let lock = &item.object;
    let lease = Duration::from_secs(lock.seconds.into());
    if item.is_gone {
        return Ok(Next::Done);
    }
    if item.unchanged_for < lease {
        return Ok(Next::After(lease.saturating_sub(item.unchanged_for)));
    }
    let ended = store.update_async(|tx| match tx.get::<Lock>(&lock.name) {
        Some(now) if now.meta.version == lock.meta.version => release(tx, &lock.name),
        _ => Ok(()),
    });
    ended.await?;
    Ok(Next::Done)
}

/// `PUT /requests/ID` applies a request once, however often and wherever the client sends it.
async fn call(
    State(commands): State<Commands<Request>>,
    Path(id): Path<RequestId>,
    Json(request): Json<Request>,
) -> (StatusCode, String) {
    let error = match commands.send(&id, &request).await {
        Ok(token) => return (StatusCode::OK, token.value.to_string()),
        Err(error) => error,
    };
    let status = match error {
        CommandError::Refused(LockError::Free) => StatusCode::NOT_FOUND,
        CommandError::Refused(_)
        | CommandError::UnreadableRefusal { .. }
        | CommandError::IdReused => StatusCode::CONFLICT,
        CommandError::Unavailable(_) | CommandError::Unknown(_) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, error.to_string())
}

/// `GET /services/NAME` sends the addresses of a service: now, and whenever they change.
async fn addresses(
    State(store): State<Store<Tables>>,
    Path(name): Path<String>,
) -> impl IntoResponse {
    // Until this member has a state, its tables are empty. Let the client ask another member.
    if !store.view().has_state() {
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    let query = Endpoint::BY_SERVICE.eq(&name);
    let changes = store.follow(Watch::query(query.clone()));
    Ok(Sse::new(changes.map_ok(move |_| {
        let view = store.view();
        let addresses: Vec<_> = view.find(query.clone()).map(|at| &at.address).collect();
        Event::default().data(serde_json::json!(addresses).to_string())
    })))
}

/// The first members, with their addresses for each other. The same on all machines.
const MEMBERS: [(MemberId, &str); 3] = [
    (MemberId::new(1), "127.0.0.1:7101"),
    (MemberId::new(2), "127.0.0.1:7102"),
    (MemberId::new(3), "127.0.0.1:7103"),
];

/// Runs a member that serves clients at `address`. `dir` contains its certificate.
#[tokio::main]
async fn run(id: MemberId, dir: &str, address: &str) -> Result<(), Failure> {
    let store = Store::<Tables>::new(Raft::builder(id).members(&MEMBERS).dir(dir).open()?)?;
    let expiry = Reconciler::new(&store, Query::<Lock>::all());
    let commands = Commands::new(&store);
    let inspector = Inspector::new(&store)
        .table::<Lock>()
        .table::<Endpoint>()
        .commands(&commands)
        .reconciler("expiry", expiry.status());
    let routes = Router::new()
        .route("/requests/{id}", put(call).with_state(commands))
        .route("/services/{name}", get(addresses).with_state(store.clone()))
        .merge(inspector.router());
    tokio::select! {
        served = axum::serve(TcpListener::bind(address).await?, routes) => Ok(served?),
        end = expiry.run(|item| expire(&store, item)) => Err(end.into()),
    }
}

fn main() -> Result<(), Failure> {
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [id, dir, address] => run(MemberId::new(id.parse()?), dir, address),
        other => play::play(other),
    }
}
