//! The liveness and readiness probes. Anyone may ask them, so their answers are fixed texts.

use std::time::Duration;

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::routing::get;
use proposer::Cluster;
use store_core::{Problem, ProblemKind, Schema, Severity, Store};
use tokio::time::{sleep, timeout};

/// Less than the second for which Kubernetes waits by default.
const READ_TIMEOUT: Duration = Duration::from_millis(800);
/// Like [`READ_TIMEOUT`], it is less than the second for which Kubernetes waits.
const SECOND_LOOK: Duration = Duration::from_millis(500);

const OK: &str = "ok\n";

type Answer = Result<&'static str, (StatusCode, String)>;

/// Returns the routes `/healthz` and `/readyz`, which you merge into yours. They need no token and show no data. They keep the store open.
///
/// Each answers with status 200, or with 503 and one line that says why not:
///
/// | route | fails if | so that |
/// |---|---|---|
/// | `/healthz` | the store has a [problem](Store::health) of the severity [`Restart`](Severity::Restart) | the process is restarted. A lost quorum or database never fails it, because a restart would not help |
/// | `/readyz` | also if it has one of the severity [`NotReady`](Severity::NotReady), or a [linearizable read](Store::view_latest) does not succeed within 0.8 s | the member gets no requests, and a rolling restart waits until it has rejoined the quorum |
/// | `/readyz?voter` | also if the store is a member of a cluster, and has no vote | a disruption budget counts only the members that the quorum counts |
///
/// A read replica has no linearizable reads. It is ready once it has a state.
pub fn probes<S: Schema>(store: &Store<S>) -> Router {
    Router::new()
        .route("/healthz", get(liveness::<S>))
        .route("/readyz", get(readiness::<S>))
        .with_state(store.clone())
}

async fn liveness<S: Schema>(State(store): State<Store<S>>) -> Answer {
    reason_to_restart(&store).await.map_or(Ok(OK), failed)
}

/// Returns why `/healthz` fails, if it does. `stated` uses it, too.
#[doc(hidden)]
pub async fn reason_to_restart<S: Schema>(store: &Store<S>) -> Option<&'static str> {
    worst(&store.health(), Severity::Restart)?;
    // After a freeze of the process, this request may get its turn before the thread that seems to stand still.
    sleep(SECOND_LOOK).await;
    worst(&store.health(), Severity::Restart)
}

async fn readiness<S: Schema>(State(store): State<Store<S>>, RawQuery(query): RawQuery) -> Answer {
    // Read first: the read outlasts a short election, and tells a follower of an empty history that it has a state.
    let is_current = match timeout(READ_TIMEOUT, store.view_latest()).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.is_read_replica,
        Err(_) => false,
    };
    let problems = store.health();
    if let Some(why) = worst(&problems, Severity::NotReady) {
        return failed(why);
    }
    if !is_current {
        return failed(match store.cluster().and_then(Cluster::as_instances) {
            Some(_) => "this instance has not caught up with the database",
            // A member that is cut off fails its reads before it notices that it has no leader.
            None => ProblemKind::NoLeader.public_text(),
        });
    }
    let needs_vote = query.is_some_and(|query| query.split('&').any(|word| word == "voter"));
    if needs_vote && problems.iter().any(|it| it.kind == ProblemKind::NoVote) {
        return failed(ProblemKind::NoVote.public_text());
    }
    Ok(OK)
}

/// Returns the text of the worst problem, if it has at least this severity.
fn worst(problems: &[Problem], fails_from: Severity) -> Option<&'static str> {
    let worst = problems.first()?;
    (worst.kind.severity() >= fails_from).then_some(worst.kind.public_text())
}

/// Takes only a constant, so that no answer can show data.
fn failed(why: &'static str) -> Answer {
    Err((StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")))
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use proposer::Loopback;
    use store_core::{Meta, Object, StoreOptions, schema};

    use super::*;

    #[derive(Debug, serde::Serialize, serde::Deserialize, Object)]
    struct Job {
        #[key]
        id: u64,
        meta: Meta,
    }
    schema! { struct Tables { Job } }

    #[tokio::test(start_paused = true)]
    async fn a_transaction_that_goes_on_after_a_freeze_fails_no_probe() {
        let options = StoreOptions {
            wedge_timeout: Duration::ZERO,
            ..StoreOptions::default()
        };
        let store = Store::<Tables>::with_options(Loopback::new(), options).unwrap();
        let probe = liveness(State(store.clone())).shared();
        let first_look = store.update(|_| {
            while !store.is_wedged() {}
            Ok::<_, !>(probe.clone().now_or_never())
        });
        assert_eq!(first_look.unwrap().value, None);
        assert_eq!(probe.await, Ok(OK));
    }
}
