//! Starts child processes.

use std::process::{Child, Command};
use std::sync::{Mutex, PoisonError};

/// Held while a process starts.
///
/// Until the new process executes its program, it has copies of all open files. If this process had a journal open, the new
/// one would keep it locked for a moment after it is closed. So a test that opens a journal holds this lock.
pub static STARTING: Mutex<()> = Mutex::new(());

/// Starts a process.
pub fn spawn(command: &mut Command) -> Child {
    let _starting = STARTING.lock().unwrap_or_else(PoisonError::into_inner);
    command
        .spawn()
        .unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"))
}

/// Returns `outer`, a program such as `nsenter`, with `command` as its last arguments and with the variables of `command`.
pub fn inside(mut outer: Command, command: &Command) -> Command {
    outer.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    outer
}
