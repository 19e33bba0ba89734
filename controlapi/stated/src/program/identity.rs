//! Reads a manager's certificate at the start, and notices if that file is damaged or missing.
//!
//! The certificate says which member of the log this manager is. So its loss is damage like any other in a member's directory.

use std::fmt::Display;
use std::sync::Arc;

use controlapi_authority::{Credentials, Issuer};
use proposer::StartError;
use proposer_journal::internal::{Vault, advise, damaged, failed};
use proposer_raft::{MemberStatus, Storage};
use stated_manager::certificate_file;
use stated_manager::member_name::member_id;
use store_objects::wire::Cluster;

use super::error::RunError;

/// Returns the certificate. `None` if the directory does not belong to a manager yet.
pub(super) fn read(vault: &Arc<Vault>) -> Result<Option<Credentials>, RunError> {
    let unusable = |source| RunError::State {
        path: vault.dir().to_owned(),
        source,
    };
    let file = certificate_file::path_in(vault.dir());
    let found = certificate_file::read(vault);
    let found = found.map_err(|error| unusable(advise(failed(&file)(error))))?;
    if found.is_none() && Storage::has_files_in(vault.dir()) {
        // The files may be left from a start as the first manager that has failed halfway.
        let storage = Storage::in_vault(vault).map_err(unusable)?;
        if !storage.is_journal().unwrap_or(false) {
            return Err(damage(vault, "the file is missing"));
        }
    }
    Ok(found)
}

/// Fails if damage has changed the node that the certificate names. Renewing it would hide that.
pub(super) fn check(
    vault: &Vault,
    own: &Credentials,
    members: &[MemberStatus],
    cluster: &Cluster,
) -> Result<(), RunError> {
    let id = member_id(&own.identity.node);
    let is_stranger = !members.is_empty() && members.iter().all(|member| member.id != id);
    if is_stranger && Issuer::of(cluster).is_ok_and(|issuer| !issuer.has_signed(&own.certificates))
    {
        return Err(damage(
            vault,
            "it names no member, and the cluster has not signed it",
        ));
    }
    Ok(())
}

/// Returns the error for a certificate that cannot be used.
pub(super) fn damage(vault: &Vault, what: impl Display) -> RunError {
    RunError::State {
        path: vault.dir().to_owned(),
        source: damaged(certificate_file::path_in(vault.dir()).display(), what),
    }
}

/// Like `otherwise`, but blames the certificate if it names another member than the log does. An operator cannot choose that ID.
pub(super) fn start_error(
    vault: &Vault,
    error: StartError,
    otherwise: impl FnOnce(StartError) -> RunError,
) -> RunError {
    match error {
        StartError::OtherMember { .. } => {
            damage(vault, "it belongs to another manager than the log")
        }
        error => otherwise(error),
    }
}
