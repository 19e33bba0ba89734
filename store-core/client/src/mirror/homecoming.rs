//! Brings a resumable mirror back to its client's first server, so that the mirrors of a fleet spread again after a rolling restart.
//!
//! A second stream tries that server first. So a mirror moves only if it stays current there, and needs no whole result.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, timeout};

use super::copy::{Copier, Decode, Objects, Step};
use crate::answer::EVENTS;
use crate::client::{Client, HOME};

/// A trial begins after one to two times this pause, so that a rolling restart is usually over, and the mirrors move one by one.
const PAUSE: Duration = Duration::from_mins(2);
/// A slower server would let the mirror go stale during its move.
const TRIAL_TIME: Duration = Duration::from_secs(3);

/// The trials beside one connection.
pub(super) struct Homecoming {
    /// When the next trial may begin. `None` if the mirror is to stay.
    due: Option<Instant>,
    trial: Option<BoxFuture<'static, bool>>,
}

impl Homecoming {
    pub(super) fn new(is_displaced: bool) -> Self {
        let due = is_displaced.then(after_pause);
        Self { due, trial: None }
    }

    /// Begins a trial from this step, if one is due.
    pub(super) fn consider(&mut self, client: &Client, path: &str, decode: Decode, step: &Step) {
        // After a heartbeat, the mirror stays current for the longest.
        if let (Some(id), Some(_)) = (&step.id, step.heartbeat)
            && self.due.is_some_and(|due| due <= Instant::now())
        {
            self.due = Some(after_pause());
            let trial = resume(
                client.clone(),
                path.to_owned(),
                decode,
                (Arc::clone(id), step.objects.clone()),
            );
            self.trial = Some(
                timeout(TRIAL_TIME, trial)
                    .map(|it| it == Ok(Some(())))
                    .boxed(),
            );
        }
    }

    /// Waits until a trial has succeeded. It is cancel safe.
    pub(super) async fn succeeded(&mut self) {
        if let Some(trial) = &mut self.trial {
            let has_succeeded = trial.await;
            self.trial = None;
            if has_succeeded {
                return;
            }
        }
        pending::<()>().await;
    }
}

fn after_pause() -> Instant {
    Instant::now() + PAUSE.mul_f64(1.0 + fastrand::f64())
}

/// Returns `Some` if the first server continues after the event with this ID, up to a heartbeat.
async fn resume(
    client: Client,
    path: String,
    decode: Decode,
    (id, objects): (Arc<str>, Objects),
) -> Option<()> {
    let headers = client.own_headers(TRIAL_TIME).await.ok()?;
    let request = client.0.http.get(client.0.url(HOME, &path).ok()?);
    let request = request.headers(headers).header("last-event-id", &*id);
    let mut response = client.open(request, EVENTS).await.ok()?;
    let mut copier = Copier::new(&client.0.options, decode, Some(objects));
    while !copier.was_reset() {
        let mut bytes = &*response.chunk().await.ok()??;
        while let Some(step) = copier.next(&mut bytes).ok()? {
            if step.heartbeat.is_some() && !copier.was_reset() {
                return Some(());
            }
        }
    }
    None
}
