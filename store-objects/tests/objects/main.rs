//! Tests of the orchestration tables and their encodings. They are one program, so that generic code is compiled once.

mod encoding;
mod every_kind;
mod exact;
mod extended;
mod golden;
mod histories;
mod indexes_match_scans;
mod json;
mod nodes_and_tasks;
mod other_kinds;
mod release_0_1_0;
mod selectors;
mod sharing;
mod support;
mod swarmkit_tables;
mod swarmkit_transactions;
mod user_defined_kinds;
