//! Tests of the logs through their public interface. They are one program, so that generic code is compiled once.

mod callers;
mod common;
mod conformance;
mod damage;
mod drops;
mod encryption;
mod faulty;
mod full_disk;
mod journal;
mod journal_edge_cases;
mod long_replay;
mod loopback;
mod moved_directory;
mod power_loss;
mod raft_log;
mod saves;
mod suite;
mod torn;
