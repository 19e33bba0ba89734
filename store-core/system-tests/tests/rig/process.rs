//! The process of the service. It shuts down when its input ends.

use std::fs::File;
use std::future::pending;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;
use std::{io, thread};

use axum::Router;
use axum::http::HeaderMap;
use axum::routing::get;
use rustix::process::{Resource, Rlimit, setrlimit};
use serde::Serialize;
use statehouse::cli::{AdminSocket, start_log};
use statehouse::inspect::{Feed, command_route, command_route_without_id, probes, serve};
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, Service, ServiceOptions, Shutdown};
use statehouse::store::{Event, Kind, Position, Schema};
use tokio::runtime::{Handle, Runtime};

use crate::ledger::{
    self, Echo, LIFETIME, Ledger, Line, PreviousTables, Slot, Switch, Tables, texts,
};
use crate::protocol::{Report, answer_the_test, report};
use crate::sabotage::{Part, Sabotage};
use crate::setup::{FILES, Setup};

pub(crate) fn run(setup: &Setup) {
    let (current, maximum) = (Some(FILES), Some(FILES));
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    proposer::internal::files::BEFORE_FLUSH.get_or_init(|| before_flush);
    let log = start_log();
    let runtime = Runtime::new().unwrap();
    let served = if setup.is_partial {
        runtime.block_on(serve_until_end::<PreviousTables>(setup, |_, _| {
            Router::new()
        }))
    } else {
        runtime.block_on(serve_until_end(setup, add_the_rest))
    };
    drop(log);
    if let Err(error) = &served {
        report(&Report::Failed(error.to_string()));
    }
    std::process::exit(served.is_err().into());
}

#[expect(clippy::unnecessary_wraps, reason = "the type of the hook")]
fn before_flush(_: &File) -> io::Result<()> {
    Sabotage::HangingFlush.wait();
    match thread::current().name() {
        Some("journal" | "raft-log") => Part::LogWriter.trip(),
        Some("journal-save") => Part::Checkpoint.trip(),
        _ => {}
    }
    Ok(())
}

fn callback() -> bool {
    Sabotage::BlockedCallback.wait();
    Part::Callback.trip();
    if Sabotage::Chatter.is_on() {
        tracing::warn!("{}", "chatter ".repeat(200));
    }
    false
}

async fn serve_until_end<S: Schema>(
    setup: &Setup,
    add_more: fn(&mut Service<S>, CommandOptions) -> Router,
) -> Result<(), Failure>
where
    Line: Kind<S>,
    Receipt: Kind<S>,
{
    let store = setup.open::<S>()?;
    let _admin = AdminSocket::new(&store).listen(&setup.socket)?;
    let _watch = store.watch(Watch::everything().filter(|_| callback()));
    let (shutdown, mut options) = (Shutdown::default(), ServiceOptions::default());
    options.expiry_grace = LIFETIME;
    let mut service = Service::with_options(&store, &shutdown, &options);
    service.leader_task("token", async |_, token| {
        report(&Report::Leads(token.get()));
        Part::LeaderTask.keep_tripping().await
    });
    service.task("idle", async { Part::Task.keep_tripping().await });
    if setup.url.is_empty() {
        service.task("follow", follow(store.clone(), setup.followed));
    } else {
        service.task("forward", forward_with_a_trap(store.clone()));
    }

    // Short, so that clients also repeat commands on other members.
    let mut options = CommandOptions::default();
    options.timeout = Duration::from_secs(2);
    options.receipts_max = setup.receipts_max.unwrap_or(options.receipts_max);
    let appends = Commands::with_state_and_options(&store, store.clone(), options.clone());
    let routes = probes(&store).merge(add_more(&mut service, options));
    serve(
        &mut service,
        &format!("127.0.0.1:{}", setup.http_port),
        routes,
    )
    .await?;
    let runtime = Handle::current();
    thread::spawn(move || {
        answer_the_test(&store, &appends, &runtime);
        shutdown.begin();
    });
    service.run().await
}

/// Adds what the previous release's program lacks, and returns its routes.
fn add_the_rest(service: &mut Service<Tables>, options: CommandOptions) -> Router {
    let (store, liveness) = (&service.store().clone(), ledger::liveness());
    service.liveness("liveness", &liveness);
    service.reconcile("echo", Reconciler::new(store, Query::all()), echo);
    let switches = Commands::<Switch>::with_options(store, options.clone());
    let reports = Commands::<ledger::Report>::with_state_and_options(store, liveness, options);
    let slots = Feed::new(store).stop_on(service.shutdown().begun());
    let echoes = Feed::<Echo, _>::new(store).stop_on(service.shutdown().begun());
    let is_on = Slot::BY_IS_ON.eq(&true);
    command_route(switches)
        .nest("/agents", command_route_without_id(reports))
        .merge(stream("/slots", slots.clone(), is_on.clone()))
        .merge(stream("/resumable", slots.resumable(1), is_on))
        .merge(stream("/echoes", echoes, Query::all()))
}

fn stream<O: Kind<Tables, Key = u64> + Serialize>(
    path: &str,
    feed: Feed<O, Tables>,
    query: Query<O>,
) -> Router {
    let handler = async move |headers: HeaderMap| feed.stream(query, &headers);
    Router::new().route(path, get(handler))
}

async fn echo(store: Ledger, item: Item<Slot>) -> Result<Next, Failure> {
    Part::Reconciler.trip();
    if Sabotage::FailingReconciler.is_on() {
        return Err("no route to the hypervisor".into());
    }
    let (id, mark, meta) = (item.object.id, item.object.mark, Meta::default());
    store
        .update_async(|tx| tx.upsert(Echo { id, mark, meta }))
        .await?;
    Ok(Next::Done)
}

/// Reports each line once, across restarts. Its buffer is so small that it often falls back on the log.
async fn follow<S: Schema>(store: Store<S>, after: Option<Position>) -> Result<(), Failure>
where
    Line: Kind<S>,
{
    let watch = Watch::table::<Line>().with_capacity(2);
    let mut follow = store.follow(watch).after(after);
    while let Ok(next) = follow.recv_async().await {
        let lines = match &next {
            Followed::Snapshot(view) => texts(view),
            Followed::Changes(batch) => batch
                .iter()
                .filter_map(Event::of::<Line>)
                .map(|change| change.object().text.clone())
                .collect(),
        };
        report(&Report::Followed {
            position: next.position(),
            is_snapshot: matches!(next, Followed::Snapshot(_)),
            lines,
        });
    }
    pending().await
}

/// On PostgreSQL, the thread of the heartbeats delivers the leader's answers, and so runs their wakers.
async fn forward_with_a_trap<S: Schema>(store: Store<S>) -> Result<(), Failure> {
    struct Trap;
    impl Wake for Trap {
        fn wake(self: Arc<Self>) {
            if thread::current().name() == Some("postgres-control") {
                Part::Network.trip();
            }
        }
    }
    let (waker, mut calls) = (Waker::from(Arc::new(Trap)), Vec::new());
    loop {
        if Sabotage::Panic(Part::Network).is_on() {
            let call = calls.push_mut(store.cluster().unwrap().forward(Vec::new()));
            _ = call.as_mut().poll(&mut Context::from_waker(&waker));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
