//! Tests of the store through its public interface. They are one program, so that generic code is compiled once.

mod auto_traits;
mod batches;
mod bounds;
mod changing_a_table;
mod corpus;
mod digest;
mod drops;
mod failure;
mod groups;
mod indexes;
mod isolation;
mod keys;
mod lost_history;
mod mixed_operations;
mod model;
#[expect(dead_code, reason = "it contains the `main` of the guide")]
mod own_control_plane;
mod pipeline;
mod queries;
mod regressions;
mod regressions_edge_cases;
mod releases;
mod replay;
mod reports;
mod restart;
mod retired;
mod saved_state;
mod simulation;
mod stale_state;
mod stored_formats;
mod support;
mod swarmkit_watches;
mod tasks;
mod transactions;
mod watch_positions;
mod watches;
