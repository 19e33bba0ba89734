//! The problems that a store can have, as values. `diagnosis.rs` finds them; probes, commands and metrics only show them.
//!
//! Invariant: only [`Problem::details`] contains data. All other texts are constants, so anyone may read them.

use std::fmt;

use proposer::AbortReason;

/// Something that is wrong with a store, its log or its cluster. See [`Store::health`](crate::Store::health).
///
/// It is displayed as its details and its advice, for an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// What is wrong. The kind also has the severity, the public text and the advice.
    pub kind: ProblemKind,
    /// Describes this problem to an operator. It may name paths, hosts and objects, so show clients only [`ProblemKind::public_text`].
    pub details: String,
}

impl Problem {
    pub(super) fn of_failure(reason: &AbortReason) -> Self {
        Self {
            kind: ProblemKind::LogFailed,
            details: reason.to_string(),
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.details, self.kind.advice())
    }
}

/// What a supervisor should do about a [`Problem`]. A greater value is worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Tell an operator. Neither a restart nor another member would serve clients better.
    Warning,
    /// Send requests to other members. A restart would not help.
    NotReady,
    /// Restart the process.
    Restart,
}

impl Severity {
    /// Returns the name that the metrics use, such as `not_ready`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::NotReady => "not_ready",
            Self::Restart => "restart",
        }
    }
}

/// Declares [`ProblemKind`], so that its list and its properties cannot miss a variant.
macro_rules! problem_kinds {
    ($($(#[$doc:meta])* $kind:ident { $name:literal, $severity:ident, public: $public:literal, advice: $advice:literal, })*) => {
        /// The kind of a [`Problem`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ProblemKind {
            $($(#[$doc])* $kind,)*
        }

        impl ProblemKind {
            /// All kinds, the most severe first.
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// Returns the name that the metrics use, such as `disk_hangs`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            /// Returns what a supervisor should do.
            #[must_use]
            pub const fn severity(self) -> Severity {
                match self {
                    $(Self::$kind => Severity::$severity,)*
                }
            }

            /// Returns a fixed text that shows no data, for the answer to a probe.
            #[must_use]
            pub const fn public_text(self) -> &'static str {
                match self {
                    $(Self::$kind => $public,)*
                }
            }

            /// Returns what an operator should do. It names the subcommands of `store-cli`.
            #[must_use]
            pub const fn advice(self) -> &'static str {
                match self {
                    $(Self::$kind => $advice,)*
                }
            }
        }
    };
}

problem_kinds! {
    /// The log has [failed](crate::Store::failure), or its thread [stands still](proposer::LogStats::standstill), so nothing commits.
    LogFailed {
        "log_failed", Restart,
        public: "the log has failed",
        advice: "remove that cause, and restart the process",
    }
    /// A transaction [blocks all others](crate::Store::is_wedged).
    Wedged {
        "wedged", Restart,
        public: "a transaction blocks all others",
        advice: "restart the process, and find out what the transaction waits for",
    }
    /// A flush of this replica's log is [overdue](crate::Stats::overdue_flush).
    DiskHangs {
        "disk_hangs", NotReady,
        public: "the disk hangs",
        advice: "repair the disk",
    }
    /// This member [has no state](crate::Snapshot::has_state) yet.
    NoState {
        "no_state", NotReady,
        public: "this member has no state yet",
        advice: "if it had data, check that its volume is mounted, and that the path is right. If it is new, add it, or use `member \
            replace` if it succeeds a lost member. If all members have lost their data, start them from a backup, which gives up all \
            later writes. Only if the cluster has never existed, start all first members, and allow an empty one",
    }
    /// The log in a database is [halted](proposer::LogStats::is_halted).
    LogHalted {
        "log_halted", NotReady,
        public: "the log is halted",
        advice: "the subcommand `resume` shows how to go on",
    }
    /// This member knows no leader, so it can neither write nor confirm a read.
    NoLeader {
        "no_leader", NotReady,
        public: "this member has not caught up with a leader",
        advice: "unless an election ends this soon, check that a majority of the voters run and reach each other",
    }
    /// None of the instances that share a log leads. Their reads need only the database, so they stay ready.
    NoLeadingInstance {
        "no_leading_instance", Warning,
        public: "this instance knows no leader",
        advice: "unless an election ends this soon, check the database and the other instances",
    }
    /// Commands through this instance fail. There is one problem for each [cause](proposer::Instances::problems).
    CommandsFail {
        "commands_fail", Warning,
        public: "commands through this instance fail",
        advice: "the instance recovers by itself when that cause ends",
    }
    /// The database has lost writes. There is one problem for each [rescued state](proposer::LogStats::rescued_versions).
    StateRescued {
        "state_rescued", Warning,
        public: "the database has lost writes",
        advice: "the subcommand `resume` shows it",
    }
    /// The disk of this replica's log is [full](proposer::LogStats::full_disk).
    DiskFull {
        "disk_full", Warning,
        public: "the disk is full",
        advice: "free some space there, or delete objects",
    }
    /// The last attempt to save a checkpoint has failed.
    CheckpointFailing {
        "checkpoint_failing", Warning,
        public: "no checkpoint can be saved",
        advice: "remove that cause before the disk is full, and the log retries by itself",
    }
    /// The state is larger than its [quota](crate::Store::set_quota).
    OverQuota {
        "over_quota", Warning,
        public: "the state is above its quota",
        advice: "no write can add to it, so raise the quota, or delete objects",
    }
    /// This member leads as a [canary](crate::StoreOptions::is_canary), and refuses the first write of a table or a format.
    CanaryLeads {
        "canary_leads", Warning,
        public: "a canary leads, and refuses some writes",
        advice: "to complete the upgrade, restart it without `--canary`. To go back, start the previous release",
    }
    /// Stored objects have fields that this build does not know, and that the operator does not [keep](crate::StoreOptions::kept_fields).
    UnknownFields {
        "unknown_fields", Warning,
        public: "stored objects have fields that this build does not know",
        advice: "during a rollout or after a rollback, this ends with the later release, or if you list the fields in \
            STATEHOUSE_KEEP_FIELDS. If this release has renamed or removed them, go back to the previous one, and declare that change",
    }
    /// The certificate of this member has expired.
    CertificateExpired {
        "certificate_expired", Warning,
        public: "the certificate of this member has expired",
        advice: "renew it, because the other members refuse its new connections",
    }
    /// This member has a state, but no vote.
    NoVote {
        "no_vote", Warning,
        public: "this member has no vote",
        advice: "complete its `member add` or `member replace`, or remove it",
    }
    /// Another member has no vote.
    MemberWithoutVote {
        "member_without_vote", Warning,
        public: "another member has no vote",
        advice: "complete its `member add` or `member replace`, or remove it",
    }
    /// This member has not heard from a voter recently.
    MemberSilent {
        "member_silent", Warning,
        public: "a voter is silent",
        advice: "start it, check its network, or replace it",
    }
    /// Another member reports that its disk hangs.
    MemberDiskHangs {
        "member_disk_hangs", Warning,
        public: "the disk of another member hangs",
        advice: "repair its disk",
    }
    /// A member [differed](proposer::MemberStats::differing_tables) from the others at the last comparison.
    MemberDiffers {
        "member_differs", Warning,
        public: "the states of the members differ",
        advice: "check which members have the right objects before you replace any of them",
    }
    /// A reconciler, the expiry or another task of a service has failed for two minutes, or a run hangs. There is one problem for each.
    WorkFailing {
        "work_failing", Warning,
        public: "a reconciler or a task keeps failing",
        advice: "remove that cause, and the next run that succeeds ends this",
    }
    /// In the last minute, this member has turned down ten commands or more for an unknown field or variant, or a value of another type.
    UnknownCommands {
        "unknown_commands", Warning,
        public: "clients keep sending commands that this release does not know",
        advice: "start the release that knows them, or take those clients back",
    }
    /// A listener turns requests down, because the clients have all the connections that the limit on open files allows.
    TooManyConnections {
        "too_many_connections", Warning,
        public: "this member has too many connections",
        advice: "raise the hard limit on open files, or spread the clients over more members",
    }
    /// The program has [reported](crate::Store::problem_reporter) a problem of its own.
    Program {
        "program", Warning,
        public: "the program reports a problem",
        advice: "the program ends this once that cause has ended",
    }
}
