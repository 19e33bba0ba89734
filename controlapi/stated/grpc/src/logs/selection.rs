//! Which tasks a client wants the logs of, and where they run.

use std::collections::{BTreeMap, BTreeSet};

use controlapi::Refusal;
use controlapi_rules::Invalid;
use store_core::{Query, Read as _, Snapshot};
use store_objects::wire::{LogSelector, Task, TaskState};
use store_objects::{Id, Orchestration, task};

/// Maximum number of ids in a selector. Real clients send one, or the tasks of a service.
const IDS_MAX: usize = 1_000;

/// The tasks whose logs a client wants, by their own ids or those of their services and nodes.
#[derive(Clone, Debug)]
pub(super) struct Selector {
    tasks: BTreeSet<String>,
    services: BTreeSet<String>,
    nodes: BTreeSet<String>,
    /// Whether the client also wants what is written later.
    pub(super) follow: bool,
}

/// The nodes of the selected tasks, and the problems with others.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Selection {
    pub(super) nodes: BTreeSet<String>,
    /// Texts, by task.
    pub(super) problems: BTreeMap<String, String>,
}

impl Selector {
    /// Reads the selector of a request.
    ///
    /// # Errors
    /// If it has no ids, or more than [`IDS_MAX`].
    pub(super) fn new(selector: &LogSelector, follow: bool) -> Result<Self, Refusal> {
        let LogSelector {
            service_ids,
            node_ids,
            task_ids,
        } = selector;
        let ids = service_ids.len() + node_ids.len() + task_ids.len();
        if ids == 0 {
            return Err(Refusal::Required("log selector must not be empty"));
        }
        if ids > IDS_MAX {
            let text = format!("the log selector has {ids} ids, {IDS_MAX} are the most");
            return Err(Invalid::argument(text).at("selector").into());
        }
        let set = |ids: &[String]| ids.iter().cloned().collect();
        Ok(Self {
            tasks: set(task_ids),
            services: set(service_ids),
            nodes: set(node_ids),
            follow,
        })
    }

    /// Returns the query for the selected tasks.
    pub(super) fn query(&self) -> Query<Task> {
        let tasks = self.tasks.iter().map(|id| Query::key(Id::new(id)));
        let services = self
            .services
            .iter()
            .map(|id| task::BY_SERVICE.eq(Id::new(id)));
        let nodes = self.nodes.iter().map(|id| task::BY_NODE.eq(Id::new(id)));
        Query::any_of(tasks.chain(services).chain(nodes))
    }

    /// Returns where the selected tasks run.
    pub(super) fn select(&self, view: &Snapshot<Orchestration>) -> Selection {
        let mut selection = Selection::default();
        view.find(self.query())
            .for_each(|task| self.add(task, &mut selection));
        selection
    }

    fn add(&self, task: &Task, selection: &mut Selection) {
        // Without `follow`, a task must have run: nodes send nothing about others.
        if !self.follow && task::state(task) < i32::from(TaskState::Running) {
            return;
        }
        if task.node_id.is_empty() {
            let problem = format!("task {} has not been scheduled", task.id);
            selection.problems.insert(task.id.clone(), problem);
        } else if !selection.nodes.contains(&task.node_id) {
            selection.nodes.insert(task.node_id.clone());
        }
    }
}
