//! Tests of the store through its public interface. They are one program, so that generic code is compiled once.

mod auto_traits;
mod awkward;
mod batches;
mod bounds;
mod changing_a_table;
mod corpus;
mod delete_where;
#[expect(deprecated, reason = "it tests that these methods keep working")]
mod deprecated;
mod derive_options;
mod digest;
mod drops;
mod failure;
mod groups;
mod indexes;
mod isolation;
mod job_table;
mod keys;
mod lost_history;
mod mixed_operations;
mod model;
#[expect(dead_code, reason = "it contains the `main` of the guide")]
mod own_control_plane;
mod packed_history;
mod pages;
mod pipeline;
mod plain;
mod queries;
mod read_back;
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
