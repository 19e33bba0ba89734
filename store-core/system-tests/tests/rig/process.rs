//! The process of the service. Its standard input is a socket, on which it answers the test. It shuts down when that input ends.
//!
//! The previous release's program reads the same [`Setup`] and the first five [`Request`]s, but reports on its standard output.

use std::fs::File;
use std::future::pending;
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, Mutex};
use std::task::{Context, Wake, Waker};
use std::thread;
use std::time::Duration;

use axum::Router;
use axum::http::HeaderMap;
use axum::routing::get;
use proposer::{CompactionLimit, Key};
use proposer_postgres::{Database, PostgresOptions};
use proposer_raft::{Connection, Identity, RaftOptions, Tls, Transport, TransportFuture};
use rustix::process::{Resource, Rlimit, setrlimit};
use serde::{Deserialize, Serialize};
use statehouse::cli::{AdminSocket, start_log};
use statehouse::inspect::{Feed, command_route, command_route_without_id, probes, serve};
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, Service, ServiceOptions, Shutdown};
use statehouse::store::{Event, Kind, Position};
use tokio::runtime::{Handle, Runtime};

use crate::ledger::{
    self, Agent, Echo, Fenced, LIFETIME, Lease, Ledger, Line, Run, Slot, Switch, Tables, texts,
};
use crate::sabotage::{Part, Sabotage};
use crate::support::{hasty, until};

/// The environment variable with the [`Setup`].
pub(crate) const SETUP: &str = "INSTANCE_SETUP";
/// The limit on open files. Clients get three quarters of them.
pub(crate) const FILES: u64 = 512;
pub(crate) const MEMBERS: [(MemberId, &str); 3] = [
    (MemberId::new(1), "a"),
    (MemberId::new(2), "b"),
    (MemberId::new(3), "c"),
];
const COMPACTION: CompactionLimit = CompactionLimit::Fixed(300_000);

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// Only an instance on PostgreSQL has one.
    pub(crate) url: String,
    pub(crate) schema: String,
    pub(crate) is_encrypted: bool,
    pub(crate) repairs: bool,
    pub(crate) name: String,
    pub(crate) member: Option<Member>,
    pub(crate) socket: PathBuf,
    pub(crate) data: PathBuf,
    pub(crate) http_port: u16,
    /// Whether it only appends lines, like the previous release.
    pub(crate) is_partial: bool,
    pub(crate) receipts_max: Option<usize>,
    /// How far its last process has followed the lines.
    pub(crate) followed: Option<Position>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) place: usize,
    pub(crate) identity: PathBuf,
    /// The port at which it listens, and those that lead to the others, in the order of [`MEMBERS`].
    pub(crate) ports: [u16; 3],
}

impl Setup {
    pub(crate) fn options(&self) -> PostgresOptions {
        let mut options = hasty();
        options.name.clone_from(&self.name);
        // The large lines reach this within seconds. With much less, a start on a busy machine loses each checkpoint before it has loaded it.
        options.compaction = CompactionLimit::Fixed(8_000_000);
        options.repair_window.take_if(|_| !self.repairs);
        // The last leader must reach the new server within a lease, on a busy machine, too.
        options.lease *= 3;
        options
    }

    pub(crate) fn key(&self) -> Option<Key> {
        self.is_encrypted.then(|| Key::from([1; 32]))
    }

    pub(crate) fn database_at(&self, url: &str) -> Database {
        let database = Database::new(url, &self.schema).unwrap();
        let key = self.key();
        key.into_iter()
            .fold(database.options(self.options()), Database::key)
    }

    fn open(&self) -> Result<Ledger, StartError> {
        if let Some(member) = &self.member {
            let address = ([127, 0, 0, 1], member.ports[member.place]).into();
            let tls = Tls::bind(address, None, &Identity::read(&member.identity).unwrap());
            let addresses = member.ports.map(|port| format!("127.0.0.1:{port}"));
            let raft = Raft::builder(MEMBERS[member.place].0)
                .members(&MEMBERS)
                .options(RaftOptions::default().with_compaction_bytes(COMPACTION))
                .transport(Routed(tls.unwrap(), member.place, addresses))
                .dir(&self.data);
            let raft = self
                .key()
                .iter()
                .fold(raft, proposer_raft::RaftBuilder::key);
            return Ledger::new(raft.open_or_create()?);
        }
        if self.url.is_empty() {
            let options = JournalOptions::default().with_compaction_bytes(COMPACTION);
            return Ledger::new(match self.key() {
                Some(key) => Journal::open_or_create_encrypted(&self.data, options, &key),
                None => Journal::open_or_create(&self.data, options),
            }?);
        }
        until("a start", || {
            match Ledger::new(self.database_at(&self.url).open()) {
                Err(StartError::Database {
                    problem: proposer::DatabaseProblem::Unavailable,
                    ..
                }) => None,
                opened => Some(opened),
            }
        })
    }
}

/// Reaches each other member through a proxy.
struct Routed(Tls, usize, [String; 3]);

impl Transport for Routed {
    fn address(&self) -> String {
        MEMBERS[self.1].1.to_owned()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        let place = MEMBERS.iter().position(|it| it.1 == address).unwrap();
        self.0.connect(&self.2[place])
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        Box::pin(async {
            tokio::select! {
                accepted = self.0.accept() => accepted,
                never = Part::Network.keep_tripping() => never,
            }
        })
    }
}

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

pub(crate) fn run(setup: &Setup) {
    let (current, maximum) = (Some(FILES), Some(FILES));
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    proposer::internal::files::BEFORE_FLUSH.get_or_init(|| before_flush);
    let log = start_log();
    let served = setup.open().map_err(Failure::from);
    let served = served.and_then(|store| Runtime::new()?.block_on(serve_until_end(setup, store)));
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

async fn serve_until_end(setup: &Setup, store: Ledger) -> Result<(), Failure> {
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
    let mut routes = probes(&store);
    if !setup.is_partial {
        routes = routes.merge(add_the_rest(&mut service, options));
    }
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
async fn follow(store: Ledger, after: Option<Position>) -> Result<(), Failure> {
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
async fn forward_with_a_trap(store: Ledger) -> Result<(), Failure> {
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

fn answer_the_test(store: &Ledger, appends: &Commands<Fenced>, runtime: &Handle) {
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

async fn answer(store: &Ledger, appends: &Commands<Fenced>, request: Request) -> Option<Reply> {
    if let Request::Append(text) = request {
        let done = appends
            .send(&text.parse().unwrap(), &Fenced(text))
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
        Request::Lines => Reply::Lines(texts(&view)),
        Request::Runs => Reply::Runs(
            view.find(Query::<Run>::all())
                .map(|it| (it.version, it.switch))
                .collect(),
        ),
        Request::Tenants => Reply::Tenants([
            view.find(Agent::BY_IS_PRESENT.eq(&true))
                .map(|it| it.id)
                .collect(),
            view.find(Query::<Lease>::all()).map(|it| it.id).collect(),
        ]),
        _ => Reply::Version(view.version().get()),
    })
}
