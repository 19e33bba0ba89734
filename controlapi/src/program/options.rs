//! Options of `stated`, from its command line or its environment.

mod file;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory as _, Id, Parser};
use control_authority::is_token_of;
use control_rpc::{NoDefaultPath, SocketAddress, defaults};
use controlapi_manager::certificate_file;
use controlapi_server::limits::Limits;
use controlapi_server::monitoring::MonitoringPort;
use controlapi_server::remote::{Remote, RemoteError};

pub(super) use self::file::Places;

/// A command that does not run the server.
#[derive(Clone, Copy, Debug, clap::Subcommand)]
pub enum Command {
    /// Work with the configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Continue a cluster with the state of this manager only, after most managers were lost for good
    ///
    /// Run it while the server is stopped, then start the server as before and join new managers. Changes that only lost managers had are
    /// gone. Never start those again with their state directories.
    #[command(long_flag = "force-new-cluster")]
    ForceNewCluster,
}

/// The commands for the configuration.
#[derive(Clone, Copy, Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Check the options of the command line, the environment and the file, without starting the server
    Check,
}

/// The state store of a control plane, and its API
///
/// Keeps the state in a directory and serves the API on a unix socket. Only the user who runs the server can connect.
/// Needs no configuration.
#[derive(Clone, Debug, Parser)]
#[command(name = "stated", version, after_help = AFTER_HELP, args_override_self = true)]
pub struct Options {
    /// TOML file with options, named as on the command line: `listen-remote = "0.0.0.0:2377"`
    ///
    /// The command line and the environment have priority.
    #[arg(long, env = "STATED_CONFIG", value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,

    /// What to do instead of running the server.
    #[command(subcommand)]
    pub command: Option<Command>,

    /// Directory that holds the state; created if missing
    ///
    /// Default: `$STATE_DIRECTORY` under systemd, `/var/lib/statehouse` for root, otherwise `$XDG_STATE_HOME/statehouse` or
    /// `~/.local/state/statehouse`.
    #[arg(long, env = "STATED_STATE_DIR", value_name = "DIR", global = true)]
    pub state_dir: Option<PathBuf>,

    /// Socket to listen on, such as `unix:///run/statehouse/stated.sock`
    ///
    /// Default: `$RUNTIME_DIRECTORY/stated.sock` under systemd, `/run/statehouse/stated.sock` for root, otherwise
    /// `$XDG_RUNTIME_DIR/statehouse/stated.sock`, or `stated.sock` in the default state directory. `statectl` uses the same default.
    #[arg(long, env = "STATE_HOST", value_name = "ADDRESS")]
    pub listen: Option<SocketAddress>,

    /// TCP address for nodes and remote clients, such as `0.0.0.0:2377`; none by default
    ///
    /// Connections use TLS. Clients need a certificate of the cluster, except to join it with a token.
    #[arg(long, env = "STATED_LISTEN_REMOTE", value_name = "HOST:PORT")]
    pub listen_remote: Option<String>,

    /// Address under which nodes reach this server, if it is not the one of `--listen-remote`
    ///
    /// Default: if the server listens on all addresses of the machine, that of the default route. If the machine may get another
    /// IP address, write a DNS name (`NAME:PORT`): the others look it up for each connection.
    #[arg(long, env = "STATED_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<String>,

    /// TCP address for `/metrics`, `/healthz` and `/readyz` over HTTP, such as `127.0.0.1:9090`; none by default
    ///
    /// Everybody who can connect can read them. They contain no names.
    #[arg(long, env = "STATED_LISTEN_METRICS", value_name = "HOST:PORT")]
    pub listen_metrics: Option<String>,

    /// Join the managers of a cluster: the address of one of them. The state then survives the loss of any minority
    ///
    /// Needs an empty state directory, and the token that `statectl cluster join-token manager` prints: set the variable `STATED_TOKEN`, or
    /// `token` in the configuration file.
    ///
    /// The same command line restarts the server, even without the token: a member only looks for the others at this address, too. So if
    /// all managers have new addresses, restart all but one with `--join` and the new address of that one.
    #[arg(long, env = "STATED_JOIN", value_name = "HOST:PORT")]
    pub join: Option<String>,

    /// Token for managers. It has an option only for the variable and the configuration file, because other users can see a flag.
    #[arg(long, env = "STATED_TOKEN", hide = true)]
    pub token: Option<String>,

    /// What to log to stderr: a level (error, warn, info, debug, trace), or a comma-separated list of target=level
    #[arg(long, env = "RUST_LOG", value_name = "FILTER", default_value = "info")]
    pub log: String,

    /// Seconds that running requests get to finish at shutdown, before the server aborts them
    #[arg(
        long,
        env = "STATED_DRAIN_SECONDS",
        value_name = "SECONDS",
        default_value_t = 10
    )]
    pub drain_seconds: u64,

    /// Limits on all clients together.
    #[command(flatten)]
    pub limits: Limits,
}

const TOKEN_AS_FLAG: &str = "every user of this machine can read a flag, so the server takes no --token; set the variable STATED_TOKEN, \
    or `token` in the configuration file. A manager that has joined needs no token. If a server has run with this flag, replace the token \
    with `statectl cluster rotate-token manager`";

const AFTER_HELP: &str = "\
Signals: on SIGTERM or SIGINT, the server finishes running requests and exits; on a second signal, it exits at once.
On SIGHUP, it reads the option `log` of the configuration file again, if there is one.

Exit codes:
  0  stopped by a signal; every acknowledged change is on disk
  1  the server failed, was stopped by a second signal, or did not shut down in time
  2  invalid command line
  3  the state directory cannot be read or written
  4  the socket or the remote address cannot be used
  5  the server cannot join or bootstrap the cluster, was removed from it, or cannot use the engine
  6  the swarm cannot be imported; nothing was changed";

impl Options {
    /// Reads the options from the command line, the environment, and the file that they name.
    ///
    /// # Errors
    /// If an option is unknown, invalid, or needs another one. Also for `--help`, whose text is the error.
    pub fn read(line: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let (options, _, places) = parse(line, |options: &Self| options)?;
        options.check_needs(&places)?;
        Ok(options)
    }

    /// Fails if an option needs another one.
    pub(super) fn check_needs(&self, places: &Places) -> Result<(), clap::Error> {
        let is_manager = self
            .state_dir()
            .is_ok_and(|dir| certificate_file::path_in(&dir).exists());
        let is_token = |text: &str| is_token_of(text, &[]).is_some();
        for (option, is_given, needed, is_there) in [
            (
                "--advertise",
                self.advertise.is_some(),
                "--listen-remote",
                self.listen_remote.is_some(),
            ),
            (
                "--join",
                self.join.is_some(),
                "--listen-remote",
                self.listen_remote.is_some(),
            ),
            (
                "--join",
                self.join.is_some(),
                "the managers' token in STATED_TOKEN, or as `token` in the configuration file",
                self.token.is_some() || is_manager,
            ),
            // The token is of a cluster that exists, and this server would found another one.
            (
                "token",
                self.listen_remote.is_some() && self.token.as_deref().is_some_and(is_token),
                "--join",
                self.join.is_some() || is_manager,
            ),
        ] {
            if is_given && !is_there {
                let place = places.of(&[option.trim_start_matches('-')]);
                let subject = if option == "token" {
                    "a join token"
                } else {
                    option
                };
                let text = format!("{subject} needs {needed}{place}");
                return Err(Self::command().error(ErrorKind::MissingRequiredArgument, text));
            }
        }
        Ok(())
    }

    /// Returns the state directory.
    ///
    /// # Errors
    /// If the option is missing and the environment names no default directory.
    pub fn state_dir(&self) -> Result<PathBuf, NoDefaultPath> {
        self.state_dir.clone().map_or_else(defaults::state_dir, Ok)
    }

    /// Returns the address to listen on.
    ///
    /// # Errors
    /// If the option is missing and the environment names no default directory.
    pub fn listen(&self) -> Result<SocketAddress, NoDefaultPath> {
        self.listen.clone().map_or_else(defaults::socket, Ok)
    }

    /// Opens the remote port, if there is one.
    ///
    /// # Errors
    /// If the address cannot be used, or the address for nodes is unknown.
    pub fn remote(&self) -> Result<Option<Remote>, RemoteError> {
        let bind = |listen: &String| Remote::bind(listen, self.advertise.as_deref());
        self.listen_remote.as_ref().map(bind).transpose()
    }

    /// Opens the port for metrics and health, if there is one.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub fn monitoring(&self) -> Result<Option<MonitoringPort>, RemoteError> {
        let Some(address) = &self.listen_metrics else {
            return Ok(None);
        };
        let failed = |source| RemoteError::Metrics {
            address: address.clone(),
            source,
        };
        MonitoringPort::bind(address).map(Some).map_err(failed)
    }

    /// Returns how long running requests get to finish at shutdown.
    #[must_use]
    pub const fn drain(&self) -> Duration {
        Duration::from_secs(self.drain_seconds)
    }
}

/// Reads options from the command line, the environment, and the file that they name. Also returns the options that any of these sets,
/// and the places of those whose value is the file's.
pub(super) fn parse<T: Parser>(
    line: impl IntoIterator<Item = OsString>,
    options: fn(&T) -> &Options,
) -> Result<(T, Vec<Id>, Places), clap::Error> {
    let line: Vec<_> = line.into_iter().collect();
    let (command, mut places) = match &options(&T::try_parse_from(&line)?).config {
        Some(path) => file::with_defaults(T::command(), path)?,
        None => (T::command(), Places::default()),
    };
    let matches = command.try_get_matches_from(line);
    let matches = matches.map_err(|error| places.blame(error))?;
    if matches.value_source("token") == Some(ValueSource::CommandLine) {
        return Err(T::command().error(ErrorKind::ArgumentConflict, TOKEN_AS_FLAG));
    }
    let is_given = |id: &Id| matches.value_source(id.as_str()) > Some(ValueSource::DefaultValue);
    places.0.retain(|_, (id, _)| !is_given(id));
    let given = matches.ids().filter(|id| is_given(id));
    let given = given
        .chain(places.0.values().map(|(id, _)| id))
        .cloned()
        .collect();
    Ok((T::from_arg_matches(&matches)?, given, places))
}
