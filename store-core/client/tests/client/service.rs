//! A service that records each run of a command, so that a test can rebuild the state of any version.

use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::middleware::from_fn;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use statehouse::inspect::{Feed, command_route, command_route_without_id, problem_details};
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, StoreRefusal};
use store_client::{Client, ClientOptions};

pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

/// The routes show the slots that are on.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Slot {
    #[key]
    pub(crate) id: u64,
    #[index]
    pub(crate) is_on: bool,
    pub(crate) mark: u64,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Run {
    #[key]
    pub(crate) version: u64,
    pub(crate) command: Switch,
    meta: Meta,
}

schema! { pub(crate) struct Tables { Slot, Run, Receipt } }

/// Turns one slot on and another off. It refuses if they are the same.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Switch {
    pub(crate) on: u64,
    pub(crate) off: u64,
    pub(crate) mark: u64,
    pub(crate) reply_bytes: usize,
}

pub(crate) const fn switch(on: u64, off: u64, mark: u64) -> Switch {
    Switch {
        on,
        off,
        mark,
        reply_bytes: 1,
    }
}

impl TypedCommand for Switch {
    type Schema = Tables;
    type Reply = String;
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<StoreRefusal>> {
        if self.on == self.off {
            return Err(StoreRefusal::not_found::<Slot>(&self.on).into());
        }
        let (version, mark, meta) = (tx.version().get(), self.mark, Meta::default());
        for (id, is_on) in [(self.on, true), (self.off, false)] {
            tx.upsert(Slot {
                id,
                is_on,
                mark,
                meta,
            })?;
        }
        tx.create(Run {
            version,
            command: self.clone(),
            meta,
        })?;
        Ok("x".repeat(self.reply_bytes))
    }
}

/// Keeps this many receipts.
pub(crate) fn keeping(receipts: usize) -> CommandOptions {
    let mut options = CommandOptions::default();
    options.receipts_max = receipts;
    options
}

/// Serves a store, and returns its port.
pub(crate) async fn serve(
    store: &Store<Tables>,
    options: CommandOptions,
) -> (u16, Commands<Switch>) {
    type Slots = State<Feed<Slot, Tables>>;
    let commands = Commands::with_options(store, options);
    let stream =
        async |feed: Slots, headers: HeaderMap| feed.stream(Slot::BY_IS_ON.eq(&true), &headers);
    let routes = Router::new()
        .route(
            "/slots",
            get(async |feed: Slots, uri: Uri| feed.page(Slot::BY_IS_ON.eq(&true), &uri).await),
        )
        .route(
            "/resumable",
            get(stream).with_state(Feed::new(store).resumable(1)),
        )
        .route("/events", get(stream))
        .with_state(Feed::new(store))
        .layer(from_fn(problem_details))
        .merge(command_route(commands.clone()))
        .merge(command_route_without_id(commands.clone()));
    (
        listen(routes.clone().nest("/below/{id}", routes)).await,
        commands,
    )
}

pub(crate) async fn listen(routes: Router) -> u16 {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(axum::serve(listener, routes).into_future());
    port
}

pub(crate) fn url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

pub(crate) fn client_with(ports: &[u16], change: impl FnOnce(&mut ClientOptions)) -> Client {
    let mut options = ClientOptions::default();
    (options.timeout, options.attempt_timeout) = (PATIENCE, PATIENCE);
    change(&mut options);
    Client::with_options(ports.iter().copied().map(url), options).unwrap()
}

pub(crate) fn client(port: u16) -> Client {
    client_with(&[port], |_| {})
}

pub(crate) fn store() -> Store<Tables> {
    Store::new(Loopback::new()).unwrap()
}

pub(crate) async fn soon<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, work).await.unwrap()
}

pub(crate) async fn until(holds: impl Fn() -> bool) {
    soon(async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}

#[track_caller]
pub(crate) fn assert_has(text: &dyn ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "`{part}` is not in: {text}");
}
