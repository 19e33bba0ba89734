//! Lets a test use up the file descriptors of its process.

use std::fs::File;
use std::process::Command;

use crate::own_process::run_again;

/// Set in the new process.
const IS_LIMITED: &str = "HAS_FEW_DESCRIPTORS";

/// The file descriptors that a test holds, as the connections of clients would.
#[derive(Debug)]
pub struct Descriptors(Vec<File>);

impl Descriptors {
    /// Runs the test `test` again in a process that may have 128 open files. Returns `None` in the original process.
    ///
    /// # Panics
    /// If the test fails in the new process.
    #[must_use]
    pub fn limited(test: &str) -> Option<Self> {
        if std::env::var_os(IS_LIMITED).is_some() {
            return Some(Self(Vec::new()));
        }
        let mut shell = Command::new("sh");
        shell
            .args(["-c", r#"ulimit -n 128 && exec "$@""#, "sh"])
            .env(IS_LIMITED, "1");
        run_again(shell, test);
        None
    }

    /// Takes all descriptors but `left`.
    pub fn take_all_but(&mut self, left: usize) {
        self.0
            .extend(std::iter::from_fn(|| File::open("/dev/null").ok()));
        self.0.truncate(self.0.len().saturating_sub(left));
    }

    /// Gives them all back.
    pub fn free(&mut self) {
        self.0.clear();
    }
}
