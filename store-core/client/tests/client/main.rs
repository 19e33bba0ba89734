//! The client, against the library's routes and against scripted servers.

mod answers;
mod bodies;
mod commands;
mod faults;
mod leader;
mod mirrors;
mod service;
mod values;
