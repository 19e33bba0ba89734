//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # How it works
//!
//! ```text
//!             events                     plan: changes with conditions
//!   store  ------------>  control loops  ----------------------------->  store
//!            snapshot       (no clock, threads or I/O)     batches
//! ```
//!
//! A [`ControlLoop`] notes what each event touches. When it is asked for a plan, it reads the touched objects from a snapshot, and returns
//! the changes that are due, and the time at which to ask again. A [`Change`] carries the condition under which it is still valid. If
//! another writer was faster, the change is dropped, and the loop plans again after the other's event.
//!
//! | loop | does |
//! |---|---|
//! | [`Services`] | creates, stops and replaces the tasks of a service: replicas, one task per node, jobs, restarts, rolling updates |
//! | [`Allocator`] | gives networks their subnets, services their ports and virtual IPs, and tasks and nodes their addresses |
//! | [`Scheduler`] | assigns pending tasks to nodes |
//! | [`Enforcer`] | stops tasks whose node no longer suits them, rejects attachments that can never be placed, and orphans the tasks of removed nodes |
//! | [`Reaper`] | deletes tasks that are no longer needed |
//!
//! [`Manager`] is all of them together, and [`start`] runs them on a store, on one thread. That store may have further tables. The
//! simulation in `tests/loops` runs them in virtual time instead, and checks that what they keep in memory equals what a new leader would
//! build ([`ControlLoop::check_invariants`]).
//!
//! # Guarantees
//!
//! - **Decisions depend only on the stored state.** So a new leader continues where the old one stopped, for example with a `start-first`
//!   update, a restart delay, or the count of restarts. Only the times of pauses and elections are not stored.
//! - **The verdict of an update follows from its tasks.** When a new task has outlived the monitor period or the delay, the loops note that
//!   in a label of the task, provided that it still runs and its node is `READY`. If reports can reach the store late, use
//!   [`start_with_reports`]. A global update also records its slots in such labels.
//! - **Pauses and wrong clocks replace no task.** No timeout for placing or stopping a task ends within 45 s after a pause or an election.
//!   Delays and monitor periods do not count a pause or a jump ([`Plan::after_pause`]). [`rewind`] corrects stored times that are in the
//!   future.
//! - **Every update ends** as completed, paused or rolled back, unless it waits for a node. A request that changes no task's spec replaces
//!   no task, and does not end the update's watch for failures ([`update_spec_at`]). After any other write to a service, a node that
//!   returns with an old task begins an update.
//! - **One owner per slot.** Restarts and updates are decided in one place.
//! - **One owner per address and port**, also across leaders and restores. A new leader writes nothing that is stored already.
//! - **Only its node reports that an assigned task has ended,** unless that node is removed. The loops only tell the task to stop, and never
//!   take that back.
//! - **A task that may still run stays in the store, and its slot waits for it,** also under a new service of the same name.
//! - **An attachment stays.** An attachment is the task that connects a container of `docker run` to a network. Once its node has received
//!   it, it ends only when that node ends it, or when the node itself is gone.
//! - **Waiting tasks and paused updates give a reason**, in `status.err` of the task or `update_status` of the service.
//! - **A task that cannot be deleted keeps no other.** If an object of your own tables refers to a task without `cascade`, the task stops
//!   as usual, but stays in the store, even after its service is removed. So does a task whose cascade is refused or too large. The loops
//!   log a warning, and try again every second, or after a millisecond for each such task if that is longer. They delete no other kind of
//!   object.
//! - **Transactions fit the store's log**, whatever its limit is. A service whose tasks are too large says so, and stops no other service.
//!   If the loops cannot write at all, they log why, and [`Handle::failure`] returns it.
//!
//! # Cost
//!
//! A change of one task costs the check of its slot and its node, and searches whose length is logarithmic in the size of the cluster. That
//! also holds for each step of a rolling update or a job. An object that waits for an address, a subnet or a port costs nothing until one
//! is free. The tests in `src/cost.rs` count this work at two sizes, and `cargo bench -p orchestrator --bench placement` measures its time.
//!
//! The scheduler keeps the nodes in *rankings*, which are trees that know the lowest load in each of their parts. Services with the same
//! spread preferences share a ranking. A service moves to a narrower ranking, also shared, if one of its conditions excludes many nodes.
//!
//! The following work grows with the cluster or the service:
//!
//! | when | the loops read |
//! |---|---|
//! | a leader starts | everything |
//! | a service changes, or its update begins or ends | all tasks of the service |
//! | a placement needs a ranking that does not exist yet | all nodes, once |
//! | a service places a task after many changes by other services | at most those of its own nodes that have changed |
//! | the tasks of a spec begin to wait for a node | all nodes, once; then each node that changes, once for every such spec |
//! | the reason for waiting changes, for example its number of nodes | all tasks that get the new reason |
//! | an update finds no room for a new task | all nodes, every second |
//!
//! All rankings together have at most 32 entries for each node. If the services need more, the scheduler drops the ranking that was not
//! used for the longest time, and builds it again when it is needed. The rest of its memory follows the number of tasks.
//!
//! # What it is not
//!
//! - A worker, or the dispatcher that connects workers: these read the assigned tasks and write their status.
//!   `docs/library/orchestrator.md` states their rules.
//! - A volume manager: tasks with cluster volumes wait.
//!
//! # Rolling updates
//!
//! `docs/server/services.md` has the six rules of an update. These are the details.
//!
//! **The slots of a global update are the nodes that are active and have a task when it begins.** Their number is the base of the ratio of
//! failures, whatever happens to them later. While no slot has passed, the update waits for a slot whose node is away, until that node
//! returns or is removed. Any other node gets the current spec as soon as it takes tasks, and has no effect on the update while a slot can
//! judge the release.
//!
//! **If no slot can judge the release, the first other nodes that run it do.** That is the case if the update has no slot, or if no slot
//! has passed and the remaining slots are away or removed. The first pass on another node then ends the wait. Before that, failures there
//! take the failure action; the base of their ratio is the number of nodes that have tried the release. An earlier failure does not count
//! while a later task runs on that node.
//!
//! **An election, a restart of the manager or a stalled disk delays a verdict, but does not change it,** provided that engines send their
//! pending reports within 5 s of reconnecting. No slot passes before then. A task's lifetime is measured by its node's clock. If the
//! reports cannot show that a task outlived the monitor period, the task counts as a failure. That happens if the task both starts and ends
//! while no manager runs, or if its engine restarts during that time. As with Docker, the manager does not wait for a node that has fallen
//! silent, but is not down yet.
//!
//! The manager notes the slots and the tasks' lifetimes in labels that begin with `statehouse.`. Engines and Docker's clients do not see
//! them.
//!
//! An update does not stop an old task while its successor waits for a new network or port, or if the successor would fit on no node even
//! without the service's old tasks. After a minute, the update pauses or rolls back, and gives the reason. So two services cannot swap
//! their host ports in two updates: scale one of them to 0 first. An old task can still stop although its successor finds no room: if
//! another waiting task takes the room that it leaves, or, as with Docker, if its node is paused. `--update-order start-first` avoids that.
//!
//! A full cluster can still be updated. Suppose that a service has five replicas, and the nodes have room for only three. After the update,
//! three tasks of the new spec run, and two wait for room, as before.
//!
//! | in a slot where the release has failed | the resumed update |
//! |---|---|
//! | the old task still runs | gives the slot a new task with all its restart attempts, and removes the failed tasks from `service ps` |
//! | a restart is due within a minute | watches the restarted task, and stops no further task until that task has passed |
//! | the restart delay is longer | does not wait for the slot |
//! | no restart is left | counts the slot as failed when the update ends |
//!
//! An update that tolerates failures can complete while a slot still has its old task. The old task stops when a restart in that slot
//! succeeds. The next request tries the slot again.
//!
//! - **A request judges a release by at most 4 000 slots.** The release of a larger service is not good while its update is under way or
//!   paused. A repeated request during that update retries failed slots only if a failed slot is among the 4 000.
//! - **A release also counts as good if its update has completed,** unless it has crashed or never started in every slot. So one broken
//!   node does not freeze the previous spec. A slot keeps its failed task beyond the history limit, until the slot runs the release or a
//!   request arrives.
//! - **During a rollback, the last good release is the current spec,** so each request makes it the previous spec, too. A new release or
//!   another placement ends the rollback. A second `service rollback` undoes the first, as with Docker. If the first rollback is not
//!   complete, the second runs as an update.
//!
//! An engine that restarts removes the containers of ended tasks, and their logs with them. It also reports these tasks again, so
//! `service ps` then shows the time of the restart. Both happen with Docker's own manager, too.
//!
//! # Differences from SwarmKit
//!
//! | when | SwarmKit | here | reason |
//! |---|---|---|---|
//! | a task cannot get its networks or ports | stays in state `NEW` without a reason | the same, and `status.err` says what it waits for | nobody has to read the manager's log |
//! | an address or port becomes free, or a network is repaired | tasks may wait five minutes | they go on at once | the allocator sees each change, so it needs no timer |
//! | tasks fill a network | their nodes get no address, and reject them | addresses are kept for the nodes | the tasks that fit do run |
//! | a port is added or removed | all chosen ports get new numbers | the other ports keep their numbers | clients of the unchanged ports keep working |
//! | the successor of a task cannot get a new network or port, or fits on no node | the old task stops | it keeps running | a bad update does not take the service down |
//! | tasks wait for room during an update | they take the room of the tasks that stop | the waiting tasks are replaced first | otherwise each stopped task would be followed by a task of the old spec, and the new spec would never run |
//! | a rollback needs a removed secret, config or network | the service loses its tasks | `InvalidArgument`, or the update pauses | tasks of the previous spec could not start |
//! | an update may still roll back, and a secret, config or network of the previous spec is removed | it is removed | refused, so OpenTofu needs `converge_config` or a second `apply` to rotate a secret | the rollback would fail |
//! | a request changes constraints, and a task's node meets them | the task shows its old constraints | it shows the new ones | if the node stops meeting them later, its task must move at once, and only the task's own constraints show that to a new leader |
//! | a request finds an old task of a global service on a paused node | no update begins for it | an update begins, and completes once another node runs the release | activating the node must begin no update |
//! | a rollback is complete | `rollback completed` | the same, then the cause | the operator learns why the update failed |
//! | a node is down | its tasks count as running | they do not | nobody knows whether they run, and their successors would be counted twice |
//! | a service is scaled down, removed, or updated while its tasks stop | some tasks are deleted although they still run | tasks are deleted after they have stopped | their ports and resources are not given away too early |
//! | a service is scaled down and up again | tasks that stop count as replicas; with restart condition `none`, the service stays too small | they do not count | the service has as many tasks as wanted |
//! | the manager stops a task, for example on a drained node | the restart policy decides about a successor, and it counts as an attempt | there is always a successor | the task has not ended by itself |
//! | restart attempts are limited within a window | the limit is never reached if the allowed restarts together take longer than the window | a task that stays up for the window resets the number of attempts | a task that always fails is given up |
//! | a node is drained, and the service starts new tasks first | the old task stops first | the new task runs first, unless it finds no node or fails | draining does not interrupt the service |
//! | an old task takes long to stop | the new one starts after a minute | after its grace period and 50 s, so also a minute by default | both may use the same data |
//! | a node no longer meets a task's constraints | the manager marks the task as rejected, and its successor starts at once | the task is told to stop, and its successor waits | both may use the same data |
//! | a service is scaled down and up again, or removed and created again, or a job runs again, while old tasks stop | the new tasks start at once | they wait for the old tasks | both may use the same data |
//! | no node that a global update began with can judge the release | the update completes or hangs, or none begins | the first other nodes judge it | the failure action protects the remaining nodes |
//! | a new task of an update loses its node, or is deleted | the update never ends | it continues with the successor | the lost task says nothing about the new spec |
//! | a new task of an update asks more of a node than the previous spec, and finds no node, although that spec would | the update never ends | after a minute, it counts as failed, with the reason in `update_status` | for example, the release needs a host port that another service has |
//! | a new task of an update hangs before it runs | the update never ends | after an hour, it counts as failed | an update waits without a limit only for a missing node |
//! | the new tasks of an update end | an election forgets their failures, and a crash within the update delay counts only in the last slots | one rule for every slot and every leader | a broken release is not reported as complete |
//! | a new task of an update finishes its work with exit code 0, or is stopped by the manager | counts as failure | does not count | the task has not failed |
//! | the limit of replicas per node is lowered, or a platform is removed | all tasks stay | the tasks that break the new rule are replaced | a change that is accepted has its effect |
//! | no node can ever meet a constraint | the tasks wait without naming it | they name it, and an update that adds it is refused | it is usually a typing error, and would stop a global service |
//! | a service with a spread preference is scaled down | only the nodes are balanced | the groups are balanced first | the service stays spread |
//! | the leader changes during an update that starts new tasks first | the old tasks stop at once | they stop when the new ones run | an election does not interrupt the service |
//! | a rollback fails, or there is no previous spec | `COMPLETED`, or the update never ends | `ROLLBACK_PAUSED` or `PAUSED`, with the reason | the status shows that the service needs attention |
//! | a service is scaled or labelled while its update is paused | the update continues | it stays paused if tasks with an earlier spec remain | the update was paused because its tasks failed; neither change repairs them |
//! | a paused update is resumed | it stops the next task at once; if no old task is left, it clears the status | it first watches the slots that had failed, and ends as completed or paused | deploying a broken release again costs no further task, and is not reported as a success |
//! | a release follows a failed release | the slots are updated in any order | empty slots come first | a second broken release costs no further task |
//! | an update pauses while another slot is starting its successor | that slot's old task stops | it stays, and the successor may run beside it | the release has just failed |
//! | with `start-first`, an update tolerates a successor that never runs | the old task stops when the update completes | it stays, and the message counts its slot; a second try removes the slot's failed tasks | a missing image does not take the service down |
//! | a request arrives before every slot has run a release for the monitor period | the new tasks are no longer watched, and that release becomes the previous spec | they are still watched, and the last good release stays | a rollback must not lead to a release that has never worked |
//! | a rollback is requested during an incomplete rollback | `ROLLBACK_STARTED`, then `ROLLBACK_COMPLETED` | `UPDATING`, then `COMPLETED` | the second rollback returns to the rejected release, so the last good release must stay the previous spec |
//! | a spec differs only in the order of a list, or in stating a default | all tasks are replaced | they stay | `docker service update` sorts mounts, and `docker stack deploy` does not |
//! | only the registry credentials change | tasks that have ended or not yet pulled their image are replaced | only rejected tasks are | a finished task does not run twice |
//! | a service gets a new version that replaces no task | its slots get all restart attempts again | the count stays | the limit holds |
//! | a job's task fails for good | its slot gets a new task when another ends; in a global job at once, whatever the restart policy says | it stays failed | a job that always fails ends |
//! | a job runs again | a replicated job keeps all ended tasks for ever; a global job deletes all earlier tasks | both keep earlier runs up to the history's limit, with the desired state `SHUTDOWN` | their logs can be read, and the state does not grow |
//! | the node of a replicated job's task is drained or down | the task stays, and the job waits for it | the task gets a successor on another node | the job ends |
//! | a job is rolled back | the status stays `ROLLBACK_STARTED` | it is `ROLLBACK_COMPLETED` as soon as the new run begins | nothing is left to roll back |
//! | the counts of a global job that has failed on a node | leave that node out | include it as a desired task | `service ls` does not show the job as complete |
//! | the filter `up_to_date` on the tasks of a job | includes earlier runs with the same spec | only the current run | otherwise `docker` can call a global job complete before it has begun |
//! | the filter `up_to_date` on the tasks of a global service | includes stopped tasks on nodes that are down or drained | leaves them out | otherwise `docker service update` waits for these nodes for ever |
//! | a job has more completions or active tasks than wanted | starts tasks without end, or all at once | starts none | the job has already reached its limit |
//! | nodes join or are drained while a global job runs | ignored | they get a task, or lose it | as for global services |
//! | the cluster keeps no task history (limit 0) | a given-up slot is forgotten and filled again | each slot keeps one task | the last task records that its slot was given up, so the restart policy holds |
//! | several nodes are equally free | one of them gets nearly all tasks | all get the same number of tasks | the load is spread, and a failed node takes fewer tasks with it |
//! | the leader changes while tasks use named resources | a second task gets the same item, such as a GPU | each item has one owner | a named resource is reserved for one task |
//! | the manager stops a task that has no node yet | the task may still get a node | the task ends | the task would only take room on that node, and never run |
//! | a task can be placed | 50 ms to 1 s after the last change | at once | containers start sooner |

mod completion;
mod control_loop;

mod work;

mod counts;

mod ordered;

mod runs;

mod update_note;

mod plan;

mod apply;

mod size;

mod tasks;

mod nodes;

mod equal_tasks;

mod services;

mod allocator;

mod scheduler;

mod enforcer;

mod reaper;

mod kept;

mod manager;

mod steps;

mod rewind;

mod last_failure;

mod driver;

#[cfg(test)]
mod cost;

// The tests that count work need the private counter, and the clusters of the other tests.
#[cfg(test)]
extern crate self as orchestrator;
#[cfg(test)]
#[path = "../tests/loops/support/mod.rs"]
mod support;

pub use allocator::Allocator;
pub use control_loop::{ControlLoop, View};
pub use driver::{Handle, OrchestratedStore, commit, start, start_with_reports};
pub use enforcer::Enforcer;
pub use manager::Manager;
pub use plan::{Change, Plan, ServiceChange, Step, TaskChange};
pub use reaper::Reaper;
pub use rewind::rewind;
pub use scheduler::Scheduler;
pub use services::Services;
#[doc(inline)]
pub use store_objects::limits::{OBJECT_BYTES_MAX, TASKS_PER_SERVICE_MAX, TRANSACTION_BYTES_MAX};
#[doc(inline)]
pub use store_objects::placement::{Constraint, ConstraintError};
#[doc(inline)]
pub use store_objects::task::ORPHANED_BY_REMOVAL;
use store_specs::internal::slot_key;
#[doc(inline)]
pub use store_specs::{
    SpecCheck, fill_in_networks, is_current, may_roll_back, network_obstacle, rollback_obstacle,
    update_spec_at,
};
pub use tasks::is_attachment;
