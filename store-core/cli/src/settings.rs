//! The settings of a service's store. A start with them never creates data; only `init` does.
//!
//! `log` checks the flags, and chooses a log. `open` starts or creates the store, with one module for each log. `named_log` compares the
//! settings of a subcommand with the service.

mod open;

mod log;
mod named_log;

mod journal;
#[cfg(feature = "raft")]
pub(crate) mod member;
#[cfg(feature = "postgres")]
mod postgres;

mod flags;
pub(crate) mod values;
mod variable_prefix;

use clap::{ArgMatches, Args, Command, FromArgMatches, Id};
use proposer::{Key, Proposer, StartError};
use proposer_journal::JournalOptions;
use store_core::{Schema, Store, StoreOptions};

pub use open::OpenStore;
pub use variable_prefix::VariablePrefix;

use self::flags::Flags;
use self::variable_prefix::prefix_of;
use crate::prefix::Prefix;

/// The default name of the admin socket.
const SOCKET: &str = "admin.sock";

/// The [flags and variables](crate#the-settings) that choose a log and start a store on it. Mount them with `#[command(flatten)]`.
///
/// Give the settings your key and your options right after parsing, because [`InitCommand`](crate::InitCommand) needs them, too.
/// [`VariablePrefix`] gives the variables a prefix.
#[derive(Clone, Debug)]
#[must_use]
pub struct StoreSettings {
    flags: Box<Flags>,
    prefix: Prefix,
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
    ///
    /// `check`, `export` and `import` use it, too, unless they get `--key-file`.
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

    pub(crate) fn start<S: Schema>(&self, log: impl Proposer) -> Result<Store<S>, StartError> {
        let mut options = self.options.store.clone();
        options.is_canary |= self.flags.canary;
        let store = Store::with_options(log, options)?;
        store.set_quota(Some(u64::from(self.flags.quota_mib) << 20));
        Ok(store)
    }
}

/// Returns the key that the program has set.
pub(crate) const fn key_of(settings: &StoreSettings) -> Option<&Key> {
    settings.options.key.as_ref()
}

pub(crate) const fn store_options_of(settings: &StoreSettings) -> &StoreOptions {
    &settings.options.store
}

impl Args for StoreSettings {
    fn group_id() -> Option<Id> {
        Flags::group_id()
    }

    fn augment_args(command: Command) -> Command {
        Flags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Flags::augment_args_for_update(command)
    }
}

impl FromArgMatches for StoreSettings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Box::new(Flags::from_arg_matches(matches)?);
        flags.remove_empty();
        let prefix = prefix_of(matches);
        flags.refuse_visible_password(matches, &prefix)?;
        Ok(Self {
            flags,
            prefix,
            options: Box::default(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.flags.update_from_arg_matches(matches)?;
        self.flags.remove_empty();
        self.flags.refuse_visible_password(matches, &self.prefix)
    }
}
