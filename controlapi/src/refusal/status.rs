//! Converts errors to the statuses of gRPC, and reads the reasons in such statuses.
//!
//! # Details
//! A status also contains `google.rpc.ErrorInfo` with a reason and the relevant values. If a single field is invalid, it
//! contains `google.rpc.BadRequest` instead. So programs need not parse the text.
//!
//! # Length
//! Texts that quote long input are shortened in the middle: see `text.rs`.

use std::collections::HashMap;

use controlapi_rules as validate;
use proposer::{AbortReason, HistoryError};
use store_core::UpdateError;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use super::text::shortened;
use crate::refusal::{NodeRefusal, Refusal, RoleProblem, WatchEnded};

/// The domain of the reasons in `google.rpc.ErrorInfo`.
pub const DOMAIN: &str = "statehouse";

/// The reason of an error that says: this member does not lead, and has changed nothing.
const NOT_LEADER: &str = "NOT_LEADER";
/// The reason of an error that says: this member reaches no majority, and has changed nothing.
const NO_QUORUM: &str = "NO_QUORUM";
/// The reason of an error that says: the certificate belongs to another cluster.
const OTHER_CLUSTER: &str = "OTHER_CLUSTER";
/// The reason of an error that says: the certificate belongs to a node that was demoted.
const DEMOTED: &str = "DEMOTED";
/// The reason of an error that says: the certificate belongs to a node that was removed.
const REMOVED: &str = "REMOVED";

/// Whether a response says that `node` was removed.
#[must_use]
pub fn is_removal_of(status: &Status, node: &str) -> bool {
    status.get_details_error_info().is_some_and(|info| {
        info.reason == REMOVED && info.metadata.get("node").is_some_and(|id| id == node)
    })
}

/// Returns the version of the state in which `node` is demoted, if a response says so.
#[must_use]
pub fn demoted_in(status: &Status, node: &str) -> Option<u64> {
    let info = status.get_details_error_info()?;
    let is_meant = info.reason == DEMOTED && info.metadata.get("node")? == node;
    info.metadata
        .get("version")
        .filter(|_| is_meant)?
        .parse()
        .ok()
}

/// Whether a response says that its sender does not lead, or no longer has a majority. Another member may accept the same request.
#[must_use]
pub fn is_without_leader(headers: &HeaderMap) -> bool {
    has_reason(headers, &[NOT_LEADER, NO_QUORUM])
}

/// Whether a response says that the certificate of the request belongs to another cluster.
#[must_use]
pub fn is_of_other_cluster(headers: &HeaderMap) -> bool {
    has_reason(headers, &[OTHER_CLUSTER])
}

fn has_reason(headers: &HeaderMap, reasons: &[&str]) -> bool {
    let status = Status::from_header_map(headers);
    let info = status.and_then(|status| status.get_details_error_info());
    info.is_some_and(|info| reasons.contains(&&*info.reason))
}

/// Returns the status of a read that a member cannot answer from a state that is new enough. It has the details that a write would get.
#[must_use]
pub fn unreadable(reason: AbortReason) -> Status {
    let text = match &reason {
        AbortReason::NotLeader { leader: None } => "this manager knows no leader".to_owned(),
        reason => reason.to_string(),
    };
    let text = shortened(format!("cannot read the current state; {text}"));
    Status::with_error_details(Code::Unavailable, text, details(&Refusal::Aborted(reason)))
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        Self::with_error_details(
            Code::from_i32(refusal.code() as i32),
            shortened(refusal.to_string()),
            details(&refusal),
        )
    }
}

/// Returns the machine-readable details of an error.
fn details(refusal: &Refusal) -> ErrorDetails {
    let info = |reason: &str, facts: &[(&str, &dyn ToString)]| {
        let facts: HashMap<_, _> = facts
            .iter()
            .map(|(name, fact)| ((*name).to_owned(), shortened(fact.to_string())))
            .collect();
        ErrorDetails::with_error_info(reason, DOMAIN, facts)
    };
    match refusal {
        Refusal::Invalid(invalid)
            if let validate::Code::ResourceExhausted { size, max } = invalid.code() =>
        {
            info("TOO_LARGE", &[("size", &size), ("max", &max)])
        }
        Refusal::Invalid(invalid) => match invalid.field() {
            Some(field) => ErrorDetails::with_bad_request_violation(
                shortened(field.to_owned()),
                shortened(invalid.text().to_owned()),
            ),
            None => ErrorDetails::new(),
        },
        Refusal::NotFound { table, id } | Refusal::NothingToRemove { table, id } => {
            info("NOT_FOUND", &[("table", table), ("id", id)])
        }
        Refusal::NameTaken { table, holder, .. } => {
            info("NAME_TAKEN", &[("table", table), ("holder", holder)])
        }
        Refusal::Update(UpdateError::OutOfSequence {
            table,
            key,
            stored,
            given,
        }) => info(
            "VERSION_CONFLICT",
            &[
                ("table", table),
                ("id", key),
                ("stored", stored),
                ("given", given),
            ],
        ),
        Refusal::Aborted(AbortReason::NotLeader { .. }) => info(NOT_LEADER, &[]),
        Refusal::Node(NodeRefusal::Role(RoleProblem::Cluster { .. })) => info(OTHER_CLUSTER, &[]),
        Refusal::Node(NodeRefusal::Role(RoleProblem::Demoted { node, version })) => {
            info(DEMOTED, &[("node", node), ("version", version)])
        }
        Refusal::Node(NodeRefusal::Role(RoleProblem::Removed { node })) => {
            info(REMOVED, &[("node", node)])
        }
        Refusal::Aborted(AbortReason::NoQuorum {
            answering, members, ..
        }) => info(NO_QUORUM, &[("answering", answering), ("members", members)]),
        Refusal::Aborted(AbortReason::FlushOverdue { .. }) => info("FLUSH_OVERDUE", &[]),
        Refusal::Aborted(AbortReason::TooLarge { size, max }) => {
            info("TOO_LARGE", &[("size", size), ("max", max)])
        }
        Refusal::Aborted(AbortReason::NoSpace { path, bytes }) => {
            info("NO_SPACE", &[("path", path), ("bytes", bytes)])
        }
        Refusal::Aborted(AbortReason::OverQuota { size, quota }) => {
            info("OVER_QUOTA", &[("size", size), ("quota", quota)])
        }
        Refusal::OutcomeUnknown { version, .. } => info("OUTCOME_UNKNOWN", &[("version", version)]),
        Refusal::History(HistoryError::Compacted {
            oldest,
            current,
            epoch,
            ..
        }) => info(
            "COMPACTED",
            &[("oldest", oldest), ("current", current), ("epoch", epoch)],
        ),
        Refusal::WatchEnded { why, resume_from } => {
            let reason = match why {
                WatchEnded::Lagged => "WATCH_LAGGED",
                WatchEnded::ShuttingDown => "SHUTTING_DOWN",
                WatchEnded::LogFailed(_) => "LOG_FAILED",
            };
            info(reason, &[("resume_from", resume_from)])
        }
        _ => ErrorDetails::new(),
    }
}

#[cfg(test)]
mod tests;
