//! Maps errors to status codes.
//!
//! The codes are SwarmKit's, except where SwarmKit returns `Unknown` for an error that it did not anticipate.
//!
//! An unknown outcome is `DeadlineExceeded`, the only code for which the gRPC specification says that the operation may
//! have completed. `Unavailable` would be wrong, because client libraries retry such calls by themselves.

use controlapi_rules as validate;
use proposer::{AbortReason, HistoryError, RestoreError};
use store_core::{CreateError, DeleteError, RuleError, UpdateError};
use store_objects::RuleViolation;

use crate::refusal::{NodeRefusal, Refusal, WatchEnded};

/// The kind of a [`Refusal`], with the name and the number of its gRPC status code. Only `DeadlineExceeded` may have changed the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Code {
    /// The request is invalid.
    InvalidArgument = 3,
    /// The change may have been committed, or may still be. Read the state before you repeat it.
    DeadlineExceeded = 4,
    /// No object has the id.
    NotFound = 5,
    /// Another object has the name.
    AlreadyExists = 6,
    /// The caller may not do this.
    PermissionDenied = 7,
    /// The request is too large, or the disk is full.
    ResourceExhausted = 8,
    /// The state of the cluster does not allow the request.
    FailedPrecondition = 9,
    /// The object has changed since the given version, or a watch fell behind. Read again, then decide again.
    Aborted = 10,
    /// The log does not have the version from which a watch should resume.
    OutOfRange = 11,
    /// The API does not support the request.
    Unimplemented = 12,
    /// The stored state is damaged, or the server has a bug.
    Internal = 13,
    /// The log accepts nothing at the moment. Retry, perhaps later.
    Unavailable = 14,
}

impl Refusal {
    /// Returns the kind of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Invalid(invalid) => match invalid.code() {
                validate::Code::InvalidArgument => Code::InvalidArgument,
                validate::Code::PermissionDenied => Code::PermissionDenied,
                validate::Code::ResourceExhausted { .. } => Code::ResourceExhausted,
                validate::Code::Unimplemented => Code::Unimplemented,
            },
            Self::IngressAttachment { .. }
            | Self::KindUnregistered { .. }
            | Self::OnlyLabels { .. }
            | Self::ReferredTo { .. }
            | Self::Required(_)
            | Self::ResourceRename { .. }
            | Self::WatchEntry { .. } => Code::InvalidArgument,
            Self::NotFound { .. } | Self::NothingToRemove { .. } => Code::NotFound,
            Self::IngressExists { .. } | Self::NameTaken { .. } | Self::TableName { .. } => {
                Code::AlreadyExists
            }
            Self::IngressInUse { .. }
            | Self::LastManager { .. }
            | Self::LosesQuorum { .. }
            | Self::ManagerAvailability { .. }
            | Self::MemberRemoval { .. }
            | Self::NodeUp { .. }
            | Self::NetworkInUse { .. }
            | Self::NetworkPredefined { .. }
            | Self::NoIngressNetwork
            | Self::NoPreviousSpec { .. }
            | Self::VolumeInUse { .. } => Code::FailedPrecondition,
            Self::NetworksNotMigrated | Self::ModeChange { .. } | Self::Rename { .. } => {
                Code::Unimplemented
            }
            Self::Create(error) => match error {
                CreateError::Conflict { .. } | CreateError::Exists { .. } => Code::AlreadyExists,
                CreateError::KeyTooLong { .. } => Code::InvalidArgument,
                CreateError::Full { .. } => Code::ResourceExhausted,
                CreateError::Rule(rule) => rule_code(rule),
                _ => Code::Internal,
            },
            Self::Update(error) => match error {
                UpdateError::OutOfSequence { .. } => Code::Aborted,
                UpdateError::NotFound { .. } => Code::NotFound,
                UpdateError::Conflict { .. } => Code::AlreadyExists,
                UpdateError::KeyTooLong { .. } => Code::InvalidArgument,
                UpdateError::Rule(rule) => rule_code(rule),
                _ => Code::Internal,
            },
            Self::Delete(error) => match error {
                DeleteError::NotFound { .. } => Code::NotFound,
                // Whether a reference or a rule of any table refuses, the caller must change other objects first.
                DeleteError::Rule(_) => Code::FailedPrecondition,
                _ => Code::Internal,
            },
            Self::Aborted(reason) => match reason {
                AbortReason::TooLarge { .. }
                | AbortReason::TooManyChanges { .. }
                | AbortReason::NoSpace { .. }
                | AbortReason::OverQuota { .. } => Code::ResourceExhausted,
                AbortReason::NotLeader { .. }
                | AbortReason::NoQuorum { .. }
                | AbortReason::FlushOverdue { .. }
                | AbortReason::NotCaughtUp(_)
                | AbortReason::DatabaseUnavailable(_)
                | AbortReason::Overloaded { .. }
                | AbortReason::Superseded
                | AbortReason::Stopped
                | AbortReason::Removed
                | AbortReason::Failed(_) => Code::Unavailable,
                _ => Code::Internal,
            },
            Self::LeaderLost { .. } | Self::OutcomeUnknown { .. } => Code::DeadlineExceeded,
            Self::Backup(error) => match error {
                RestoreError::Io(_) => Code::Unavailable,
                _ => Code::InvalidArgument,
            },
            Self::VersionSkipped { .. } => Code::Aborted,
            Self::WatchEntriesFull => Code::ResourceExhausted,
            Self::History(error) => match error {
                HistoryError::Compacted { .. } | HistoryError::OutOfOrder { .. } => {
                    Code::OutOfRange
                }
                HistoryError::Failed(_) | HistoryError::NoState => Code::Unavailable,
                _ => Code::Internal,
            },
            Self::WatchEnded { why, .. } => match why {
                WatchEnded::Lagged => Code::Aborted,
                WatchEnded::ShuttingDown | WatchEnded::LogFailed(_) => Code::Unavailable,
            },
            Self::Node(refusal) => node_code(refusal),
            Self::CrossSigning
            | Self::NoCluster
            | Self::RootUnreadable { .. }
            | Self::Unforeseen(_) => Code::Internal,
        }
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
