//! Runs a test on a small file system of its own.

use std::path::PathBuf;
use std::process::Command;

use crate::own_process::run_again;
use crate::{Need, skip};

/// Names the directory of the small file system to the new process.
const DISK: &str = "DIR_OF_A_SMALL_DISK";

/// Runs the test `test` again in a process with a file system of 8 MiB. Returns the directory of that file system in the new
/// process, and `None` in the original one. Skips the test if the system has no `unshare` or no user namespaces.
///
/// # Panics
/// If the test fails in the new process.
#[must_use]
pub fn on_a_small_disk(test: &str) -> Option<PathBuf> {
    on_a_disk_of(8, test)
}

/// Like [`on_a_small_disk`], with a file system of `mib` MiB.
///
/// # Panics
/// If the test fails in the new process.
#[must_use]
pub fn on_a_disk_of(mib: u32, test: &str) -> Option<PathBuf> {
    if let Some(disk) = std::env::var_os(DISK) {
        return Some(disk.into());
    }
    let dir = tempfile::tempdir().unwrap();
    let script = format!(r#"mount -t tmpfs -o size={mib}m none "${DISK}" && exec "$@""#);
    let wrapper = || {
        let mut unshare = Command::new("unshare");
        unshare
            .args(["--map-root-user", "--mount", "sh", "-c", &script, "sh"])
            .env(DISK, dir.path());
        unshare
    };
    if !wrapper()
        .arg("true")
        .output()
        .is_ok_and(|output| output.status.success())
    {
        skip(Need::USER_NAMESPACES);
        return None;
    }
    run_again(wrapper(), test);
    None
}
