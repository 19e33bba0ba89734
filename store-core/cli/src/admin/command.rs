//! The command line for a running service.

use std::io::{self, BufReader, IsTerminal as _, Read as _, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use proposer::backup::replace_file;

use crate::admin::message::{self, Answer, Request};
use crate::terminal::{exit_with, printable};
use crate::{Result, input};

/// A service that runs answers `status` at once. The other commands take as long as the state is large.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Inspect, back up and repair a running service
#[derive(Clone, Debug, Parser)]
#[non_exhaustive]
pub enum AdminCommand {
    /// Show the health of the running service, and the members of its cluster
    ///
    /// Shows what this process knows, and needs no quorum. Succeeds whenever the service answers, even if it lists problems.
    #[non_exhaustive]
    Status {
        /// Print one line of JSON
        #[arg(long)]
        json: bool,
    },
    /// Save a backup of the running service
    ///
    /// The backup contains everything that was committed before, and is encrypted if the log is. Commits continue meanwhile.
    #[non_exhaustive]
    Backup {
        /// The file to write, or `-` for standard output. An existing file is replaced once the new one is complete
        file: PathBuf,
        /// Save the state of this member without asking a leader. It works without a quorum, but may lack recent writes
        #[arg(long)]
        allow_stale: bool,
    },
    /// Change the members of the cluster
    ///
    /// Works on any member, and needs a quorum. If a command fails or is interrupted, repeating it is safe.
    #[command(subcommand)]
    Member(MemberCommand),
    /// Let another member lead, if this one does
    ///
    /// Succeeds at once on a follower. Fails if no other member can take over.
    #[non_exhaustive]
    HandOver,
}

/// The subcommands of [`AdminCommand::Member`].
#[doc(hidden)]
#[derive(Clone, Debug, Subcommand)]
#[non_exhaustive]
pub enum MemberCommand {
    /// Add a member, and give it a vote once it has the state
    ///
    /// Start the new member first, with an empty directory.
    #[non_exhaustive]
    Add {
        /// An ID that the cluster has never used
        id: u64,
        /// The address at which the other members reach it, as HOST:PORT
        address: String,
    },
    /// Remove a member, which then stops
    ///
    /// The member may be this one or the leader. Fails if too few of the remaining members answer.
    #[non_exhaustive]
    Remove {
        /// The ID of the member
        id: u64,
    },
    /// Replace a member by a new one, for example after it has lost its disk
    ///
    /// Start the new member first, with an empty directory. It receives the state, and then takes over the vote of the old one.
    #[non_exhaustive]
    Replace {
        /// The ID of the member that leaves
        old: u64,
        /// An ID that the cluster has never used
        new: u64,
        /// The address of the new member, as HOST:PORT. It may be that of the old member
        address: String,
    },
}

impl AdminCommand {
    /// Runs the command on the service that [listens](crate::AdminSocket) at `socket`, and ends the process: with status 0, or with a
    /// message and status 1.
    pub fn run_and_exit(&self, socket: impl AsRef<Path>) -> ! {
        if matches!(self, Self::Backup { file, .. } if input::is_stdin(file))
            && io::stdout().is_terminal()
        {
            let what = "a terminal would damage the backup; redirect the output, and give `kubectl exec` or `docker exec` no `-t`";
            exit_with(Err(what.into()));
        }
        exit_with(self.run(socket, io::stdout().lock()))
    }

    /// Runs the command with its output in `out`. Prefer this in a test, or if your program goes on.
    ///
    /// # Errors
    /// If no service listens at `socket`, or the command fails. The text says what to do.
    pub fn run(&self, socket: impl AsRef<Path>, mut out: impl Write) -> Result {
        let mut from = self.send(socket.as_ref())?;
        let text = match self {
            Self::Backup { file, .. } if input::is_stdin(file) => {
                // The output is the backup alone.
                self.receive(&mut from, &mut out)?;
                String::new()
            }
            Self::Backup { file, .. } => {
                let saved = replace_file(file, |file| self.receive(&mut from, file));
                saved.map_err(|error| format!("{} is not written: {error}", file.display()))?
            }
            _ => self.receive(&mut from, &mut io::sink())?,
        };
        out.write_all(text.as_bytes())?;
        Ok(out.flush()?)
    }

    fn send(&self, socket: &Path) -> Result<BufReader<UnixStream>> {
        let request = match self.clone() {
            Self::Status { .. } => Request::Status,
            Self::Backup { allow_stale, .. } => Request::Backup { allow_stale },
            Self::Member(MemberCommand::Add { id, address }) => Request::Add { id, address },
            Self::Member(MemberCommand::Remove { id }) => Request::Remove { id },
            Self::Member(MemberCommand::Replace { old, new, address }) => {
                Request::Replace { old, new, address }
            }
            Self::HandOver => Request::HandOver,
        };
        let stream = UnixStream::connect(socket).map_err(|error| {
            let advice = match error.kind() {
                io::ErrorKind::PermissionDenied => "run the command as the user of the service",
                _ => "run the command beside the service and with its settings, once the service has started",
            };
            format!("cannot reach the service at {}: {error}; {advice}", socket.display())
        })?;
        stream.set_read_timeout((request == Request::Status).then_some(STATUS_TIMEOUT))?;
        // A service that refuses the connection has said why, which the next read shows.
        let _ = message::send(&stream, &request);
        Ok(BufReader::new(stream))
    }

    /// Copies the pieces of a backup to `backup`, and returns the text of the last answer.
    fn receive(
        &self,
        from: &mut BufReader<UnixStream>,
        backup: &mut dyn Write,
    ) -> io::Result<String> {
        loop {
            match message::receive(from).map_err(unanswered)? {
                // If the piece is cut off, the next line is missing.
                Answer::Piece(bytes) => {
                    _ = io::copy(&mut from.take(bytes), backup).map_err(unanswered)?;
                }
                Answer::Status(status) if matches!(self, Self::Status { json: true }) => {
                    return Ok(serde_json::to_string(&status)? + "\n");
                }
                Answer::Status(status) => return Ok(printable(&status.to_string())),
                Answer::Done(text) => return Ok(printable(&text) + "\n"),
                Answer::Failed(why) => return Err(io::Error::other(why)),
            }
        }
    }
}

fn unanswered(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => io::Error::other(
            "the service has ended before its answer; repeat the command, if necessary on another member",
        ),
        io::ErrorKind::WouldBlock => io::Error::other(format!(
            "the service has not answered within {STATUS_TIMEOUT:?}; its process may be paused"
        )),
        _ => error,
    }
}
