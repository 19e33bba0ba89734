//! Runs the commands that the README and the book show on a pseudo-terminal, and compares their output.
//!
//! Each fenced block marked `console` is a terminal. The lines between two commands (`$ COMMAND`) are the output of the first. A command
//! continues after a backslash, and up to the end of a here-document.
//!
//! The commands run in the order of the file, each in a shell of its own, in a directory that is empty at first. Exported variables stay.
//! `stated`, `workers` and `statectl watch` run in the background; the next command waits until they are ready. The output of a watch is
//! compared at the end. Servers listen on free ports, in place of those in the text. A command that lists something is repeated until it
//! shows the expected state, because the cluster gets there by itself.
//!
//! Words are compared, not spaces, because the width of columns depends on their content. All IDs are equal, and so are all times, ages,
//! paths, local addresses, digests and versions (the control loops of the server commit, too). The word `…` matches any word, and a
//! line `…` matches any lines.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use stated_testing::docker::docker_version;
use stated_testing::{PATIENCE, Stated, socket_in, stated, workers};
use tempfile::TempDir;

use crate::statectl::Running;

/// The name of the machine in the transcripts.
const HOSTNAME: &str = "vm";

/// A command and what it prints.
#[derive(Debug, PartialEq)]
struct Step {
    command: String,
    printed: Vec<String>,
}

#[test]
fn the_readme_shows_real_output() {
    play_file("../../README.md");
    play_file("../../docs/server/statectl.md");
}

#[test]
#[ignore = "needs docker: cargo xtask ci ignored"]
fn the_tutorial_shows_real_output() {
    if docker_version().is_some() {
        play_file("../../docs/server/tutorial.md");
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
                let in_document =
                    step.command.contains("<<EOF") && !step.command.ends_with("\nEOF");
                if in_document || step.command.ends_with('\\') {
                    step.command.extend(["\n", line]);
                } else {
                    step.printed.push(line.into());
                }
            }
        }
    }
    steps
}

/// Plays the terminals of a file, whose path is relative to this package.
fn play_file(file: &str) {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    let steps = steps(&text);
    assert!(!steps.is_empty(), "{file} shows no terminal");
    play(&steps);
}

/// Runs all commands and compares what they print.
fn play(steps: &[Step]) {
    let mut stage = Stage::new();
    let mut watches = Vec::new();
    for step in steps {
        let command = step.command.trim_end_matches('&').trim_end();
        println!("$ {command}");
        let (program, rest) = command.split_once(' ').unwrap_or((command, ""));
        let printed = match program {
            "stated" => stage.start_server(rest),
            "workers" => stage.start_workers(rest),
            "export" => stage.export(rest),
            "kill" => stage.kill_server(rest),
            "statectl" if rest.starts_with("watch") => {
                let running = Running::on_terminal(stage.shell(&format!("exec {command}")));
                let printed = running.wait_for("watching");
                watches.push((step, running, printed));
                continue;
            }
            _ if is_list(command) => stage.repeat(step),
            _ => stage.run(command),
        };
        compare(&step.command, &step.printed, &printed);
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
}

/// Whether a command only lists something.
fn is_list(command: &str) -> bool {
    let verb = command.split_whitespace().nth(2);
    matches!(verb, Some("ls" | "ps" | "status"))
}

/// What stays from one command to the next. The methods that run a command return its output.
struct Stage {
    workers: Vec<Running>,
    servers: Vec<Stated>,
    /// The real address for each address in the text.
    addresses: BTreeMap<String, String>,
    variables: BTreeMap<String, String>,
    /// The exit code of the last command.
    code: i32,
    directory: TempDir,
}

impl Stage {
    /// Returns a stage on which the defaults of all programs lead into its own directory.
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path().display();
        let commands = Path::new(env!("CARGO_BIN_EXE_statectl")).parent().unwrap();
        let socket = socket_in(directory.path());
        let variables = [
            (
                "PATH",
                format!("{}:{}", commands.display(), env::var("PATH").unwrap()),
            ),
            ("HOME", home.to_string()),
            ("STATED_STATE_DIR", format!("{home}/state")),
            ("STATE_HOST", format!("unix://{}", socket.display())),
            ("DOCKER_HOST", format!("unix://{home}/no-docker.sock")),
        ];
        Self {
            workers: Vec::new(),
            servers: Vec::new(),
            addresses: BTreeMap::new(),
            variables: variables.map(|(name, value)| (name.into(), value)).into(),
            code: 0,
            directory,
        }
    }

    /// Returns a shell that runs `script` with the real addresses.
    fn shell(&self, script: &str) -> Command {
        let script = (self.addresses.iter()).fold(script.to_owned(), |script, (shown, real)| {
            script.replace(shown, real)
        });
        let mut shell = Command::new("sh");
        shell.args(["-c", &script]).current_dir(&self.directory);
        shell.env_clear().envs(&self.variables);
        shell
    }

    fn run(&mut self, command: &str) -> Vec<String> {
        let shell = self.shell(&format!("(exit {}); {command}", self.code));
        let (code, printed) = Running::on_terminal(shell).ended();
        self.code = code;
        // A line of progress is erased before the result takes its place.
        let visible = |line: &String| line.rsplit("\r\x1b[K").next().unwrap().to_owned();
        printed.iter().map(visible).collect()
    }

    /// Runs a command until it prints what is expected, or the time is up.
    fn repeat(&mut self, step: &Step) -> Vec<String> {
        let end = Instant::now() + PATIENCE;
        loop {
            let printed = self.run(&step.command);
            if matches(&step.command, &step.printed, &printed) || Instant::now() > end {
                return printed;
            }
            thread::sleep(Duration::from_millis(200));
        }
    }

    /// Returns what the shell makes of a word with variables or commands in it.
    fn expand(&mut self, word: &str) -> String {
        let printed = self.run(&format!("word={word} && echo \"$word\"")).concat();
        assert_eq!(self.code, 0, "{word}: {printed}");
        printed
    }

    fn export(&mut self, assignment: &str) -> Vec<String> {
        let (name, value) = assignment.split_once('=').expect("it is NAME=VALUE");
        let value = self.expand(value);
        self.variables.insert(name.into(), value);
        Vec::new()
    }

    fn start_server(&mut self, options: &str) -> Vec<String> {
        let mut words = options.split_whitespace();
        let shown = words
            .find(|word| *word == "--listen-remote")
            .and_then(|_| words.next());
        let options = shown.map_or(options.into(), |shown| {
            options.replace(shown, "127.0.0.1:0")
        });
        let shell = self.shell(&format!("exec '{}' {options}", stated().display()));
        let server = Stated::start_by(shell, socket_in(self.directory.path()));
        if let Some(shown) = shown {
            self.addresses.insert(shown.into(), server.remote().into());
        }
        let greeting = server.greeting.clone();
        self.servers.push(server);
        greeting
    }

    /// Kills a server, and waits until it has ended.
    fn kill_server(&mut self, arguments: &str) -> Vec<String> {
        let position = match arguments.strip_prefix("-9 ").expect("the signal is 9") {
            "$!" => self.servers.len().checked_sub(1),
            word => {
                let id = self.expand(word);
                self.servers
                    .iter()
                    .position(|server| server.id().to_string() == id)
            }
        };
        self.servers
            .remove(position.expect("it names a server"))
            .kill();
        Vec::new()
    }

    fn start_workers(&mut self, options: &str) -> Vec<String> {
        let running =
            Running::on_terminal(self.shell(&format!("exec '{}' {options}", workers().display())));
        let printed = vec![running.line()];
        self.workers.push(running);
        printed
    }
}

#[track_caller]
fn compare(command: &str, expected: &[String], printed: &[String]) {
    assert!(
        matches(command, expected, printed),
        "$ {command}\n{}\n--- but the transcript says\n{}",
        printed.join("\n"),
        expected.join("\n")
    );
}

/// Like [`equal`], but ignores the order of the managers, which follows from their random IDs.
fn matches(command: &str, expected: &[String], printed: &[String]) -> bool {
    if !matches!(command, "statectl node ls" | "statectl cluster status") {
        return equal(expected, printed);
    }
    let sorted = |lines: &[String]| {
        let mut rows: Vec<_> = lines.iter().map(|line| words(line)).collect();
        rows.sort();
        rows
    };
    let system = rustix::system::uname();
    let hostname = system.nodename().to_str().unwrap();
    let named = |line: &String| line.replace(&format!(" {HOSTNAME} "), &format!(" {hostname} "));
    sorted(&expected.iter().map(named).collect::<Vec<_>>()) == sorted(printed)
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
        }) || line.contains("version is now")
            || words
                .last()
                .is_some_and(|before| before == "leader" || before == "reachable");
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
    let is_path = word.starts_with('/') || word.contains("unix://");
    let is_duration = ["ms", "s"].iter().any(|unit| {
        word.strip_suffix(unit)
            .is_some_and(|number| number.contains('.') && number.parse::<f64>().is_ok())
    });
    let is_digest = word.len() == 32 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    [
        (is_id, "ID"),
        (is_time || is_duration, "TIME"),
        (is_path, "PATH"),
        (is_digest, "DIGEST"),
        (word.starts_with("127.0.0.1:"), "ADDRESS"),
    ]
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
        "state: /home/you/state (version 1)"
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
fn managers_may_have_any_order_but_not_any_status() {
    let status = |rows: [&str; 2]| rows.map(String::from);
    let shown = status(["127.0.0.1:1 leader 7", "127.0.0.1:2 reachable 7"]);
    let same = |rows| matches("statectl cluster status", &shown, &status(rows));
    assert!(same(["127.0.0.1:8 reachable 9", "127.0.0.1:9 leader 10"]));
    assert!(!same([
        "127.0.0.1:8 reachable 9",
        "127.0.0.1:9 reachable 9"
    ]));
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
