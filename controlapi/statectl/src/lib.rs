//! [book]: crate
//!
#![doc = include_str!("../README.md")]

mod age;
mod apply;
mod autolock;
mod cli;
mod cluster;
mod completions;
mod config;
mod connect;
mod detach;
mod documents;
mod edit;
mod enum_value;
mod error;
mod exit;
mod files;
mod hidden_input;
mod host;
mod instead;
mod kind;
mod logs;
mod manual;
mod names;
mod network;
mod node;
mod omitted;
mod output;
mod pair;
mod position_file;
mod printable;
mod progress;
mod quantity;
mod requests;
mod resolve;
mod restore;
mod rollbacks;
#[cfg(test)]
mod sample;
mod save;
mod secret;
mod secrets_and_configs;
mod selection;
mod service;
mod session;
mod status;
mod task;
mod time;
mod verbs;
mod volume;
mod watch;

use std::io::{self, Write as _};
use std::process::ExitCode;

use crate::cli::Cli;

/// Runs the command line of this process.
///
/// # Panics
/// If the runtime cannot start.
#[tokio::main(flavor = "current_thread")]
pub async fn main() -> ExitCode {
    match Cli::from_command_line().run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The exit code must say what has failed, even if stderr cannot be written.
            let _ = write!(io::stderr(), "{}", error.report());
            error.exit().into()
        }
    }
}
