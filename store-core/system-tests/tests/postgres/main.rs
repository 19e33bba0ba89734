//! Tests with real servers. They are one program, so that generic code is compiled once.
#![cfg(unix)]

mod advice;
mod archive;
mod callers;
mod checkpoints;
mod conformance;
mod copies;
mod faults;
mod fence;
mod going_back;
mod halts;
mod ledger;
mod logins;
mod old_primary;
mod operations;
mod outages;
mod pod;
mod releases;
mod repair;
mod service;
mod setup;
mod slow_limits;
mod support;
