//! A lock service with a registry, on three machines.
//!
//! `cargo run -p statehouse --example three_members` plays a whole cluster on this machine: see `play.rs`.

mod play;

use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Uri};
use axum::response::IntoResponse;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use statehouse::inspect::{Feed, command_route, serve};
use statehouse::prelude::*;
use statehouse::service::{Refusal, Service, Shutdown, StoreRefusal};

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
    #[references(Lock, cascade)]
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
    /// Nobody holds the lock, or the address is already registered.
    #[error(transparent)]
    Store(StoreRefusal),
}

impl Refusal for LockError {
    fn from_store(refusal: StoreRefusal) -> Option<Self> {
        Some(Self::Store(refusal))
    }

    fn http_status(&self) -> u16 {
        match self {
            Self::HeldBy(_) => 409,
            Self::Store(refusal) => refusal.http_status(),
        }
    }
}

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
                tx.delete::<Lock>(&name)?;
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
                tx.create(Endpoint {
                    address,
                    service,
                    lock: name,
                    meta,
                })?;
                Ok(token)
            }
            (_, Some(lock)) => Err(LockError::HeldBy(lock.holder.clone()).into()),
            (_, None) => Err(LockError::Store(StoreRefusal::not_found::<Lock>(&name)).into()),
        }
    }
}

/// Ends a lease that nobody has renewed. A new leader counts from zero, so no lease ends early.
async fn expire(store: Store<Tables>, item: Item<Lock>) -> Result<Next, Failure> {
    let lock = &item.object;
    let lease = Duration::from_secs(lock.seconds.into());
    if item.is_gone {
        return Ok(Next::Done);
    }
    if item.unchanged_for < lease {
        return Ok(Next::After(lease.saturating_sub(item.unchanged_for)));
    }
    let ended = store.update_async(|tx| match tx.get::<Lock>(&lock.name) {
        Some(now) if now.meta.version == lock.meta.version => {
            tx.delete::<Lock>(&lock.name).map(drop)
        }
        _ => Ok(()),
    });
    ended.await?;
    Ok(Next::Done)
}

/// `GET /services/NAME` returns the endpoints of a service, in pages.
async fn endpoints(
    State(feed): State<Feed<Endpoint, Tables>>,
    Path(name): Path<String>,
    uri: Uri,
) -> impl IntoResponse {
    feed.page(Endpoint::BY_SERVICE.eq(&name), &uri).await
}

/// `GET /services/NAME/events` sends them all and then their changes, as server-sent events.
async fn events(
    State(feed): State<Feed<Endpoint, Tables>>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> impl IntoResponse {
    feed.stream(Endpoint::BY_SERVICE.eq(&name), &headers)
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
    let member = Raft::builder(id).members(&MEMBERS).dir(dir);
    let store = Store::<Tables>::new(member.open_or_create()?)?;
    let mut service = Service::new(&store, &Shutdown::default());
    let locks = Reconciler::new(&store, Query::<Lock>::all());
    service.reconcile("expiry", locks, expire);
    let commands = Commands::<Request>::new(&store);
    let inspector = Inspector::new(&store)
        .table::<Lock>()
        .table::<Endpoint>()
        .commands(&commands)
        .service(&service);
    let routes = Router::new()
        .route("/services/{name}", get(endpoints))
        .route("/services/{name}/events", get(events))
        .with_state(Feed::new(&store))
        .merge(command_route(commands))
        .merge(inspector.without_token().router());
    serve(&mut service, address, routes).await?;
    service.run().await
}

fn main() -> Result<(), Failure> {
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [id, dir, address] => run(MemberId::new(id.parse()?), dir, address),
        other => play::play(other),
    }
}
