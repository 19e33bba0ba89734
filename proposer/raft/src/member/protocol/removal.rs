//! How a member learns that it was removed.
//!
//! The leader stops sending the log to a member as soon as it begins to remove it. So a member that hears no leader asks the others. It
//! stores nothing, and asks again after a restart: the cluster may have added it again.
//!
//! A member ends only if all of this is true:
//! 1. A committed entry has listed it. Otherwise it is still joining.
//! 2. A later committed entry does not list it.
//! 3. The member that says so has caught up with the leader after the question. Otherwise it may have missed a later addition.
//!
//! Members of other clusters cannot answer, because the greeting fails. That includes a cluster that was forced from this one.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::base::codec::{Decoder, Encode};
use crate::base::fatal::cause;
use crate::base::types::{LogId, StoredMembership};
use crate::member::Member;
use crate::member::protocol::link::Lane;

/// How long a member tries to catch up before it answers: less than the other member waits.
const CATCH_UP_MAX: Duration = Duration::from_secs(4);

/// Asks one other member whenever the leader is silent. Wakes the member's thread once it is certain of the removal.
pub(crate) async fn ask_regularly(member: Arc<Member>, peer: u64, address: String) {
    let shared = &member.shared;
    while !shared.outlives_removal.load(Ordering::Relaxed) {
        let since = Instant::now();
        sleep(shared.options.lease()).await;
        let is_silent = || shared.leading_term().is_none() && !shared.has_heard_leader_since(since);
        if !is_silent() || member.dialer.log.cluster().is_none() {
            continue;
        }
        let metrics = member.metrics();
        shared.note_committed(&metrics.committed_membership_config);
        let (committed, newest) = (
            shared.last_listing(),
            shared.listing(&metrics.membership_config),
        );
        let link = member.links.get(peer, &address, Lane::Reads);
        let answer = link.lock().await.ask_if_removed().await;
        // A member that cannot tell refuses. The next round asks again.
        if let Ok(Some(unlisted)) = answer.and_then(|answer| decode(&answer))
            && was_listed_before(unlisted, committed, newest)
            && is_silent()
        {
            return shared.removed.notify_one();
        }
    }
}

/// Whether a member was listed before the committed entry `unlisted`. `committed` is the last entry that lists the member and that it
/// knows to be committed; `newest` is its newest entry with members, if that lists it.
fn was_listed_before(unlisted: LogId, committed: Option<LogId>, newest: Option<LogId>) -> bool {
    // No leader replaces the first entry, or an entry of its own.
    let is_committed = |entry: &LogId| entry.index == 0 || entry.leader_id == unlisted.leader_id;
    let listed = committed.max(newest.filter(is_committed));
    listed.is_some_and(|listed| listed.index < unlisted.index)
}

/// Answers the question of `peer`: with the newest entry that changes the members, if that is committed and does not list `peer`.
///
/// # Errors
/// If this member cannot tell.
pub(crate) async fn answer(member: &Member, peer: u64, out: &mut Vec<u8>) -> io::Result<()> {
    let unlisted = || {
        let metrics = member.metrics();
        let lists = |members: &StoredMembership| members.membership().get_node(&peer).is_some();
        let committed = &metrics.committed_membership_config;
        committed
            .log_id()
            .filter(|_| !lists(committed) && !lists(&metrics.membership_config))
    };
    let mut entry = unlisted();
    if entry.is_some() {
        timeout(CATCH_UP_MAX, member.catch_up())
            .await?
            .map_err(cause)?;
        entry = unlisted();
    }
    out.log_id(entry.as_ref());
    Ok(())
}

/// Reads an answer. Ignores what later releases append to it.
fn decode(answer: &[u8]) -> io::Result<Option<LogId>> {
    Decoder(answer).log_id()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &[u8] = include_bytes!("../../../tests/fixtures/removed-1");

    #[test]
    fn an_answer_keeps_its_format() {
        let (entry, mut out) = (LogId::new_term_index(3, 200), Vec::new());
        out.log_id(Some(&entry));
        assert_eq!(out, FORMAT_1);
        assert_eq!(decode(FORMAT_1).unwrap(), Some(entry));
    }

    #[test]
    fn only_a_committed_listing_before_the_answer_counts() {
        let entry = |term, index| Some(LogId::new_term_index(term, index));
        for (committed, newest, is_removed, case) in [
            (None, None, false, "it waits to be added"),
            (
                None,
                entry(2, 7),
                false,
                "its addition was lost with the leader",
            ),
            (
                entry(2, 12),
                entry(2, 12),
                false,
                "the others were restored from before its addition",
            ),
            (entry(2, 7), entry(3, 12), false, "it is being added again"),
            (entry(2, 7), None, true, "it has applied its removal"),
            (
                None,
                entry(3, 7),
                true,
                "one leader has added and removed it",
            ),
            (None, entry(0, 0), true, "it is one of the first members"),
        ] {
            let unlisted = LogId::new_term_index(3, 10);
            assert_eq!(
                was_listed_before(unlisted, committed, newest),
                is_removed,
                "{case}"
            );
        }
    }
}
