//! Runs a test again in a process of its own.

use std::process::Command;

/// Runs the test `test` with a wrapper, which gets the program and its arguments.
pub(crate) fn run_again(mut wrapper: Command, test: &str) {
    wrapper.arg(std::env::current_exe().unwrap()).args([
        "--exact",
        test,
        "--include-ignored",
        "--nocapture",
    ]);
    let output = wrapper.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}{stderr}");
    assert!(stdout.contains("1 passed"), "{stdout}");
}
