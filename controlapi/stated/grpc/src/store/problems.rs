//! Words the problems of a store for the operator of a server, and carries them in headers.

use controlapi_rpc::statehouse::PROBLEM_HEADER;
use stated_manager::cluster::Cluster;
use store_core::{Problem, ProblemKind, Store};
use store_objects::Orchestration;
use tonic::metadata::{MetadataMap, MetadataValue};

/// With [`LINES_MAX`], it keeps the headers below 16 KiB, which is the default limit of many clients.
const DETAILS_BYTES_MAX: usize = 400;
/// The number of problems that a response names.
const LINES_MAX: usize = 12;

/// Returns the details of a problem, and what to do.
#[must_use]
pub fn describe_problem(problem: &Problem) -> String {
    // The library's advice for these names commands and rules that the server does not have.
    let advice = match problem.kind {
        ProblemKind::NoState => "wait until the leader has sent it",
        // The manager's own work, such as scaling, is never refused.
        ProblemKind::OverQuota => {
            "no object can be created, and the managers may run out of memory, so scale services down, remove objects, or raise --quota-mib"
        }
        kind => kind.advice(),
    };
    let details = &problem.details;
    let details = &details[..details.floor_char_boundary(DETAILS_BYTES_MAX)];
    format!("{details}; {advice}")
}

/// Returns what to tell the operator if the state exceeds its quota.
#[must_use]
pub fn quota_warning(store: &Store<Orchestration>) -> Option<String> {
    let problems = store.health();
    let over = problems.iter().find(|it| it.kind == ProblemKind::OverQuota);
    over.map(describe_problem)
}

/// Describes the problems of this manager that the response to `Status` does not show in another way.
pub(super) fn own(store: &Store<Orchestration>, cluster: &Cluster) -> Vec<String> {
    // A server that another program embeds lists only itself, even if the log of its store has members.
    let lists_members = cluster.member().is_some();
    let needs_line = |problem: &&Problem| match problem.kind {
        // They have their own headers.
        ProblemKind::DiskHangs | ProblemKind::OverQuota => false,
        ProblemKind::NoLeader
        | ProblemKind::NoVote
        | ProblemKind::MemberWithoutVote
        | ProblemKind::MemberSilent
        | ProblemKind::MemberDiskHangs => !lists_members,
        _ => true,
    };
    let problems = store.health();
    problems
        .iter()
        .filter(needs_line)
        .map(describe_problem)
        .chain(cluster.token_problem())
        .collect()
}

/// Adds a header for each of the first [`LINES_MAX`] lines.
pub(super) fn write(headers: &mut MetadataMap, lines: &[String]) {
    for line in lines.iter().take(LINES_MAX) {
        headers.append_bin(PROBLEM_HEADER, MetadataValue::from_bytes(line.as_bytes()));
    }
}
