//! Tests on a single store, in virtual time. Those with a cluster are in `proposer-raft`.

mod commands;
mod expiry;
mod follow;
mod forwarding;
mod member;
mod reconciler;
mod refusals;
mod releases;
mod replies;
mod slow_command;
mod support;
