//! The options of `stated`, from its command line, its environment and its configuration file.

mod file;
mod read;

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Parser, value_parser};
use controlapi_rpc::{NoDefaultPath, SocketAddress, defaults};
use stated_manager::engine::JoinOptions;
use stated_net::limits::Limits;
use stated_net::monitoring::MonitoringPort;
use stated_net::remote::{Remote, RemoteError};
use stated_net::socket::{self, Group, SocketFile};
use store_core::Store;
use store_objects::Orchestration;

use self::file::Places;
use super::address_pools::AddressPools;
use super::command::Command;
use super::data_path::DataPath;
use super::error::RunError;

/// The remote port of a server with an engine: Docker's.
pub(super) const LISTEN_REMOTE: &str = "0.0.0.0:2377";

const POOL_OPTIONS: [&str; 2] = ["default-addr-pool", "default-addr-pool-mask-length"];

/// An election takes up to four timeouts, and must end within the ten seconds for which a request waits for a leader. Within this
/// range, the heartbeats of any leader come often enough for any follower, so the managers can get a new value one by one.
const ELECTION_TIMEOUTS_MS: RangeInclusive<u64> = 400..=2_000;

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

/// The state store of a control plane, and its API
///
/// Keeps the state in a directory and serves the API on a unix socket. By default, only the user who runs the server can connect.
/// Needs no configuration.
#[derive(Clone, Debug, Parser)]
#[command(name = "stated", version, after_help = AFTER_HELP, args_override_self = true)]
pub struct Settings {
    /// TOML file with options, named as on the command line: `listen-remote = "0.0.0.0:2377"`
    ///
    /// The command line and the environment have priority.
    #[arg(long, env = "STATED_CONFIG", value_name = "FILE", global = true)]
    pub(super) config: Option<PathBuf>,

    /// What to do instead of running the server.
    #[command(subcommand)]
    pub(super) command: Option<Command>,

    /// Directory that holds the state; created if missing
    ///
    /// Default: `$STATE_DIRECTORY` under systemd, `/var/lib/statehouse` for root, otherwise `$XDG_STATE_HOME/statehouse` or
    /// `~/.local/state/statehouse`.
    #[arg(long, env = "STATED_STATE_DIR", value_name = "DIR", global = true)]
    pub(super) state_dir: Option<PathBuf>,

    /// Socket to listen on, such as `unix:///run/statehouse/stated.sock`
    ///
    /// Default: `$RUNTIME_DIRECTORY/stated.sock` under systemd, `/run/statehouse/stated.sock` for root, otherwise
    /// `$XDG_RUNTIME_DIR/statehouse/stated.sock`, or `stated.sock` in the default state directory. `statectl` uses the same default.
    #[arg(long, env = "STATE_HOST", value_name = "ADDRESS")]
    pub(super) listen: Option<SocketAddress>,

    /// TCP address for nodes and remote clients, such as `0.0.0.0:2377`; none by default
    ///
    /// Connections use TLS. Clients need a certificate of the cluster, except to join it with a token.
    #[arg(long, env = "STATED_LISTEN_REMOTE", value_name = "HOST:PORT")]
    pub(super) listen_remote: Option<String>,

    /// Address under which nodes reach this server, if it is not the one of `--listen-remote`
    ///
    /// Default: if the server listens on all addresses of the machine, that of the default route. If the machine may get another
    /// IP address, write a DNS name (`NAME:PORT`): the others look it up for each connection.
    #[arg(long, env = "STATED_ADVERTISE", value_name = "HOST:PORT")]
    pub(super) advertise: Option<String>,

    /// TCP address for `/metrics`, `/healthz` and `/readyz` over HTTP, such as `127.0.0.1:9090`; none by default
    ///
    /// Everybody who can connect can read them. They contain no names.
    #[arg(long, env = "STATED_LISTEN_METRICS", value_name = "HOST:PORT")]
    pub(super) listen_metrics: Option<String>,

    /// Join the managers of a cluster: the address of one of them. The state then survives the loss of any minority
    ///
    /// Needs an empty state directory, and the token that `statectl cluster join-token manager` prints: set the variable `STATED_TOKEN`, or
    /// `token` in the configuration file.
    ///
    /// The same command line restarts the server, even without the token: a member only looks for the others at this address, too. So if
    /// all managers have new addresses, restart all but one with `--join` and the new address of that one.
    #[arg(long, env = "STATED_JOIN", value_name = "HOST:PORT")]
    pub(super) join: Option<String>,

    /// Token for managers. It has an option only for the variable and the configuration file, because other users can see a flag.
    #[arg(long, env = "STATED_TOKEN", hide = true)]
    pub(super) token: Option<String>,

    /// What to log to stderr: a level (error, warn, info, debug, trace), or a comma-separated list of target=level
    #[arg(long, env = "RUST_LOG", value_name = "FILTER", default_value = "info")]
    pub(super) log: String,

    /// Seconds that running requests get to finish at shutdown, before the server aborts them
    #[arg(
        long,
        env = "STATED_DRAIN_SECONDS",
        value_name = "SECONDS",
        default_value_t = 10
    )]
    pub(super) drain_seconds: u64,

    /// Run containers on this machine: the socket of its Docker Engine, such as `unix:///var/run/docker.sock`
    ///
    /// The engine joins the cluster if it is in no swarm, and meets the constraint `node.role == manager`. `--listen-remote` then has the
    /// default `0.0.0.0:2377`.
    #[arg(long, env = "STATED_ENGINE", value_name = "ADDRESS")]
    pub engine: Option<SocketAddress>,

    /// Without a state, do not bootstrap a cluster, but wait for `docker swarm init` or `docker swarm join` on the Docker socket
    ///
    /// The server remembers the options of these commands. After `docker swarm leave`, it waits again.
    #[arg(long, env = "STATED_AWAIT_CLUSTER", value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true,
        default_value_t = false, default_missing_value = "true", hide_default_value = true)]
    pub await_cluster: bool,

    /// Where the configuration file sets its options.
    #[arg(skip)]
    places: Places,

    /// Whether `config check` takes `--engine` for granted, because the file needs it and the package's unit passes it.
    #[arg(skip)]
    pub(super) assumes_engine: bool,

    /// The options for the engine that `docker swarm init` or `join` has given.
    #[arg(skip)]
    pub(super) enrolled: JoinOptions,

    /// The address that `docker swarm init` or `join` has detected, unless the operator has chosen one.
    #[arg(skip)]
    pub(super) home: Option<IpAddr>,

    /// Socket for `docker` and other clients of Docker's API, as `unix:///PATH`
    ///
    /// Without `--listen`, or with `--engine` or `--await-cluster`, the default is beside the main socket: `stated-docker.sock` for
    /// `stated.sock`. Otherwise there is none. If systemd passes a socket, the server uses that socket.
    #[arg(long, env = "STATED_DOCKER_SOCKET", value_name = "ADDRESS")]
    pub(super) docker_socket: Option<SocketAddress>,

    /// Group that may use the server's sockets, such as `docker`; a name or a number
    ///
    /// Its members control the cluster, so they can become root on every node. Without a group, only the user who runs the server can
    /// connect. A socket from systemd keeps the permissions that its unit sets.
    #[arg(long, env = "STATED_SOCKET_GROUP", value_name = "NAME")]
    pub(super) socket_group: Option<Group>,

    /// Address for a read-only page that shows the tables live, such as `127.0.0.1:8080`
    ///
    /// The server prints a link with a token, which changes at each start. The page shows no secrets, keys, join tokens or environment
    /// values. It uses plain HTTP, so reach it from other machines through a tunnel.
    #[arg(long, env = "STATED_LISTEN_INSPECT", value_name = "HOST:PORT")]
    pub(super) listen_inspect: Option<String>,

    /// File with the unlock key, so that a manager with autolock starts unattended
    ///
    /// Keep it off the disk of the state, for example in a credential of systemd. With a wrong key, the manager stays locked until
    /// `statectl cluster unlock`. It does not turn autolock on.
    #[arg(
        long,
        env = "STATED_UNLOCK_KEY_FILE",
        value_name = "FILE",
        global = true
    )]
    pub(super) unlock_key_file: Option<PathBuf>,

    /// Base time of elections, from 400 to 2000 milliseconds; give all managers the same value
    ///
    /// A leader resigns after twice this time without answers of a majority, and the others replace it after three to four times this time.
    /// Raise it if a round trip between the managers can take longer than this time. The default is 400.
    #[arg(long, env = "STATED_ELECTION_TIMEOUT_MS", value_name = "MILLISECONDS", value_parser = value_parser!(u64).range(ELECTION_TIMEOUTS_MS))]
    pub(super) election_timeout_ms: Option<u64>,

    /// Where networks get their subnets.
    #[command(flatten)]
    pub(super) address_pools: AddressPools,

    /// Where the traffic of overlay networks flows.
    #[command(flatten)]
    pub(super) data_path: DataPath,

    /// Limits on all clients together.
    #[command(flatten)]
    limits: Limits,

    /// Quota for the encoded size of the state; beyond it, clients cannot create objects
    ///
    /// Updates, removals, joins and the manager's own work go on. Only the leader's value counts, so give all managers the same. By
    /// default, there is no quota.
    #[arg(long, env = "STATED_QUOTA_MIB", value_name = "MIB", help_heading = "Limits", value_parser = value_parser!(u32).range(1..))]
    pub(super) quota_mib: Option<u32>,
}

impl Settings {
    /// Returns the text of an error. It names the file and the line of the option that has caused it, if the file sets that option.
    #[must_use]
    pub fn explain(&self, error: &RunError) -> String {
        let options: &[&str] = match error {
            RunError::Filter(_) => &["log"],
            RunError::KeyFile(_) | RunError::WrongKey { .. } => &["unlock-key-file"],
            RunError::State { .. } => &["state-dir"],
            RunError::Bind(_) => &["listen", "socket-group"],
            RunError::DockerSocket(_) => &["docker-socket"],
            RunError::Engine(_) => &["engine"],
            RunError::Join(_) => &["join", "token"],
            RunError::AddressPools(_) => &POOL_OPTIONS,
            RunError::DataPathPort(_) => &["data-path-port"],
            RunError::Remote(RemoteError::Listen { .. }) => &["listen-remote"],
            RunError::Remote(RemoteError::Metrics { .. }) => &["listen-metrics"],
            RunError::Remote(RemoteError::Inspect { .. }) => &["listen-inspect"],
            RunError::Remote(RemoteError::Advertise { .. }) => &["advertise"],
            _ => &[],
        };
        format!("{error}{}", self.places.of(options))
    }

    /// Returns the state directory.
    pub(super) fn state_dir(&self) -> Result<PathBuf, NoDefaultPath> {
        self.state_dir.clone().map_or_else(defaults::state_dir, Ok)
    }

    /// Returns the address to listen on.
    pub(super) fn listen(&self) -> Result<SocketAddress, NoDefaultPath> {
        self.listen.clone().map_or_else(defaults::socket, Ok)
    }

    /// Opens the remote port, if there is one.
    pub(super) fn remote(&self) -> Result<Option<Remote>, RemoteError> {
        let bind = |listen: &String| Remote::bind(listen, self.advertise.as_deref());
        self.listen_remote.as_ref().map(bind).transpose()
    }

    /// Opens the port for metrics and health, if there is one.
    pub(super) fn monitoring(&self) -> Result<Option<MonitoringPort>, RemoteError> {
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
    pub(super) const fn drain(&self) -> Duration {
        Duration::from_secs(self.drain_seconds)
    }

    /// Stores the settings that belong to the cluster, before the control loops start and engines join.
    pub(super) fn store_for_networks(&self, store: &Store<Orchestration>) -> Result<(), RunError> {
        self.address_pools.store(store)?;
        self.data_path.store(store, self.join.is_some())
    }

    /// Listens on the main socket.
    pub(super) fn bind(&self) -> Result<(UnixListener, SocketFile), RunError> {
        let address = self.listen()?;
        Ok(socket::bind_for(
            address.path(),
            self.socket_group.as_ref(),
        )?)
    }

    /// Returns the options with which the engine joins.
    pub(super) fn join_options(&self) -> JoinOptions {
        let mut options = self.enrolled.clone();
        options.data_path = self.data_path.address.clone().or(options.data_path);
        options
    }

    pub(super) const fn limits(&self) -> Limits {
        Limits {
            drain: Some(self.drain()),
            ..self.limits
        }
    }
}
