//! All options of `stated`. New ones go here: programs construct [`Options`] field by field, so it cannot grow.

use std::ffi::OsString;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::{ArgAction, CommandFactory as _, Parser, value_parser};
use control_rpc::SocketAddress;
use controlapi_manager::engine::JoinOptions;
use controlapi_server::limits::ServerLimits;
use controlapi_server::remote::RemoteError;
use controlapi_server::socket::{self, Group, SocketFile};
use store_core::Store;
use store_objects::Orchestration;

use super::address_pools::AddressPools;
use super::data_path::DataPath;
use super::error::RunError;
use super::import_options::{Import, Restore};
use super::options::{Command, Options, Places, parse};
use super::reference::Reference;

/// The remote port of a server with an engine: Docker's.
pub(super) const LISTEN_REMOTE: &str = "0.0.0.0:2377";

const POOL_OPTIONS: [&str; 2] = ["default-addr-pool", "default-addr-pool-mask-length"];

/// Ten thousand workers, and room for those that reconnect before their old connection has closed.
const WORKERS_MAX: u32 = 16_384;

/// An election takes up to four timeouts, and must end within the ten seconds for which a request waits for a leader. Within this
/// range, the heartbeats of any leader come often enough for any follower, so the managers can get a new value one by one.
const ELECTION_TIMEOUTS_MS: RangeInclusive<u64> = 400..=2_000;

/// The state store of a control plane, and its API
///
/// Keeps the state in a directory and serves the API on a unix socket. By default, only the user who runs the server can connect.
/// Needs no configuration.
#[derive(Clone, Debug, Parser)]
#[command(name = "stated")]
#[non_exhaustive]
pub struct Settings {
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
    pub docker_socket: Option<SocketAddress>,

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
    pub listen_inspect: Option<String>,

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
    pub unlock_key_file: Option<PathBuf>,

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

    /// The basic options.
    #[command(flatten)]
    pub options: Options,

    /// What to do instead of running the server.
    #[command(subcommand)]
    pub(super) tool: Option<Tool>,

    /// Maximum number of workers on the remote port; further ones fail with `Unavailable`
    ///
    /// The default is 16384, or `--connections-max` if you set that. The limit is lower if `ulimit -n` allows too few open files.
    #[arg(long, env = "STATED_WORKERS_MAX", value_name = "NUMBER", help_heading = "Limits", value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub workers_max: Option<u32>,

    /// Quota for the encoded size of the state; beyond it, clients cannot create objects
    ///
    /// Updates, removals, joins and the manager's own work go on. Only the leader's value counts, so give all managers the same. By
    /// default, there is no quota.
    #[arg(long, env = "STATED_QUOTA_MIB", value_name = "MIB", help_heading = "Limits", value_parser = value_parser!(u32).range(1..))]
    pub(super) quota_mib: Option<u32>,
}

/// More commands that do not run the server. The enum of the commands in [`Options`] cannot grow.
#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Tool {
    Import(Import),
    Restore(Restore),
    #[command(flatten)]
    Reference(Reference),
}

impl Settings {
    /// Reads the settings from the command line, the environment, and the file that they name.
    ///
    /// # Errors
    /// If an option is unknown, invalid, or needs another one. Also for `--help`, whose text is the error.
    pub fn read(line: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let (mut settings, given, places) = parse(line, |settings: &Self| &settings.options)?;
        let fail = |kind, text: &str, options: &[&str]| {
            Self::command().error(kind, text.to_owned() + &places.of(options))
        };
        if !given.iter().any(|option| option == "connections_max") {
            settings.workers_max.get_or_insert(WORKERS_MAX);
        }
        let lacks_port = settings.options.listen_remote.is_none()
            && !places.of(&["advertise", "join"]).is_empty();
        settings.assumes_engine = matches!(settings.options.command, Some(Command::Config(_)))
            && settings.engine.is_none()
            && (lacks_port || !places.of(&["data-path-addr"]).is_empty());
        if settings.engine.is_some() || settings.assumes_engine {
            let remote = &mut settings.options.listen_remote;
            remote.get_or_insert_with(|| LISTEN_REMOTE.to_owned());
        } else if settings.data_path.address.is_some() {
            let text = "--data-path-addr needs --engine; other engines get it from `docker swarm join --data-path-addr`";
            return Err(fail(
                ErrorKind::MissingRequiredArgument,
                text,
                &["data-path-addr"],
            ));
        }
        if settings.await_cluster
            && (settings.options.join.is_some() || settings.options.token.is_some())
        {
            let text = "--await-cluster does not go with --join or a join token; leave these out and run `docker swarm join`, or add --await-cluster=false";
            return Err(fail(
                ErrorKind::ArgumentConflict,
                text,
                &["await-cluster", "join", "token"],
            ));
        }
        settings.options.check_needs(&places)?;
        settings
            .address_pools
            .check()
            .map_err(|problem| fail(ErrorKind::InvalidValue, &problem, &POOL_OPTIONS))?;
        settings.places = places;
        Ok(settings)
    }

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

    /// Stores the settings that belong to the cluster, before the control loops start and engines join.
    pub(super) fn store_for_networks(&self, store: &Store<Orchestration>) -> Result<(), RunError> {
        self.address_pools.store(store)?;
        self.data_path.store(store, self.options.join.is_some())
    }

    /// Listens on the main socket.
    pub(super) fn bind(&self) -> Result<(UnixListener, SocketFile), RunError> {
        let address = self.options.listen()?;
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

    pub(super) fn limits(&self) -> ServerLimits {
        let clients = self.options.limits;
        ServerLimits {
            clients,
            workers_max: self.workers_max.unwrap_or(clients.connections_max),
            drain: Some(self.options.drain()),
        }
    }
}

impl From<Options> for Settings {
    fn from(options: Options) -> Self {
        Self {
            engine: None,
            await_cluster: false,
            places: Places::default(),
            assumes_engine: false,
            enrolled: JoinOptions::default(),
            home: None,
            docker_socket: None,
            socket_group: None,
            unlock_key_file: None,
            listen_inspect: None,
            election_timeout_ms: None,
            address_pools: AddressPools::default(),
            data_path: DataPath::default(),
            options,
            tool: None,
            workers_max: None,
            quota_mib: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_can_turn_waiting_on_and_the_command_line_off() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "await-cluster = true").unwrap();
        let config = format!("--config={}", file.path().display());
        let read =
            |line: &[&str]| Settings::read(["stated", &config].iter().chain(line).map(Into::into));
        assert!(read(&[]).unwrap().await_cluster);
        assert!(!read(&["--await-cluster=false"]).unwrap().await_cluster);
        let error = read(&["--join=a:1"]).unwrap_err().to_string();
        assert!(error.contains("does not go with --join"), "{error}");
    }

    #[test]
    fn a_later_error_names_the_file_unless_the_command_line_has_replaced_its_value() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\nlog = \"a=b\"").unwrap();
        let config = format!("--config={}", file.path().display());
        for (other, is_named) in [("--requests-max=7", true), ("--log=c=d", false)] {
            let settings = Settings::read(["stated", &config, other].map(Into::into)).unwrap();
            let text = settings.explain(&settings.options.check().unwrap_err());
            assert_eq!(text.ends_with(", line 2"), is_named, "{text}");
        }
    }

    #[test]
    fn a_limit_on_connections_applies_to_workers_unless_they_have_their_own() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "connections-max = 2048").unwrap();
        let config = format!("--config={}", file.path().display());
        for (line, expected) in [
            (&[][..], 16_384),
            (&["--connections-max=2048"], 2_048),
            (&[&*config], 2_048),
            (&[&*config, "--workers-max=7"], 7),
        ] {
            let settings = Settings::read(["stated"].iter().chain(line).map(Into::into));
            assert_eq!(settings.unwrap().limits().workers_max, expected, "{line:?}");
        }
    }
}
