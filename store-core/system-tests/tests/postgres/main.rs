//! Tests with real servers. They are one program, so that generic code is compiled once.
#![cfg(unix)]

mod advice;
mod archive;
mod callers;
mod checkpoints;
mod copies;
mod fence;
mod going_back;
mod halts;
mod ledger;
mod logins;
mod old_primary;
mod operations;
mod outages;
mod panics;
mod pod;
mod releases;
mod repair;
mod service;
mod setup;
#[path = "../../../../proposer/postgres/tests/conformance/site.rs"]
mod site;
mod slow_limits;
mod stops;
mod support;
