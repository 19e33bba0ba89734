//! The command line: parses it and runs the command.
//!
//! Each kind of objects has a file with its commands. They share the requests (`requests.rs`), finding an object by name
//! (`resolve.rs`), updating it despite concurrent changes (`edit.rs`), and printing (`output.rs`). Results go to stdout,
//! everything else to stderr. The server decides whether a spec is valid.

use std::io::{self, ErrorKind};
use std::time::SystemTime;

use clap::{Parser, Subcommand};
use controlapi_rpc::Freshness;

use crate::error::Error;
use crate::kind::View;
use crate::output::Format;
use crate::session::Session;
use crate::{
    apply, cluster, completions, config, connect, exit, instead, manual, names, network, node,
    restore, save, secret, service, task, volume, watch,
};

/// Show and change the state of a cluster
#[derive(Debug, Parser)]
#[command(name = "statectl", version, after_long_help = exit::HELP, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    server: connect::Server,

    /// Output format
    #[arg(
        short,
        long,
        global = true,
        help_heading = "Global options",
        value_enum,
        default_value_t
    )]
    output: Format,

    /// Leave out the names of the columns
    #[arg(long, global = true, help_heading = "Global options")]
    no_headers: bool,

    /// Without a leader, let lists, inspections, watches and backups use this manager's last state, which may be old
    #[arg(long, global = true, help_heading = "Global options")]
    allow_stale: bool,

    #[command(subcommand)]
    command: Command,
}

/// All commands.
#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    Noun(Noun),
    /// Print a script that completes commands in a shell
    Completions(completions::Completions),
    /// Write a manual page for each command
    Manual(manual::Manual),
}

/// Commands that need a server.
#[derive(Debug, Subcommand)]
enum Noun {
    /// Manage services
    #[command(subcommand, visible_alias = "svc")]
    Service(service::Verb),
    /// Manage tasks, the single runs of services
    #[command(subcommand)]
    Task(task::Verb),
    /// Manage the machines of the cluster
    #[command(subcommand)]
    Node(node::Verb),
    /// Manage networks
    #[command(subcommand)]
    Network(network::Verb),
    /// Manage sensitive data for services
    #[command(subcommand)]
    Secret(secret::Verb),
    /// Manage configuration data for services
    #[command(subcommand)]
    Config(config::Verb),
    /// Manage cluster volumes
    #[command(subcommand)]
    Volume(volume::Verb),
    /// Manage settings and join tokens of the cluster
    #[command(subcommand)]
    Cluster(cluster::Verb),
    Apply(apply::Apply),
    /// Print changes as they happen
    Watch(Box<watch::Watch>),
    Save(save::Save),
    Restore(restore::Restore),
}

impl Cli {
    /// Parses the command line. If it is invalid or asks for help, prints a message and exits.
    #[must_use]
    pub(crate) fn from_command_line() -> Self {
        Self::try_parse().unwrap_or_else(|error| instead::advise(error).exit())
    }

    /// Runs the command.
    ///
    /// # Errors
    /// If the command fails. [`Error::report`] is for people, [`Error::exit`] for scripts.
    pub(crate) async fn run(self) -> Result<(), Error> {
        let (mut out, mut err) = (io::stdout().lock(), io::stderr().lock());
        match Box::pin(self.run_with(&mut out, &mut err)).await {
            // The reader of a list or a watch, such as `head`, has exited. Changes ignore that: `Session::print_result`.
            Err(Error::Output(error)) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }

    async fn run_with(self, out: &mut dyn io::Write, err: &mut dyn io::Write) -> Result<(), Error> {
        let noun = match self.command {
            Command::Noun(noun) => noun,
            Command::Completions(completions) => return Ok(completions.print::<Cli>(out)?),
            Command::Manual(manual) => return Ok(manual.write::<Cli>()?),
        };
        let wide = self.output == Format::Wide;
        let view = View {
            now: SystemTime::now().into(),
            wide,
            headers: !self.no_headers,
        };
        let client = self.server.connect().await?;
        let session = &mut Session {
            client,
            format: self.output,
            view,
            only_reads: false,
            allows_stale: self.allow_stale,
            out,
            err,
        };
        let mut result = match noun {
            Noun::Service(verb) => verb.run(session).await,
            Noun::Task(verb) => verb.run(session).await,
            Noun::Node(verb) => verb.run(session).await,
            Noun::Network(verb) => verb.run(session).await,
            Noun::Secret(verb) => verb.run(session).await,
            Noun::Config(verb) => verb.run(session).await,
            Noun::Volume(verb) => verb.run(session).await,
            Noun::Cluster(verb) => verb.run(session).await,
            Noun::Apply(apply) => apply.run(session).await,
            Noun::Watch(watch) => watch.run(session).await,
            Noun::Save(save) => save.run(session).await,
            Noun::Restore(restore) => restore.run(session).await,
        };
        if let Err(error) = &mut result {
            // Old names are good enough, and the error must not wait for a leader.
            session.client.freshness = Freshness::Local;
            names::add_to(&mut session.client, error).await;
        }
        if session.only_reads {
            return result.map_err(Error::of_read);
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_definition_of_the_command_line_is_valid() {
        Cli::command().debug_assert();
    }
}
