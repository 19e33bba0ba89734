//! `statectl volume`: cluster volumes, which plugins provide.

use store_objects::wire::volume_spec::VolumeAvailability;
use store_objects::wire::{Volume, list_volumes_request};

use crate::connect::Client;
use crate::error::Error;
use crate::files::Source;
use crate::kind::{Kind, Requests as _, View};
use crate::output::{Table, enum_name, pairs};
use crate::quantity;
use crate::selection::Selection;
use crate::session::Session;
use crate::verbs::{Inspect, List, Named, create};

/// The commands for volumes.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List volumes; more filters: group=GROUP, driver=DRIVER
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show volumes
    Inspect(Inspect),
    /// Create a volume, and print its ID
    Create {
        /// File that contains the spec, in JSON or YAML; - reads standard input
        #[arg(short, long)]
        file: Source,
    },
    /// Allow all tasks to use volumes
    Activate(Named),
    /// Allow only the tasks that use volumes already to keep using them
    Pause(Named),
    /// Move all tasks away from volumes
    Drain(Named),
    /// Remove volumes that are not in use
    #[command(visible_alias = "remove")]
    Rm {
        #[command(flatten)]
        named: Named,
        /// Also remove volumes that are in use
        #[arg(short, long)]
        force: bool,
    },
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Volume>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Volume>(session).await,
            Self::Create { file } => create::<Volume>(session, file.spec()?).await,
            Self::Activate(named) => {
                set_availability(named, session, VolumeAvailability::Active).await
            }
            Self::Pause(named) => set_availability(named, session, VolumeAvailability::Pause).await,
            Self::Drain(named) => set_availability(named, session, VolumeAvailability::Drain).await,
            Self::Rm { named, force } => named.remove::<Volume>(session, force).await,
        }
    }
}

async fn set_availability(
    named: Named,
    session: &mut Session<'_>,
    availability: VolumeAvailability,
) -> Result<(), Error> {
    named
        .edit::<Volume>(session, |spec| spec.availability = availability.into())
        .await
}

impl Kind for Volume {
    const FILTERS: &'static [&'static str] = &["group", "driver"];

    async fn list(client: &mut Client, selection: &Selection) -> Result<Vec<Self>, Error> {
        let filters = list_volumes_request::Filters {
            groups: selection.special("group").map(Into::into).collect(),
            drivers: selection.special("driver").map(Into::into).collect(),
            ..Self::filters(selection)
        };
        Ok(Self::fetch(client, filters).await?)
    }

    async fn table(_: &mut Client, volumes: &[Self], view: View) -> Result<Table, Error> {
        Ok(table(volumes, view))
    }

    async fn details(&self, _: &mut Client, view: View) -> Result<String, Error> {
        Ok(details(self, view))
    }
}

fn table(volumes: &[Volume], view: View) -> Table {
    let mut table = Table::new(&["ID", "NAME", "GROUP", "DRIVER", "AVAILABILITY"]);
    for volume in volumes {
        let spec = volume.spec.clone().unwrap_or_default();
        let driver = spec.driver.unwrap_or_default().name;
        table.row([
            volume.id.clone(),
            volume.display_name(),
            spec.group,
            driver,
            availability(volume),
        ]);
    }
    view.widen(&mut table, volumes);
    table
}

fn details(volume: &Volume, view: View) -> String {
    let spec = volume.spec.clone().unwrap_or_default();
    let info = volume.volume_info.clone().unwrap_or_default();
    let driver = spec.driver.unwrap_or_default();
    let mut fields = view.fields(volume);
    fields.put(
        "Labels",
        pairs(&spec.annotations.unwrap_or_default().labels),
    );
    fields.put("Group", spec.group);
    fields.put("Driver", driver.name);
    fields.put("Driver options", pairs(&driver.options));
    fields.put("Availability", availability(volume));
    fields.put("Plugin's id", info.volume_id);
    fields.put("Capacity", quantity::bytes(info.capacity_bytes));
    fields.put_all(
        "Published on",
        volume
            .publish_status
            .iter()
            .map(|status| status.node_id.clone()),
    );
    if volume.pending_delete {
        fields.put("Pending delete", "yes");
    }
    fields.render()
}

fn availability(volume: &Volume) -> String {
    let number = volume.spec.as_ref().map_or(0, |spec| spec.availability);
    enum_name(number, VolumeAvailability::as_str_name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    #[test]
    fn volumes_show_their_plugin() {
        assert_golden(
            "volume_ls.txt",
            &table(&[sample::volume()], sample::VIEW).render(true),
        );
        assert_golden(
            "volume_inspect.txt",
            &details(&sample::volume(), sample::VIEW),
        );
    }
}
