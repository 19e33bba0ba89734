//! Runs a test on a small file system of its own.

use std::path::{Path, PathBuf};
use std::process::Command;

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
    let run = |program: &Path, args: &[&str]| {
        Command::new("unshare")
            .args(["--map-root-user", "--mount", "sh", "-c", &script, "sh"])
            .arg(program)
            .args(args)
            .env(DISK, dir.path())
            .output()
    };
    if !run(Path::new("true"), &[]).is_ok_and(|output| output.status.success()) {
        skip(Need::USER_NAMESPACES);
        return None;
    }
    let program = std::env::current_exe().unwrap();
    let output = run(
        &program,
        &["--exact", test, "--include-ignored", "--nocapture"],
    )
    .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}{stderr}");
    assert!(stdout.contains("1 passed"), "{stdout}");
    None
}
