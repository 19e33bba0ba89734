//! Docker's HTTP API, through the socket of a real server.

mod commands;
mod engine;
mod errors;
mod inherited_socket;
mod networks;
mod nodes;
mod other_clients;
mod refusals;
mod requests;
mod socket;
mod stacks;
mod swarm;
