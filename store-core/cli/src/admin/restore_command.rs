//! The command line of a restore. It is no variant of `AdminCommand`, because programs that mount that type may have their own `restore`.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Parser;

use crate::admin::client::{self, unanswered, upload};
use crate::admin::message::{self, Answer, Request};
use crate::terminal::printable;
use crate::{Result, input};

const UNKNOWN: &str = "the service has ended, and may have restored the backup; repeat the command only if the epoch in the leader's `status` is unchanged";

/// Replace the state of the running service with a backup
///
/// Shows the backup's epoch, version and counts beside the current ones, the objects that would change, and the fields that this program does not read. With `--yes`, it
/// then restores the backup, which loses all later writes, so save a backup of the current state first. A damaged or incomplete backup
/// changes nothing. In a cluster, run it on the leader.
#[derive(Clone, Debug, Parser)]
pub struct RestoreCommand {
    /// The backup, or `-` for standard input
    pub(crate) file: PathBuf,
    /// Restore the backup. Without this flag, the command only compares, and fails
    #[arg(long)]
    yes: bool,
    /// A file or pipe with the key of the backup, if that is not the key of the log
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

impl RestoreCommand {
    /// Runs the command on the service that [listens](crate::AdminSocket) at `socket`, and ends the process: with status 0, or with a
    /// message and status 1.
    pub fn run_and_exit(&self, socket: impl AsRef<Path>) -> ! {
        input::exit_if_terminal(&self.file);
        let result = self.run(socket, io::stdout().lock());
        input::finish(&self.file, result)
    }

    /// Runs the command with its output in `out`. Prefer this in a test, or if your program goes on.
    ///
    /// # Errors
    /// If the backup was not restored, or that is not known. The text says what to do.
    pub fn run(&self, socket: impl AsRef<Path>, mut out: impl Write) -> Result {
        let unreadable = |error| input::unreadable(&self.file, &error);
        let key = input::key_of(&self.file, self.key_file.as_deref())?;
        let mut backup = input::open_backup(&self.file)?;
        let is_confirmed = self.yes;
        let mut from = client::send(socket.as_ref(), &Request::Restore { is_confirmed, key })?;
        // The service goes on if the output is closed, so the result must still say what it has done.
        let mut print =
            |text: &str| _ = writeln!(out, "{}", printable(text)).and_then(|()| out.flush());
        let mut may_have_restored = false;
        loop {
            let answer = match message::receive(&mut from) {
                Err(_) if may_have_restored => return Err(UNKNOWN.into()),
                answer => answer.map_err(unanswered)?,
            };
            match answer {
                Answer::Ready => upload(&mut backup, from.get_ref()).map_err(unreadable)?,
                Answer::Comparison(text) => {
                    print(&text);
                    may_have_restored = is_confirmed;
                }
                Answer::Done(text) => {
                    print(&text);
                    return Ok(());
                }
                Answer::Failed(why) => return Err(why.into()),
                _ => return Err(client::unexpected().into()),
            }
        }
    }
}
