//! The liveness and readiness probes. Anyone may ask them, so their answers are fixed texts.

use std::time::Duration;

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::routing::get;
use proposer::{Cluster, ClusterStats};
use store_core::{Schema, Store};
use tokio::time::timeout;

/// Less than the second for which Kubernetes waits by default.
const READ_TIMEOUT: Duration = Duration::from_millis(800);

type Answer = Result<&'static str, (StatusCode, &'static str)>;

/// Returns the routes `/healthz` and `/readyz`, which you merge into yours. They need no token and show no data. They keep the store open.
///
/// Each answers with status 200, or with 503 and one line that says why not:
///
/// | route | fails if | so that |
/// |---|---|---|
/// | `/healthz` | the log has [failed](Store::failure), or a transaction [blocks all others](Store::is_wedged) | the process is restarted. A lost quorum or database never fails it, because a restart would not help |
/// | `/readyz` | also if the disk hangs, or a [linearizable read](Store::view_latest) does not succeed within 0.8 s | the member gets no requests, and a rolling restart waits until it has rejoined the quorum |
/// | `/readyz?voter` | also if the store is a member of a cluster, and has no vote | a disruption budget counts only the members that the quorum counts |
///
/// A read replica has no linearizable reads. It is ready once it has a state.
pub fn probes<S: Schema>(store: &Store<S>) -> Router {
    Router::new()
        .route("/healthz", get(async |State(store)| liveness::<S>(&store)))
        .route("/readyz", get(readiness::<S>))
        .with_state(store.clone())
}

fn liveness<S: Schema>(store: &Store<S>) -> Answer {
    if store.failure().is_some() {
        return failed("the log has failed\n");
    }
    if store.is_wedged() {
        return failed("a transaction blocks all others\n");
    }
    Ok("ok\n")
}

async fn readiness<S: Schema>(State(store): State<Store<S>>, RawQuery(query): RawQuery) -> Answer {
    liveness(&store)?;
    if store.stats().overdue_flush.is_some() {
        return failed("the disk hangs\n");
    }
    let is_current = match timeout(READ_TIMEOUT, store.view_latest()).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.is_read_replica,
        Err(_) => false,
    };
    if !store.view().has_state() {
        return failed("this member has no state yet\n");
    }
    if !is_current {
        return failed(match store.cluster().and_then(Cluster::as_instances) {
            Some(_) => "this instance has not caught up with the database\n",
            None => "this member has not caught up with a leader\n",
        });
    }
    let needs_vote = query.is_some_and(|query| query.split('&').any(|word| word == "voter"));
    if needs_vote && store.cluster().is_some_and(|it| !has_vote(&it.stats())) {
        return failed("this member has no vote\n");
    }
    Ok("ok\n")
}

fn has_vote(stats: &ClusterStats) -> bool {
    stats
        .members
        .iter()
        .any(|it| it.id == stats.id && it.is_voter)
}

const fn failed(why: &'static str) -> Answer {
    Err((StatusCode::SERVICE_UNAVAILABLE, why))
}
