//! The commands that most kinds have: list, show, create, change, remove.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use crate::edit::edit;
use crate::error::Error;
use crate::kind::Kind;
use crate::output::{self, Format};
use crate::requests::{Create, Remove, Update};
use crate::resolve::resolve_all;
use crate::selection::Selection;
use crate::session::Session;

/// Arguments of `ls`.
#[derive(Debug, Args)]
pub(crate) struct List {
    /// Print only IDs
    #[arg(short, long, conflicts_with = "output")]
    quiet: bool,

    /// List only objects that match: name=NAME, name=PREFIX*, id=PREFIX, label=KEY or label=KEY=VALUE
    #[arg(short, long = "filter", value_name = "KEY=VALUE")]
    pub(crate) filters: Vec<String>,
    /// Cut nothing short, which is the default
    #[arg(long = "no-trunc")]
    _no_trunc: bool,
}

impl List {
    pub(crate) fn has_filter(&self, key: &str) -> bool {
        let mut filters = self
            .filters
            .iter()
            .filter_map(|filter| filter.split_once('='));
        filters.any(|(given, _)| given == key)
    }

    /// Prints the objects that match the filters and `keep`.
    pub(crate) async fn run<K: Kind>(
        self,
        session: &mut Session<'_>,
        keep: impl Fn(&K) -> bool,
    ) -> Result<(), Error> {
        let selection = Selection::parse(&self.filters, K::FILTERS)?;
        session.accept_old_state().await?;
        let mut objects = K::list(&mut session.client, &selection).await?;
        objects.retain(keep);
        K::sort(&mut objects);
        if self.quiet {
            let ids: String = objects
                .iter()
                .flat_map(|object| [object.id(), "\n"])
                .collect();
            return session.print(&ids);
        }
        session.print_list(&objects).await
    }
}

/// The objects that a command applies to.
#[derive(Debug, Args)]
pub(crate) struct Named {
    /// Names, IDs, or the first characters of IDs
    #[arg(required = true, value_name = "NAME|ID", value_parser = NonEmptyStringValueParser::new())]
    references: Vec<String>,
}

impl Named {
    /// Whether the user has typed this name or ID.
    pub(crate) fn contains(&self, reference: &str) -> bool {
        self.references.iter().any(|typed| typed == reference)
    }

    /// Returns the objects.
    pub(crate) async fn resolve<K: Kind>(
        &self,
        session: &mut Session<'_>,
    ) -> Result<Vec<K>, Error> {
        resolve_all(&mut session.client, &self.references).await
    }

    /// Returns the objects for a command that changes all of them or none.
    pub(crate) async fn to_change<K: Kind>(
        &self,
        session: &mut Session<'_>,
    ) -> Result<Vec<K>, Error> {
        self.resolve(session).await.map_err(|error| match error {
            // Docker goes on with the other names, so its users would expect that.
            Error::NotFound { .. } | Error::ShortPrefix { .. } | Error::Ambiguous { .. }
                if self.references.len() > 1 =>
            {
                Error::NoneChanged(Box::new(error))
            }
            _ => error,
        })
    }

    /// Changes the specs of the objects. If one of them does not exist, changes none.
    pub(crate) async fn edit<K: Update>(
        self,
        session: &mut Session<'_>,
        change: impl Fn(&mut K::Spec),
    ) -> Result<(), Error> {
        for object in self.to_change::<K>(session).await? {
            let change = |spec: &mut K::Spec| {
                change(spec);
                Ok(())
            };
            let edited = edit(&mut session.client, object, None, change).await?;
            session.print_edited(edited)?;
        }
        Ok(())
    }

    /// Removes the objects. If one of them does not exist, removes none.
    pub(crate) async fn remove<K: Remove>(
        self,
        session: &mut Session<'_>,
        force: bool,
    ) -> Result<(), Error> {
        for object in self.to_change::<K>(session).await? {
            K::remove(&mut session.client, object.id(), force).await?;
            session.print_one(&object)?;
        }
        Ok(())
    }
}

/// Arguments of `inspect`.
#[derive(Debug, Args)]
pub(crate) struct Inspect {
    #[command(flatten)]
    named: Named,
    /// Print for people, which is the default
    #[arg(long, conflicts_with = "output")]
    pretty: bool,
}

impl Inspect {
    /// Prints all fields of the objects. In JSON and YAML, a single object is not wrapped in an array.
    pub(crate) async fn run<K: Kind>(self, session: &mut Session<'_>) -> Result<(), Error> {
        session.accept_old_state().await?;
        let objects: Vec<K> = self.named.resolve(session).await?;
        let format = if self.pretty {
            Format::Table
        } else {
            session.format
        };
        let text = match (format, objects.as_slice()) {
            (Format::Json, [object]) => output::json_of::<K>(object)?,
            (Format::Yaml, [object]) => output::yaml(object)?,
            (Format::Json | Format::Yaml | Format::Name, _) => {
                return session.print_list(&objects).await;
            }
            (Format::Table | Format::Wide, _) => {
                let mut texts = Vec::new();
                for object in &objects {
                    texts.push(object.details(&mut session.client, session.view).await?);
                }
                texts.join("\n")
            }
        };
        session.print(&text)
    }
}

/// Creates an object and prints it.
pub(crate) async fn create<K: Create>(
    session: &mut Session<'_>,
    spec: K::Spec,
) -> Result<(), Error> {
    let object = K::create(&mut session.client, spec).await?;
    session.print_one(&object)
}
