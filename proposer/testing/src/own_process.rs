//! Runs a test again in a process of its own.

use std::ffi::OsStr;
use std::process::Command;

/// Set in the new process.
const IS_OWN: &str = "HAS_OWN_PROCESS";

/// Returns true in a process that runs only the test `test`. Otherwise, runs the test in such a process with these variables, and returns
/// false.
///
/// # Panics
/// If the test fails in the new process.
#[must_use]
pub fn in_own_process(test: &str, variables: &[(&str, &OsStr)]) -> bool {
    let is_own = std::env::var_os(IS_OWN).is_some();
    if !is_own {
        let mut env = Command::new("env");
        env.env(IS_OWN, "1").envs(variables.iter().copied());
        run_again(env, test);
    }
    is_own
}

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
