//! The command line for a running service.

use std::io::{self, BufReader, IsTerminal as _, Read as _, Write};
use std::num::NonZeroUsize;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use clap::{Parser, Subcommand};
use proposer::internal::backup::{save_as, save_in};
use proposer::{Epoch, Version};

use crate::admin::client::{self, unanswered};
use crate::admin::former_backup;
use crate::admin::message::{self, Answer, NEW_MEMBER_WAIT_SECONDS, Request};
use crate::terminal::{exit_with, printable};
use crate::{Result, global_flags, input};

/// The IDs of the flags `--keep` and `--dir`. They must differ from those of the program's global flags.
const KEEP: &str = "backups_to_keep";
const DIR: &str = "backup_is_directory";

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
    ///
    /// It replaces only an earlier backup of the same epoch. One of another epoch is kept as FILE.EPOCH, and one that cannot be read as
    /// FILE.kept. The command fails if FILE is a later backup, or no backup.
    #[non_exhaustive]
    #[command(defer(|backup| global_flags::avoid(backup, &[(DIR, "dir"), (KEEP, "keep")])))]
    Backup {
        /// The file to write, or `-` for standard output. It appears once it is complete. With `--keep`, a directory
        #[arg(required_unless_present = DIR, conflicts_with = DIR)]
        file: Option<PathBuf>,
        /// Save to a directory, as in `backup --dir DIR --keep 24`
        #[arg(id = DIR, long = "dir", value_name = "DIR", requires = KEEP)]
        dir: Option<PathBuf>,
        /// Add the backup to a directory, named by its epoch and time, and keep this many backups of that epoch. Other epochs stay
        #[arg(id = KEEP, long = "keep", value_name = "COUNT")]
        keep: Option<NonZeroUsize>,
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
    /// Save a checkpoint now, and remove the log before it
    ///
    /// The service also does this by itself. Run it before you install a release that no longer reads what earlier ones have written: on
    /// each member, or on the leader of instances.
    #[non_exhaustive]
    Compact,
    /// Store the old records of a table anew, as this release writes them
    ///
    /// Run it on the leader, once all members have this release. Each rewritten object gets a new version, and keeps its values and times.
    /// After a `compact`, the table no longer needs its old structs, aliases, defaults and `dropped`, but its `format` stays. Older
    /// backups still need that code. Repeating the command is safe.
    #[non_exhaustive]
    Rewrite {
        /// The name of the table
        table: String,
    },
}

/// The subcommands of [`AdminCommand::Member`].
#[doc(hidden)]
#[derive(Clone, Debug, Subcommand)]
#[non_exhaustive]
pub enum MemberCommand {
    /// Add a member, and give it a vote once it has the state
    ///
    /// Start the new member first, with its certificates and no data. The command waits for two minutes for it to answer.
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
    /// Start the new member first, with its certificates and no data. It receives the state, and then takes over the vote of the old one.
    /// The command waits for two minutes for it to answer.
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
        if matches!(self, Self::Backup { file: Some(file), .. } if input::is_stdin(file))
            && io::stdout().is_terminal()
        {
            exit_with(Err(input::TERMINAL_OUTPUT.into()));
        }
        exit_with(self.run(socket, io::stdout().lock()))
    }

    /// Runs the command with its output in `out`. Prefer this in a test, or if your program goes on.
    ///
    /// While a command waits for a new member, it says so on standard error.
    ///
    /// # Errors
    /// If no service listens at `socket`, or the command fails. The text says what to do.
    pub fn run(&self, socket: impl AsRef<Path>, mut out: impl Write) -> Result {
        let target = self.backup_target();
        let mut from = self.send(socket.as_ref())?;
        let text = match target {
            Some((file, Some(_))) if input::is_stdin(file) => {
                return Err("`--keep` needs a directory, and not `-`".into());
            }
            Some((file, None)) if input::is_stdin(file) => {
                // The output is the backup alone.
                let Received { text, .. } = self.receive(&mut from, &mut out)?;
                // A script may mix both streams, or take any message for a failure.
                if io::stderr().is_terminal() {
                    _ = io::stderr().write_all(text.as_bytes());
                }
                String::new()
            }
            Some((file, None)) => {
                let position_of = |begin: &[u8]| former_backup::position(socket.as_ref(), begin);
                let saved = save_as(file, &position_of, |file| {
                    self.receive_backup(&mut from, file)
                });
                let failed = |error| format!("{} is not written: {error}", file.display());
                match saved.map_err(failed)? {
                    (Some(kept), text) => {
                        let kept = printable(&kept.display().to_string());
                        format!("{text}kept the former file as {kept}\n")
                    }
                    (None, text) => text,
                }
            }
            Some((dir, Some(keep))) => {
                let saved = save_in(dir, keep, |file| self.receive_backup(&mut from, file));
                let (path, text) = saved.map_err(|error| format!("{}: {error}", dir.display()))?;
                format!("{text}file {}\n", printable(&path.display().to_string()))
            }
            None => self.receive(&mut from, &mut io::sink())?.text,
        };
        out.write_all(text.as_bytes())?;
        Ok(out.flush()?)
    }

    /// Returns where a backup goes, and how many to keep there. Returns `None` for the other commands.
    fn backup_target(&self) -> Option<(&Path, Option<NonZeroUsize>)> {
        let Self::Backup {
            file, dir, keep, ..
        } = self
        else {
            return None;
        };
        Some((file.as_deref().or(dir.as_deref())?, *keep))
    }

    fn send(&self, socket: &Path) -> Result<BufReader<UnixStream>> {
        let wait_seconds = Some(NEW_MEMBER_WAIT_SECONDS);
        let request = match self.clone() {
            Self::Status { .. } => Request::Status,
            Self::Backup { allow_stale, .. } => Request::Backup {
                allow_stale,
                with_position: true,
            },
            Self::Member(MemberCommand::Add { id, address }) => Request::Add {
                id,
                address,
                wait_seconds,
            },
            Self::Member(MemberCommand::Remove { id }) => Request::Remove { id },
            Self::Member(MemberCommand::Replace { old, new, address }) => Request::Replace {
                old,
                new,
                address,
                wait_seconds,
            },
            Self::HandOver => Request::HandOver,
            Self::Compact => Request::Compact,
            Self::Rewrite { table } => Request::Rewrite { table },
        };
        client::send(socket, &request)
    }

    /// Copies a backup to `file`, and returns its position and its report.
    fn receive_backup(
        &self,
        from: &mut BufReader<UnixStream>,
        file: &mut dyn Write,
    ) -> io::Result<(Epoch, Version, String)> {
        let Received { position, text } = self.receive(from, file)?;
        let (epoch, version) =
            position.ok_or_else(|| io::Error::other("the service has sent no position"))?;
        Ok((epoch, version, text))
    }

    /// Copies the pieces of a backup to `backup`, and returns the other answers.
    fn receive(
        &self,
        from: &mut BufReader<UnixStream>,
        backup: &mut dyn Write,
    ) -> io::Result<Received> {
        let mut position = None;
        let text = loop {
            match message::receive(from).map_err(unanswered)? {
                // If the piece is cut off, the next line is missing.
                Answer::Piece(bytes) => {
                    _ = io::copy(&mut from.take(bytes), backup).map_err(unanswered)?;
                }
                Answer::Position { epoch, version } => {
                    position = Some((Epoch::new(epoch), Version::new(version)));
                }
                Answer::Status(status) if matches!(self, Self::Status { json: true }) => {
                    break serde_json::to_string(&status)? + "\n";
                }
                Answer::Status(status) => break printable(&status.to_string()),
                Answer::Waiting(text) => _ = writeln!(io::stderr(), "{}", printable(&text)),
                Answer::Done(text) => break printable(&text) + "\n",
                Answer::Ready | Answer::Comparison(_) => return Err(client::unexpected()),
                Answer::Failed(why) => return Err(io::Error::other(why)),
            }
        };
        Ok(Received { position, text })
    }
}

/// The answers to a request, without the pieces of a backup.
struct Received {
    /// The position of a backup, unless the service is too old to tell it.
    position: Option<(Epoch, Version)>,
    text: String,
}
