//! The flags and variables of `StoreSettings`.

use std::path::PathBuf;

use clap::builder::TypedValueParser as _;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches, Args};
use proposer::MemberId;

use crate::prefix::Prefix;
use crate::settings::values::{Secret, line, mebibytes, member, path, switch, text, variable};

const QUOTA_MIB: u32 = 32;

/// The headings in `--help`. Each flag names its own, because `next_help_heading` would also apply to the program's later flags.
const STORE: &str = "Store";
const POSTGRES: &str = "A log in PostgreSQL";
const MEMBERS: &str = "A log on several members";

#[derive(Clone, Debug, Args)]
#[command(about = None, long_about = None)]
#[group(id = "StoreSettings")]
pub(super) struct Flags {
    /// The directory of the journal, or of this member. For a member, the default is /data
    #[arg(long, env = variable("DATA_DIR"), value_name = "DIR", global = true, help_heading = STORE)]
    #[arg(value_parser = path())]
    pub(super) data_dir: Option<PathBuf>,
    /// The quota for the encoded state, in MiB
    #[arg(long, env = variable("QUOTA_MIB"), value_name = "MIB", global = true, help_heading = STORE)]
    #[arg(default_value_t = QUOTA_MIB, value_parser = |text: &str| mebibytes(text, QUOTA_MIB))]
    pub(super) quota_mib: u32,
    /// The socket for the subcommands. Default: admin.sock in the data directory, or with PostgreSQL in the current one
    #[arg(long, env = variable("ADMIN_SOCKET"), value_name = "PATH", global = true, help_heading = STORE)]
    #[arg(value_parser = path())]
    pub(super) admin_socket: Option<PathBuf>,
    /// Try a new release: never make the first write of a table or a format, so that the previous release can return
    #[arg(long, env = variable("CANARY"), help_heading = STORE)]
    #[arg(value_parser = text().try_map(|it| switch(&it)), value_name = "true|false", hide_default_value = true)]
    #[arg(action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "false", default_missing_value = "true")]
    pub(super) canary: bool,

    /// The database, as `postgres://USER@HOST:PORT/DATABASE`
    #[arg(long, env = variable("DATABASE_URL"), value_name = "URL", global = true, help_heading = POSTGRES, hide_env_values = true)]
    pub(super) database_url: Option<Secret>,
    /// The schema that has the log of this service
    // It keeps a final line break, so that the start can refuse a log that has one in its name.
    #[arg(long, env = variable("DATABASE_SCHEMA"), value_name = "NAME", global = true, help_heading = POSTGRES)]
    pub(super) database_schema: Option<String>,
    /// The password. Only the variable may have one, because other users can see a flag
    #[arg(long, env = variable("DATABASE_PASSWORD"), value_name = "TEXT", global = true, help_heading = POSTGRES)]
    #[arg(hide_env_values = true, allow_hyphen_values = true)]
    pub(super) database_password: Option<Secret>,
    /// A file with the password. Each login reads it again
    #[arg(long, env = variable("DATABASE_PASSWORD_FILE"), value_name = "FILE", global = true, help_heading = POSTGRES)]
    #[arg(value_parser = path())]
    pub(super) database_password_file: Option<PathBuf>,
    /// Write this many seconds of writes again if a failover has lost them. With 0, each loss halts the log. Default: 60
    #[arg(long, env = variable("DATABASE_REPAIR_SECONDS"), value_parser = text(), value_name = "SECONDS", help_heading = POSTGRES)]
    pub(super) database_repair_seconds: Option<String>,

    /// The members, separated by commas. Each is ID=HOST:PORT
    #[arg(long, env = variable("MEMBERS"), value_delimiter = ',', value_parser = member, global = true, help_heading = MEMBERS)]
    pub(super) members: Vec<(MemberId, String)>,
    /// The HOST:PORT of this member in that list
    #[arg(long, env = variable("ADDRESS"), value_parser = text(), help_heading = MEMBERS)]
    pub(super) address: Option<String>,
    /// Where to listen for the other members. Default: port 7100 of all addresses
    #[arg(long, env = variable("LISTEN_MEMBERS"), value_parser = text(), value_name = "ADDRESS", help_heading = MEMBERS)]
    pub(super) listen_members: Option<String>,
    /// The directory with `tls.crt`, `tls.key` and `ca.crt`. Default: /tls
    #[arg(long, env = variable("TLS_DIR"), value_name = "DIR", help_heading = MEMBERS)]
    #[arg(value_parser = path())]
    pub(super) tls_dir: Option<PathBuf>,
    /// A DNS name that only the certificates of the members contain. Default: member
    #[arg(long, env = variable("TLS_NAME"), value_parser = text(), value_name = "NAME", help_heading = MEMBERS)]
    pub(super) tls_name: Option<String>,
    /// After a majority is lost for good, end the cluster CLUSTER, and continue with the member ID alone
    #[arg(long, env = variable("FORCE"), value_parser = text(), value_name = "ID@CLUSTER", help_heading = MEMBERS)]
    pub(super) force: Option<String>,
}

impl Flags {
    /// Each user of a machine can read the arguments of its processes.
    pub(super) fn refuse_visible_password(
        &self,
        matches: &ArgMatches,
        prefix: &Prefix,
    ) -> Result<(), clap::Error> {
        let is_flag = |id| matches.value_source(id) == Some(ValueSource::CommandLine);
        let flag = if self.database_password.is_some() && is_flag("database_password") {
            "database-password"
        } else if self.has_password_in_url() && is_flag("database_url") {
            "database-url"
        } else {
            return Ok(());
        };
        let what = format!(
            "`--{flag}` has a password, which each user of this machine can read; set the variable {} instead, or use \
             `--database-password-file`",
            prefix.variable(flag)
        );
        Err(clap::Error::raw(ErrorKind::ValueValidation, what))
    }

    /// An unusable URL has its own error later.
    fn has_password_in_url(&self) -> bool {
        #[cfg(feature = "postgres")]
        if let Some(url) = &self.database_url {
            return proposer_postgres::Database::new(&url.0, "any")
                .is_ok_and(|it| it.has_password_in_url());
        }
        false
    }

    /// An empty flag has overridden its variable, and now counts as not set.
    pub(super) fn remove_empty(&mut self) {
        for path in [
            &mut self.data_dir,
            &mut self.admin_socket,
            &mut self.database_password_file,
            &mut self.tls_dir,
        ] {
            path.take_if(|it| it.as_os_str().is_empty());
        }
        for text in [
            &mut self.database_schema,
            &mut self.database_repair_seconds,
            &mut self.address,
            &mut self.listen_members,
            &mut self.tls_name,
            &mut self.force,
        ] {
            text.take_if(|it| line(it).is_empty());
        }
        for secret in [&mut self.database_url, &mut self.database_password] {
            secret.take_if(|it| it.0.is_empty());
        }
        self.members.retain(|(_, address)| !address.is_empty());
    }
}
