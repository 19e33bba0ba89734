//! Skips each flush in turn, and checks that a simulation of power losses fails. The simulated disk has the switch, so the build of the
//! tests serves all flushes.

use std::fs;

use anyhow::Result;

use super::{Passed, Switch, finds};
use crate::command_line::CommandLine;
use crate::verify::checks;
use crate::workspace;

/// Begins the comment above a flush that has another purpose than the rule of the simulations.
const EXPLAINED: &str = "// Not simulated: ";
/// The directories with flushes, and the test programs that must notice their absence. The first match counts.
const PROGRAMS: [(&str, &str); 6] = [
    ("proposer/journal/", "--test log"),
    ("proposer/src/", "--test log"),
    ("proposer/raft/", "--test raft"),
    ("store-core/cli/", "--test data"),
    ("store-core/system-tests/", "--test raft"),
    ("", "--lib"),
];

/// A call of a flush.
struct Call {
    /// `FILE:LINE`.
    place: String,
    purpose: Option<String>,
}

/// Returns the flushes that are neither found nor explained.
pub(super) fn missed(passed: &mut Passed) -> Result<Vec<String>> {
    let files = CommandLine::parse("git grep --untracked -l flush_")?
        .args(["--", "*.rs", ":!xtask"])
        .output()?;
    let mut missed = Vec::new();
    for file in files.lines() {
        let program = PROGRAMS.iter().find(|(dir, _)| file.starts_with(dir));
        let check = checks::power_losses(program.map(|(_, program)| *program))?;
        for Call { place, purpose } in
            calls(file, &fs::read_to_string(workspace::root().join(file))?)
        {
            if let Some(purpose) = purpose {
                println!("explained:  {place}: {purpose}");
            } else if !finds(&check, Switch("SKIP_FLUSH", &place), passed)? {
                missed.push(format!("a missing flush at {place}"));
            }
        }
    }
    Ok(missed)
}

fn calls(file: &str, source: &str) -> Vec<Call> {
    let (mut calls, mut purpose) = (Vec::new(), None);
    for (number, line) in (1..).zip(source.lines().map(str::trim)) {
        let is_called =
            |name| line.contains(&format!("{name}(")) && !line.contains(&format!("fn {name}"));
        if line.starts_with("//") {
            purpose = line.strip_prefix(EXPLAINED).or(purpose);
            continue;
        }
        let purpose = purpose.take().map(str::to_owned);
        if ["flush_file", "flush_data", "flush_dir", "flush_entries"]
            .into_iter()
            .any(is_called)
        {
            calls.push(Call {
                place: format!("{file}:{number}"),
                purpose,
            });
        }
    }
    calls
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_explains_only_the_call_below_it() {
        let source = "fn flush_dir(dir) {\n// Not simulated: speed.\n// flush_file(x)\nflush_data(a)?;\nb.and(flush_file(c))";
        let found = calls("a.rs", source);
        let found: Vec<_> = found
            .iter()
            .map(|call| (&*call.place, call.purpose.as_deref()))
            .collect();
        assert_eq!(found, [("a.rs:4", Some("speed.")), ("a.rs:5", None)]);
    }
}
