//! The settings of a member, from flags or the environment, and the member that they describe.
#![expect(deprecated, reason = "this module implements a deprecated type")]

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::builder::{BoolishValueParser, TypedValueParser};
use clap::{Arg, Args, Command};
use proposer_raft::{MemberId, RaftBuilder};
use store_core::{Changes, Schema, Store};

use crate::Result;
use crate::admin::{AdminServer, AdminSocket, with_settings};
use crate::place::OpenPlace;
use crate::prefix::Prefix;
use crate::settings::SOCKET;
use crate::settings::member::{self, Member};
use crate::settings::values::{MEMBER_DIR, line, mebibytes, member, path, text, variable};

const QUOTA_MIB: u32 = 48;

/// The flags and variables of a member. Mount them with `#[command(flatten)]`. Needs the feature `raft`.
///
/// They are the flags for members of [`StoreSettings`](crate::StoreSettings), with a default quota of 48 MiB. No flag is required until you
/// call [`builder`](Self::builder), so subcommands work without them.
///
/// In place of `init`, there are `--create` and `--from-backup`, which are dangerous if they stay set. The member with the smallest ID needs
/// `--from-backup` and the file. The others may have the flag, with or without the file. No member with that flag agrees to an empty cluster,
/// even with `--create`, and no member with the file agrees to another backup.
#[cfg_attr(not(show_deprecated), doc(hidden))]
#[deprecated(
    since = "0.2.14",
    note = "use `StoreSettings` and `StoreCommand`, which open the same directories; their `init` replaces `--create` and `--from-backup`"
)]
#[derive(Clone, Debug, Args)]
#[command(about = None, long_about = None)]
pub struct MemberSettings {
    /// The members, separated by commas. Each is ID=HOST:PORT
    #[arg(long, env = variable("MEMBERS"), value_delimiter = ',', value_parser = member)]
    members: Vec<(MemberId, String)>,
    /// The HOST:PORT of this member in that list
    #[arg(long, env = variable("ADDRESS"), value_parser = text(""))]
    address: Option<String>,
    /// Where to listen for the other members
    #[arg(long, env = variable("LISTEN_MEMBERS"), default_value = member::LISTEN, value_parser = text(member::LISTEN))]
    listen_members: String,
    /// The directory for the log, and for the socket of the subcommands
    #[arg(long, env = variable("DATA_DIR"), default_value = MEMBER_DIR, value_parser = path(MEMBER_DIR), global = true)]
    data_dir: PathBuf,
    /// The directory with `tls.crt`, `tls.key` and `ca.crt`
    #[arg(long, env = variable("TLS_DIR"), default_value = member::TLS_DIR, value_parser = path(member::TLS_DIR))]
    tls_dir: PathBuf,
    /// A DNS name that only the certificates of the members contain
    #[arg(long, env = variable("TLS_NAME"), default_value = member::TLS_NAME, value_parser = text(member::TLS_NAME))]
    tls_name: String,
    /// The quota for the encoded state, in MiB
    #[arg(long, env = variable("QUOTA_MIB"), default_value_t = QUOTA_MIB, value_parser = |text: &str| mebibytes(text, 0, QUOTA_MIB))]
    quota_mib: u32,
    /// Allow an empty cluster to be bootstrapped. Set this only for the first start
    #[arg(long, env = variable("CREATE"), value_parser = Switch)]
    create: bool,
    /// After a majority is lost for good, end the cluster CLUSTER, and continue with the member ID alone
    #[arg(long, env = variable("FORCE"), value_name = "ID@CLUSTER", value_parser = text(""))]
    force: Option<String>,
    /// Bootstrap the cluster from this backup. The member with the smallest ID needs the file. Remove this once the cluster is ready
    #[arg(long, env = variable("FROM_BACKUP"), value_name = "FILE", value_parser = text(""))]
    from_backup: Option<String>,
}

impl MemberSettings {
    /// Returns the builder of the member, on which you can set anything else, such as a key. Pass it to [`start`](Self::start).
    ///
    /// The member finds its ID as [`proposer_raft::Raft::builder_at`] describes. Logs a warning if `--create` is set.
    ///
    /// # Errors
    /// If the list or the address is missing, or the force is malformed.
    pub fn builder<S: Schema>(&self) -> Result<RaftBuilder<Changes<S>>> {
        let mut members = self.members.clone();
        members.retain(|(_, address)| !address.is_empty());
        let first = members.iter().min();
        let (first_id, first) = first.ok_or("no members are listed; set `--members` or MEMBERS")?;
        let member = Member {
            list: &members,
            address: given(self.address.as_deref()),
            listen: &self.listen_members,
            dir: &self.data_dir,
            tls_dir: &self.tls_dir,
            tls_name: &self.tls_name,
            force: given(self.force.as_deref()),
            prefix: &Prefix::default(),
        };
        let (mut builder, is_first) = (member.builder()?, member.address == Some(first));
        if self.create {
            tracing::warn!(
                "`--create` or CREATE is set; remove it once the cluster is ready. With it, members that all start without their data \
                 would begin empty, and acknowledge writes"
            );
        }
        if let Some(file) = given(self.from_backup.as_deref()) {
            // All members may have the same settings, although only the first has the file. A copy at another member is compared.
            if is_first || Path::new(file).is_file() {
                builder = builder.backup(file);
            }
            if !is_first {
                tracing::warn!(
                    "only member {first_id} can bootstrap the cluster from the backup {file}, so that member needs the file and the \
                     setting. This member agrees to no empty cluster. Remove `--from-backup` or FROM_BACKUP once the cluster is ready"
                );
            }
        }
        Ok(builder)
    }

    /// Opens the member and its store, sets the quota, and listens at the [socket](Self::socket) until the server is dropped.
    ///
    /// If your store needs options, take these steps yourself, with [`quota`](Self::quota) and [`AdminSocket`]. Only this method
    /// obeys `--create`, so call [`RaftBuilder::open_or_create`] for the first start then.
    ///
    /// # Errors
    /// If one of these steps fails. The text says what to do.
    ///
    /// # Blocking
    /// Blocks until the stored state is loaded. It waits for no other member, except in a force.
    pub fn start<S: Schema>(
        &self,
        builder: RaftBuilder<Changes<S>>,
    ) -> Result<(Store<S>, AdminServer)> {
        let may_begin_empty = self.create && given(self.from_backup.as_deref()).is_none();
        let raft = Arc::new(if may_begin_empty {
            builder.open_or_create()?
        } else {
            builder.open()?
        });
        let store = Store::new(Arc::clone(&raft))?;
        store.set_quota(Some(self.quota()));
        let admin = AdminSocket::new(&store).member(&raft);
        let admin = with_settings(
            admin,
            OpenPlace::directory(&self.data_dir)?,
            Prefix::default(),
        );
        Ok((store, admin.listen(self.socket())?))
    }

    /// Returns the path of the socket for the subcommands.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.data_dir.join(SOCKET)
    }

    /// Returns the quota in bytes.
    #[must_use]
    pub fn quota(&self) -> u64 {
        u64::from(self.quota_mib) << 20
    }
}

/// A flag that is empty counts as not set.
fn given(text: Option<&str>) -> Option<&str> {
    text.filter(|text| !text.is_empty())
}

/// Parses `true`, `yes`, `on`, `1` and their opposites, without a final line break.
#[derive(Clone)]
struct Switch;

impl TypedValueParser for Switch {
    type Value = bool;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> std::result::Result<bool, clap::Error> {
        match line(&value.to_string_lossy()) {
            "" => Ok(false),
            text => BoolishValueParser::new().parse_ref(command, arg, text.as_ref()),
        }
    }
}
