//! `cargo xtask ci examples` runs every example of every crate, because people copy them.
//!
//! An example must end by itself, except for [`ENDLESS`], and fail if something is wrong.

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// The examples that run until they are killed.
const ENDLESS: [&str; 8] = [
    "embedded",
    "fleet",
    "fleet_agent",
    "jobs",
    "jobs_worker",
    "kubernetes",
    "live_list",
    "own_control_plane",
];

/// Runs all examples.
///
/// # Errors
/// If an example fails, or there are none.
pub(crate) fn run() -> Result<()> {
    let metadata = Metadata::read()?;
    let names = names(&metadata);
    ensure!(!names.is_empty(), "no crate has examples");
    // For the whole workspace, as in the tests. For each package, cargo would build many dependencies again, with other features.
    CommandLine::parse("cargo build --workspace --examples")?.run()?;
    let dir = metadata.target_directory.join("debug/examples");
    for name in names.into_iter().filter(|name| !ENDLESS.contains(name)) {
        let program = dir.join(name).display().to_string();
        CommandLine::program(program).run()?;
    }
    Ok(())
}

/// Returns the names of all examples.
fn names(metadata: &Metadata) -> Vec<&str> {
    let examples = metadata
        .members()
        .flat_map(|member| member.targets_of("example"));
    examples.map(|example| &*example.name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Target;

    #[test]
    fn all_examples_of_all_crates_are_run() {
        let mut metadata = Metadata::default();
        for (name, examples) in [("a", &["x", "y"][..]), ("b", &[]), ("c", &["z"])] {
            let targets = &mut metadata.add_member(name, &[]).targets;
            targets.push(Target::new("lib", "lib"));
            targets.extend(
                examples
                    .iter()
                    .map(|example| Target::new("example", example)),
            );
        }
        assert_eq!(names(&metadata), ["x", "y", "z"]);
    }
}
