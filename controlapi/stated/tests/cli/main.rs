//! `statectl` against a real server: commands, watches, and the transcript that the README shows.

mod applying;
mod commands;
mod docker;
mod engines;
mod importing;
mod machines;
mod no_leader;
mod nodes;
mod operating;
mod remote;
mod saving;
mod simulated;
mod statectl;
mod takeover;
mod transcript;
mod watching;
