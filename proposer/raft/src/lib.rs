//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # Membership
//!
//! [`Raft::builder`] creates a member. Most programs start it from a list of members, as in the first row of this table. The example above
//! needs no certificates, so it suits tests.
//!
//! | to | do |
//! |---|---|
//! | restart or join, from a list of the first members | [`members`], [`dir`] and [`open`] |
//! | create an empty cluster of those members | `open_or_create` in place of `open`, at the first start of each |
//! | begin with a single member, once | [`bootstrap`] |
//! | begin with the state of a single node | add [`take_over_from`] on all members, and give the named member the `Journal`'s directory |
//! | run in a container, or behind NAT | add [`listen`] |
//! | use certificates that another program renews | add `identity_files` |
//! | begin with a backup | add [`backup`] |
//! | add, remove or replace a member | start the new one, then call [`Raft::add_member`], [`Raft::remove_member`] or [`Raft::replace_member`] on any member |
//! | keep a member without a vote | [`Raft::add`], [`Raft::promote`] and [`Raft::demote`] on the leader |
//! | let a removed member wait until it is added again | [`Raft::outlive_removal`] before its start |
//! | continue after most members were lost for good | add `force_new_cluster_from`, with the ID from [`Raft::cluster_id`], for one start. `docs/operations/members.md` has the steps and the rule |
//! | stop the leader without a pause | `Store::close`, for example on SIGTERM: it hands the leadership over |
//! | find members after all have moved | [`Raft::look_for`], then [`Raft::add`] with the new addresses |
//! | let the transactions of several requests share a log entry | [`Raft::burst`] |
//! | see who leads and who answers | [`Raft::members`] |
//! | test a program on three members, and stop or partition the leader | [`testing::TestCluster`] |
//!
//! A change that would leave too few reachable members is refused. The error says how many answer, and which do not. After any error, it is
//! safe to repeat `add_member`, `remove_member` or `replace_member`.
//!
//! Members reach each other over TLS ([`Tls`]) with certificates of your own or of an [`Authority`], or within a process ([`InProcess`]).
//! Both ends check that the other's certificate contains the name that all members share. Implement [`Transport`] to let them share a port
//! with another protocol.
//!
//! If members are replaced at the same address, `Raft::builder_at` finds a member's ID by its address.
//!
//! An address may have a host name. It is looked up at most once a second, and while the name server fails or hangs, the last answer stays
//! in use. If a name has several addresses, the next one is tried after 250 ms. When a member has vanished and answers again, all idle
//! connections to it are replaced.
//!
//! A member logs with `tracing`: each new leader, each change of the members, what it waits for, and why it cannot reach another member.
//! Use the filter `info,openraft=off`, because openraft logs each failed message.
//!
//! # Guarantees
//!
//! - A transaction is on the disks of a majority before any member applies it.
//! - All members accept and skip the same proposals, even if the log loses one and commits others that were built on it.
//! - *Aborted* is certain: no member will ever apply the transaction. If the leader is partitioned, the outcome of its in-flight
//!   transactions is known once it reconnects, or reported as unknown after [`RaftOptions::commit_timeout`].
//! - `Store::view_latest` is a linearizable read on any member, and `Store::view` may be slightly old. A member that is partitioned fails
//!   the read after [`RaftOptions::commit_timeout`]. Without a store, use [`Raft::catch_up`]. This depends on no clock, and holds however
//!   late the network delivers a message. The member must reach the leader and a majority. A read takes one round trip, also on a follower.
//! - **A member that waits to be added or bootstrapped has no state,** so `Store::try_view` fails there, and a query on `Store::view`
//!   panics.
//! - A member that misses more of the log than the others keep gets a snapshot (*checkpoint*) over a connection of its own, at a limited
//!   rate ([`RaftOptions::state_bytes_per_second`]). Commits go on meanwhile. After a short interruption, the transfer continues where it
//!   stopped, unless the leader has saved a newer state.
//! - A connected majority elects a leader, even if a new connection takes up to 30 seconds, because members keep their connections open.
//!   The default [`RaftOptions::election_timeout`] suits round trips of up to 300 ms; raise it for longer ones.
//! - A leader gives up its role before it asks its successor to take over. If the handover fails, the members hold an ordinary election.
//! - Later releases can be installed one member at a time. Connections negotiate a protocol version.
//! - A cluster has an ID, and its members refuse members of other clusters. So a member that was started with an empty disk by mistake
//!   disturbs nobody.
//! - On a full disk, a leader accepts only transactions that do not grow the state, and hands over to a voter with room. A member stops if
//!   a write does not fit even in its reserved disk space. A leader refuses a restore for which its own disk has no room.
//! - A disk that stalls for up to five seconds only delays writes and elections. After that, [`MemberStatus::is_flush_overdue`] reports the
//!   stall. After ten seconds, a leader hands over if the other voters are a majority, and a follower stops answering heartbeats.
//! - A leader that is partitioned gives up its role when its lease ends, after twice the [`RaftOptions::election_timeout`]. The others
//!   elect no leader before that, even if they restart, so two members never report at once that they lead. But a paused process notices
//!   late, and so does a leader whose timeout is longer than that of the others. So [fence](#fencing) work in other systems. Reads and
//!   writes do not depend on the lease.
//! - A member that hears nothing from the leader for four election timeouts reports that it knows no leader.
//! - A removed member ends with `AbortReason::Removed`: its watches end, and its requests and commands fail with that reason. It learns of
//!   the removal within about two seconds once it reaches a member that it knows, and again after each restart. A member that has never
//!   received the log entry that adds it keeps waiting to be added.
//! - A connection never resumes a TLS session, so each one checks both certificates.
//! - A directory belongs to one member, and does not open under another ID.
//! - A member that starts from an old copy of its directory stops. [Some cases](#old-copies) go undetected.
//! - Files have checksums, and are verified before use. A damaged member does not start. Keep its directory, and replace it with a new
//!   member, which has a new ID, its certificates, and no data. If it was the only member, the subcommand `check` says how to export its
//!   intact transactions. Bootstrap a new cluster from those, or from a newer backup.
//!
//! # Old copies
//!
//! An old copy goes unnoticed in these cases:
//!
//! - The cluster has only one server, or all members were rolled back together.
//! - The manager with the old copy reaches only members that were down while it stored the forgotten writes. Together they can elect a
//!   leader that lacks these writes. A member that has committed the writes then stops when it returns; keep that member's directory. To
//!   get the writes back, stop the other members and force a new cluster (`docs/server/recovery.md`) from that directory, which loses all
//!   later writes. To keep the later writes instead, replace the member that has stopped.
//! - The copy lacks only writes made after the leader last broadcast the members' log positions, and that leader has died. Broadcasts are
//!   at least 25 ms apart.
//!
//! # Forcing a new cluster
//!
//! The survivor counts the answers of the other members by these rules:
//!
//! - Any other cluster at a member's address counts as a successor.
//! - A member does not count if it is empty, or if it gives no answer within five seconds.
//! - Anything that refuses the TLS handshake, or gives an invalid answer, counts only for the majority.
//!
//! # From one machine to three
//!
//! A service can begin with a `Journal`, and move to three members later. A backup (`docs/operations/backups.md`) moves it to any log, but
//! begins a new epoch. To keep its history, add `take_over_from` to the builder on all members, with the ID of the member that has the
//! journal, and end with `open`.
//!
//! 1. Save a backup (`docs/operations/backups.md`) if you may want to go back, and stop the service.
//! 2. Write a certificate into the journal's directory, and into an empty directory for each other member.
//! 3. Start the three members, in any order. The member with the journal may have any ID.
//!
//! When all three run, the member with the journal bootstraps the cluster in place, and sends its state to the others. If the journal is
//! encrypted, also give the builder its `key`.
//!
//! | topic | behaviour |
//! |---|---|
//! | **Request IDs** | A retry gets the reply that the journal has given, on any member |
//! | **Watches** | Positions and event IDs stay valid. A watch that has missed changes from before the move may begin again with a snapshot |
//! | **Fencing tokens** | Versions continue, and the first leader's term is greater than all terms of the journal |
//! | **While members are missing** | The member with the journal has no state, and its reads and commands wait. After their timeout, they fail with the reason. You can still stop it and open the directory as a journal |
//! | **A crash** | Start the member again. A crash at any step loses nothing |
//! | **A wrong directory** | The named member does not start without its journal, so no cluster is bootstrapped |
//! | **Two directories with data** | The other member does not start, and neither journal is changed. Keep both, and give that member a new directory |
//! | **Going back** | `Journal::open` refuses the directory of a member. Load a backup (`docs/operations/backups.md`) into a new journal with `Journal::bootstrap_from`, which begins a new epoch. Never run on a copy of the old directory: it would reuse the versions and fencing tokens of the cluster, and accept its event IDs. If you have only such a copy, open it just to save a backup |
//!
//! # Elections
//!
//! openraft runs the pre-vote and the election, and counts the votes. This crate adds these rules:
//!
//! - After a restart, a member neither votes nor campaigns for one lease, because the leader may still count on its last answer.
//! - A member neither asks for a pre-vote nor grants one for an election timeout after it has stored a vote, or while a voter is storing a
//!   vote for this member. With slow disks, each election would otherwise interrupt the previous election.
//! - A member does not vote for a candidate whose transactions it cannot read.
//! - A handover's vote request does not name the old leader, so the voter fills in the leader that it follows.
//! - To let the term [leap](#fencing), a member stores a vote in the term that it must exceed. That vote names a placeholder instead of a
//!   candidate. The member is then elected in the next term, as usual.
//! - The lease that [`Raft::leadership`] reports comes from this crate's own record of the followers' acknowledgements.
//!
//! # Fencing
//!
//! [`Raft::leading_term`] is the fencing token of a leader. Send it with each request to another system, and let that system reject tokens
//! below the greatest one that it has seen. Whatever the clocks say, the token grows in each of these steps:
//!
//! | step | the new token exceeds |
//! |---|---|
//! | an election | all earlier tokens of the cluster |
//! | `force_new_cluster_from` | all tokens of the old cluster, unless this member has missed more than a million elections |
//! | a bootstrap from a [`backup`], or `Store::restore` of another history | all tokens of the cluster that saved the backup, also those of its later elections and of up to a thousand forced new clusters |
//!
//! A live restore of the cluster's own history begins a new epoch, but keeps the leader and its token, and takes the next version. The
//! cluster knows all tokens and versions that it has used, so none repeats. Such a restore does not fence the requests that the leader has
//! sent before it. To fence those, call `Raft::hand_over` afterwards, or restart a lone member. If another restore lies in between, a
//! cluster may not recognize its own backup, and then treats it as another history.
//!
//! A backup cannot know of restores that happened after it was saved. So if you restore one backup twice, or go back to a backup from
//! before a restore, only the clock orders the two restores. The later restore has the greater tokens if all clocks were right, and the
//! restores were at least 18 minutes apart. A leap (`docs/internals/formats.md`) that follows another one before the clock has caught up
//! needs up to 36 minutes more. The restores in the table, forced new clusters and `Store::update_in_new_epoch` all leap. Two clusters that
//! are forced from different members of one cluster have tokens in no particular order.
//!
//! Each restore has an epoch of its own, which is chosen at random among 2^40. So a watch does not mistake one restore for another.
//!
//! # Encryption
//!
//! [`RaftBuilder::key`] and [`Storage::open_encrypted`] take a [`Key`], which encrypts this member's log, checkpoints and backups.
//! [`Raft::set_key`] changes it while the member runs. Members need not share a key.
//!
//! # What it is not
//!
//! - Available on Windows: its log needs Unix, like `Journal`. A build for another system stops with a message that says so.
//! - A consensus algorithm of our own: [openraft](https://github.com/databendlabs/openraft) replicates the log, and runs the elections
//!   under [rules that this crate adds](#elections). None of its types is part of the interface.
//! - A way to propose on every member: only the leader accepts proposals. `store-service` sends commands to it over the members'
//!   connections.
//!
//! # Design
//!
//! A folder of `src` imports only the folders below it in this table.
//!
//! | folder | job |
//! |---|---|
//! | `testing.rs` | a cluster within the process of a test. The test passes in how to open a store, so the crate needs no `store-core` |
//! | `raft/` | the public type `Raft`, and its builder |
//! | `member/` | a running member: its thread, the protocol between members, bootstrap, membership changes, the leader's duties |
//! | `storage/` | the log, the checkpoints and the state machine that openraft uses; the calls of the replica |
//! | `shared/` | what callers share with the member's thread: proposals in flight, forwarded requests, reports about the other members |
//! | `transport/` | how members reach each other: TCP with its lookups, TLS with its certificates, or channels within a process |
//! | `base/` | IDs, options, requests, and the types of openraft with their encoding |
//!
//! `simulation/` runs whole clusters in virtual time, and its `mod.rs` lists the faults and the checks. It does not produce torn writes,
//! corruption or full disks, which `proposer/journal/tests/log/` covers. Nor does it produce a sender that blocks, a slow checkpoint, or
//! timers that run at different speeds; only the end of a lease depends on such timers.
//!
//! - **Directory ownership.** A directory never opens under another member's ID. A member either starts with its directory's data, or does
//!   not start (`store-core/system-tests/tests/raft/directories.rs`).
//! - **Heartbeats do not wait.** A member's thread never encodes, copies, decodes, applies or frees a large entry, and it answers while a
//!   checkpoint is loaded (`proposer/raft/src/base/large.rs`, `store-core/system-tests/tests/raft/large_restore.rs`).
//! - **Removal.** A member stops as removed only if one committed entry lists it, and a later one does not. The member that tells it so
//!   must first catch up with the leader (`proposer/raft/src/member/protocol/removal.rs`, `proposer/raft/src/simulation/`).
//! - **Bootstrap happens once.** Members that start from a list bootstrap a cluster only if all of them have empty logs
//!   (`store-core/system-tests/tests/raft/first_members.rs`).
//!
//! [`backup`]: RaftBuilder::backup
//! [`bootstrap`]: RaftBuilder::bootstrap
//! [`dir`]: RaftBuilder::dir
//! [`listen`]: RaftBuilder::listen
//! [`members`]: RaftBuilder::members
//! [`open`]: RaftBuilder::open
//! [`take_over_from`]: RaftBuilder::take_over_from

// The layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod base;

mod transport;

mod shared;

mod storage;

mod member;

mod raft;

pub mod testing;

/// What our other crates need. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::storage::stopped::replay_stopped;
    pub use crate::transport::tcp::Connector;
}

#[cfg(test)]
mod cluster_tests;

#[cfg(test)]
mod simulation;

pub use base::cluster_id::{ClusterId, ParseClusterIdError};
pub use base::leadership::Leadership;
pub use base::options::RaftOptions;
pub use base::request::Request;
pub use member::MemberStatus;
pub use proposer::{
    AbortReason, CompactionLimit, Key, Payload, Peer, RestoreError, StartError, Term,
};
#[doc(inline)]
pub use proposer::{MemberId, RequestError};
pub use raft::Raft;
pub use raft::builder::RaftBuilder;
pub use shared::bursts::Burst;
pub use storage::Storage;
pub use transport::certificates::Authority;
pub use transport::identity::Identity;
pub use transport::in_process::InProcess;
pub use transport::renewal::IdentityFiles;
pub use transport::tls::Tls;
pub use transport::{Connection, Transport, TransportFuture};
