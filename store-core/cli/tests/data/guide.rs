//! The shell commands of the guide that investigate and correct objects.

use std::fs::{self, File};
use std::process::Command;

use clap::Parser as _;
use proposer_testing::{Need, skip};
use store_cli::{AdminSocket, ObjectCommand};
use store_core::Read as _;

use crate::support::*;

/// Runs one command of a pipeline. The file `stdin` has its input, and then its output.
fn run_stage(site: &Site, stage: &str) {
    let output = match stage.strip_prefix("jobs ") {
        Some(line) if line.starts_with("export ") || line.starts_with("import ") => {
            site.run::<Tables>(line).unwrap().into_bytes()
        }
        Some(line) => {
            let words = line.split(' ').map(|word| match word {
                "-" => site.path("stdin"),
                "job.json" => site.path(word),
                _ => word.into(),
            });
            let mut out = Vec::new();
            let command = ObjectCommand::parse_from(["jobs".into()].into_iter().chain(words));
            let ended = command.run(site.path("admin.sock"), &mut out);
            let is_trial = line.starts_with("put ") && !line.ends_with("--yes");
            assert_eq!(ended.is_err(), is_trial, "{stage}: {ended:?}");
            out
        }
        None => {
            let mut shell = Command::new("sh");
            shell.args(["-c", stage]).current_dir(site.path(""));
            let input = File::open(site.path("stdin")).unwrap();
            let ended = shell.stdin(input).output().unwrap();
            assert!(ended.status.success(), "{stage}: {ended:?}");
            ended.stdout
        }
    };
    fs::write(site.path("stdin"), output).unwrap();
}

/// Splits a line at the pipes outside of quotes, and drops its comment.
fn stages(line: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let command = line.split_once(" #").map_or(line, |(command, _)| command);
    let is_pipe = move |character| {
        is_quoted ^= character == '\'';
        character == '|' && !is_quoted
    };
    command.split(is_pipe).map(str::trim)
}

#[test]
fn the_commands_of_the_guide_work() {
    if Command::new("jq").arg("--version").output().is_err() {
        return skip(Need::JQ);
    }
    let site = Site::new();
    let store = site.journal::<Tables>();
    fill(&store);
    let backup = store.backup().to_file(site.path("jobs.backup"));
    backup.wait().unwrap();
    store.update(|tx| tx.delete::<Worker>("cat")).unwrap();
    let admin = AdminSocket::new(&store);
    let _server = admin.listen(site.path("admin.sock")).unwrap();

    let guide = include_str!("../../../../docs/operations/investigating.md");
    let blocks = guide.split("```sh\n").skip(1);
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "```"));
    for stage in lines.flat_map(stages) {
        run_stage(&site, stage);
    }
    assert_eq!(store.view().get::<Job>(&1).unwrap().worker, "bee");
    assert!(store.view().get::<Worker>("cat").is_some());
    let fixed = site.restored::<Tables>("fixed.backup").view();
    assert_eq!(fixed.count(Job::BY_WORKER.eq("bee")), 3);
}
