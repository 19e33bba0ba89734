//! `cargo xtask verify page` tests the page and the streams of `store-inspect` in a browser.

use anyhow::Result;

use super::docker::find;
use crate::command_line::CommandLine;

pub(super) fn run() -> Result<()> {
    [
        "cargo build --workspace --bins --example three_members --example live_list --example jobs",
        "npm --prefix store-core/inspect/page ci --no-audit --no-fund --ignore-scripts",
        "npm --prefix store-core/inspect/page test",
    ]
    .into_iter()
    .try_for_each(|line| CommandLine::parse(line)?.run())
}

/// Checks that the tools are installed.
pub(super) fn find_tools() -> Result<()> {
    find(&[
        ("npm --version", "apt-get install npm"),
        ("chromium --version", "apt-get install chromium"),
    ])?;
    // The tests also look there, although it is only in root's `PATH`.
    let nginx = |probe| find(&[(probe, "apt-get install nginx")]);
    nginx("/usr/sbin/nginx -v").or_else(|_| nginx("nginx -v"))
}
