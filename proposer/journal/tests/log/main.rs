//! Tests of the logs through their public interface. They are one program, so that generic code is compiled once.

mod callers;
mod common;
mod conformance;
mod damage;
mod drops;
mod encryption;
mod full_disk;
#[path = "../../../tests/contract/hooked.rs"]
mod hooked;
mod journal;
mod journal_edge_cases;
mod long_replay;
mod moved_directory;
mod power_loss;
mod raft_log;
mod saves;
mod torn;
