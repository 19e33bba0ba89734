//! Deletes the objects of a table when their time has come.
//!
//! The index of the times is the only schedule, so a new leader has nothing to load. Each transaction finds the due objects itself, and
//! never by a later time than its own. So neither an extension in flight nor a clock that was set back can make it delete an object early.

mod due;

use std::future::pending;
use std::time::Duration;

use store_core::internal::COMMITS;
use store_core::{
    AbortReason, DeleteError, Expires, Followed, Kind, ProblemKind, Query, Read as _, Schema,
    Store, TransactionError, Watch, WatchEnd,
};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};
use tracing::Instrument as _;

use self::due::Due;
use crate::clock::READ_EVERY;
use crate::grace::Grace;
use crate::leading::while_leading;
use crate::streak::Streak;

/// Pause after an attempt that has left objects that are due.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Deletes the objects of table `O` when the time in their `#[expires]` field has come. Run it on every member: it works
/// [while the member leads](while_leading). It returns when the store is closed or its log has failed.
///
/// A [`Service`](crate::Service) does this by default, with a grace. Calling this function turns that default off for the table.
///
/// ```
/// # use std::time::{Duration, SystemTime};
/// # use serde::{Deserialize, Serialize};
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # use store_service::{TestClock, expire};
/// #[derive(Debug, Serialize, Deserialize, Object)]
/// struct Message {
///     #[key]
///     id: u64,
///     #[expires]
///     until: SystemTime,
///     meta: Meta,
/// }
/// # schema! { struct Tables { Message } }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), store_service::Failure> {
///
/// let store = Store::<Tables>::with_options(proposer::Loopback::new(), TestClock::new().store_options())?;
/// tokio::spawn(expire::<Message, _>(&store));
///
/// store.update(|tx| tx.create(Message { id: 1, until: tx.now() + Duration::from_secs(60), meta: Meta::default() }))?;
/// tokio::time::sleep(Duration::from_secs(61)).await;
/// assert_eq!(store.view().len::<Message>(), 0);
/// # Ok(())
/// # }
/// ```
///
/// - An object is never deleted before the leader's [clock](Store::now) shows its current time of expiry. A leader whose clock is ahead
///   deletes early by the clocks of the others, so keep the clocks in step.
/// - If the clock jumps past that time, the deletion begins within a second.
/// - An expired object stays visible until its deletion commits, which needs a leader. If that matters, compare its time when you read it.
/// - Objects are deleted in [portions](store_core::WriteTx::delete_portion), the earliest first. Other writers take their turns in between.
/// - A deletion takes along the objects that refer to it with `cascade`, even if they have not expired.
/// - A cascade that is too large for one transaction is deleted [in portions](Store::delete_cascade), and the expired object last.
///   A transaction first [marks](store_core::Meta::is_expiring) that object, and from then on an extension fails.
/// - After an outage, everything that has expired meanwhile is deleted at once. If clients renew the objects, use [`expire_with_grace`].
///
/// # Objects that cannot be deleted
/// An expired object stays while another object refers to it, a rule refuses its deletion, or a cycle is too large for a transaction.
/// The loop then logs a warning, and tries all due objects again every second. It still deletes the others, up to a second late. After
/// two minutes, that is the [problem](Store::health) `work_failing`.
///
/// Expired objects that refer to each other are deleted too, each after the objects that refer to it. So a chain of any length takes one
/// attempt. Objects in a cycle stay, unless their references have `cascade`.
///
/// # Complexity
/// The work of an attempt is proportional to the number of objects that are due, with their cascades. The loop neither visits nor remembers
/// the other objects. An object that stays is due again in each attempt; one transaction tries up to 1 000 such objects, and writes nothing
/// for them. It checks the whole cascade of such an object while other writers wait, but skips the objects whose cascades have the same
/// obstacle.
#[must_use = "nothing expires until you spawn or await it"]
pub fn expire<O, S>(store: &Store<S>) -> impl Future<Output = WatchEnd> + Send + use<O, S>
where
    O: Expires + Kind<S>,
    S: Schema,
{
    expire_with_grace::<O, S>(store, Duration::ZERO)
}

/// Like [`expire`], but deletes nothing for a while after an outage, in which clients could not renew their objects.
///
/// Use it for objects such as sessions or registrations. A long outage would otherwise delete them all before the first renewal arrives.
/// The lifetime of an object is a good choice for `grace`.
///
/// | after | nothing is deleted for |
/// |---|---|
/// | this member begins to lead; on a single store, after the start | `grace` |
/// | a [restore](Store::restore), which brings back old times | `grace` |
/// | the clock jumps forward by more than a second | `grace` |
/// | the log refuses a write because its disk is full | `grace`, so expiry does not free a full disk while clients try to write |
/// | the leader's listener has no place for a connection | `grace` |
/// | the process stands still, or writes hang, for more than two seconds | as long as that, but at most `grace` |
///
/// The times in the objects do not change, so let your command renew an object as long as it exists, even if its time has passed. While one
/// such event follows the other without a break, nothing expires.
#[must_use = "nothing expires until you spawn or await it"]
pub fn expire_with_grace<O, S>(
    store: &Store<S>,
    grace: Duration,
) -> impl Future<Output = WatchEnd> + Send + use<O, S>
where
    O: Expires + Kind<S>,
    S: Schema,
{
    turn_default_off::<O, S>(store);
    let store = store.clone();
    async move { while_leading(&store, |_| delete_when_due::<O, S>(&store, grace, || true)).await }
}

/// Keeps each [`Service`](crate::Service) of this store from deleting the objects of a table by default.
pub(crate) fn turn_default_off<O: Kind<S>, S: Schema>(store: &Store<S>) {
    if is_default_on::<O, S>(store) {
        store.own_expiry().push(O::TABLE);
    }
}

pub(crate) fn is_default_on<O: Kind<S>, S: Schema>(store: &Store<S>) -> bool {
    !store.own_expiry().contains(&O::TABLE)
}

/// Deletes the due objects for one leadership. Returns if some are due, but that is no longer wanted.
pub(crate) async fn delete_when_due<O: Expires + Kind<S>, S: Schema>(
    store: &Store<S>,
    grace: Duration,
    is_wanted: impl Fn() -> bool,
) {
    let (mut grace, name) = (Grace::new(grace), format!("expiry/{}", O::TABLE));
    let mut streak = Streak::new(store.reporter_of(ProblemKind::WorkFailing));
    loop {
        let due = until_due::<O, S>(store, &mut grace);
        let due = streak.watch(due, || {}).await;
        if !is_wanted() {
            return;
        }
        let span = tracing::debug_span!(target: COMMITS, "expiry", table = O::TABLE);
        let Err(error) = delete::<O, S>(store, due).instrument(span).await else {
            streak.end();
            // A log in memory commits at once, so nothing else would let other tasks of this thread run.
            yield_now().await;
            continue;
        };
        if let Some(failures) = streak.fail(&name, &error.to_string())
            && !error.ends_writes()
        {
            tracing::warn!(
                table = O::TABLE,
                failures,
                "cannot delete expired objects, retrying: {error}"
            );
        }
        sleep(RETRY_AFTER).await;
    }
}

/// Deletes a portion. If an object of it is refused, deletes all other due objects, and fails if any object stays.
async fn delete<O: Expires + Kind<S>, S: Schema>(
    store: &Store<S>,
    due: Due,
) -> Result<(), TransactionError<DeleteError>> {
    let portion = store.update_async(|tx| due.delete_portion::<O, S>(tx));
    match portion.await {
        Err(
            refusal @ (TransactionError::Rejected(_)
            | TransactionError::Aborted(AbortReason::TooLarge { .. })),
        ) => match due.sweep::<O, S>(store).await? {
            0 => Ok(()),
            _ => Err(refusal),
        },
        outcome => outcome.map(drop),
    }
}

/// Waits until the committed state has an object that is due, and no grace is owed.
async fn until_due<O: Expires + Kind<S>, S: Schema>(store: &Store<S>, grace: &mut Grace) -> Due {
    let mut has_got_through = false;
    loop {
        let (state, next) = {
            let view = store.view();
            (view.position(), O::next_expiry(&view))
        };
        let (epoch, time) = (state.epoch, store.now());
        let refusals = store.stats().refused_for_space + store.turned_away();
        let owed = grace.owed(state, refusals, time);
        let may_delete = std::mem::take(&mut has_got_through) || grace.is_off();
        match next {
            _ if !owed.is_zero() => sleep(owed).await,
            Some(next) if next <= time && may_delete => return Due { epoch, time },
            Some(next) if next <= time => {
                // If renewals wait for a hanging log, so does this, and the next reading is late. The deletion reports any error.
                _ = store.update_async(|_| Ok::<_, !>(())).await;
                has_got_through = true;
            }
            Some(next) => tokio::select! {
                biased;
                () = sleep(next.duration_since(time).unwrap_or_default().min(READ_EVERY)) => {}
                () = until_found(store, O::BY_EXPIRY.range(..&next)) => {}
            },
            None => {
                let since = Instant::now();
                until_found(store, O::BY_EXPIRY.all()).await;
                grace.was_idle(since.elapsed());
            }
        }
    }
}

/// Waits until an object matches a query, or has done so for a moment. Never returns if the store ends first.
async fn until_found<O: Kind<S>, S: Schema>(store: &Store<S>, query: Query<O>) {
    let mut changes = store.follow(Watch::query(query.clone())).skipping_ahead();
    while let Ok(next) = changes.recv_async().await {
        match next {
            Followed::Snapshot(view) if view.find(query.clone()).next().is_none() => {}
            _ => return,
        }
    }
    pending::<()>().await;
}
