//! Opens a member.

use std::path::Path;

use proposer_journal::internal::has_log;
use proposer_raft::{ClusterId, IdentityFiles, MemberId, Raft, RaftBuilder, Storage};

use crate::Result;
use crate::prefix::Prefix;
use crate::settings::StoreSettings;
use crate::settings::values::{MEMBER_DIR, expect_plain_dir};

const LISTEN: &str = "[::]:7100";
const TLS_DIR: &str = "/tls";
const TLS_NAME: &str = "member";

/// The flags of a member, with their defaults filled in.
pub(super) struct Member<'a> {
    list: &'a [(MemberId, String)],
    address: Option<&'a str>,
    listen: &'a str,
    pub(super) dir: &'a Path,
    tls_dir: &'a Path,
    tls_name: &'a str,
    force: Option<&'a str>,
    prefix: &'a Prefix,
}

impl<'a> Member<'a> {
    pub(super) fn of(settings: &'a StoreSettings) -> Self {
        Self {
            list: &settings.flags.members,
            address: settings.flags.address.as_deref(),
            listen: settings.flags.listen_members.as_deref().unwrap_or(LISTEN),
            dir: settings
                .flags
                .data_dir
                .as_deref()
                .unwrap_or(MEMBER_DIR.as_ref()),
            tls_dir: settings
                .flags
                .tls_dir
                .as_deref()
                .unwrap_or(TLS_DIR.as_ref()),
            tls_name: settings.flags.tls_name.as_deref().unwrap_or(TLS_NAME),
            force: settings.flags.force.as_deref(),
            prefix: &settings.prefix,
        }
    }

    fn builder(&self) -> Result<RaftBuilder> {
        let no_address = || {
            format!(
                "this member has no address; set {}",
                self.prefix.either("address")
            )
        };
        let address = self.address.ok_or_else(no_address)?;
        expect_plain_dir(self.dir, &self.prefix.both("data-dir"))?;
        let builder = Raft::builder_at(address)
            .members(self.list)
            .dir(self.dir)
            .listen(self.listen)
            .identity_files(IdentityFiles {
                certificate: self.tls_dir.join("tls.crt"),
                key: self.tls_dir.join("tls.key"),
                authority: self.tls_dir.join("ca.crt"),
                name: self.tls_name.to_owned(),
            });
        let Some(text) = self.force else {
            return Ok(builder);
        };
        let (survivor, ended) =
            force(text).map_err(|error| format!("{}: {error}", self.prefix.variable("force")))?;
        Ok(builder.force_new_cluster_from(survivor, ended))
    }

    /// Returns a member that continues with its data, or waits.
    pub(super) fn open(&self, settings: &StoreSettings) -> Result<Raft> {
        let mut builder = self.builder()?.options(settings.options.raft.clone());
        if let Some(key) = &settings.options.key {
            builder = builder.key(key);
        }
        if has_log(self.dir) && !has_log(&self.dir.join("log")) {
            if !Storage::has_files_in(self.dir) {
                return Err(format!(
                    "{}: it has a journal, but members are listed; check the path and the settings. To move the service to members, \
                     save a backup, start them on empty directories, and run `init --from BACKUP`",
                    self.dir.display()
                ).into());
            }
            // A member has taken this journal over, so this only says where its storage is.
            builder = builder.take_over_unchecked();
        }
        Ok(builder.open_for_init()?)
    }
}

fn force(text: &str) -> Result<(MemberId, ClusterId)> {
    let (id, cluster) = text
        .trim()
        .split_once('@')
        .ok_or("write ID@CLUSTER, as `status` shows them")?;
    Ok((MemberId::new(id.parse()?), cluster.parse()?))
}
