//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # API overview
//!
//! | items | purpose |
//! |---|---|
//! | [`Proposer`], [`Replica`] | the two sides; their rustdoc lists the obligations of each |
//! | [`Proposal`], [`Payload`], [`ProposalId`], [`Outcome`] | a transaction in the log, its content, its ID, and how it was resolved |
//! | [`Version`], [`Epoch`], [`Term`], [`Incarnation`] | the numbers that order a history of transactions |
//! | [`Accepted`], [`Limits`], [`LogHealth`] | what a log says about a proposal that it has accepted, about its fixed limits, and about its disk |
//! | [`Cluster`] | the services of a replicated log: the current leader, forwarding of requests, statistics |
//! | [`Quorum`] | the part of a cluster for linearizable reads: confirms without a write that a replica still leads, or has the newest state |
//! | [`kit`] | parts for a log of your own: the admission of proposals, and the schedule of checkpoints |
//! | [`Loopback`] | a log in memory that commits on the caller's thread |
//! | [`Follower`] | the log of a read replica: applies the encoded transactions and checkpoints of another store, and reports gaps |
//! | [`Faulty`] | injects faults into any proposer: rejected, delayed and dropped proposals, unknown outcomes, lost and regained leadership |
//! | `testing` (feature) | the suites for implementations of [`Proposer`], the replica that they use, and a minimal log for tests of the layers above |
//!
//! # The kit
//!
//! The module [`kit`] has the parts that the logs of this repository share. They only decide, so they fit any threads and any storage.
//!
//! | part | decides |
//! |---|---|
//! | `Admission` | whether a proposal continues the sequence, fits the size limit, and finds room in the queue |
//! | `DiskBudget` | whether the log has grown enough for a checkpoint. The limit follows the size of the state |
//! | `Checkpointer` | when a checkpoint begins, when a failed one is retried, and which waiters it serves |
//! | `CallingThread` | whether `stop` was called from inside a call of the replica |
//! | `WeakReplica` | how a thread decodes payloads without keeping the replica alive after `stop` |
//!
//! # Faster commits
//!
//! Each of these is optional.
//!
//! | to | do |
//! |---|---|
//! | wake waiters once for a group | call `Replica::apply_group` |
//! | free the states within a group early | set `Accepted::joins_previous`, if the proposal will be in one group with its predecessor |
//! | save two context switches | give a `Caller::Blocking` a `Turn` while the log is idle, and wake no thread. The caller then flushes and applies its own proposal |
//! | start faster | offer the encoded transactions to `Replica::replay`, and decode the others on several threads with `Replica::decode` |
//! | read a long history from disk | stop `history` once the payloads reach `bytes_max` |
//! | spare the store the encoding | set `Limits::encodes_payloads` to false, if the log only keeps payloads in memory |
//!
//! A proposer that wraps another one forwards all eight methods. If it delays or drops proposals, it passes `Caller::Other` on, and answers
//! `Accepted::default()`.
//!
//! # Checkpoints
//!
//! A durable log stays short only if it saves the state from time to time, and then removes the entries before it.
//!
//! - Call `Replica::save` on another thread, so that commits go on. The checkpoint may be newer than the entry at which you began. So when
//!   you replay the log after `Replica::restore`, skip the transactions whose versions the state already has.
//! - `save` returns the position of what it has written. Once the checkpoint is durable, remove the entries up to that version, but never
//!   the stored term, which fences an old leader. `stop` waits for the saving thread, because it holds the replica.
//! - Save when the log has grown to about the size of the state, which `Replica::state_bytes` returns. A fixed interval makes a large store
//!   spend its time on checkpoints. Save after the state has shrunk, too. `DiskBudget` decides both.
//! - Report a checkpoint that fails in `health`, and retry it. A replica that has missed removed entries restores the checkpoint.
//!
//! # Storage that goes back
//!
//! A failover or a restored copy can take acknowledged transactions away. Clients may still hold their versions and fencing tokens.
//!
//! - Whenever that *may* have happened, let the next leader first commit the transaction that `Replica::new_epoch_after` returns. Its
//!   version leaps over the lost ones, and watches learn that they must start again.
//! - Let the terms leap, too, for example by deriving them from a clock.
//! - A replica cannot go back: `Replica::restore` refuses an older state. End a replica that is ahead of the storage, with `Replica::end`.
//!   Never write its state back, because that would undo a deliberate recovery. Give each entry a random stamp, because its number alone
//!   does not show that the history is the same.
//!
//! # Several replicas
//!
//! If another replica can take over, `cluster` returns a `Cluster`, which is also a `Quorum`. Without it, a deposed leader answers
//! `view_latest` and transactions without changes from its old state, and a command waits on a follower until its timeout.
//!
//! `proposer::testing::replication` starts three replicas of your log, and cuts them off. It checks that followers apply what the leader
//! commits, that reads are linearizable, that a deposed leader commits nothing, that a leader with a blocked callback is replaced, and that
//! a forwarded request reaches at most one handler. Implement its trait `Replicas` to run it.
//!
//! These methods have defaults, and no test can tell whether your log needs more:
//!
//! | if | implement | otherwise |
//! |---|---|---|
//! | followers serve linearizable reads | `Quorum::catch_up` | `view_latest` fails on them |
//! | the program runs `compare_members` | `Cluster::serve_comparer` and `ask_comparer` | that task logs an error, and compares nothing |
//! | the replicas share one log, and need no quorum | `Cluster::as_instances` | the subcommands speak of members and votes, and `hand-over` fails |
//! | a forwarded request has a size limit | `Cluster::forward_bytes_max` | a large command works on the leader, but fails through a follower |
//! | a restore has a size limit | `Cluster::restore_bytes_max` | the store raises the term before the log refuses the backup |
//! | a restore can fill the leader's disk | `Cluster::check_room` | the store proposes a restore whose state may not fit |
//!
//! A member decodes what it receives with `Replica::decode` before it stores it. During an upgrade, members exchange `Replica::formats`,
//! and `Replica::check_formats` tells whether a candidate writes payloads that this member can read. Also exchange `Replica::build`, and
//! return both from `Cluster::other_programs`. The store then refuses a first write that would stop a running member, and
//! `Replica::has_unwritten_formats_for` says that this member should lead instead. So does `Replica::refuses_more_than` for a canary.
//!
//! If a replica can be behind after its start, call `Replica::begin_catch_up` and `Replica::end_catch_up`. Otherwise it stops at a
//! duplicate that was repaired before its program added a unique index.
//!
//! # What the store knows
//!
//! The layers above a store ask the store, not its proposer. So commands, reconcilers, expiry, the control API and the orchestrator work
//! with any proposer.
//!
//! | fact | ask | the store learns it from |
//! |---|---|---|
//! | whether it leads, and its fencing token | `Store::leading_term` | `Replica::lead` and `Replica::follow` |
//! | whether it has a state | `Snapshot::has_state` | the first call of `Replica::lead`, `apply` or `restore` |
//! | the size limit | `WriteTx::bytes_max` | `Limits::payload_bytes_max`, or the first refusal with `TooLarge`. Do not count `Payload::exempt_len`, or an object at the limit cannot be deleted |
//! | the time | `Store::now` | `StoreOptions::clock` |
//!
//! # Platforms
//!
//! The traits, [`Loopback`], [`Faulty`] and the conformance suite also build for Windows. Files for backups and keys need Unix.
//!
//! # What it is not
//!
//! - A consensus implementation: replication over several nodes is the job of `proposer-raft`.
//! - A key-value store or a queue: the log carries the transactions of one state, which lives in memory.
//! - Tied to an async runtime.
//!
//! # Design
//!
//! The files at the top of `src` define the contract between a store and its log, and implement it in `Loopback` and `Follower`. The
//! contract has no type parameter: a log holds each payload as an `Arc<dyn Payload>`, and asks its replica to decode bytes. `kit/` has the
//! decisions that all logs share, such as the admission of a proposal and the schedule of checkpoints; it is public. `encryption/` has
//! keys, and the cipher of one file or backup. `internal/` has what our logs and the store share besides the contract: backups, durable
//! files, and threads.
//!
//! - **Flushes.** A failed flush is never repeated (`proposer/src/internal/files/flush.rs`; `clippy.toml` forbids other flushes).

mod version;

mod payload;

mod proposal;

mod accepted;

mod history;

mod quorum;

mod cluster;

mod membership;

mod log_stats;

pub mod process;

mod proposer;

mod replica;

mod stamp;

mod advice;

mod start_error;

mod tail;

pub mod kit;

mod loopback;

mod follower;

mod encryption;

mod compaction_limit;

#[doc(hidden)]
pub mod internal;

mod random;

mod faulty;

mod sync;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use accepted::{Accepted, Caller, Turn};
pub use cluster::{
    Cluster, ClusterFuture, ClusterStats, Comparer, ForwardError, Handler, Instances,
    MemberProgram, MemberStats,
};
pub use compaction_limit::CompactionLimit;
pub use encryption::key::Key;
pub use faulty::{DropOutcome, Fault, Faulty, Plan};
pub use follower::{FollowError, Follower, Received};
pub use history::{Change, HistoryError};
pub use log_stats::LogStats;
pub use loopback::{Loopback, LoopbackOptions};
pub use membership::{MemberId, RequestError};
pub use payload::{DecodeError, Payload};
pub use proposal::{AbortReason, Outcome, Peer, Proposal, ProposalId, Rejected};
pub use proposer::{FLUSH_OVERDUE_AFTER, Limits, LogHealth, Proposer};
pub use quorum::{Confirmation, Quorum};
pub use replica::{Applied, FirstState, LogPosition, Replica, RestoreError};
pub use stamp::{NewerFormat, Release, Stamp};
pub use start_error::{DatabaseProblem, StartError};
pub use tail::{Evicted, Tail};
pub use version::{Epoch, Incarnation, Term, Version};
