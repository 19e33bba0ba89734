//! The client, against the library's routes and against scripted servers.

mod answers;
mod bodies;
mod commands;
mod leader;
mod mirrors;
mod recovery;
mod service;
mod values;
