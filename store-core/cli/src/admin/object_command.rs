//! The command line of the subcommands for single objects. Programs that mount `AdminCommand` may have their own of these names.

use std::io::{self, Read as _, Write};
use std::path::{Path, PathBuf};

use clap::Parser;

use crate::admin::client::{self, unanswered};
use crate::admin::message::{self, Answer, Request};
use crate::objects::{self, Action};
use crate::terminal::exit_with;
use crate::{Result, input};

/// A transaction has 1.5 MiB by default, and indentation multiplies that.
const FILE_BYTES_MAX: u64 = 24 << 20;

/// Show and correct single objects of the running service
#[derive(Clone, Debug, Parser)]
#[non_exhaustive]
pub enum ObjectCommand {
    /// Print an object as JSON
    #[non_exhaustive]
    Get {
        /// The name of the table
        table: String,
        /// A string as it is, or any other key as JSON, such as 7 or '["web",80]'
        #[arg(allow_negative_numbers = true)]
        key: String,
        /// Read the state that this process has, even without a leader
        #[arg(long)]
        allow_stale: bool,
    },
    /// Print all objects of a table, with a line of JSON for each
    #[non_exhaustive]
    List {
        /// The name of the table
        table: String,
        /// Read the state that this process has, even without a leader
        #[arg(long)]
        allow_stale: bool,
    },
    /// Show each version of an object that the log still has, with its time, its caller and its changed fields
    #[non_exhaustive]
    History {
        /// The name of the table
        table: String,
        /// The key, as for `get`
        #[arg(allow_negative_numbers = true)]
        key: String,
        /// Read the state that this process has, even without a leader
        #[arg(long)]
        allow_stale: bool,
    },
    /// Replace an object by an edited output of `get`, or create one
    ///
    /// Shows the difference, and checks the rules and the references. With `--yes`, it then makes the change, and otherwise it fails. It
    /// also fails unless the stored object has the version in the file's `meta`. For a new object, that version is 0.
    #[non_exhaustive]
    Put {
        /// The name of the table
        table: String,
        /// The file with the object or its line of an export, or `-` for standard input
        file: PathBuf,
        /// Make the change
        #[arg(long)]
        yes: bool,
    },
    /// Delete an object, with those that a cascade takes along
    ///
    /// Shows what it would delete, and checks the rules and the references. It then names the flags that confirm the deletion.
    #[non_exhaustive]
    Delete {
        /// The name of the table
        table: String,
        /// The key, as for `get`
        #[arg(allow_negative_numbers = true)]
        key: String,
        /// Fail unless the object has this version
        #[arg(long, value_name = "VERSION")]
        if_version: Option<u64>,
        /// Fail unless the cascade has this many further objects. The default is 0
        #[arg(long, value_name = "OBJECTS", requires = "yes")]
        if_cascade: Option<usize>,
        /// Make the change
        #[arg(long, requires = "if_version")]
        yes: bool,
    },
}

impl ObjectCommand {
    /// Runs the command on the service that [listens](crate::AdminSocket) at `socket`, and ends the process: with status 0, or with a
    /// message and status 1.
    pub fn run_and_exit(&self, socket: impl AsRef<Path>) -> ! {
        exit_with(self.run(socket, io::stdout().lock()))
    }

    /// Runs the command with its output in `out`. Prefer this in a test, or if your program goes on.
    ///
    /// # Errors
    /// If the command has failed. The text says what to do.
    pub fn run(&self, socket: impl AsRef<Path>, mut out: impl Write) -> Result {
        let mut from = client::send(socket.as_ref(), &Request::Objects(self.request()?))?;
        loop {
            match message::receive(&mut from).map_err(unanswered)? {
                // If the piece is cut off, the next line is missing.
                Answer::Piece(bytes) => _ = io::copy(&mut (&mut from).take(bytes), &mut out)?,
                Answer::Done(_) => return Ok(out.flush()?),
                Answer::Failed(why) => return Err(why.into()),
                _ => return Err(client::unexpected().into()),
            }
        }
    }

    fn request(&self) -> Result<objects::Request> {
        let (table, action) = match self.clone() {
            Self::Get {
                table,
                key,
                allow_stale,
            } => (table, Action::Get { key, allow_stale }),
            Self::List { table, allow_stale } => (table, Action::List { allow_stale }),
            Self::History {
                table,
                key,
                allow_stale,
            } => (table, Action::History { key, allow_stale }),
            Self::Put { table, file, yes } => (
                table,
                Action::Put {
                    object: read(&file)?,
                    is_confirmed: yes,
                },
            ),
            Self::Delete {
                table,
                key,
                if_version,
                if_cascade,
                yes,
            } => (
                table,
                Action::Delete {
                    key,
                    if_version,
                    if_cascade,
                    is_confirmed: yes,
                },
            ),
        };
        Ok(objects::Request { table, action })
    }
}

fn read(file: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    let read = input::open(file).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let name = input::name(file);
    if read.map_err(|error| input::unreadable(file, &error))? as u64 > FILE_BYTES_MAX {
        return Err(format!(
            "{name} has more than {} MiB; `put` takes one object",
            FILE_BYTES_MAX >> 20
        )
        .into());
    }
    let text = String::from_utf8(bytes)
        .map_err(|_| format!("{name} is not in UTF-8; save it in that encoding"))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}
