//! The service itself: a shortened form of the tutorial's. Replace this file with yours.

use axum::Router;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use statehouse::inspect::{Feed, HttpError, command_route, probes, problem_details};
use statehouse::prelude::*;
use statehouse::service::{Service, StoreRefusal};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    is_done: bool,
}

schema! { pub(crate) struct Tables { Job, Receipt } }

/// Creates the job with this ID.
#[derive(Serialize, Deserialize)]
struct Submit(u64);

impl TypedCommand for Submit {
    type Schema = Tables;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<StoreRefusal>> {
        tx.create(Job {
            id: self.0,
            meta: Meta::default(),
            is_done: false,
        })?;
        Ok(())
    }
}

/// Starts the reconciler, and returns the API and the inspector. The API has no authentication, so add yours.
pub(crate) fn build(
    store: &Store<Tables>,
    service: &mut Service<Tables>,
) -> (Router, Inspector<Tables>) {
    let commands = Commands::<Submit>::new(store);
    let reconciler = Reconciler::new(store, Job::BY_IS_DONE.eq(&false));
    service.reconcile("jobs", reconciler, run_job);
    let inspector = Inspector::new(store)
        .table::<Job>()
        .commands(&commands)
        .service(service);
    let feed = Feed::new(store).stop_on(service.shutdown().begun());
    let api = probes(store)
        .merge(command_route(commands))
        .route("/jobs", get(jobs).with_state(feed))
        .layer(axum::middleware::from_fn(problem_details));
    (api, inspector)
}

async fn run_job(store: Store<Tables>, item: Item<Job>) -> Result<Next, Failure> {
    if !item.is_gone {
        let mut done = Job::clone(&item.object);
        done.is_done = true;
        store.update_async(|tx| tx.update(done.clone())).await?;
    }
    Ok(Next::Done)
}

async fn jobs(feed: State<Feed<Job, Tables>>, uri: Uri) -> Result<Response, HttpError> {
    feed.page(Query::all(), &uri).await
}
