//! `statectl network`.

mod create;
mod usage;

use std::io::{self, IsTerminal as _};

use store_objects::wire::network_spec::ConfigFrom;
use store_objects::wire::{Driver, Network};

pub(crate) use self::create::without_default_driver;
use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind, View};
use crate::output::{Table, pairs};
use crate::rollbacks;
use crate::session::Session;
use crate::verbs::{self, Inspect, List, Named};

/// The commands for networks.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List networks
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show networks
    Inspect(Inspect),
    /// Create a network, and print its ID
    Create(Box<create::Create>),
    /// Remove networks that are not in use
    #[command(visible_alias = "remove")]
    Rm {
        #[command(flatten)]
        named: Named,
        /// Do not ask before removing the ingress network. The command asks only if standard input is a terminal
        #[arg(short, long)]
        yes: bool,
    },
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Network>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Network>(session).await,
            Self::Create(new) => verbs::create::<Network>(session, new.spec()?).await,
            Self::Rm { named, yes } => {
                if yes || may_remove(&named, session).await? {
                    rollbacks::remove::<Network>(named, session).await
                } else {
                    session.note("nothing was changed")
                }
            }
        }
    }
}

/// Asks before the ingress network is removed. A script gets a warning instead.
async fn may_remove(named: &Named, session: &mut Session<'_>) -> Result<bool, Error> {
    const CONSEQUENCE: &str = "no service can publish a port in ingress mode until `statectl network create --ingress` has created another";
    let networks = named.to_change::<Network>(session).await?;
    let mut specs = networks.iter().flat_map(|network| &network.spec);
    if !specs.any(|spec| spec.ingress) {
        Ok(true)
    } else if io::stdin().is_terminal() {
        session.confirm(&format!("Without the ingress network, {CONSEQUENCE}"))
    } else {
        session.note(&format!(
            "warning: without the ingress network, {CONSEQUENCE}"
        ))?;
        Ok(true)
    }
}

impl Kind for Network {
    async fn table(_: &mut Client, networks: &[Self], view: View) -> Result<Table, Error> {
        Ok(table(networks, view))
    }

    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error> {
        Ok(details(self, usage::of(client, self).await?, view))
    }
}

fn table(networks: &[Network], view: View) -> Table {
    let mut table = Table::new(&["ID", "NAME", "DRIVER"]);
    for network in networks {
        table.row([
            network.id.clone(),
            network.display_name(),
            driver(network).name,
        ]);
    }
    if view.wide {
        table.column(
            "SUBNETS",
            networks.iter().map(|network| subnets(network).join(", ")),
        );
        view.widen(&mut table, networks);
    }
    table
}

fn details(network: &Network, usage: Option<String>, view: View) -> String {
    let spec = network.spec.clone().unwrap_or_default();
    let mut fields = view.fields(network);
    fields.put(
        "Labels",
        pairs(&spec.annotations.unwrap_or_default().labels),
    );
    fields.put("Driver", driver(network).name);
    fields.put("Driver options", pairs(&driver(network).options));
    let from = spec.config_from.map(|ConfigFrom::Network(name)| name);
    fields.put_all("Config from", from);
    fields.put_all("Subnets", subnets(network));
    fields.put_all("Addresses", usage);
    let traits = [
        (spec.internal, "internal"),
        (spec.attachable, "attachable"),
        (spec.ingress, "ingress"),
        (spec.ipv6_enabled, "IPv6"),
    ];
    let traits: Vec<_> = traits
        .iter()
        .filter(|(is, _)| *is)
        .map(|(_, name)| *name)
        .collect();
    fields.put("Traits", traits.join(", "));
    if network.pending_delete {
        fields.put("Pending delete", "yes");
    }
    fields.render()
}

/// Returns the driver that the cluster has allocated, or else the one in the spec.
fn driver(network: &Network) -> Driver {
    let allocated = network
        .driver_state
        .clone()
        .filter(|driver| !driver.name.is_empty());
    let wanted = || network.spec.clone().and_then(|spec| spec.driver_config);
    allocated.or_else(wanted).unwrap_or_default()
}

/// Returns the subnets, with their gateways, that the cluster has allocated, or else those in the spec.
fn subnets(network: &Network) -> Vec<String> {
    let allocated = network.ipam.clone().filter(|ipam| !ipam.configs.is_empty());
    let wanted = || network.spec.clone().and_then(|spec| spec.ipam);
    let pools = allocated.or_else(wanted).unwrap_or_default().configs;
    let text = |pool: &store_objects::wire::IpamConfig| match pool.gateway.as_str() {
        "" => pool.subnet.clone(),
        gateway => format!("{} via {gateway}", pool.subnet),
    };
    pools.iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    #[test]
    fn a_table_shows_drivers() {
        assert_golden(
            "network_ls.txt",
            &table(&[sample::network()], sample::VIEW).render(true),
        );
        assert_golden(
            "network_ls_wide.txt",
            &table(&[sample::network()], sample::WIDE).render(true),
        );
        assert_golden(
            "network_inspect.txt",
            &details(&sample::network(), None, sample::VIEW),
        );
    }
}
