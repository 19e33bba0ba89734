//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # Behaviour
//!
//! - The store may have tables of your own: `schema! { struct Mine: Orchestration { Quota } }`. The example `embedded` adds one, a journal
//!   and an executor.
//! - If a foreign key of your tables prevents a removal, the removal fails with `FailedPrecondition`, also with `force`.
//! - Without `force`, `remove_volume` checks the references, but only sets `pending_delete`. Your program deletes the volume at its driver
//!   and then in the store, which is when a cascade happens. Add no reference to a volume with `pending_delete`, because that would prevent
//!   its deletion.
//! - The API only writes objects. The crate `orchestrator` turns services into tasks, and allocates networks.
//! - A new store is empty, and no RPC creates a node or the cluster object. Keep a clone of the store, and create them with
//!   `store.update(|tx| tx.create(…))`. The `Cluster` may have any id, and needs [`CLUSTER_NAME`] in `spec.annotations.name`. It lists
//!   revoked certificates, so `remove_node` fails without it.
//! - A service can publish ingress ports once you have created an ingress network.
//! - A service names its networks by their ids. As in SwarmKit, an unknown network id is ignored. A published port above 65535 is accepted,
//!   too, and the tasks then wait, with the reason in their status.
//! - Reads come from this replica's committed state, so they may be stale on a follower and after a restart. To read every acknowledged
//!   write, await `store.view_latest()` first. A replica that is not ready yet refuses reads. Writes succeed only on the leader.
//! - A service, network, node or cluster may fill 30/32 of the transaction size limit, so that the control loops can still add to it.
//! - Responses never contain the data of secrets, registry credentials or keys.
//! - A write waits for the log without blocking its thread. Validation and lists run in the caller's task, however long they take.
//! - A few answers depend on the other managers or on a Docker Engine. A program that has them implements [`Manager`].
//! - Without a [`Manager`] that supports autolock, `update_cluster` refuses to turn it on. To encrypt your data, open the log with a key.
//!
//! # Errors
//!
//! Each method can fail with a [`Refusal`], and its documentation says when. [`Refusal::code`] gives the gRPC status code. The text begins
//! with SwarmKit's, and details follow after `; `.
//!
//! | [`Code`] | meaning |
//! |---|---|
//! | `InvalidArgument` | The request is wrong, names a secret or config that is missing, or removes one that is in use. |
//! | `NotFound` | No object has the id. |
//! | `AlreadyExists` | The name is taken, or an ingress network already exists. |
//! | `FailedPrecondition` | A network or volume is in use, or the ingress network or the previous spec is missing. |
//! | `FailedPrecondition` | The change of a node would harm the cluster. |
//! | `FailedPrecondition` | A reference or a rule prevents a removal. For a reference, `DeleteError::rule` returns the `ReferenceError`. |
//! | `Aborted` | The object has changed since the version in the request. Read it again. |
//! | `Unimplemented` | The API does not support the change. |
//! | `PermissionDenied` | Only the cluster itself may do this. |
//! | `Internal` | The cluster object is damaged, or `remove_node` finds none. |
//!
//! Every write can also fail because of the log:
//!
//! | [`Code`] | meaning | variant | was anything changed? |
//! |---|---|---|---|
//! | `Unavailable` | This replica does not lead, has no quorum, or has stopped. Reads get it from a member that is not ready yet. Retry. | `Aborted` | no |
//! | `ResourceExhausted` | The change is too large, the disk is full, or the quota is reached. | `Aborted` | no |
//! | `DeadlineExceeded` | The leadership was lost while the change was in flight. It may still be committed, but not after a later change. So a read may not show it yet; repeating the same request is safe. | `OutcomeUnknown` | perhaps |
//!
//! # Features
//!
//! | feature | adds |
//! |---|---|
//! | `authority` | certificates. Without it, `update_cluster` refuses to change the root certificate or the join tokens, as `Unimplemented`, and the revocation of a removed node never expires |
//! | `grpc` | `From<Refusal>` for `tonic::Status`, with a reason and its values in `google.rpc.ErrorInfo` |
//!
//! # Differences from SwarmKit
//!
//! Error messages begin with SwarmKit's text; details follow after `; `.
//!
//! | when | SwarmKit | here | reason |
//! |---|---|---|---|
//! | an update of a service is based on an old version, but only the manager has written the service since | `Unknown`, `update out of sequence` | succeeds, while those writes are in the recent history | the end of one update must not fail the next deployment |
//! | any other update is based on an old version of the object | `Unknown`, `update out of sequence` | `Aborted`, same text, then the object, both versions and what to do | a program can recognize the conflict, read again and retry |
//! | an object or a transaction is too large | `Unknown` | `ResourceExhausted` with its size and the limit | the client must send less |
//! | this server cannot write at the moment | `Unknown` | `Unavailable` | nothing changed, so a retry is safe |
//! | the server does not know whether a write was committed | the caller's error, or raft's | `DeadlineExceeded` | gRPC defines this code as "may have succeeded"; client libraries would retry `Unavailable` by themselves |
//!
//! | request | SwarmKit | here | reason |
//! |---|---|---|---|
//! | service with an invalid placement constraint or duration | `Unknown`, or `Internal` for `update.delay` and `rollback.delay` | `InvalidArgument` | the request is wrong, and a retry does not help |
//! | secret with a driver | `Unknown`, `plugin getter is nil` | `Unimplemented`, same text, then what to do | the server has no secret drivers |
//! | templates that need much time or memory (`{{range 9223372036854775807}}`, repeated doubling of a text, widths of a million) | expanded until the manager runs out of time or memory | `InvalidArgument` if all templates of a spec together take more than 4 Mi steps and bytes | a small request must not stop the server |
//! | nested templates | up to 100,000 nested calls; no limit for control structures | up to 128 levels of calls, control structures and parentheses together | as above; real templates nest far less |
//! | `{{.Expand "..."}}`, complex numbers and hexadecimal fractions in a template | accepted | `InvalidArgument` | undocumented, or useless in a host name, an environment variable or a path |
//! | a string that is not UTF-8; `\x` and octal escapes in a template | kept as bytes | `Internal` from the decoder; the character with that number | strings are UTF-8 |
//! | `ſ` (U+017F) and the Kelvin sign in constraints | accepted as `s` and `k` | `InvalidArgument` | a side effect of Go's regular expressions |
//! | port and ingress-network checks of a service | before the transaction, so two concurrent requests can both pass | inside the transaction | the checks still hold when the change is committed |
//! | demotion of a manager that is not a member of the log | `NotFound`, `can't find manager in raft memberlist` | succeeds | such a node is an operator's certificate or an engine; it has no vote to give up, so its role can change at once |
//! | removal of a manager that is not a member of the log | `FailedPrecondition`, `node ... is a manager but cannot access node information from the raft memberlist`, if the server has no log | succeeds | the certificate of a manager can always be revoked |
//! | signing key that does not match its certificate, is the current key in another encoding, is encrypted, or is not RSA, P-256 or P-384 | various errors, or a rotation to the same key | `InvalidArgument` | the request is wrong |
//! | cluster whose current or next root key is held by an external CA; new root without a key | accepted if that CA can be reached | `InvalidArgument`, as if no CA could be reached: `there must be at least one valid, reachable external CA ...`, then what to do | this server contacts no external CA; it stores and returns their URLs |
//! | network without `driver_state`, or object without `meta.created_at` | returned unchanged; `swarmctl` crashes | Get and List return an empty `driver_state`, and the year 1970 | the reference client must work |
//! | `max_failure_ratio` of `NaN` | accepted; the update never fails | `InvalidArgument` | an accepted setting has an effect |
//! | service with more than 16,384 ports, or more than 4,096 networks, secrets or configs; network with more than 1,024 subnets; object with more than 1,024 custom index entries; log selector with more than 1,000 ids; signing certificate or key of more than 64 KiB | accepted | `InvalidArgument` with the limit | other writers wait while the server checks them |
//! | service with more than 100,000 tasks (`replicas`, `max_concurrent`, `total_completions`) | accepted; the manager runs out of memory | `InvalidArgument` with the limit; if it is stored already, the service gets 100,000 tasks, and `update_status` gives the reason | a small request must not stop the server |
//! | service that reserves a negative number of a generic resource | accepted; its tasks give their node more of them | `InvalidArgument` | nodes would get more tasks than they have room for |
//! | registry credentials in services and tasks | returned | `<redacted>`; an update with that value keeps them, unless the image gets another registry | they are secrets, also from other registries |
//! | network with the driver `overlay`, `bridge`, `ipvlan` or `macvlan`, or the IPAM driver `default` | `InvalidArgument` alone, accepted within Docker | accepted, with options | `docker network create` names it |
//! | `bridge`, `ipvlan` or `macvlan` network with options or subnets | both are ignored | the nodes get the options; subnets, and options beside `--config-from`, are `InvalidArgument` | an accepted setting has an effect |
//! | network that can never be allocated: its own subnets overlap, a subnet has no room for a gateway, or a VXLAN ID is invalid | accepted | `InvalidArgument` with the reason | its tasks would wait for ever |
//! | network with a subnet that overlaps with one of another network | accepted | `InvalidArgument`, with both subnets and networks | containers on both could not reach each other |
//! | a name server or reserved address that is not an IP address, or a prefix length such as `/025` | accepted | `InvalidArgument`; an update may keep the stored name servers | `docker` 29 cannot parse them |

mod refusal;

mod manager;

mod runtime;

mod public;

mod list;

mod write;

mod any_store;

mod control;

#[cfg(feature = "authority")]
mod authority;

#[cfg(any(test, not(feature = "authority")))]
mod no_authority;
#[cfg(not(feature = "authority"))]
use no_authority as authority;

mod cluster;

mod roles;

mod orphans;

mod revocations;

mod access;

mod removal;

mod task_reasons;

mod handlers;

/// What the crates of `stated` share with the handlers. It is internal, and promises nothing.
#[doc(hidden)]
pub mod internal {
    pub use crate::access::keep_access;
    #[cfg(feature = "authority")]
    pub use crate::authority::uses_root_of;
    pub use crate::cluster::{MANAGERS, UNSEEN, cluster_object, new_key};
    pub use crate::control::require_state;
    pub use crate::handlers::configure;
    pub use crate::orphans::{orphan, write_while_room};
    pub use crate::public::{Public, object as public_object};
    pub use crate::refusal::TOO_LARGE;
    #[cfg(feature = "grpc")]
    pub use crate::refusal::status::{
        demoted_in, is_of_other_cluster, is_removal_of, is_without_leader, unreadable,
    };
    pub use crate::refusal::text::{TEXT_BYTES_MAX, shortened};
    pub use crate::removal::remove_node;
    pub use crate::revocations::{
        RECORD_PREFIX, forget as forget_records, has_records, is_revoked, list as list_records,
    };
    pub use crate::roles::{is_demoted, is_to_be_worker};
    pub use crate::runtime::{Runtime, Value, Work};
}

pub use cluster::CLUSTER_NAME;
pub use control::Control;
pub use controlapi_rules::Invalid;
pub use manager::{BoxFuture, Manager};
#[cfg(feature = "grpc")]
pub use refusal::status::DOMAIN;
pub use refusal::{Code, NodeRefusal, Refusal, RoleProblem, WatchEnded};
