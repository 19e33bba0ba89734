//! Tests of the server, as its clients and operators see it. They are one program, so that generic code is compiled once.

mod cases;
mod cluster;
mod clusters;
mod control_api;
mod docker;
mod frames;
mod grpc_clients;
mod kill;
mod limits;
mod log_failure;
mod monitoring;
mod networks;
mod refused_start;
mod released;
mod remote;
mod requests;
mod secrets;
mod shutdown;
mod sick_machines;
mod slow_watcher;
mod small_disk;
mod support;
mod watch;
mod watch_reference;
mod watch_restored;
mod whole_state;
