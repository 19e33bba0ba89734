//! `statectl node`.
//!
//! The name of a node is the one in its spec, or else its hostname. Commands accept both. A manager and its engine share
//! their hostname: see `machine.rs`.

mod machine;
mod show;

use store_objects::wire::node_spec::{Availability, Membership};
use store_objects::wire::{Node, NodeRole, NodeSpec, list_nodes_request, list_tasks_request};
use store_objects::{Annotated as _, pairing};

use self::machine::update;
use crate::connect::Client;
use crate::enum_value::enum_value;
use crate::error::Error;
use crate::kind::{Kind, Requests as _, View};
use crate::output::Table;
use crate::pair::LabelChanges;
use crate::selection::Selection;
use crate::session::Session;
use crate::task;
use crate::verbs::{Inspect, List, Named};

/// The commands for nodes.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List nodes; more filters: role=ROLE, membership=MEMBERSHIP
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show nodes and their tasks
    Inspect(Inspect),
    /// List the tasks of nodes, including those that have ended; more filters: service=NAME|ID, state=STATE, desired-state=STATE
    Ps(task::Ps),
    /// Allow nodes to receive new tasks
    Activate(Named),
    /// Stop sending new tasks to nodes; running tasks stay
    Pause(Named),
    /// Move all tasks away from nodes
    ///
    /// Tasks stop before their successors run, so a service may have fewer for a moment, unless it has --update-order start-first.
    Drain(Named),
    /// Make nodes managers
    Promote(Named),
    /// Make nodes workers
    ///
    /// A demoted manager refuses all requests, and receives no further state until you promote it on another manager.
    Demote(Named),
    /// Change the labels, the availability or the role of nodes
    Update {
        #[command(flatten)]
        named: Named,
        /// Whether the nodes run tasks: active runs all, pause only those that it has, drain none
        #[arg(long, value_parser = enum_value(&["active", "pause", "drain"], Availability::from_str_name))]
        availability: Option<Availability>,
        /// Role of the nodes
        #[arg(long, value_parser = enum_value(&["worker", "manager"], NodeRole::from_str_name))]
        role: Option<NodeRole>,
        #[command(flatten)]
        labels: LabelChanges,
    },
    /// Remove nodes that are down
    ///
    /// The name of a machine with a demoted manager means that manager, and also its engine if that is down or with --force.
    #[command(visible_alias = "remove")]
    Rm {
        #[command(flatten)]
        named: Named,
        /// Also remove nodes that are up
        #[arg(short, long)]
        force: bool,
    },
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Node>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Node>(session).await,
            Self::Ps(ps) => ps.run::<Node>(session).await,
            Self::Activate(named) => set_availability(named, session, Availability::Active).await,
            Self::Pause(named) => set_availability(named, session, Availability::Pause).await,
            Self::Drain(named) => set_availability(named, session, Availability::Drain).await,
            Self::Promote(named) => update(named, session, Some(NodeRole::Manager), |_| {}).await,
            Self::Demote(named) => update(named, session, Some(NodeRole::Worker), |_| {}).await,
            Self::Update {
                named,
                availability,
                role,
                labels,
            } => {
                let change = |spec: &mut NodeSpec| {
                    if let Some(availability) = availability {
                        spec.availability = availability.into();
                    }
                    labels.apply(&mut spec.annotations.get_or_insert_default().labels);
                };
                update(named, session, role, change).await
            }
            Self::Rm { named, force } => machine::remove(named, session, force).await,
        }
    }
}

async fn set_availability(
    named: Named,
    session: &mut Session<'_>,
    availability: Availability,
) -> Result<(), Error> {
    named
        .edit::<Node>(session, |spec| spec.availability = availability.into())
        .await
}

impl Kind for Node {
    const FILTERS: &'static [&'static str] = &["role", "membership"];

    fn display_name(&self) -> String {
        let name = match self.name() {
            "" => hostname(self),
            name => name,
        };
        name.to_owned()
    }

    fn warning(&self) -> Option<String> {
        let problem = pairing::engine_problem(self)?;
        Some(format!("on {}, {problem}", self.display_name()))
    }

    async fn list(client: &mut Client, selection: &Selection) -> Result<Vec<Self>, Error> {
        let filters = list_nodes_request::Filters {
            roles: selection.numbers("role", NodeRole::as_str_name)?,
            memberships: selection.numbers("membership", Membership::as_str_name)?,
            ..Self::filters(selection)
        };
        Ok(Self::fetch(client, filters).await?)
    }

    /// Filters here, because the server finds nodes only by hostname.
    async fn named(client: &mut Client, name: &str) -> Result<Vec<Self>, Error> {
        let mut nodes = Self::list(client, &Selection::default()).await?;
        nodes.retain(|node| node.display_name() == name || hostname(node) == name);
        let beside: Vec<_> = nodes
            .iter()
            .filter_map(|engine| Some(pairing::manager_beside(engine, &nodes)?.id.clone()))
            .collect();
        nodes.retain(|node| !beside.contains(&node.id));
        Ok(nodes)
    }

    async fn table(_: &mut Client, nodes: &[Self], view: View) -> Result<Table, Error> {
        Ok(show::table(nodes, view))
    }

    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error> {
        let of_node = list_tasks_request::Filters {
            node_ids: vec![self.id.clone()],
            ..Default::default()
        };
        let tasks = task::fetch_sorted(client, of_node).await?;
        let manager = match pairing::manager_of(self) {
            Some(id) => Self::get(client, id).await.ok(),
            None => None,
        };
        let problem = pairing::engine_problem(manager.as_ref().unwrap_or(self));
        Ok(show::details(self, problem, &tasks, view))
    }
}

fn hostname(node: &Node) -> &str {
    node.description
        .as_ref()
        .map_or("", |description| &description.hostname)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn the_name_in_the_spec_has_priority() {
        let mut node = sample::node("n1", "east");
        assert_eq!(node.display_name(), "east");
        node.spec
            .get_or_insert_default()
            .annotations
            .get_or_insert_default()
            .name = "orient".into();
        assert_eq!(node.display_name(), "orient");
    }
}
