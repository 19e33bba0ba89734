//! `statectl secret`. The server never returns the data of a secret.

use store_objects::wire::{Driver, Secret, SecretSpec};

use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind, View};
use crate::output::{Table, pairs};
use crate::rollbacks;
use crate::secrets_and_configs::NamedData;
use crate::session::Session;
use crate::verbs::{Inspect, List, Named, create};

/// The commands for secrets.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List secrets
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show secrets, without their data
    Inspect(Inspect),
    /// Create a secret from a file, and print its ID
    Create(Create),
    /// Remove secrets that no service uses
    #[command(visible_alias = "remove")]
    Rm(Named),
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Secret>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Secret>(session).await,
            Self::Create(new) => create::<Secret>(session, new.spec()?).await,
            Self::Rm(named) => rollbacks::remove::<Secret>(named, session).await,
        }
    }
}

/// Arguments of `create`.
#[derive(Debug, clap::Args)]
pub(crate) struct Create {
    #[command(flatten)]
    new: NamedData,
    /// Plugin that provides the data
    #[arg(short, long, conflicts_with_all = ["data", "file"])]
    driver: Option<String>,
}

impl Create {
    fn spec(self) -> Result<SecretSpec, Error> {
        let driver = self.driver.map(|name| Driver {
            name,
            ..Driver::default()
        });
        Ok(SecretSpec {
            annotations: Some(self.new.annotations()),
            data: match driver {
                Some(_) => Vec::new(),
                None => self.new.data()?,
            },
            driver,
            ..SecretSpec::default()
        })
    }
}

impl Kind for Secret {
    async fn table(_: &mut Client, secrets: &[Self], view: View) -> Result<Table, Error> {
        Ok(table(secrets, view))
    }

    async fn details(&self, _: &mut Client, view: View) -> Result<String, Error> {
        let spec = self.spec.clone().unwrap_or_default();
        let mut fields = view.fields(self);
        fields.put(
            "Labels",
            pairs(&spec.annotations.unwrap_or_default().labels),
        );
        fields.put("Driver", spec.driver.unwrap_or_default().name);
        Ok(fields.render())
    }
}

fn table(secrets: &[Secret], view: View) -> Table {
    let mut table = Table::new(&["ID", "NAME", "DRIVER"]);
    for secret in secrets {
        let driver = secret
            .spec
            .clone()
            .and_then(|spec| spec.driver)
            .unwrap_or_default()
            .name;
        table.row([secret.id.clone(), secret.display_name(), driver]);
    }
    if !view.wide {
        table.column("CREATED", secrets.iter().map(|secret| view.created(secret)));
    }
    view.widen(&mut table, secrets);
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    #[test]
    fn a_table_shows_ages() {
        let secrets = [sample::secret()];
        assert_golden("secret_ls.txt", &table(&secrets, sample::VIEW).render(true));
        assert_golden(
            "secret_ls_wide.txt",
            &table(&secrets, sample::WIDE).render(true),
        );
    }
}
