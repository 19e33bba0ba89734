//! A service on a journal, set up as in the tutorial, and its clients.

use std::process::Command;
use std::time::Instant;

use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::routing::get;
use statehouse::inspect::{Feed, command_route};
use statehouse::prelude::*;
use statehouse::service::{Service, Shutdown};
use store_client::Client;

use crate::{Order, Reports, System};

/// With this variable, the program is the server.
pub(crate) const PORT: &str = "MIRRORS_SERVER_PORT";

schema! { pub(crate) struct Tables { Order, Receipt } }

impl TypedCommand for Order {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        Ok(tx.upsert(self.clone()).map(drop)?)
    }
}

pub(crate) async fn serve(port: u16) -> Result<(), Failure> {
    let store = Store::new(Journal::open_or_create("data", JournalOptions::default())?)?;
    store.set_quota(Some(32 << 20));
    let events =
        async |feed: State<Feed<Order, Tables>>, Path(agent): Path<u64>, headers: HeaderMap| {
            feed.stream(Query::key(&agent), &headers)
        };
    let routes = command_route(Commands::<Order>::new(&store)).route(
        "/{agent}",
        get(events).with_state(Feed::new(&store).resumable(1)),
    );
    let mut service = Service::new(&store, &Shutdown::default());
    statehouse::inspect::serve(&mut service, &format!("127.0.0.1:{port}"), routes).await?;
    service.run().await
}

pub(crate) struct Statehouse(Client);

impl System for Statehouse {
    fn server(port: u16) -> Command {
        let mut command = Command::new(std::env::current_exe().expect("the program has a path"));
        command.env(PORT, port.to_string());
        command
    }

    async fn connect(url: &str) -> Result<Self, Failure> {
        Ok(Self(Client::new([url])?))
    }

    async fn write(&mut self, order: &Order) -> Result<(), Failure> {
        self.0.send(&RequestId::random(), order).await?;
        Ok(())
    }

    async fn watch(url: &str, agent: u64, reports: Reports) -> Result<(), Failure> {
        let (mut mirror, mut last) = (
            Client::new([url])?
                .mirror::<Order>(&format!("/{agent}"))
                .await?,
            0,
        );
        tokio::spawn(async move {
            while mirror.changed().await.is_ok() {
                if let Some((_, order)) =
                    mirror.view().iter().find(|(_, order)| order.number > last)
                {
                    last = order.number;
                    _ = reports.send((last, Instant::now()));
                }
            }
        });
        Ok(())
    }
}
