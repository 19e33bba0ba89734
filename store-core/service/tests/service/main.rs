//! Tests on a single store, in virtual time. Those with a cluster are in `proposer-raft`.

mod cascades;
mod commands;
mod expiry;
mod follow;
mod forwarding;
mod large_deletions;
mod member;
mod names;
mod ordinary_types;
mod own_proposer;
mod quota;
mod reconciler;
mod reconciler_changes;
mod reconciler_cleanups;
mod reconciler_loops;
mod reconciler_model;
mod reconciler_requests;
mod reconciler_warnings;
mod refusals;
mod releases;
mod replies;
mod retries;
mod shutdown;
mod slow_command;
mod support;
