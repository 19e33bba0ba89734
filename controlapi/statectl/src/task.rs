//! `statectl task`: single runs of services.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use store_objects::Annotated as _;
use store_objects::wire::node_status::State;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Node, Service, Task, TaskSpec, TaskState, TaskStatus, list_tasks_request,
};

use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind, Requests as _, View};
use crate::names;
use crate::output::{Table, enum_name};
use crate::resolve::resolve;
use crate::selection::{Selection, enum_values};
use crate::session::Session;
use crate::time::ago;
use crate::verbs::{Inspect, List, Named};

/// The commands for tasks.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List tasks; more filters: service=NAME|ID, node=NAME|ID, state=STATE, desired-state=STATE
    #[command(visible_alias = "list")]
    Ls {
        #[command(flatten)]
        list: List,
        /// Include tasks that are shut down, or about to be; a filter for a state does that, too
        #[arg(short, long)]
        all: bool,
    },
    /// Show tasks
    Inspect(Inspect),
    /// Remove tasks immediately, even if they are running
    #[command(visible_alias = "remove")]
    Rm(Named),
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls { list, all } => {
                let all = all || list.has_filter("state") || list.has_filter("desired-state");
                list.run::<Task>(session, |task| all || is_wanted(task))
                    .await
            }
            Self::Inspect(inspect) => inspect.run::<Task>(session).await,
            Self::Rm(named) => named.remove::<Task>(session, false).await,
        }
    }
}

/// Arguments of `service ps` and `node ps`.
#[derive(Debug, clap::Args)]
pub(crate) struct Ps {
    #[command(flatten)]
    owners: Named,
    #[command(flatten)]
    list: List,
}

impl Ps {
    /// Prints the tasks of services or nodes.
    pub(crate) async fn run<K: Kind>(mut self, session: &mut Session<'_>) -> Result<(), Error> {
        session.accept_old_state().await?;
        let owners = self.owners.resolve::<K>(session).await?;
        // The values of one filter are alternatives, so the user's own would widen the list.
        if !self.list.has_filter(K::KIND) {
            self.list.filters.extend(
                owners
                    .iter()
                    .map(|owner| format!("{}={}", K::KIND, owner.id())),
            );
        }
        self.list
            .run::<Task>(session, |task| {
                owners
                    .iter()
                    .any(|owner| [&*task.service_id, &*task.node_id].contains(&owner.id()))
            })
            .await
    }
}

/// Whether a task should run or, as a task of a job, should complete.
pub(crate) fn is_wanted(task: &Task) -> bool {
    task.desired_state <= TaskState::Complete.into()
}

impl Kind for Task {
    const FILTERS: &'static [&'static str] = &["service", "node", "state", "desired-state"];

    /// The name of the service with the slot, or with the node if the service runs one task per node.
    fn display_name(&self) -> String {
        match self.name() {
            "" if self.slot == 0 => format!("{}.{}", service_name(self), self.node_id),
            "" => format!("{}.{}", service_name(self), self.slot),
            name => name.to_owned(),
        }
    }

    /// Compares names here, because those of the server end with the ID of the task, which people leave out.
    async fn list(client: &mut Client, selection: &Selection) -> Result<Vec<Self>, Error> {
        let states = wanted_states(selection)?;
        let mut filters = list_tasks_request::Filters {
            desired_states: selection.numbers("desired-state", TaskState::as_str_name)?,
            ..Self::filters(selection)
        };
        let names = std::mem::take(&mut filters.names);
        if filters.name_prefixes.is_empty() {
            filters.name_prefixes.clone_from(&names);
        }
        for service in selection.special("service") {
            filters
                .service_ids
                .push(resolve::<Service>(client, service).await?.id);
        }
        for node in selection.special("node") {
            filters
                .node_ids
                .push(resolve::<Node>(client, node).await?.id);
        }
        let mut tasks = Self::fetch(client, filters).await?;
        tasks.retain(|task| names.is_empty() || names.iter().any(|name| is_name_of(name, task)));
        if !states.is_empty() {
            let nodes = nodes_of(client, &tasks).await;
            tasks.retain(|task| states.contains(&known_state(task, &nodes)));
        }
        Ok(tasks)
    }

    /// Sorts by service and slot, with the newest task of a slot first.
    fn sort(tasks: &mut [Self]) {
        tasks.sort_by_cached_key(|task| {
            let created = task.meta.and_then(|meta| meta.created_at);
            let created = created.map(|time| (time.seconds, time.nanos));
            (
                service_name(task).to_owned(),
                task.slot,
                Reverse(created),
                task.id.clone(),
            )
        });
    }

    async fn table(client: &mut Client, tasks: &[Self], view: View) -> Result<Table, Error> {
        Ok(table(tasks, &nodes_of(client, tasks).await, view))
    }

    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error> {
        let nodes = nodes_of(client, std::slice::from_ref(self)).await;
        Ok(details(self, &nodes, view))
    }
}

/// Returns the values of the filter `state`, as [`known_state`] does.
fn wanted_states(selection: &Selection) -> Result<Vec<Option<i32>>, Error> {
    let states = enum_values(TaskState::as_str_name).map(|(number, name)| (Some(number), name));
    selection.choices("state", states.chain([(None, "unknown".to_owned())]))
}

/// Returns the state of a task, unless it [`is_lost`].
fn known_state(task: &Task, nodes: &Nodes) -> Option<i32> {
    (!is_lost(task, nodes)).then(|| state(task).into())
}

/// Whether a task has this name. `web.1` and `web.1.ID` are the same task.
fn is_name_of(name: &str, task: &Task) -> bool {
    let short = task.display_name();
    name.strip_prefix(&short)
        .is_some_and(|rest| rest.is_empty() || rest.strip_prefix('.') == Some(&task.id))
}

/// Nodes by ID.
pub(crate) type Nodes = BTreeMap<String, Node>;

/// Returns the nodes of these tasks.
pub(crate) async fn nodes_of(client: &mut Client, tasks: &[Task]) -> Nodes {
    names::by_id(client, tasks.iter().map(|task| &task.node_id)).await
}

pub(crate) fn state(task: &Task) -> TaskState {
    task.status
        .as_ref()
        .map_or(TaskState::New, TaskStatus::state)
}

/// Whether a task may have run when its node went down. Its state is then only the last thing that the node has said.
pub(crate) fn is_lost(task: &Task, nodes: &Nodes) -> bool {
    let status = nodes
        .get(&task.node_id)
        .and_then(|node| node.status.as_ref());
    (TaskState::Assigned..=TaskState::Running).contains(&state(task))
        && status.is_some_and(|status| status.state() == State::Down)
}

/// Reads the tasks that match the filters, and sorts them.
pub(crate) async fn fetch_sorted(
    client: &mut Client,
    filters: list_tasks_request::Filters,
) -> Result<Vec<Task>, Error> {
    let mut tasks = Task::fetch(client, filters).await?;
    Task::sort(&mut tasks);
    Ok(tasks)
}

/// Returns the table of tasks that the details of a service or node end with.
pub(crate) fn section(tasks: &[Task], nodes: &Nodes, view: View) -> String {
    if tasks.is_empty() {
        String::new()
    } else {
        format!("\n{}", table(tasks, nodes, view).render(view.headers))
    }
}

/// Returns the tasks as a table.
fn table(tasks: &[Task], nodes: &Nodes, view: View) -> Table {
    let mut table = Table::new(&["ID", "NAME", "IMAGE", "DESIRED STATE", "LAST STATE", "NODE"]);
    for task in tasks {
        table.row([
            task.id.clone(),
            task.display_name(),
            image(task.spec.as_deref()),
            enum_name(task.desired_state, TaskState::as_str_name),
            last_state(task, nodes, view),
            node_name(task, nodes),
        ]);
    }
    let error = |task: &Task| task.status.clone().unwrap_or_default().err;
    if view.wide || tasks.iter().any(|task| !error(task).is_empty()) {
        table.column("ERROR", tasks.iter().map(error));
    }
    view.widen(&mut table, tasks);
    table
}

fn details(task: &Task, nodes: &Nodes, view: View) -> String {
    let status = task.status.clone().unwrap_or_default();
    let mut fields = view.fields(task);
    fields.put("Service", service_name(task));
    fields.put(
        "Slot",
        if task.slot == 0 {
            String::new()
        } else {
            task.slot.to_string()
        },
    );
    fields.put("Node", node_name(task, nodes));
    fields.put(
        "Desired state",
        enum_name(task.desired_state, TaskState::as_str_name),
    );
    fields.put("Last state", last_state(task, nodes, view));
    fields.put("Message", status.message);
    fields.put("Error", status.err);
    fields.put("Image", image(task.spec.as_deref()));
    fields.render()
}

fn last_state(task: &Task, nodes: &Nodes, view: View) -> String {
    if is_lost(task, nodes) {
        return "UNKNOWN (node is down)".to_owned();
    }
    let status = task.status.clone().unwrap_or_default();
    let state = enum_name(status.state, TaskState::as_str_name);
    format!("{state} {}", ago(&view.now, status.timestamp.as_ref()))
        .trim_end()
        .into()
}

/// Returns the name that the service had when the task was created, or else the ID of the service.
fn service_name(task: &Task) -> &str {
    match &task.service_annotations {
        Some(annotations) if !annotations.name.is_empty() => &annotations.name,
        _ => &task.service_id,
    }
}

pub(crate) fn node_name(task: &Task, nodes: &Nodes) -> String {
    nodes
        .get(&task.node_id)
        .map_or_else(|| task.node_id.clone(), Node::display_name)
}

/// Returns the image of a task, or the kind of its other runtime.
pub(crate) fn image(task: Option<&TaskSpec>) -> String {
    match task.and_then(|task| task.runtime.as_ref()) {
        Some(Runtime::Container(container)) => container.image.clone(),
        Some(Runtime::Generic(generic)) => format!("({})", generic.kind),
        Some(Runtime::Attachment(_)) => "(attachment)".into(),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    fn tasks() -> Vec<Task> {
        let mut tasks = vec![
            sample::task("t4", "web", 2, TaskState::Pending),
            sample::task("t2", "web", 1, TaskState::Running),
            sample::task("t3", "agent", 0, TaskState::Running),
            sample::task("t1", "web", 1, TaskState::Failed),
        ];
        Task::sort(&mut tasks);
        tasks
    }

    fn nodes() -> Nodes {
        [("n1".into(), sample::manager("n1", "east"))].into()
    }

    #[test]
    fn a_table_is_sorted_by_service_and_slot() {
        assert_golden(
            "task_ls.txt",
            &table(&tasks(), &nodes(), sample::VIEW).render(true),
        );
        assert_golden(
            "task_ls_wide.txt",
            &table(&tasks(), &nodes(), sample::WIDE).render(true),
        );
    }

    #[test]
    fn details_name_service_and_node() {
        assert_golden(
            "task_inspect.txt",
            &details(&tasks()[1], &nodes(), sample::VIEW),
        );
    }

    #[test]
    fn a_task_of_a_global_service_is_named_after_its_node() {
        assert_eq!(
            sample::task("t3", "agent", 0, TaskState::Running).display_name(),
            "agent.n1"
        );
        assert_eq!(
            sample::task("t2", "web", 1, TaskState::Running).display_name(),
            "web.1"
        );
    }

    #[test]
    fn a_task_on_a_node_that_is_down_does_not_count_as_running() {
        let wanted = |value: &str| {
            wanted_states(&Selection::parse(
                &[format!("state={value}")],
                Task::FILTERS,
            )?)
        };
        let (task, mut nodes) = (&sample::task("t2", "web", 1, TaskState::Running), nodes());
        assert_eq!(wanted("running").unwrap(), [known_state(task, &nodes)]);
        nodes
            .get_mut("n1")
            .unwrap()
            .status
            .get_or_insert_default()
            .set_state(State::Down);
        assert_eq!(wanted("unknown").unwrap(), [known_state(task, &nodes)]);
        assert!(
            wanted("up")
                .unwrap_err()
                .to_string()
                .ends_with("orphaned, unknown")
        );
    }

    #[test]
    fn a_name_can_end_with_the_id() {
        let task = sample::task("t2", "web", 1, TaskState::Running);
        for (name, expected) in [
            ("web.1", true),
            ("web.1.t2", true),
            ("web", false),
            ("web.1.", false),
            ("web.10", false),
            ("web.1.t1", false),
        ] {
            assert_eq!(is_name_of(name, &task), expected, "{name}");
        }
    }

    #[test]
    fn tasks_that_are_shut_down_are_not_listed() {
        let mut task = sample::task("t1", "job", 1, TaskState::Running);
        for (desired, wanted) in [
            (TaskState::Running, true),
            (TaskState::Complete, true),
            (TaskState::Shutdown, false),
        ] {
            task.desired_state = desired.into();
            assert_eq!(is_wanted(&task), wanted, "{desired:?}");
        }
    }
}
