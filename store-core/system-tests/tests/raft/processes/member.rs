//! The process of a member. It appends each line of its input, reports on its output, and ends with its input.

use std::future::ready;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use proposer_raft::{
    Connection, Identity, MemberId, Raft, Storage, Tls, Transport, TransportFuture,
};
use serde::{Deserialize, Serialize};
use store_core::{Event, Followed, Position, Query, Read as _, Store, Watch};
use store_service::{CommandOptions, Commands, while_leading};

use crate::ledger::{Append, Ledger, Line};
use crate::support::{ONE, THREE, TWO};

const FIRST: [(MemberId, &str); 3] = [(ONE, "a"), (TWO, "b"), (THREE, "c")];

/// The environment variable with the [`Setup`].
pub(super) const SETUP: &str = "MEMBER_SETUP";

#[derive(Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) place: usize,
    pub(super) dir: PathBuf,
    /// Where to connect to reach each member.
    pub(super) routes: [String; 3],
    pub(super) followed: Option<Position>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    Listens(SocketAddr),
    Leads(u64),
    Answer(String, Option<u64>),
    Followed {
        position: Position,
        is_snapshot: bool,
        lines: Vec<(u64, String)>,
    },
}

struct Routed(Tls, usize, [String; 3]);

impl Transport for Routed {
    fn address(&self) -> String {
        FIRST[self.1].1.to_owned()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        let place = FIRST.iter().position(|member| member.1 == address).unwrap();
        self.0.connect(&self.2[place])
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

fn report(report: &Report) {
    println!("\n{}", serde_json::to_string(report).unwrap());
}

#[tokio::main]
pub(super) async fn run(
    Setup {
        place,
        dir,
        routes,
        followed,
    }: Setup,
) {
    let tls = Tls::bind(
        ([127, 0, 0, 1], 0).into(),
        None,
        &Identity::read(&dir).unwrap(),
    )
    .unwrap();
    report(&Report::Listens(tls.address().parse().unwrap()));
    let storage = Storage::open(dir.join("log")).unwrap();
    let raft = Raft::builder(FIRST[place].0)
        .members(&FIRST)
        .transport(Routed(tls, place, routes))
        .storage(storage)
        .open_or_create();
    let store = Store::new(raft.unwrap()).unwrap();
    // Short, so that clients also repeat commands on other members.
    let mut options = CommandOptions::default();
    options.timeout = Duration::from_secs(2);
    let commands = Commands::with_options(&store, options);
    tokio::spawn(follow(store.clone(), followed));
    tokio::spawn(async move {
        while_leading(&store, |term| {
            report(&Report::Leads(term.get()));
            ready(())
        })
        .await
    });
    for text in std::io::stdin().lines().map_while(Result::ok) {
        let commands = commands.clone();
        tokio::spawn(async move {
            let done = commands
                .send(&text.parse().unwrap(), &Append(text.clone()))
                .await;
            report(&Report::Answer(text, done.ok().map(|done| done.value)));
        });
    }
}

async fn follow(store: Store<Ledger>, after: Option<Position>) {
    let watch = Watch::table::<Line>().with_capacity(2);
    let mut follow = store.follow(watch).after(after);
    let entry = |line: &std::sync::Arc<Line>| (line.meta.version.get(), line.text.clone());
    while let Ok(next) = follow.recv_async().await {
        let lines = match &next {
            Followed::Snapshot(view) => view.find(Query::all()).map(entry).collect(),
            Followed::Changes(batch) => batch
                .iter()
                .filter_map(Event::of)
                .map(|change| entry(change.object()))
                .collect(),
        };
        report(&Report::Followed {
            position: next.position(),
            is_snapshot: matches!(next, Followed::Snapshot(_)),
            lines,
        });
    }
}
