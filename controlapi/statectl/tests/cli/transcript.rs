//! Runs the commands that the READMEs show on a pseudo-terminal, and compares their output.
//!
//! Each fenced block marked `console` is a terminal. The lines between two commands (`$ COMMAND`) are the output of the first.
//! The commands run in a shell, in the order of the file, on one server with an empty state. `stated` and `statectl watch`
//! run in the background; the next command waits until they are ready. The output of a watch is compared at the end.
//! `kill -9 $!` kills the server, whose own output goes to a pipe.
//!
//! Words are compared, not spaces, because the width of columns depends on their content. All IDs are equal, and so are all
//! times, ages, paths and versions (the control loops of the server commit, too). The word `…` matches any word, and a line `…` matches any lines.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use control_testing::{Stated, socket_in};
use tempfile::TempDir;

use crate::statectl::Running;

/// A command and what it prints.
#[derive(Debug, PartialEq)]
struct Step {
    command: String,
    printed: Vec<String>,
}

#[test]
fn the_readme_shows_real_output() {
    for file in ["../../README.md", "README.md"] {
        let readme = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
        let steps = steps(&fs::read_to_string(readme).unwrap());
        assert!(!steps.is_empty());
        play(&steps);
    }
}

#[test]
fn commands_run_on_a_terminal() {
    play(&steps(
        "```console\n$ test -t 0 && test -t 1 && test -t 2 && echo yes\nyes\n```\n",
    ));
}

/// Returns the commands of all terminals in a text.
fn steps(text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut inside = false;
    for line in text.lines() {
        match (inside, line.strip_prefix("$ ")) {
            (false, _) => inside = line == "```console",
            (true, _) if line == "```" => inside = false,
            (true, Some(command)) => steps.push(Step {
                command: command.into(),
                printed: Vec::new(),
            }),
            (true, None) => {
                let step = steps.last_mut().expect("a terminal begins with a command");
                step.printed.push(line.into());
            }
        }
    }
    steps
}

/// Runs all commands and compares what they print.
fn play(steps: &[Step]) {
    let stage = Stage {
        directory: tempfile::tempdir().unwrap(),
    };
    let mut server: Option<Stated> = None;
    let mut watches = Vec::new();
    let mut code = 0;
    for step in steps {
        let command = step.command.trim_end_matches('&').trim_end();
        if command == "stated" || command.starts_with("cargo run") {
            // As in the shell, so that the greeting does not tell the user to set the variable.
            let directory = stage.directory.path();
            let host = format!("unix://{}", socket_in(directory).display());
            let running = Stated::start_with(directory, &[("STATE_HOST", &host)]);
            compare(&step.command, &step.printed, &running.greeting);
            server = Some(running);
        } else if command == "kill -9 $!" {
            server.take().expect("the server runs").kill();
        } else if command.starts_with("statectl watch") {
            let running = Running::on_terminal(stage.shell(&format!("exec {command}")));
            let printed = running.wait_for("watching");
            watches.push((step, running, printed));
        } else {
            println!("$ {command}");
            let shell = stage.shell(&format!("(exit {code}); {command}"));
            let (status, printed) = Running::on_terminal(shell).ended();
            code = status;
            compare(&step.command, &step.printed, &printed);
        }
    }
    for (step, running, mut printed) in watches {
        while printed.len() < step.printed.len() {
            printed.push(running.line());
        }
        let (code, rest) = running.interrupt();
        printed.extend(rest);
        compare(&step.command, &step.printed, &printed);
        assert_eq!(code, 0, "{}", step.command);
    }
    drop(server);
}

/// The directory in which the commands run.
struct Stage {
    directory: TempDir,
}

impl Stage {
    /// Returns a shell in which `statectl` is the one under test, and finds the server.
    fn shell(&self, script: &str) -> Command {
        let commands = Path::new(env!("CARGO_BIN_EXE_statectl")).parent().unwrap();
        let path = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths(
            [commands.to_owned()]
                .into_iter()
                .chain(env::split_paths(&path)),
        )
        .unwrap();
        let mut shell = Command::new("sh");
        shell
            .args(["-c", script])
            .current_dir(&self.directory)
            .env("PATH", path)
            .env_remove("RUST_LOG");
        shell.env(
            "STATE_HOST",
            format!(
                "unix://{}",
                self.directory.path().join("stated.sock").display()
            ),
        );
        shell
    }
}

#[track_caller]
fn compare(command: &str, expected: &[String], printed: &[String]) {
    assert!(
        equal(expected, printed),
        "$ {command}\n{}\n--- but the transcript says\n{}",
        printed.join("\n"),
        expected.join("\n")
    );
}

fn equal(expected: &[String], printed: &[String]) -> bool {
    match (expected.split_first(), printed.split_first()) {
        (None, None) => true,
        (Some((line, rest)), _) if line.trim() == "…" => {
            (0..=printed.len()).any(|skipped| equal(rest, &printed[skipped..]))
        }
        (Some((one, expected)), Some((other, printed))) => {
            let (one, other) = (words(one), words(other));
            let same = one.len() == other.len()
                && one
                    .iter()
                    .zip(&other)
                    .all(|(one, other)| one == "…" || one == other);
            same && equal(expected, printed)
        }
        (None, Some(_)) | (Some(_), None) => false,
    }
}

/// Returns the words of a line. Replaces words that differ in each run, such as IDs.
fn words(line: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    // The server names its socket where it is not the default.
    for word in line
        .split_whitespace()
        .filter(|word| !word.starts_with("STATE_HOST="))
    {
        let core = word.trim_matches(|char| "\",;:()[]".contains(char));
        let follows_version = words.last().is_none_or(|before| {
            let before = before.trim_matches(['(', ':']);
            before.eq_ignore_ascii_case("version")
        });
        words.push(match what(core) {
            Some(what) => word.replace(core, what),
            None if follows_version && core.parse::<u64>().is_ok() => word.replace(core, "VERSION"),
            None => word.into(),
        });
        let age = match words.as_slice() {
            [.., count, _, ago] if ago == "ago" && count.parse::<u64>().is_ok() => 3,
            [.., just, now] if just == "just" && now == "now" => 2,
            _ => 0,
        };
        if age > 0 {
            words.truncate(words.len() - age);
            words.push("AGE".into());
        }
    }
    words
}

/// Returns the replacement of a word that differs in each run.
fn what(word: &str) -> Option<&'static str> {
    let is_id = word.len() == 25
        && word
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte.is_ascii_lowercase());
    let is_time = word.len() >= 20
        && word.ends_with('Z')
        && word.as_bytes()[10] == b'T'
        && word.starts_with("20");
    let is_path = word.starts_with('/') || word.starts_with("unix://");
    [(is_id, "ID"), (is_time, "TIME"), (is_path, "PATH")]
        .into_iter()
        .find(|(is, _)| *is)
        .map(|(_, what)| what)
}

#[test]
fn words_that_differ_in_each_run_are_equal() {
    let same = |one: &str, other: &str| equal(&[one.into()], &[other.into()]);
    assert!(same("ID   NAME", "ID NAME"));
    assert!(same(
        "tb78ja34f1fvdwp9f0hvobf28  web",
        "wwwra1v8amsu54usvep55hhao  web"
    ));
    assert!(!same(
        "tb78ja34f1fvdwp9f0hvobf28  web",
        "wwwra1v8amsu54usvep55hhao  api"
    ));
    assert!(same(
        "\"id\": \"tb78ja34f1fvdwp9f0hvobf28\",",
        "\"id\": \"wwwra1v8amsu54usvep55hhao\","
    ));
    assert!(same("web 3 seconds ago 7", "web just now 7"));
    assert!(!same("web 3 seconds ago 7", "web just now 8"));
    assert!(same(
        "at 2026-01-31T12:00:00Z",
        "at 2026-11-24T14:27:23.023871673Z"
    ));
    assert!(same(
        "try: statectl",
        "try: STATE_HOST=unix:///run/a.sock statectl"
    ));
    assert!(same(
        "state: /var/lib/statehouse (version 1)",
        "state: /home/ada/state (version 1)"
    ));
    assert!(same("Version: 2", "Version: 3"));
    assert!(same("7 create service web", "8 create service web"));
    assert!(same("token … here", "token x here"));
    assert!(!same("token … here", "token x there"));
    assert!(equal(
        &["a".into(), "…".into(), "b".into()],
        &["a".into(), "1".into(), "2".into(), "b".into()]
    ));
    assert!(!equal(&["a".into()], &[]));
}

#[test]
fn only_blocks_marked_console_are_terminals() {
    let text = "prose\n```console\n$ one\n1\n\n$ two\n```\n$ not\n```sh\n$ not\n```\n```console\n$ three\n```\n";
    let step = |command: &str, printed: &[&str]| Step {
        command: command.into(),
        printed: printed.iter().map(ToString::to_string).collect(),
    };
    assert_eq!(
        steps(text),
        [
            step("one", &["1", ""]),
            step("two", &[]),
            step("three", &[])
        ]
    );
}
