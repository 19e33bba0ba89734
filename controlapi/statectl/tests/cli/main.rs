//! `statectl` against a real server: commands, watches, and the transcript that the README shows.

mod applying;
mod commands;
mod docker;
mod engines;
mod nodes;
mod operating;
mod remote;
mod saving;
mod simulated;
mod statectl;
mod transcript;
mod watching;
