//! Replaces the directory of a Docker manager by that of a worker with the same node ID. The original stays beside it, unchanged.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use controlapi_authority::{Issuer, signing_request};
use proposer::internal::files::{create_dir, write_file};
use serde_json::json;
use stated_net::socket::for_shell;
use store_objects::wire::{Cluster, NodeRole};

use super::failure::{cannot, refused};
use super::staged::{Staged, resolved, staged_as};
use crate::program::error::RunError;

/// The engine's addresses, and the tasks whose containers it must clean up.
const COPIED: [&str; 2] = ["docker-state.json", "worker/tasks.db"];

pub(super) struct WorkerDirectory {
    new: Staged,
    place: PathBuf,
    kept: PathBuf,
}

impl WorkerDirectory {
    /// Writes the new directory under a temporary name. `manager` has the ID and the address of the manager that the engine will call.
    pub(super) fn prepare(
        source: &Path,
        cluster: &Cluster,
        node: &str,
        manager: (&str, &str),
    ) -> Result<Self, RunError> {
        let kept = kept_as(source);
        if kept.symlink_metadata().is_ok() {
            return Err(refused(format!(
                "{} is left from an earlier import; move it elsewhere",
                kept.display()
            )));
        }
        let (key, request) = signing_request().map_err(refused)?;
        let issuer = Issuer::of(cluster).map_err(refused)?;
        let certificate = issuer.issue(&request, node, NodeRole::Worker, SystemTime::now());
        let managers = json!([{"node_id": manager.0, "addr": manager.1}]);
        let mut files = vec![
            ("certificates/swarm-node.key", key),
            ("certificates/swarm-node.crt", certificate.map_err(refused)?),
            (
                "certificates/swarm-root-ca.crt",
                cluster.root_ca.clone().unwrap_or_default().ca_cert,
            ),
            ("state.json", managers.to_string().into()),
        ];
        for name in COPIED {
            match fs::read(source.join(name)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound && name != COPIED[0] => {}
                content => files.push((name, content.map_err(cannot("read", &source.join(name)))?)),
            }
        }
        let new = Staged::new(source)?;
        for (name, content) in files {
            let path = new.path().join(name);
            let written =
                create_dir(&path.with_file_name(".")).and_then(|()| write_file(&path, &content));
            written.map_err(cannot("write", &path))?;
        }
        let place = source.to_owned();
        Ok(Self { new, place, kept })
    }

    /// Exchanges the directories, and calls `last`. If that fails, puts the original back. Returns where the original is kept.
    pub(super) fn install_with(
        self,
        last: impl FnOnce() -> Result<(), RunError>,
    ) -> Result<PathBuf, RunError> {
        fs::rename(&self.place, &self.kept).map_err(cannot("move", &self.place))?;
        if let Err(error) = self.new.commit().and_then(|()| last()) {
            // Fails if the commit has failed.
            let _ = fs::rename(&self.place, self.new.path());
            fs::rename(&self.kept, &self.place).map_err(cannot("move back", &self.kept))?;
            return Err(error);
        }
        Ok(self.kept)
    }
}

/// Fails if an import was killed between its renames: it has moved the original away, and the state directory lacks its place.
pub(super) fn check_not_interrupted(source: &Path, state_dir: &Path) -> Result<(), RunError> {
    let source = resolved(source).map_err(cannot("read", source))?;
    let state_dir = resolved(state_dir).map_err(cannot("use", state_dir))?;
    let kept = kept_as(&source);
    let is_worker_or_absent = !source.join("raft").exists();
    if !(is_worker_or_absent && kept.exists() && staged_as(&state_dir).exists()) {
        return Ok(());
    }
    let mv = |from: &Path, to: &Path| {
        format!(
            "mv {} {}",
            for_shell(&from.display()),
            for_shell(&to.display())
        )
    };
    let mut cure = mv(&kept, &source);
    if source.exists() {
        // The next import empties that directory.
        cure = format!("{} && {cure}", mv(&source, &staged_as(&source)));
    }
    Err(refused(format!(
        "an earlier import was interrupted. While Docker is stopped, put the manager's directory back, and import again: {cure}"
    )))
}

/// Returns where the original of a directory is kept.
pub(super) fn kept_as(source: &Path) -> PathBuf {
    source.with_added_extension("before-import")
}
