//! One transaction of a client, from the call to its outcome.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use proposer::Version;
use proposer::testing::Random;
use store_core::{AbortReason, Committed, Pending, Read as _, TransactionError, WriteTx};

use crate::simulation::history::CLIENT;
use crate::simulation::log::Log;
use crate::simulation::member_store::{MemberStore, RecordingWaker};
use crate::simulation::quota::Size;
use crate::simulation::report::Report;
use crate::simulation::state::{Scope, State};
use crate::support::{Job, Runner, Worker, job};

/// What a transaction read: a version, and a digest of everything that it saw there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen {
    pub(crate) version: Version,
    pub(crate) digest: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    /// With the version of the transaction, or the version that it read if it changed nothing.
    Committed(Version, Seen),
    Rejected(Seen),
    Aborted,
    Unknown,
}

pub(crate) struct Operation {
    pub(crate) name: String,
    pub(crate) writes: bool,
    pub(crate) called: u64,
    /// The refusal that the quota must give, unless there is another one.
    pub(crate) over_quota: Option<AbortReason>,
    /// When it finished, and how.
    pub(crate) ended: Option<(u64, End)>,
    pending: Option<Pending<Seen, Seen>>,
    waker: Arc<RecordingWaker>,
}

/// What a client does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Write,
    /// Changes something, then returns an error.
    Reject,
    Read,
}

impl Operation {
    /// Starts a transaction on a store.
    pub(crate) fn begin(
        number: usize,
        member: &MemberStore,
        log: &Log,
        random: &mut Random,
    ) -> Option<Self> {
        let store = member.store()?;
        let kind = match random.below(10) {
            0 => Kind::Reject,
            1 | 2 => Kind::Read,
            _ => Kind::Write,
        };
        let name = format!("operation-{number}");
        let waker = RecordingWaker::new(&log.now, member);
        let called = log.now.fetch_add(1, Ordering::Relaxed);
        let (quota, mut over_quota) = (store.stats().quota, None);
        let pending = store.submit(|tx| {
            let version = tx
                .version()
                .previous()
                .expect("a transaction has a predecessor");
            let digest = State::seen(tx, Scope::Everything).digest();
            let seen = Seen { version, digest };
            if random.one_in(6) {
                // The log continues while the closure runs.
                let ticks = random.below(60) as u64;
                log.pass(ticks);
            }
            if kind == Kind::Read {
                return Ok(seen);
            }
            let before = quota.map(|quota| (Size::of(tx), quota));
            change(tx, random);
            sign(tx, &format!("{CLIENT}{}", number % 3), &name);
            if kind == Kind::Reject {
                Err(seen)
            } else {
                over_quota = before.and_then(|(before, quota)| Size::of(tx).refusal(before, quota));
                Ok(seen)
            }
        });
        Some(Self {
            name,
            writes: kind == Kind::Write,
            called,
            over_quota,
            ended: None,
            pending: Some(pending),
            waker,
        })
    }

    /// Checks whether the transaction has finished.
    pub(crate) fn poll(&mut self, log: &Log, report: &Report) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        let waker = Waker::from(Arc::clone(&self.waker));
        let rung = self.waker.has_rung();
        let Poll::Ready(result) = Pin::new(pending).poll(&mut Context::from_waker(&waker)) else {
            if rung {
                report.note(format!("{}: was woken, but has not finished", self.name));
            }
            return;
        };
        self.pending = None;
        let now = if rung {
            self.waker.rung.load(Ordering::Relaxed)
        } else {
            log.now.fetch_add(1, Ordering::Relaxed)
        };
        let keeps_quota = match &result {
            Err(TransactionError::Aborted(reason @ AbortReason::OverQuota { .. })) => {
                self.over_quota.as_ref() == Some(reason)
            }
            Err(TransactionError::Aborted(_)) => true,
            _ => self.over_quota.is_none(),
        };
        if !keeps_quota {
            report.note(format!(
                "{}: ended as {result:?}, but its quota says {:?}",
                self.name, self.over_quota
            ));
        }
        let end = match result {
            Ok(Committed { value, version, .. }) => End::Committed(version, value),
            Err(TransactionError::Rejected(seen)) => End::Rejected(seen),
            Err(TransactionError::Aborted(_)) => End::Aborted,
            Err(TransactionError::Unknown { .. }) => End::Unknown,
            Err(other) => unreachable!("{other:?}"),
        };
        if let End::Committed(version, _) = end
            && rung
            && self.waker.readable.load(Ordering::Relaxed) < version.get()
        {
            report.note(format!(
                "{}: finished as {version} before that version was readable",
                self.name
            ));
        }
        self.ended = Some((now, end));
    }

    pub(crate) const fn is_open(&self) -> bool {
        self.pending.is_some()
    }

    /// Whether the task was woken but has not been polled since.
    pub(crate) fn was_woken(&self) -> bool {
        self.is_open() && self.waker.has_rung()
    }
}

/// Changes some jobs. There are few ids and even fewer names, so that transactions conflict.
fn change(tx: &mut WriteTx<'_, Runner>, random: &mut Random) {
    for _ in 0..=random.below(3) {
        let id = format!("job-{:02}", random.below(16));
        let stored = tx.get::<Job>(&id).cloned();
        let mut new = stored.as_deref().cloned().unwrap_or_else(|| job(&id));
        new.name = format!("name-{:02}", random.below(24));
        new.worker = random
            .pick(&[None, Some("w1"), Some("w2")])
            .flatten()
            .map(str::to_owned);
        new.priority = i64::try_from(random.below(100)).expect("the number is small");
        // Objects grow and shrink.
        new.tags = Vec::from_iter(random.one_in(8).then(|| "x".repeat(200)));
        // A rejected operation changes nothing, so the transaction can continue.
        let _refused = match stored {
            None => tx.create(new).is_err(),
            Some(_) if random.one_in(4) => tx.delete::<Job>(&id).is_err(),
            Some(_) => tx.update(new).is_err(),
        };
    }
}

/// Writes the name of an operation into the object of its client.
pub(crate) fn sign(tx: &mut WriteTx<'_, Runner>, client: &str, name: &str) {
    let stored = tx.get::<Worker>(&client.to_owned()).cloned();
    let is_new = stored.is_none();
    let mut worker = stored
        .as_deref()
        .cloned()
        .unwrap_or_else(|| crate::support::worker(client));
    name.clone_into(&mut worker.host);
    if is_new {
        tx.create(worker).map(drop).expect("the client is new");
    } else {
        tx.update(worker).map(drop).expect("the client exists");
    }
}
