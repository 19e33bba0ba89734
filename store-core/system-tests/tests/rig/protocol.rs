//! The lines of JSON between the test and a process, and the answers of that process. Its standard input is a socket for both directions.
//!
//! The previous release's program reads the first five [`Request`]s, but reports on its standard output.

use std::any::Any;
use std::fs::File;
use std::io::{self, Write as _};
use std::marker::PhantomData;
use std::os::fd::AsFd as _;
use std::sync::{LazyLock, Mutex};
use std::thread;

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::store::{Kind, Position, Schema};
use tokio::runtime::Handle;

use crate::ledger::{Agent, Echo, Fenced, Lease, Ledger, Line, Run, Switch, texts};
use crate::sabotage::Sabotage;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Append(String),
    Read,
    Lines,
    Problems,
    /// Sets [`Sabotage::BlockedCallback`].
    Block(bool),
    Set(Sabotage, bool),
    /// Begins more writes than a store keeps in flight.
    Flood,
    Runs,
    Tenants,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Appended {
        number: u64,
        token: u64,
        version: u64,
    },
    Version(u64),
    Lines(Vec<String>),
    /// Each has the form `kind: details`.
    Problems(Vec<String>),
    Done,
    Runs(Vec<(u64, Switch)>),
    /// The agents that are present, and the leases.
    Tenants([Vec<u64>; 2]),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    /// The number of a request, and its result.
    Reply(u64, Option<Reply>),
    Leads(u64),
    Failed(String),
    Panics,
    Followed {
        position: Position,
        is_snapshot: bool,
        lines: Vec<String>,
    },
}

pub(crate) fn report(report: &Report) {
    static TEST: LazyLock<Mutex<File>> =
        LazyLock::new(|| Mutex::new(io::stdin().as_fd().try_clone_to_owned().unwrap().into()));
    let line = serde_json::to_string(report).unwrap() + "\n";
    // If the test has ended, so does the input.
    _ = TEST.lock().unwrap().write_all(line.as_bytes());
}

/// Returns when the input ends.
pub(crate) fn answer_the_test<S: Schema>(
    store: &Store<S>,
    appends: &Commands<Fenced<S>>,
    runtime: &Handle,
) where
    Line: Kind<S>,
    Receipt: Kind<S>,
{
    for line in io::stdin().lines().map_while(Result::ok) {
        let (number, request) = serde_json::from_str(&line).unwrap();
        let reply = move |reply| report(&Report::Reply(number, reply));
        let set = |sabotage: Sabotage, is_on| {
            sabotage.set(is_on);
            reply(Some(Reply::Done));
        };
        // A blocked store may hold up any other thread, so this one only hands the requests out.
        let (store, appends) = (store.clone(), appends.clone());
        match request {
            Request::Block(is_on) => set(Sabotage::BlockedCallback, is_on),
            Request::Set(sabotage, is_on) => set(sabotage, is_on),
            Request::Problems => drop(thread::spawn(move || {
                let problems = store.health().into_iter();
                let lines = problems.map(|it| format!("{}: {}", it.kind.name(), it.details));
                reply(Some(Reply::Problems(lines.collect())));
            })),
            request => {
                drop(runtime.spawn(async move { reply(answer(&store, &appends, request).await) }));
            }
        }
    }
}

async fn answer<S: Schema>(
    store: &Store<S>,
    appends: &Commands<Fenced<S>>,
    request: Request,
) -> Option<Reply>
where
    Line: Kind<S>,
    Receipt: Kind<S>,
{
    if let Request::Append(text) = request {
        let done = appends
            .send(&text.parse().unwrap(), &Fenced(text, PhantomData))
            .await
            .ok()?;
        let (number, token) = done.value;
        let version = done.version.get();
        return Some(Reply::Appended {
            number,
            token,
            version,
        });
    }
    match request {
        Request::Read => Some(Reply::Version(
            store.view_latest().await.ok()?.version().get(),
        )),
        Request::Lines => Some(Reply::Lines(texts(&store.view_latest().await.ok()?))),
        _ => answer_with_all_tables((store as &dyn Any).downcast_ref().unwrap(), request).await,
    }
}

async fn answer_with_all_tables(store: &Ledger, request: Request) -> Option<Reply> {
    if let Request::Flood = request {
        for store in std::iter::repeat_n(store.clone(), 1_200) {
            let echo = || Echo {
                id: u64::MAX,
                ..Echo::default()
            };
            tokio::spawn(async move { store.update_async(|tx| tx.upsert(echo())).await });
        }
        return Some(Reply::Done);
    }
    let view = store.view_latest().await.ok()?;
    Some(match request {
        Request::Runs => Reply::Runs(
            view.find(Query::<Run>::all())
                .map(|it| (it.version, it.switch))
                .collect(),
        ),
        _ => Reply::Tenants([
            view.find(Agent::BY_IS_PRESENT.eq(&true))
                .map(|it| it.id)
                .collect(),
            view.find(Query::<Lease>::all()).map(|it| it.id).collect(),
        ]),
    })
}
