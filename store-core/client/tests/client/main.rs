//! The client, against the library's routes and against scripted servers.

mod answers;
mod commands;
mod faults;
mod mirrors;
mod service;
mod values;
