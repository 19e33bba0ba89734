//! The context of a command: the connection and the output.

use std::io::{self, ErrorKind, Write};

use controlapi_rpc::Freshness;
use rustix::fs::{FileType, Mode, fchmod, fstat};
use store_objects::wire::ListServiceStatusesRequest;
use tonic::Code;

use crate::connect::Client;
use crate::edit::Edited;
use crate::error::Error;
use crate::kind::{Kind, View, name_or_id};
use crate::output::{self, Format};
use crate::printable::printable;

/// The context of a command.
pub(super) struct Session<'a> {
    pub(super) client: Client,
    pub(super) format: Format,
    pub(super) view: View,
    /// Whether the command is known to change nothing.
    pub(super) only_reads: bool,
    /// Whether such a command may use an old state.
    pub(super) allows_stale: bool,
    pub(super) out: &'a mut dyn Write,
    pub(super) err: &'a mut dyn Write,
}

impl Session<'_> {
    /// Begins a command that changes nothing. Without a leader, it fails, unless the user allows the last state of this manager.
    pub(super) async fn accept_old_state(&mut self) -> Result<(), Error> {
        self.only_reads = true;
        if self.client.freshness != Freshness::Latest {
            return Ok(());
        }
        // The cheapest read: it names no service.
        let mut read = async |freshness: Freshness| {
            let request = freshness.request(ListServiceStatusesRequest::default());
            self.client.control.list_service_statuses(request).await
        };
        match read(Freshness::Latest).await {
            // The manager's later answers are at least as new.
            Ok(_) => self.client.freshness = Freshness::Acknowledged,
            Err(status) if status.code() == Code::Unavailable => {
                // The advice would be wrong for a manager that is locked or has no state.
                read(Freshness::Local).await?;
                if !self.allows_stale {
                    return Err(Error::Stale(Box::new(status.into())));
                }
                self.client.freshness = Freshness::Local;
                self.note(&format!(
                    "warning: this is the last state that this manager has, and it may be old: {}",
                    printable(status.message())
                ))?;
            }
            Err(status) => return Err(status.into()),
        }
        Ok(())
    }

    /// Prints text immediately. If the reader has exited, this is an error, which ends the command.
    pub(super) fn print(&mut self, text: &str) -> Result<(), Error> {
        self.out.write_all(text.as_bytes())?;
        Ok(self.out.flush()?)
    }

    /// Prints the result of a change immediately. If the reader has exited, the command continues with the next change.
    pub(super) fn print_result(&mut self, text: &str) -> Result<(), Error> {
        let written = self.out.write_all(text.as_bytes());
        unless_closed(written.and_then(|()| self.out.flush()))
    }

    /// Prints a message that is not part of the result to stderr, if somebody reads it.
    pub(super) fn note(&mut self, text: &str) -> Result<(), Error> {
        unless_closed(writeln!(self.err, "{text}"))
    }

    /// Says what a command is about to do, and returns whether the user agrees. Standard input must be a terminal.
    pub(super) fn confirm(&mut self, consequence: &str) -> Result<bool, Error> {
        self.note(&format!("{consequence}. Type yes to continue:"))?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        Ok(answer.trim() == "yes")
    }

    /// Prints a list.
    pub(super) async fn print_list<K: Kind>(&mut self, objects: &[K]) -> Result<(), Error> {
        let text = match self.format {
            Format::Table | Format::Wide => K::table(&mut self.client, objects, self.view)
                .await?
                .render(self.view.headers),
            Format::Json => output::json_of::<K>(objects)?,
            Format::Yaml => output::yaml(objects)?,
            Format::Name => objects.iter().map(name_line).collect(),
        };
        self.print(&text)?;
        let mut warnings = objects.iter().filter_map(K::warning);
        warnings.try_for_each(|text| self.note(&format!("warning: {}", printable(&text))))
    }

    /// Prints an object after a change: only its ID, unless the format is JSON or YAML.
    pub(super) fn print_one<K: Kind>(&mut self, object: &K) -> Result<(), Error> {
        let text = match self.format {
            Format::Table | Format::Wide => format!("{}\n", object.id()),
            Format::Json => output::json_of::<K>(object)?,
            Format::Yaml => output::yaml(object)?,
            Format::Name => name_line(object),
        };
        self.print_result(&text)
    }

    /// Prints an object after an update. Says so if nothing has changed.
    pub(super) fn print_edited<K: Kind>(&mut self, edited: Edited<K>) -> Result<(), Error> {
        let object = match edited {
            Edited::Changed(object) => object,
            Edited::Unchanged(object) => {
                self.note(&format!(
                    "{} {}: no changes detected",
                    K::KIND,
                    name_or_id(&object)
                ))?;
                object
            }
        };
        self.print_one(&object)
    }
}

/// Lets only its owner read the file to which stdout is redirected, if there is one. Call it before printing a key.
pub(super) fn make_output_private() {
    let is_file = fstat(io::stdout()).is_ok_and(|it| FileType::from_raw_mode(it.st_mode).is_file());
    if is_file {
        // Only the owner may do that, and some file systems have no modes.
        let _ = fchmod(io::stdout(), Mode::RUSR | Mode::WUSR);
    }
}

/// Ignores the error for a pipe whose reader has exited.
fn unless_closed(written: io::Result<()>) -> Result<(), Error> {
    match written {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Returns the name or ID of an object as a line.
fn name_line(object: &impl Kind) -> String {
    name_or_id(object) + "\n"
}
