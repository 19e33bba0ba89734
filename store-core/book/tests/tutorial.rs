//! Follows the tutorial as its reader does: outside the checkout, and from its Markdown.
#![cfg(unix)]

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use proposer_testing::PostgresServer;

const TUTORIAL: &str = include_str!("../../../docs/library/tutorial.md");

/// Stops at the first command that fails, and leaves no program running.
const PROLOGUE: &str = "set -euo pipefail\ntrap 'kill $(jobs -p) 2>/dev/null; wait' EXIT\n";

/// Waits until the worker has reported its job. That includes its build.
const EPILOGUE: &str = "timeout 600 sh -c 'until curl -s localhost:8100/workers/bee/jobs | grep Done; do sleep 1; done'\n";

/// Returns the language and the text of each block of code.
fn blocks(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = text.split("```").skip(1).step_by(2);
    blocks.map(|block| block.split_once('\n').unwrap())
}

/// Removes the text from `start` through the next `end`.
fn remove(code: &mut String, start: &str, end: &str) {
    let start = code.find(start).unwrap();
    let length = code[start..].find(end).unwrap() + end.len();
    code.drain(start..start + length);
}

fn write_file(path: &str, text: &str) -> String {
    format!("cat > {path} <<'EOF'\n{text}EOF\n")
}

/// Returns the commands with which the reader adds the Rust of a step, and makes the edits that the step's text asks for.
fn edit(step: usize, code: &str, main: &mut String) -> String {
    match step {
        2 => *main = main.replace("Store::<Tables>::in_memory()?", "open(\"data\")?"),
        4 => remove(main, "schema!", "\n"),
        7 => {
            remove(main, "fn main(", "\n}\n");
            remove(main, "fn open(", "\n}\n");
        }
        9 => return "mkdir examples\n".to_owned() + &write_file("examples/worker.rs", code),
        _ => {}
    }
    main.push_str(code);
    let cargo = if step <= 2 { "run" } else { "build" };
    write_file("src/main.rs", main) + &format!("cargo {cargo}\n")
}

#[test]
#[ignore = "builds a package of its own: cargo xtask verify tutorial"]
fn each_step_of_the_tutorial_works() {
    let Some(server) = PostgresServer::start("") else {
        return;
    };
    let (mut script, mut main) = (PROLOGUE.to_owned(), String::new());
    for (step, text) in TUTORIAL.split("\n## ").enumerate() {
        for (language, code) in blocks(text) {
            match language {
                "sh" => script += code,
                "sql" => drop(server.sql(code)),
                "rust" | "rust,ignore" => script += &edit(step, code, &mut main),
                other => panic!("step {step} has a block in `{other}`"),
            }
        }
    }
    script += EPILOGUE;
    let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [first, second] = listeners.map(|it| it.local_addr().unwrap().port());
    for (shown, port) in [(8100, first), (8200, second), (5432, server.port())] {
        script = script.replace(&format!(":{shown}"), &format!(":{port}"));
    }

    let dir = tempfile::tempdir().unwrap();
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    std::os::unix::fs::symlink(checkout, dir.path().join("statehouse")).unwrap();
    fs::write(dir.path().join("tutorial.sh"), script).unwrap();
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tutorial");
    let output = Command::new("bash")
        .arg("tutorial.sh")
        .current_dir(&dir)
        .env("CARGO_TARGET_DIR", target)
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}");
    for line in ["ant runs job 1", "ant runs job 2", "bee runs job 3"] {
        assert!(printed.contains(line), "`{line}` is missing:\n{printed}");
    }
}
