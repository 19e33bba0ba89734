//! Exchanges [reports](crate::shared::peers) with every other member, keeps the connections to them open, and logs which ones
//! cannot be reached or have a disk that is slow or hangs.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::async_runtime::watch::WatchReceiver;
use proposer::FLUSH_OVERDUE_AFTER;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::base::blocking::blocking;
use crate::member::Member;
use crate::member::protocol::link::Lane;
use crate::member::protocol::removal;
use crate::shared::stored_positions::Stored;

/// Minimum time between two looks at what the members have stored, so that the work does not grow with the rate of commits.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// Minimum time between two reports to a member. If the leader dies, the others lack what it has learned in this time.
const REPORT_EVERY: Duration = Duration::from_millis(25);
/// Interval at which to save what the members have stored.
const SAVE_EVERY: Duration = Duration::from_millis(200);
/// Interval at which to repeat a warning.
pub(super) const WARN_EVERY: Duration = Duration::from_mins(1);
/// Minimum time between two warnings about slow flushes. Each names the slowest one since the last warning.
const WARN_OF_SLOW_DISK_EVERY: Duration = Duration::from_secs(5);

/// Keeps in contact with the members that the log lists. On the leader, also records what they have stored.
pub(crate) async fn keep_contact(member: &Arc<Member>) -> ! {
    let (own, stored) = (member.shared.id, &member.shared.peers.stored);
    let mut changes = member.raft.metrics();
    // Dropping a set of tasks ends them.
    let mut saving = JoinSet::new();
    saving.spawn(save(Arc::clone(stored)).boxed());
    let mut exchanges = BTreeMap::<u64, (JoinSet<()>, Arc<Notify>)>::new();
    loop {
        let metrics = member.metrics();
        let members = metrics.membership_config.membership();
        for (former, _) in exchanges.extract_if(.., |id, _| members.get_node(id).is_none()) {
            member.links.forget(former);
        }
        for (id, address) in members.nodes().filter(|(id, _)| **id != own) {
            let (tasks, news) = exchanges.entry(*id).or_default();
            if tasks.is_empty() {
                tasks.spawn(
                    removal::ask_regularly(Arc::clone(member), *id, address.clone()).boxed(),
                );
                tasks.spawn(
                    exchange(Arc::clone(member), *id, address.clone(), Arc::clone(news)).boxed(),
                );
            }
        }
        for (id, matched) in metrics.replication.iter().flatten() {
            // Only committed entries: a later leader may remove the others.
            if let Some(entry) = metrics.local_committed.min(*matched)
                && !exchanges.is_empty()
                && stored.raise(*id, entry)
            {
                for (_, news) in exchanges.values() {
                    news.notify_one();
                }
            }
        }
        sleep(LOOK_EVERY).await;
        if changes.changed().await.is_err() {
            pending::<()>().await;
        }
    }
}

/// Logs when the disk of any member begins to hang, and when it works again.
pub(crate) async fn log_hanging_disks(member: Arc<Member>) {
    let mut hanging = BTreeSet::new();
    loop {
        sleep(FLUSH_OVERDUE_AFTER / 10).await;
        for status in member.status() {
            let address = &status.address;
            if status.is_flush_overdue && hanging.insert(status.id) {
                tracing::warn!(
                    "the disk of the member at {address} hangs: a flush has taken more than {FLUSH_OVERDUE_AFTER:?}"
                );
            } else if !status.is_flush_overdue && status.is_in_contact && hanging.remove(&status.id)
            {
                tracing::info!("the disk of the member at {address} works again");
            }
        }
    }
}

/// Logs the slow flushes of this member, whose storage has this name.
pub(crate) async fn log_slow_flushes(member: Arc<Member>, storage: String) {
    loop {
        sleep(FLUSH_OVERDUE_AFTER / 10).await;
        if let Some(took) = member.shared.peers.flushes.take_slowest() {
            let address = member.dialer.transport.address();
            tracing::warn!(
                "the disk of the member at {address} is slow: a flush in {storage} took {took:.1?}"
            );
            sleep(WARN_OF_SLOW_DISK_EVERY).await;
        }
    }
}

async fn save(stored: Arc<Stored>) {
    loop {
        sleep(SAVE_EVERY).await;
        let stored = Arc::clone(&stored);
        // The disk may be full. The other members keep the same positions.
        let _ = blocking(move || stored.save()).await;
    }
}

/// Exchanges reports with one member: after each interval, and when there is news.
async fn exchange(member: Arc<Member>, peer: u64, address: String, news: Arc<Notify>) {
    let (peers, interval) = (&member.shared.peers, member.shared.options.election_timeout);
    let link = member.links.get(peer, &address, Lane::Reports);
    // The kind of error in the last warning, and its time. The text of an error may change with each attempt.
    let mut warned: Option<(io::ErrorKind, Instant)> = None;
    let mut failing_since = None;
    loop {
        member.links.keep_open(peer, &address);
        let result = link.lock().await.exchange_reports().await;
        let contact = peers.contact(peer);
        let address = contact.listed.as_ref().unwrap_or(&address);
        match (result, failing_since) {
            (Ok(()), None) => {}
            (Ok(()), Some(since)) => {
                failing_since = None;
                peers.note_reconnected(peer, since);
                if warned.take().is_some() {
                    tracing::info!("the member at {address} answers again");
                }
            }
            // The first error usually only says that a connection has closed.
            (Err(_), None) => failing_since = Some(Instant::now()),
            (Err(error), Some(_)) => {
                if warned.is_none_or(|(last, at)| last != error.kind() || at.elapsed() > WARN_EVERY)
                {
                    tracing::warn!("cannot reach the member at {address}: {error}");
                    warned = Some((error.kind(), Instant::now()));
                }
            }
        }
        if failing_since.is_some() {
            sleep(interval).await;
        } else {
            sleep(REPORT_EVERY).await;
            let _ = timeout(interval, news.notified()).await;
        }
    }
}
