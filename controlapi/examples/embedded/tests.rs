//! Runs the example, kills it, and gives it wrong files.

use std::io::{BufRead as _, BufReader, Lines};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;
use std::{env, fs, process, thread};

/// Makes the test program run the example in this directory.
const DIR: &str = "EMBEDDED_DIR";

/// The example, in a process of its own. Its tasks share its output.
struct Example(Child, Lines<BufReader<ChildStdout>>);

impl Example {
    fn start(dir: &Path, replicas: u8) -> Self {
        let args = ["-c", "sleep 30; echo orphan"];
        let service =
            serde_json::json!({"name": "web", "program": "sh", "args": args, "replicas": replicas});
        fs::write(dir.join("web.json"), service.to_string()).unwrap();
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--nocapture", "it_carries_on_after_a_kill"]);
        let mut child = command
            .env(DIR, dir)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self(child, lines)
    }

    /// Waits for a line with each text, in order.
    fn prints(&mut self, texts: &[&str]) {
        for text in texts {
            let is_printed = self.1.any(|line| line.unwrap().contains(text));
            assert!(is_printed, "the example has ended without `{text}`");
        }
    }

    /// Sends `SIGKILL`. The output ends when the last process has ended.
    fn kill(mut self) {
        self.0.kill().unwrap();
        assert!(self.1.all(|line| line.unwrap() != "orphan"));
    }
}

impl Drop for Example {
    fn drop(&mut self) {
        drop((self.0.kill(), self.0.wait()));
    }
}

#[test]
fn it_carries_on_after_a_kill_and_leaves_no_process_behind() {
    if let Some(dir) = env::var_os(DIR).map(PathBuf::from) {
        // If a line never comes, the test fails instead of hanging.
        thread::spawn(|| {
            thread::sleep(Duration::from_mins(1));
            process::exit(1);
        });
        super::run(&dir.join("state"), &dir.join("web.json")).unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    let mut first = Example::start(dir.path(), 2);
    first.prints(&["Running, as start 1 ", "Running, as start 2 "]);
    first.kill();

    let mut second = Example::start(dir.path(), 3);
    second.prints(&["Failed, lost", "Failed, lost", "Running, as start 5 "]);
    second.kill();
}

#[test]
fn a_wrong_file_gets_an_error_with_the_line_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (state, file) = (dir.path().join("state"), dir.path().join("web.json"));
    fs::write(&file, concat!("\u{feff}", include_str!("web.json"))).unwrap();
    super::service::read(&file).unwrap();
    for (right, wrong, line) in [
        ("\"web\"", "\"w e b\"", 2),
        ("\"sleep\"", "sleep", 3),
        ("\"args\"", "\"arguments\"", 4),
        (": 2", ": -2", 5),
    ] {
        fs::write(&file, include_str!("web.json").replace(right, wrong)).unwrap();
        let error = super::run(&state, &file).unwrap_err().to_string();
        assert!(error.contains("web.json: "), "{error}");
        assert!(error.contains(&format!(" at line {line} ")), "{error}");
        assert!(!state.exists());
    }
}
