//! The service of the tutorial, in the order of its steps. `cargo run -p statehouse --example jobs -- --help` lists its settings.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::store::Key;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Worker {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Worker, cascade)] // A foreign key, with the index `BY_WORKER`.
    worker: String,
    #[index] // The index `BY_STATE`.
    state: State,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Key)] // `Key` lets an index hold it.
enum State {
    Waiting,
    Done,
}

use std::collections::BTreeSet;

/// Shows the names of all workers, and again after each change, until the store is closed.
fn watch_workers(store: &Store<Tables>, mut show: impl FnMut(&BTreeSet<String>)) {
    let query = Query::<Worker>::all();
    let mut workers = store.follow(Watch::query(query.clone()));
    let mut names = BTreeSet::new();
    while let Ok(item) = workers.recv() {
        match item {
            Followed::Snapshot(view) => {
                names = view.find(query.clone()).map(|it| it.name.clone()).collect();
            }
            Followed::Changes(batch) => {
                for change in batch.results(&query) {
                    match change {
                        ResultChange::Entered(new) | ResultChange::Changed { new, .. } => {
                            names.insert(new.name.clone())
                        }
                        ResultChange::Left { old, new } => {
                            old.or(new).is_some_and(|it| names.remove(&it.name))
                        }
                    };
                }
            }
        }
        show(&names);
    }
}

use statehouse::service::{Refusal, StoreRefusal};

schema! { struct Tables { Worker, Job, Receipt } }

#[derive(Serialize, Deserialize)]
enum Request {
    Join { name: String },
    Submit { id: u64, worker: String },
    Finish { id: u64 },
}

/// The errors that clients get, called refusals. If you have none of your own, use `StoreRefusal` itself.
#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
enum Denied {
    /// A missing object, a duplicate key, a stale edit, or another mistake that the store detects.
    #[error(transparent)]
    Store(StoreRefusal),
    #[error("the worker has too many jobs")]
    Busy,
}

impl Refusal for Denied {
    fn from_store(refusal: StoreRefusal) -> Option<Self> {
        Some(Self::Store(refusal))
    }

    fn http_status(&self) -> u16 {
        match self {
            Self::Store(refusal) => refusal.http_status(),
            Self::Busy => 429,
        }
    }
}

impl TypedCommand for Request {
    type Schema = Tables;
    type Reply = ();
    type Error = Denied;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<Denied>> {
        match self {
            Self::Join { name } => {
                tx.create(Worker {
                    name: name.clone(),
                    meta: Meta::default(),
                })?;
            }
            Self::Submit { id, worker } => {
                let waiting = Job::BY_STATE.eq(&State::Waiting);
                if tx.count(Job::BY_WORKER.eq(worker).and(waiting)) >= 10 {
                    return Err(Denied::Busy.into());
                }
                tx.create(Job {
                    id: *id,
                    meta: Meta::default(),
                    worker: worker.clone(),
                    state: State::Waiting,
                })?;
            }
            Self::Finish { id } => {
                tx.modify::<Job>(id, |job| job.state = State::Done)?;
            }
        }
        Ok(())
    }
}

use statehouse::service::{Service, Shutdown};

async fn run_job(store: Store<Tables>, item: Item<Job>) -> Result<Next, Failure> {
    // The job has left the query, for example because it is done, or it was deleted.
    if item.is_gone {
        return Ok(Next::Done);
    }
    let job = &item.object;
    println!("{} runs job {}", job.worker, job.id);
    let mut done = Job::clone(job);
    done.state = State::Done;
    // If the job has changed meanwhile, this fails, and the new state gets a run of its own.
    store.update_async(|tx| tx.update(done.clone())).await?;
    Ok(Next::Done) // `Next::After(duration)` would run it again.
}

use axum::Router;
use axum::extract::{self, Path};
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use axum::routing::get;
use statehouse::inspect::{Feed, HttpError, command_route, problem_details, serve};

async fn jobs(
    feed: extract::State<Feed<Job, Tables>>,
    Path(worker): Path<String>,
    uri: Uri,
) -> Result<Response, HttpError> {
    feed.page(Job::BY_WORKER.eq(&worker), &uri).await
}

async fn events(
    feed: extract::State<Feed<Job, Tables>>,
    Path(worker): Path<String>,
    headers: HeaderMap,
) -> Response {
    feed.stream(Job::BY_WORKER.eq(&worker), &headers)
}

async fn start(store: &Store<Tables>, address: &str, shutdown: &Shutdown) -> Result<(), Failure> {
    let watched = store.clone();
    std::thread::spawn(move || watch_workers(&watched, |all| println!("{} workers", all.len())));
    let mut service = Service::new(store, shutdown);
    // The service itself runs the jobs of the worker `ant`. Step 9 adds another worker.
    let waiting = Job::BY_STATE.eq(&State::Waiting);
    let reconciler = Reconciler::new(store, waiting.and(Job::BY_WORKER.eq("ant")));
    service.reconcile("jobs", reconciler, run_job);
    let commands = Commands::<Request>::new(store);
    let token = std::env::var("PAGE_TOKEN").unwrap_or_else(|_| {
        let token = RequestId::random().to_string(); // Any secret text will do.
        eprintln!("the live page is at http://{address}/inspect#token={token}");
        token
    });
    let inspector = Inspector::new(store)
        .token(&token)
        .table::<Worker>()
        .table::<Job>()
        .commands(&commands)
        .service(&service);
    let routes = Router::new()
        .route("/workers/{name}/jobs", get(jobs))
        .route("/workers/{name}/events", get(events))
        .with_state(Feed::new(store).stop_on(shutdown.begun()))
        .merge(command_route(commands)) // `POST /requests/ID`.
        .layer(axum::middleware::from_fn(problem_details))
        .merge(statehouse::inspect::probes(store)) // `/healthz` and `/readyz`.
        .nest_service("/inspect", inspector.router());
    serve(&mut service, address, routes).await?;
    service.run().await // Until the shutdown, or the first failure.
}

use clap::Parser;
use statehouse::cli::{StoreCommand, StoreSettings};

/// Assigns jobs to workers
#[derive(Parser)]
struct Args {
    /// Where to serve the API
    #[arg(long, default_value = "127.0.0.1:8100")]
    listen: String,
    #[command(flatten)]
    store: StoreSettings,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

#[tokio::main]
async fn main() {
    let args = Args::parse();
    if let Some(command) = &args.command {
        command.run_and_exit::<Tables>(&args.store);
    }
    let log = statehouse::cli::start_log();
    let served = run(args).await;
    drop(log); // This writes its last lines.
    if let Err(error) = served {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}

async fn run(args: Args) -> Result<(), Failure> {
    // Before the start, because the first process of a container ignores a signal without a handler.
    let shutdown = Shutdown::on_sigterm(std::time::Duration::from_secs(5))?;
    match args.store.open_until(shutdown.begun()).await? {
        Some(open) => start(open.store(), &args.listen, &shutdown).await,
        None => Ok(()), // SIGTERM has interrupted the start.
    }
}
