//! `statectl config`.

use store_objects::wire::{Config, ConfigSpec};

use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind, View};
use crate::output::{Table, pairs};
use crate::quantity;
use crate::rollbacks;
use crate::secrets_and_configs::NamedData;
use crate::session::Session;
use crate::verbs::{Inspect, List, Named, create};

/// The commands for configs.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List configs
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show configs; their data only with `-o json` or `-o yaml`
    Inspect(Inspect),
    /// Create a config from a file, and print its ID
    Create(NamedData),
    /// Remove configs that no service uses
    #[command(visible_alias = "remove")]
    Rm(Named),
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Config>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Config>(session).await,
            Self::Create(new) => create::<Config>(session, spec(&new)?).await,
            Self::Rm(named) => rollbacks::remove::<Config>(named, session).await,
        }
    }
}

fn spec(new: &NamedData) -> Result<ConfigSpec, Error> {
    Ok(ConfigSpec {
        annotations: Some(new.annotations()),
        data: new.data()?,
        ..ConfigSpec::default()
    })
}

impl Kind for Config {
    async fn table(_: &mut Client, configs: &[Self], view: View) -> Result<Table, Error> {
        Ok(table(configs, view))
    }

    async fn details(&self, _: &mut Client, view: View) -> Result<String, Error> {
        let spec = self.spec.clone().unwrap_or_default();
        let mut fields = view.fields(self);
        fields.put(
            "Labels",
            pairs(&spec.annotations.unwrap_or_default().labels),
        );
        fields.put("Size", size(self));
        Ok(fields.render())
    }
}

fn table(configs: &[Config], view: View) -> Table {
    let mut table = Table::new(&["ID", "NAME"]);
    for config in configs {
        table.row([config.id.clone(), config.display_name()]);
    }
    if view.wide {
        table.column("SIZE", configs.iter().map(size));
    } else {
        table.column("CREATED", configs.iter().map(|config| view.created(config)));
    }
    view.widen(&mut table, configs);
    table
}

fn size(config: &Config) -> String {
    let size = config.spec.as_ref().map_or(0, |spec| spec.data.len());
    quantity::bytes(i64::try_from(size).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    #[test]
    fn a_table_shows_ages() {
        let configs = [sample::config()];
        assert_golden("config_ls.txt", &table(&configs, sample::VIEW).render(true));
        assert_golden(
            "config_ls_wide.txt",
            &table(&configs, sample::WIDE).render(true),
        );
    }
}
