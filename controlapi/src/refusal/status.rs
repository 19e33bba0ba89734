//! Maps errors to gRPC status codes.
//!
//! The codes are SwarmKit's, except where SwarmKit returns `Unknown` for an error that it did not anticipate.
//!
//! # What can be retried
//! | code | was anything changed? | what to do |
//! |---|---|---|
//! | `Unavailable` | no | retry, perhaps later |
//! | `Aborted` | no | version conflict, or a watch that fell behind: read again, then decide again |
//! | `DeadlineExceeded` | perhaps | read before you retry |
//! | `ResourceExhausted` | no | send less; on a full disk, first delete objects or free space |
//! | all others | no | change the request |
//!
//! An unknown outcome is `DeadlineExceeded`, the only code for which the gRPC specification says that the operation may
//! have completed. `Unavailable` would be wrong, because client libraries retry such calls by themselves.
//!
//! # Details
//! A status also contains `google.rpc.ErrorInfo` with a reason and the relevant values. If a single field is invalid, it
//! contains `google.rpc.BadRequest` instead. So programs need not parse the text.
//!
//! # Length
//! Texts that quote long input are shortened in the middle: see `text.rs`.

mod text;

use std::collections::HashMap;

use control_rules as validate;
use proposer::{AbortReason, HistoryError, RestoreError};
use store_core::{CreateError, DeleteError, RuleError, UpdateError};
use store_objects::RuleViolation;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

pub(crate) use self::text::{TEXT_BYTES_MAX, shortened};
use crate::refusal::{NodeRefusal, Refusal, RoleProblem, WatchEnded};

/// The domain of the reasons in `google.rpc.ErrorInfo`.
pub const DOMAIN: &str = "statehouse";

/// The reason of an error that says: this member does not lead, and has changed nothing.
const NOT_LEADER: &str = "NOT_LEADER";
/// The reason of an error that says: the certificate belongs to another cluster.
const OTHER_CLUSTER: &str = "OTHER_CLUSTER";
/// The reason of an error that says: the certificate belongs to a node that was demoted.
const DEMOTED: &str = "DEMOTED";

/// Returns the version of the state in which `node` is demoted, if a response says so.
pub(crate) fn demoted_in(status: &Status, node: &str) -> Option<u64> {
    let info = status.get_details_error_info()?;
    let is_meant = info.reason == DEMOTED && info.metadata.get("node")? == node;
    info.metadata
        .get("version")
        .filter(|_| is_meant)?
        .parse()
        .ok()
}

/// Whether a response says that its sender does not lead. Another member may accept the same request.
pub(crate) fn is_without_leader(headers: &HeaderMap) -> bool {
    has_reason(headers, NOT_LEADER)
}

/// Whether a response says that the certificate of the request belongs to another cluster.
pub(crate) fn is_of_other_cluster(headers: &HeaderMap) -> bool {
    has_reason(headers, OTHER_CLUSTER)
}

fn has_reason(headers: &HeaderMap, reason: &str) -> bool {
    let status = Status::from_header_map(headers);
    let info = status.and_then(|status| status.get_details_error_info());
    info.is_some_and(|info| info.reason == reason)
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        Self::with_error_details(
            code(&refusal),
            shortened(refusal.to_string()),
            details(&refusal),
        )
    }
}

fn code(refusal: &Refusal) -> Code {
    match refusal {
        Refusal::Invalid(invalid) => match invalid.code() {
            validate::Code::InvalidArgument => Code::InvalidArgument,
            validate::Code::PermissionDenied => Code::PermissionDenied,
            validate::Code::Unimplemented => Code::Unimplemented,
        },
        Refusal::IngressAttachment { .. }
        | Refusal::KindUnregistered { .. }
        | Refusal::OnlyLabels { .. }
        | Refusal::ReferredTo { .. }
        | Refusal::Required(_)
        | Refusal::ResourceRename { .. }
        | Refusal::WatchEntry { .. } => Code::InvalidArgument,
        Refusal::NotFound { .. } | Refusal::NothingToRemove { .. } => Code::NotFound,
        Refusal::IngressExists { .. } | Refusal::NameTaken { .. } | Refusal::TableName { .. } => {
            Code::AlreadyExists
        }
        Refusal::IngressInUse { .. }
        | Refusal::LastManager { .. }
        | Refusal::LosesQuorum { .. }
        | Refusal::ManagerAvailability { .. }
        | Refusal::MemberRemoval { .. }
        | Refusal::NodeUp { .. }
        | Refusal::NetworkInUse { .. }
        | Refusal::NetworkPredefined { .. }
        | Refusal::NoIngressNetwork
        | Refusal::NoPreviousSpec { .. }
        | Refusal::VolumeInUse { .. } => Code::FailedPrecondition,
        Refusal::NetworksNotMigrated | Refusal::ModeChange { .. } | Refusal::Rename { .. } => {
            Code::Unimplemented
        }
        Refusal::Create(error) => match error {
            CreateError::Conflict { .. } | CreateError::Exists { .. } => Code::AlreadyExists,
            CreateError::KeyTooLong { .. } => Code::InvalidArgument,
            CreateError::Full { .. } => Code::ResourceExhausted,
            CreateError::Rule(rule) => rule_code(rule),
            _ => Code::Internal,
        },
        Refusal::Update(error) => match error {
            UpdateError::OutOfSequence { .. } => Code::Aborted,
            UpdateError::NotFound { .. } => Code::NotFound,
            UpdateError::Conflict { .. } => Code::AlreadyExists,
            UpdateError::KeyTooLong { .. } => Code::InvalidArgument,
            UpdateError::Rule(rule) => rule_code(rule),
            _ => Code::Internal,
        },
        Refusal::Delete(error) => match error {
            DeleteError::NotFound { .. } => Code::NotFound,
            DeleteError::Rule(rule) => rule_code(rule),
            _ => Code::Internal,
        },
        Refusal::Aborted(reason) => match reason {
            AbortReason::TooLarge { .. }
            | AbortReason::TooManyChanges { .. }
            | AbortReason::NoSpace { .. } => Code::ResourceExhausted,
            AbortReason::Outdated { .. } => Code::FailedPrecondition,
            AbortReason::NotLeader { .. }
            | AbortReason::NoQuorum { .. }
            | AbortReason::FlushOverdue { .. }
            | AbortReason::Overloaded { .. }
            | AbortReason::Superseded
            | AbortReason::Stopped
            | AbortReason::Removed
            | AbortReason::Failed(_) => Code::Unavailable,
            _ => Code::Internal,
        },
        Refusal::LeaderLost { .. } | Refusal::OutcomeUnknown { .. } => Code::DeadlineExceeded,
        Refusal::SavedState(error) => match error {
            RestoreError::Io(_) => Code::Unavailable,
            _ => Code::InvalidArgument,
        },
        Refusal::VersionSkipped { .. } => Code::Aborted,
        Refusal::WatchEntriesFull => Code::ResourceExhausted,
        Refusal::History(error) => match error {
            HistoryError::Compacted { .. } | HistoryError::OutOfOrder { .. } => Code::OutOfRange,
            HistoryError::Failed(_) => Code::Unavailable,
            _ => Code::Internal,
        },
        Refusal::WatchEnded { why, .. } => match why {
            WatchEnded::Lagged => Code::Aborted,
            WatchEnded::ShuttingDown | WatchEnded::LogFailed(_) => Code::Unavailable,
        },
        Refusal::Node(refusal) => node_code(refusal),
        Refusal::CrossSigning
        | Refusal::NoCluster
        | Refusal::RootUnreadable { .. }
        | Refusal::Unforeseen(_) => Code::Internal,
    }
}

const fn node_code(refusal: &NodeRefusal) -> Code {
    match refusal {
        NodeRefusal::Role(_)
        | NodeRefusal::Demoted { .. }
        | NodeRefusal::NotANode
        | NodeRefusal::LogElsewhere
        | NodeRefusal::TaskElsewhere { .. } => Code::PermissionDenied,
        NodeRefusal::Token
        | NodeRefusal::WorkerToken
        | NodeRefusal::SessionInvalid
        | NodeRefusal::OtherSubscription => Code::InvalidArgument,
        NodeRefusal::RenewalOfUnknown { .. }
        | NodeRefusal::UnknownCertificate { .. }
        | NodeRefusal::UnknownSubscription
        | NodeRefusal::NoSuchNode
        | NodeRefusal::NotRegistered => Code::NotFound,
        NodeRefusal::EngineAsManager
        | NodeRefusal::EnginePromotion { .. }
        | NodeRefusal::NotActive { .. }
        | NodeRefusal::MissedRotation { .. }
        | NodeRefusal::ManagerUnreachable { .. } => Code::FailedPrecondition,
        NodeRefusal::TooManySessions { .. } | NodeRefusal::Membership(_) => Code::Unavailable,
        NodeRefusal::MustDisconnect => Code::Aborted,
    }
}

fn rule_code(rule: &RuleError) -> Code {
    match rule.downcast_ref::<RuleViolation>() {
        Some(RuleViolation::ReservedName { .. }) => Code::AlreadyExists,
        Some(RuleViolation::DriverMissing { .. }) => Code::InvalidArgument,
        Some(
            RuleViolation::ExtensionImmutable { .. }
            | RuleViolation::ExtensionInUse { .. }
            | RuleViolation::KindUnregistered { .. },
        ) => Code::FailedPrecondition,
        _ => Code::Internal,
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
        Refusal::Aborted(AbortReason::NoQuorum {
            answering, members, ..
        }) => info(
            "NO_QUORUM",
            &[("answering", answering), ("members", members)],
        ),
        Refusal::Aborted(AbortReason::FlushOverdue { .. }) => info("FLUSH_OVERDUE", &[]),
        Refusal::Aborted(AbortReason::TooLarge { size, max }) => {
            info("TOO_LARGE", &[("size", size), ("max", max)])
        }
        Refusal::Aborted(AbortReason::NoSpace { path, bytes }) => {
            info("NO_SPACE", &[("path", path), ("bytes", bytes)])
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
