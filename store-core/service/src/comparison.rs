//! Compares the states of a cluster's members, and reports those that differ.
//!
//! Each member runs its own rounds. A round asks all members for their versions, and then for the hashes of their tables at the newest one.

mod message;
mod participant;
pub(crate) mod tracked;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use proposer::Cluster;
use store_core::{Schema, Store, Version, WatchEnd};
use tokio::time::{sleep, timeout};

use self::message::{Answer, Hashes, Request, decode, encode};
use self::participant::{Findings, Participant, serve};

/// How long a member may take to tell its version, and to reach the chosen one. It holds a snapshot and the changes meanwhile.
const STEP_TIME: Duration = Duration::from_secs(3);
/// How long a member may take to hash its state. A million objects take about a second.
const HASH_TIME: Duration = Duration::from_mins(10);
/// The pause after a round that has missed a member. It grows fourfold each time, up to the interval.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// What to do about a member that differs, and about an instance.
const REPLACE: &str = "Then start a new member with an empty directory for each wrong one, and call `Raft::replace_member`";
const RESTART: &str = "Then run the subcommand `compact` there, and restart each wrong one";

/// Checks that all members hold the same objects: after the start, and then once per `interval`. Run it on every member. It returns when
/// the store is closed or its log has failed. On a single store, it does nothing.
///
/// A [`Service`](crate::Service) runs this by default, among the members with the same build.
///
/// ```
/// # use std::time::Duration;
/// # fn run<S: store_core::Schema>(store: store_core::Store<S>) {
/// tokio::spawn(store_service::compare_members(&store, env!("CARGO_PKG_VERSION"), Duration::from_mins(10)));
/// # }
/// ```
///
/// **It only reports,** and never stops or repairs a member. It logs an error with the member and the table, and sets
/// [`differing_tables`](proposer::MemberStats::differing_tables), which the metrics and the page of `store-inspect` show. A member differs
/// unless more than half of the compared members have its content. That majority may be wrong, so look at the objects before you replace one.
/// If no majority agrees on a table, all members differ, and the error advises no replacement.
///
/// Only members that declare the same `release` are compared, so **change it whenever a table changes.** A member is also left out if it does
/// not run this task, cannot be reached, or is more than three seconds behind. The next comparison then begins sooner.
///
/// Equal objects must have equal [digests](store_core::Digest), so a `HashSet` in a nested struct causes false alarms.
///
/// # Complexity
/// Each comparison lets every member hash all tables that have changed, on a blocking thread. So each of three members does that three times
/// per interval. Writers do not wait for it.
///
/// # Panics
/// If `interval` is zero.
#[must_use = "nothing is compared until you spawn or await it"]
pub fn compare_members<S: Schema>(
    store: &Store<S>,
    release: &str,
    interval: Duration,
) -> impl Future<Output = WatchEnd> + Send + use<S> {
    assert!(
        !interval.is_zero(),
        "the interval of comparisons must not be zero"
    );
    let (store, release) = (store.clone(), release.to_owned());
    async move {
        tokio::select! {
            end = store.closed() => end,
            () = take_part(&store, &release, interval) => store.closed().await,
        }
    }
}

async fn take_part<S: Schema>(store: &Store<S>, release: &str, interval: Duration) {
    let Some(cluster) = store.cluster() else {
        return;
    };
    let (own, requests) = Participant::new();
    if !cluster.serve_comparer(Arc::<Participant>::downgrade(&own)) {
        return tracing::error!(
            "`compare_members` does nothing: it already runs on this member, or the log lacks `Cluster::serve_comparer`"
        );
    }
    let rounds = async {
        let mut retry_after = RETRY_AFTER;
        while store.wait_for(Version::ZERO).await.is_ok() {
            if compare(cluster, &own, release).await {
                retry_after = RETRY_AFTER;
                sleep(interval).await;
            } else {
                sleep(retry_after.min(interval)).await;
                retry_after = retry_after.saturating_mul(4);
            }
        }
    };
    tokio::join!(serve(store, release, requests), rounds);
}

/// Runs one round. Returns whether each member was compared, or has another release.
async fn compare(cluster: &dyn Cluster, own: &Participant, release: &str) -> bool {
    let stats = cluster.stats();
    let (asker, release) = (stats.id, release.to_owned());
    let ask_all = |members: Vec<u64>, request: Request, limit| {
        join_all(members.into_iter().map(move |member| {
            let request = request.clone();
            let answer = async move {
                if member == asker {
                    own.ask(request).await
                } else {
                    decode(&cluster.ask_comparer(member, encode(&request)).await?)
                }
            };
            async move { (member, timeout(limit, answer).await.ok().flatten()) }
        }))
    };
    let reachable = stats.members.iter().filter(|member| member.is_in_contact);
    let reachable = reachable.map(|member| member.id).collect();
    let (mut begun, mut version, mut expected) = (Vec::new(), 0, stats.members.len());
    let request = Request::Begin {
        asker,
        release,
        opens_stowed: true,
    };
    for (member, answer) in ask_all(reachable, request, STEP_TIME).await {
        match answer {
            Some(Answer::Begun {
                version: theirs, ..
            }) => {
                begun.push(member);
                version = version.max(theirs);
            }
            Some(Answer::OtherRelease) => expected -= 1,
            _ => {}
        }
    }
    let mut hashes = BTreeMap::new();
    if begun.len() > 1 {
        for (member, answer) in ask_all(begun, Request::Hash { asker, version }, HASH_TIME).await {
            if let Some(Answer::Hashed(theirs)) = answer {
                hashes.insert(member, theirs);
            }
        }
    }
    let findings = judge(&hashes);
    let remedy = cluster.as_instances().map_or(REPLACE, |_| RESTART);
    for report in reports(&findings, version, remedy) {
        tracing::error!("{report}");
    }
    own.publish(findings);
    expected == hashes.len().max(1)
}

/// Returns the tables in which each member is not part of a majority. A single member proves nothing.
fn judge(hashes: &BTreeMap<u64, Hashes>) -> Findings {
    let tables: BTreeSet<_> = hashes.values().flat_map(Hashes::keys).collect();
    let differing = |own: &Hashes| {
        let differs = |table: &&String| {
            let equal = hashes
                .values()
                .filter(|other| other.get(*table) == own.get(*table));
            2 * equal.count() <= hashes.len()
        };
        tables.iter().copied().filter(differs).cloned().collect()
    };
    let compared = hashes.iter().filter(|_| hashes.len() > 1);
    compared
        .map(|(member, own)| (*member, differing(own)))
        .collect()
}

/// Describes the differences. If no majority agrees on a table, nothing shows which member is wrong, or that any is.
fn reports(findings: &Findings, version: u64, remedy: &str) -> Vec<String> {
    let members = findings.keys();
    let all_differ = |table: &&str| {
        findings
            .values()
            .all(|tables| tables.iter().any(|it| it == table))
    };
    let (mut reports, mut disputed) = (Vec::new(), Vec::new());
    for (member, tables) in findings {
        let own: Vec<_>;
        (disputed, own) = tables.iter().map(String::as_str).partition(all_differ);
        if !own.is_empty() {
            reports.push(format!(
                "member {member} differs in table `{}` at version {version}, among the members {members:?}. Check which members have the \
                 right objects, and let one of them lead. {remedy}",
                own.join("`, `"),
            ));
        }
    }
    if !disputed.is_empty() {
        reports.push(format!(
            "no majority of the members {members:?} agrees on table `{}` at version {version}. A usual cause is a nested `HashSet`, whose \
             order differs between processes; use a `BTreeSet`. If the table has none, export a backup of each member, and compare the \
             objects before you change anything",
            disputed.join("`, `"),
        ));
    }
    reports
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a nested `HashSet`, the advice was to replace all three members.
    #[test]
    fn only_a_member_that_differs_from_a_majority_is_to_be_replaced() {
        let of = |sets, jobs| Hashes::from([("set".to_owned(), sets), ("job".to_owned(), jobs)]);
        let hashes = BTreeMap::from([(1, of(1, 7)), (2, of(2, 7)), (3, of(3, 8))]);
        let [member, table] = &reports(&judge(&hashes), 5, REPLACE)[..] else {
            panic!("not two reports");
        };
        assert!(
            member.starts_with("member 3 differs in table `job` at"),
            "{member}"
        );
        assert!(
            table.starts_with("no majority of the members [1, 2, 3] agrees on table `set` at"),
            "{table}"
        );
        assert!(
            table.contains("`HashSet`") && !table.contains("replace"),
            "{table}"
        );
    }
}
