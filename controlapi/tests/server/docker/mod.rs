//! Docker's HTTP API, through the socket of a real server.

pub(crate) mod client;
mod commands;
mod errors;
mod other_clients;
mod requests;
mod socket;
mod stacks;
