//! `statectl watch`: prints changes as they happen.
//!
//! Prints one line per event. In JSON, prints one line per transaction, with its events and its version. If the connection
//! breaks, or the server ends a watch that is too slow, the watch resumes after the last version that it received
//! ([`mod@follow`]). So it misses no change; if it might, it says so on stderr.

mod difference;
mod event;
mod follow;

use std::str::FromStr;

use clap::ValueEnum;
use clap::builder::NonEmptyStringValueParser;
use store_objects::wire::select_by::By;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    Node, Resource, SelectBy, Service, Version, WatchActionKind, WatchMessage, WatchRequest,
};
use store_objects::{Annotated as _, KINDS};
use tokio::signal::unix::{SignalKind, signal};

use self::follow::{News, PATIENCE, follow};
use crate::error::Error;
use crate::output::{self, Format};
use crate::resolve::resolve;
use crate::session::Session;

/// Arguments of `watch`.
#[derive(Debug, clap::Args)]
pub(super) struct Watch {
    /// Kinds of objects; resource/KIND means resources of one kind. Default: all kinds except resources
    #[arg(value_name = "KIND,...", value_delimiter = ',')]
    kinds: Vec<KindName>,
    /// Only the object with this ID
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    id: Option<String>,
    /// Only objects whose IDs start with this text
    #[arg(long, value_parser = NonEmptyStringValueParser::new(), value_name = "PREFIX", conflicts_with = "id")]
    id_prefix: Option<String>,
    /// Only objects with this name; not for tasks
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    name: Option<String>,
    /// Only objects whose names start with this text; not for tasks
    #[arg(long, value_parser = NonEmptyStringValueParser::new(), value_name = "PREFIX", conflicts_with = "name")]
    name_prefix: Option<String>,
    /// Only tasks of this service
    #[arg(long, value_parser = NonEmptyStringValueParser::new(), value_name = "NAME|ID")]
    service: Option<String>,
    /// Only tasks on this node
    #[arg(long, value_parser = NonEmptyStringValueParser::new(), value_name = "NAME|ID")]
    node: Option<String>,
    /// Only these changes
    #[arg(long = "action", value_delimiter = ',')]
    actions: Vec<Action>,
    /// Start with the changes after this version
    #[arg(long, value_name = "VERSION")]
    from: Option<u64>,
    /// Show which fields an update changed
    #[arg(long)]
    old: bool,
}

/// A kind of change.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Action {
    Create,
    Update,
    Remove,
}

/// The name of a kind in a watch request.
#[derive(Clone, Debug, PartialEq)]
struct KindName(String);

/// Returns the kinds that have a table of their own. Resources are watched by their own kinds instead.
fn tables() -> impl Iterator<Item = &'static str> {
    KINDS.iter().copied().filter(|kind| *kind != Resource::KIND)
}

impl FromStr for KindName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.strip_prefix("resource/") {
            Some(kind) if !kind.is_empty() && tables().all(|table| table != kind) => {
                Ok(Self(kind.into()))
            }
            None if tables().any(|table| table == text) => Ok(Self(text.into())),
            // The server treats every other word as a kind of resource. So after a typing error, the watch would wait forever.
            _ => Err(format!(
                "the kinds are {} and resource/KIND",
                tables().collect::<Vec<_>>().join(", ")
            )),
        }
    }
}

impl Watch {
    pub(super) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let watching = async {
            let request = self.request(session).await?;
            let mut client = session.client.clone();
            follow(&mut client, request, PATIENCE, |news| show(session, news)).await
        };
        tokio::select! {
            result = watching => result,
            // Ctrl-C is the normal end of a watch.
            _ = interrupt.recv() => Ok(()),
        }
    }

    async fn request(&self, session: &mut Session<'_>) -> Result<WatchRequest, Error> {
        let kinds = self.kinds()?;
        session.accept_old_state().await?;
        let filters = self.filters(session).await?;
        let entry = |kind: &str| WatchEntry {
            kind: kind.into(),
            action: self.action(),
            filters: filters.clone(),
        };
        Ok(WatchRequest {
            entries: kinds.into_iter().map(entry).collect(),
            resume_from: self.from.map(|index| Version { index }),
            include_old_object: self.old,
        })
    }

    /// Returns the kinds of objects to watch.
    fn kinds(&self) -> Result<Vec<&str>, Error> {
        let of_tasks = self.service.is_some() || self.node.is_some();
        let kinds: Vec<_> = match self.kinds.as_slice() {
            [] if of_tasks => vec!["task"],
            [] => tables().collect(),
            kinds => kinds.iter().map(|KindName(kind)| kind.as_str()).collect(),
        };
        if of_tasks && kinds != ["task"] {
            return Err(Error::Usage(
                "--service and --node are only for tasks".into(),
            ));
        }
        // The server compares the name in a task's own annotations, which is always empty. The watch would wait forever.
        if kinds == ["task"] && (self.name.is_some() || self.name_prefix.is_some()) {
            return Err(Error::Usage(
                "a watch cannot select tasks by name; use --service, --node or --id".into(),
            ));
        }
        Ok(kinds)
    }

    /// Returns the filters. They apply to every kind.
    async fn filters(&self, session: &mut Session<'_>) -> Result<Vec<SelectBy>, Error> {
        let plain = [
            self.id.clone().map(By::Id),
            self.id_prefix.clone().map(By::IdPrefix),
            self.name.clone().map(By::Name),
            self.name_prefix.clone().map(By::NamePrefix),
        ];
        let mut filters: Vec<By> = plain.into_iter().flatten().collect();
        if let Some(service) = &self.service {
            filters.push(By::ServiceId(
                resolve::<Service>(&mut session.client, service).await?.id,
            ));
        }
        if let Some(node) = &self.node {
            filters.push(By::NodeId(
                resolve::<Node>(&mut session.client, node).await?.id,
            ));
        }
        Ok(filters
            .into_iter()
            .map(|by| SelectBy { by: Some(by) })
            .collect())
    }

    /// Returns the kinds of changes as a bit set.
    fn action(&self) -> i32 {
        let bit = |action: &Action| match action {
            Action::Create => WatchActionKind::WatchActionCreate as i32,
            Action::Update => WatchActionKind::WatchActionUpdate as i32,
            Action::Remove => WatchActionKind::WatchActionRemove as i32,
        };
        let all = Action::value_variants();
        let actions = if self.actions.is_empty() {
            all
        } else {
            &self.actions
        };
        actions.iter().map(bit).fold(0, |bits, bit| bits | bit)
    }
}

/// Prints messages and changes of the connection.
fn show(session: &mut Session<'_>, news: News<'_>) -> Result<(), Error> {
    match news {
        News::Watching => {
            session.note("watching; press Ctrl-C to stop")?;
            if matches!(session.format, Format::Table | Format::Wide) && session.view.headers {
                session.print(&event::header())?;
            }
            Ok(())
        }
        News::Message(message) => {
            let text = render(session.format, message)?;
            session.print(&text)
        }
        News::Broken(text) => session.note(&text),
        News::Resumed => session.note("watching again"),
    }
}

fn render(format: Format, message: &WatchMessage) -> Result<String, Error> {
    let version = message.version.map(|version| version.index);
    Ok(match format {
        Format::Table | Format::Wide => message
            .events
            .iter()
            .map(|event| event::line(version, event))
            .collect(),
        Format::Json => serde_json::to_string(message)? + "\n",
        // One document per message, so that the whole output is valid YAML.
        Format::Yaml => "---\n".to_owned() + &output::yaml(message)?,
        Format::Name => message
            .events
            .iter()
            .map(|event| event::name(event) + "\n")
            .collect(),
    })
}
