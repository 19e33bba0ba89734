//! The settings of a service's store. A start with them never creates data; only `init` does.
//!
//! `log` checks the flags, and chooses a log. `open` starts or creates the store, with one module for each log.

mod open;

mod log;

mod journal;
#[cfg(feature = "raft")]
pub(crate) mod member;
#[cfg(feature = "postgres")]
mod postgres;

pub(crate) mod values;

use std::path::PathBuf;

use clap::{Args, value_parser};
use proposer::{JournalOptions, Key, MemberId, Proposer, StartError};
use store_core::{Changes, Schema, Store, StoreOptions};

pub use open::OpenStore;
use values::{Secret, member, variable};

/// The default name of the admin socket.
pub(crate) const SOCKET: &str = "admin.sock";

/// The headings in `--help`. Each flag names its own, because `next_help_heading` would also apply to the program's later flags.
const STORE: &str = "Store";
const POSTGRES: &str = "A log in PostgreSQL";
const MEMBERS: &str = "A log on several members";

/// The [flags and variables](crate#the-settings) that choose a log and start a store on it. Mount them with `#[command(flatten)]`.
///
/// Give the settings your key and your options right after parsing, because [`InitCommand`](crate::InitCommand) needs them, too.
#[derive(Clone, Debug, Args)]
#[command(about = None, long_about = None)]
#[must_use]
pub struct StoreSettings {
    /// The directory of the journal, or of this member. For a member, the default is /data
    #[arg(long, env = variable("DATA_DIR"), value_name = "DIR", global = true, help_heading = STORE)]
    data_dir: Option<PathBuf>,
    /// The quota for the encoded state, in MiB
    #[arg(long, env = variable("QUOTA_MIB"), value_name = "MIB", global = true, help_heading = STORE)]
    #[arg(default_value_t = 32, value_parser = value_parser!(u32).range(1..))]
    quota_mib: u32,
    /// The socket for the subcommands. Default: admin.sock in the data directory, or with PostgreSQL in the current one
    #[arg(long, env = variable("ADMIN_SOCKET"), value_name = "PATH", global = true, help_heading = STORE)]
    admin_socket: Option<PathBuf>,

    /// The database, as `postgres://USER@HOST:PORT/DATABASE`
    #[arg(long, env = variable("DATABASE_URL"), value_name = "URL", global = true, help_heading = POSTGRES, hide_env_values = true)]
    database_url: Option<Secret>,
    /// The schema that has the log of this service
    #[arg(long, env = variable("DATABASE_SCHEMA"), value_name = "NAME", global = true, help_heading = POSTGRES)]
    database_schema: Option<String>,
    /// The password. Prefer the variable or a file, because other users can see a flag
    #[arg(long, env = variable("DATABASE_PASSWORD"), value_name = "TEXT", global = true, help_heading = POSTGRES)]
    #[arg(hide_env_values = true, allow_hyphen_values = true)]
    database_password: Option<Secret>,
    /// A file with the password. Each login reads it again
    #[arg(long, env = variable("DATABASE_PASSWORD_FILE"), value_name = "FILE", global = true, help_heading = POSTGRES)]
    database_password_file: Option<PathBuf>,

    /// The members, separated by commas. Each is ID=HOST:PORT
    #[arg(long, env = variable("MEMBERS"), value_delimiter = ',', value_parser = member, global = true, help_heading = MEMBERS)]
    members: Vec<(MemberId, String)>,
    /// The HOST:PORT of this member in that list
    #[arg(long, env = variable("ADDRESS"), help_heading = MEMBERS)]
    address: Option<String>,
    /// Where to listen for the other members. Default: 0.0.0.0:7100
    #[arg(long, env = variable("LISTEN_MEMBERS"), value_name = "ADDRESS", help_heading = MEMBERS)]
    listen_members: Option<String>,
    /// The directory with `tls.crt`, `tls.key` and `ca.crt`. Default: /tls
    #[arg(long, env = variable("TLS_DIR"), value_name = "DIR", help_heading = MEMBERS)]
    tls_dir: Option<PathBuf>,
    /// A DNS name that only the certificates of the members contain. Default: member
    #[arg(long, env = variable("TLS_NAME"), value_name = "NAME", help_heading = MEMBERS)]
    tls_name: Option<String>,
    /// After a majority is lost for good, end the cluster CLUSTER, and continue with the member ID alone
    #[arg(long, env = variable("FORCE"), value_name = "ID@CLUSTER", help_heading = MEMBERS)]
    force: Option<String>,

    #[arg(skip)]
    options: Box<Options>,
}

/// What the program decides, and not its operator.
#[derive(Clone, Debug, Default)]
struct Options {
    key: Option<Key>,
    store: StoreOptions,
    journal: JournalOptions,
    #[cfg(feature = "postgres")]
    postgres: proposer_postgres::PostgresOptions,
    #[cfg(feature = "raft")]
    raft: proposer_raft::RaftOptions,
}

impl StoreSettings {
    /// Encrypts the log and the backups. A start converts a plain directory, but tables in PostgreSQL need the key from their `init` on.
    pub fn key(mut self, key: Key) -> Self {
        self.options.key = Some(key);
        self
    }

    /// Replaces the default options of the store.
    pub fn store_options(mut self, options: StoreOptions) -> Self {
        self.options.store = options;
        self
    }

    /// Sets the options that apply if the operator chooses a journal.
    pub fn journal_options(mut self, options: JournalOptions) -> Self {
        self.options.journal = options;
        self
    }

    /// Sets the options that apply if the operator chooses PostgreSQL. Needs the feature `postgres`.
    #[cfg(feature = "postgres")]
    pub fn postgres_options(mut self, options: proposer_postgres::PostgresOptions) -> Self {
        self.options.postgres = options;
        self
    }

    /// Sets the options that apply if the operator chooses members. Needs the feature `raft`.
    #[cfg(feature = "raft")]
    pub fn raft_options(mut self, options: proposer_raft::RaftOptions) -> Self {
        self.options.raft = options;
        self
    }

    fn start<S: Schema>(&self, log: impl Proposer<Changes<S>>) -> Result<Store<S>, StartError> {
        let store = Store::with_options(log, self.options.store.clone())?;
        store.set_quota(Some(u64::from(self.quota_mib) << 20));
        Ok(store)
    }
}
