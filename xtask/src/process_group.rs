//! Ends all processes that a command has started.

use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result};

use crate::command_line::CommandLine;

/// A process group whose leader kills all members when its input closes: on a drop, and also if Ctrl-C or a signal ends xtask.
pub(crate) struct Group(Child);

impl Group {
    pub(crate) fn new() -> Result<Self> {
        // An orphaned group with a paused manager gets SIGHUP.
        let script = "trap '' HUP; read -r _; kill -s KILL 0";
        let mut leader = Command::new("sh");
        leader
            .args(["-c", script])
            .process_group(0)
            .stdin(Stdio::piped());
        Ok(Self(leader.spawn().context("failed to start `sh`")?))
    }

    /// Returns a process to start in this group. It has no input, because only the foreground group may read the terminal.
    pub(crate) fn member(&self, command: &CommandLine) -> Command {
        let mut member = command.to_command();
        member
            .process_group(self.0.id().cast_signed())
            .stdin(Stdio::null());
        member
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // This closes the input first.
        let _ = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    #[test]
    fn a_group_takes_the_children_of_its_members_with_it() {
        let group = Group::new().unwrap();
        let script = CommandLine::parse("sh -c")
            .unwrap()
            .args(["(sleep 60; echo survived) &"]);
        let mut member = group.member(&script);
        let mut member = member.stdout(Stdio::piped()).spawn().unwrap();
        member.wait().unwrap();
        drop(group);
        let mut output = String::new();
        member.stdout.unwrap().read_to_string(&mut output).unwrap();
        assert_eq!(output, "");
    }
}
