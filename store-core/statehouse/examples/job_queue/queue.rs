//! The tables of the queue, and the commands that change them.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::Refusal;
use statehouse::store::Key;

/// A reply contains the job, and has at most 64 KiB.
const PAYLOAD_BYTES_MAX: usize = 60_000;
/// How long a finished job stays in the list, in seconds.
const KEPT: u32 = 3_600;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(crate) struct Tenant {
    #[key]
    pub(crate) name: String,
    /// A closed tenant takes no requests, and is deleted after its jobs.
    #[index]
    pub(crate) is_closed: bool,
    meta: Meta,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, Key)]
pub(crate) enum Stage {
    #[default]
    Queued,
    Running,
    Done,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[index(tenant, stage, ready_at, desc(priority), name = QUEUE)]
pub(crate) struct Job {
    /// Later jobs have greater IDs, so jobs with the same priority run in order.
    #[key]
    pub(crate) id: u64,
    #[index]
    tenant: String,
    pub(crate) stage: Stage,
    priority: u8,
    payload: String,
    /// Counts the claims. Only the worker with the last one may finish the job.
    pub(crate) attempt: u32,
    /// When the delay or the claim ends. A queued job without this time is ready.
    #[index]
    pub(crate) ready_at: Option<SystemTime>,
    #[expires]
    kept_until: Option<SystemTime>,
    meta: Meta,
}

schema! { pub(crate) struct Tables { Tenant, Job, Receipt } }

/// The name of a tenant, and its action.
#[derive(Serialize, Deserialize)]
pub(crate) struct Request(pub(crate) String, pub(crate) Action);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    Open,
    Close,
    Submit(Submission),
    Claim { timeout: u32 },
    Finish { id: u64, attempt: u32 },
}

/// Like the timeout of a claim, the delay is in seconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct Submission {
    pub(crate) payload: String,
    pub(crate) priority: u8,
    pub(crate) delay: u32,
}

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum QueueError {
    #[error("there is no such tenant or job")]
    NotFound,
    #[error("the tenant exists")]
    Exists,
    #[error("this attempt no longer has the job")]
    ClaimLost,
    #[error("a payload has at most {PAYLOAD_BYTES_MAX} bytes")]
    TooLarge,
}

impl Refusal for QueueError {
    fn http_status(&self) -> u16 {
        match self {
            Self::NotFound => 404,
            Self::Exists | Self::ClaimLost => 409,
            Self::TooLarge => 413,
        }
    }
}

impl TypedCommand for Request {
    type Schema = Tables;
    /// The job that the action has changed, if any.
    type Reply = Option<Job>;
    type Error = QueueError;

    fn execute(&self, tx: &mut WriteTx<Tables>) -> Result<Self::Reply, ExecuteError<QueueError>> {
        let (Self(name, action), now) = (self, tx.now());
        let after = |seconds: u32| Some(now + Duration::from_secs(seconds.into()));
        let job = match (action, tx.get::<Tenant>(name).map(|it| it.is_closed)) {
            (Action::Open, Some(_)) => return Err(QueueError::Exists.into()),
            (Action::Open, None) | (Action::Close, Some(false)) => {
                tx.upsert(Tenant {
                    name: name.clone(),
                    is_closed: matches!(action, Action::Close),
                    meta: Meta::default(),
                })?;
                return Ok(None);
            }
            (Action::Close, _) | (_, None | Some(true)) => return Err(QueueError::NotFound.into()),
            (Action::Submit(new), _) if new.payload.len() > PAYLOAD_BYTES_MAX => {
                return Err(QueueError::TooLarge.into());
            }
            (Action::Submit(new), _) => tx.create(Job {
                id: tx.version().get(),
                tenant: name.clone(),
                priority: new.priority,
                payload: new.payload.clone(),
                ready_at: after(new.delay).filter(|_| new.delay > 0),
                ..Job::default()
            })?,
            (Action::Claim { timeout }, _) => {
                let ready = Job::QUEUE.with(name).with(Stage::Queued).with(None).all();
                let Some(id) = tx.find(ready).next().map(|job| job.id) else {
                    return Ok(None);
                };
                tx.modify::<Job>(&id, |job| {
                    (job.stage, job.ready_at) = (Stage::Running, after(*timeout));
                    job.attempt += 1;
                })?
            }
            (Action::Finish { id, attempt }, _) => {
                let job = tx.get::<Job>(id).filter(|job| job.tenant == *name);
                let job = job.ok_or(QueueError::NotFound)?;
                if (job.stage, job.attempt) != (Stage::Running, *attempt) {
                    return Err(QueueError::ClaimLost.into());
                }
                tx.modify::<Job>(id, |job| {
                    (job.stage, job.ready_at, job.kept_until) = (Stage::Done, None, after(KEPT));
                })?
            }
        };
        Ok(Some(Job::clone(&job)))
    }
}
