//! `stated`, the server: see [`controlapi::server`].

use std::process::ExitCode;

use controlapi::server::{
    Command, ConfigCommand, RunError, Settings, force_new_cluster_with, run_with,
};
use mimalloc::MiMalloc;

/// Gives memory back after large deletions, and takes less time per request than the allocator of glibc.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    match start() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The text already contains its causes, so printing the chain would repeat them.
            eprintln!("stated: {error}");
            error
                .downcast_ref()
                .map_or(ExitCode::FAILURE, RunError::exit_code)
        }
    }
}

fn start() -> anyhow::Result<()> {
    let settings = Settings::read(std::env::args_os()).unwrap_or_else(|error| error.exit());
    let options = &settings.options;
    match options.command {
        Some(Command::Config(ConfigCommand::Check)) => options.check()?,
        Some(Command::ForceNewCluster) => force_new_cluster_with(&settings)?,
        None => run_with(&settings)?,
    }
    Ok(())
}
