//! A command that is shown exactly as it is run.
//!
//! No shell is involved: a line that would need one is rejected. Every command runs in the root of the workspace.

use std::env;
use std::fmt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use anyhow::{Context as _, Result, bail, ensure};

use crate::workspace;

/// Characters with a special meaning in a shell. They are not supported.
const SHELL_ONLY: &[char] = &[
    '"', '\'', '|', '&', ';', '<', '>', '$', '`', '\\', '*', '(', ')',
];

/// The variable that [`export`] has set.
static EXPORTED: OnceLock<(&str, String)> = OnceLock::new();

/// Sets a variable for all command lines that are created later. Changing the environment of this process would need `unsafe`.
///
/// # Panics
/// If it is called twice.
pub(crate) fn export(name: &'static str, value: &str) {
    let set = EXPORTED.set((name, value.to_owned()));
    set.expect("a command of xtask exports at most one variable");
}

/// A program with its arguments and additional environment variables.
#[derive(Clone)]
pub(crate) struct CommandLine {
    env: Vec<(&'static str, String)>,
    words: Vec<String>,
}

impl CommandLine {
    /// Parses a command line by splitting it at white space.
    ///
    /// # Errors
    /// If the line is empty or needs a shell.
    pub(crate) fn parse(line: &str) -> Result<Self> {
        ensure!(!line.trim().is_empty(), "the command line is empty");
        if let Some(character) = line.chars().find(|c| SHELL_ONLY.contains(c)) {
            bail!("`{line}` needs a shell, because of the `{character}` in it");
        }
        Ok(Self {
            env: Vec::from_iter(EXPORTED.get().cloned()),
            words: line.split_whitespace().map(str::to_owned).collect(),
        })
    }

    /// Returns the command that runs a program without arguments.
    pub(crate) fn program(path: String) -> Self {
        Self {
            env: Vec::from_iter(EXPORTED.get().cloned()),
            words: vec![path],
        }
    }

    /// Adds arguments.
    pub(crate) fn args(mut self, more: impl IntoIterator<Item: Into<String>>) -> Self {
        self.words.extend(more.into_iter().map(Into::into));
        self
    }

    /// Adds arguments for cargo itself, before a `--`.
    pub(crate) fn cargo_args(mut self, more: impl IntoIterator<Item: Into<String>>) -> Self {
        let at = self.words.iter().take_while(|word| *word != "--").count();
        self.words.splice(at..at, more.into_iter().map(Into::into));
        self
    }

    /// Adds paths as arguments.
    pub(crate) fn paths(self, paths: impl IntoIterator<Item: AsRef<Path>>) -> Self {
        self.args(
            paths
                .into_iter()
                .map(|path| path.as_ref().display().to_string()),
        )
    }

    /// Adds arguments for the program that cargo runs (for example by `cargo run` or `cargo clippy`), after a `--`. Adds
    /// the `--` if it is missing.
    pub(crate) fn program_args(mut self, more: impl IntoIterator<Item: Into<String>>) -> Self {
        if !self.words.iter().any(|word| word == "--") {
            self.words.push("--".to_owned());
        }
        self.args(more)
    }

    /// Sets an environment variable.
    pub(crate) fn env(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.env.retain(|(other, _)| *other != name);
        self.env.push((name, value.into()));
        self
    }

    /// Makes the command use only the processor time that other programs leave.
    pub(crate) fn at_lowest_priority(mut self) -> Self {
        self.words
            .splice(..0, ["nice", "-n", "19"].map(str::to_owned));
        self
    }

    /// Prints the command, then runs it with inherited input and output.
    ///
    /// # Errors
    /// If it cannot be started, or its exit status is not 0.
    pub(crate) fn run(&self) -> Result<()> {
        println!("$ {self}");
        let status = self
            .to_command()
            .status()
            .with_context(|| format!("failed to start `{self}`"))?;
        ensure!(status.success(), "`{self}` failed: {status}");
        Ok(())
    }

    /// Runs the command silently and returns whether it succeeded.
    pub(crate) fn succeeds(&self) -> bool {
        self.to_command()
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .is_ok_and(|status| status.success())
    }

    /// Runs the command and returns its standard output.
    ///
    /// # Errors
    /// Like [`CommandLine::run`], and if the output is not UTF-8.
    pub(crate) fn output(&self) -> Result<String> {
        let output = self
            .to_command()
            .stderr(Stdio::inherit())
            .output()
            .with_context(|| format!("failed to start `{self}`"))?;
        ensure!(
            output.status.success(),
            "`{self}` failed: {}",
            output.status
        );
        String::from_utf8(output.stdout)
            .with_context(|| format!("the output of `{self}` is not UTF-8"))
    }

    /// Returns the process to start. `cargo` means the cargo that runs xtask, not the first one in `PATH`.
    pub(crate) fn to_command(&self) -> Command {
        let mut words = self.words.iter();
        let program = match words.next().map(String::as_str) {
            Some("cargo") => env::var_os("CARGO").unwrap_or_else(|| "cargo".into()),
            program => program.unwrap_or_default().into(),
        };
        let mut command = Command::new(program);
        // These describe xtask. The build script of `ring` watches them, so cargo would rebuild what a shell has built.
        for (name, _) in env::vars_os() {
            let text = name.to_string_lossy();
            if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
                command.env_remove(&name);
            }
        }
        command
            .args(words)
            .envs(self.env.iter().map(|(name, value)| (name, value)))
            .current_dir(workspace::root());
        command
    }
}

impl fmt::Display for CommandLine {
    /// Formats the command as you would type it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, value) in &self.env {
            write!(f, "{name}={} ", quoted(value))?;
        }
        let words: Vec<_> = self.words.iter().map(|word| quoted(word)).collect();
        f.write_str(&words.join(" "))
    }
}

/// Puts `word` in quotes if necessary.
fn quoted(word: &str) -> String {
    if word.is_empty() || word.contains(char::is_whitespace) {
        format!("'{word}'")
    } else {
        word.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_shown_as_you_would_type_it() {
        let line = CommandLine::parse("cargo doc  --workspace")
            .unwrap()
            .env("RUSTDOCFLAGS", "-D warnings")
            .args(["--no-deps"]);
        assert_eq!(
            line.to_string(),
            "RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps"
        );
    }

    #[test]
    fn program_arguments_follow_one_double_dash() {
        for given in ["cargo run --release", "cargo run --release --"] {
            let line = CommandLine::parse(given).unwrap().program_args(["--help"]);
            assert_eq!(line.to_string(), "cargo run --release -- --help");
        }
    }

    #[test]
    fn a_line_that_needs_a_shell_is_rejected() {
        for line in [
            "",
            "  ",
            "cargo test && rm x",
            "cargo test > out",
            "echo $HOME",
        ] {
            assert!(CommandLine::parse(line).is_err(), "{line:?}");
        }
    }

    #[test]
    fn a_failure_names_the_command_and_its_status() {
        let error = CommandLine::parse("false")
            .unwrap()
            .output()
            .unwrap_err()
            .to_string();
        assert!(error.contains("`false` failed"), "{error}");
        assert!(error.contains("exit status"), "{error}");
    }
}
