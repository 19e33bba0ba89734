//! Says what stops and what starts when a backup replaces the current state. A restore and its dry run give the same warnings.
//!
//! Engines stop every task that the state does not give them, and a certificate is valid if the state's root has signed it and the state
//! does not revoke it. So all warnings follow from comparing the two states. The backup has already got the present access, if it is
//! of the same cluster.

use std::collections::BTreeSet;

use controlapi::internal::{RECORD_PREFIX, cluster_object, is_revoked, is_to_be_worker};
use orchestrator::is_attachment;
use stated_manager::autolock::Setting;
use store_core::{Kind, Object, Query, Read, Snapshot};
use store_objects::pairing::{PROGRAM, is_manager_process};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{
    Config, Extension, Network, Node, NodeRole, NodeSpec, Resource, Secret, Service, Task, Volume,
};
use store_objects::{Annotated, FoldedName, Id, Orchestration, network, node, task};

/// Maximum size of the names in one warning, in bytes: more than a thousand IDs. All warnings together stay below 1 MiB.
const NAMES_BYTES_MAX: usize = 32 << 10;
const OF_ANOTHER_CLUSTER: [&str; 2] = [
    "the current join tokens stop working, and those of the backup work again",
    "the backup has the root certificate of another cluster; certificates of that root work, and operators with the current root need new ones",
];

type State = Snapshot<Orchestration>;

/// Returns the warnings for a restore of `saved` over `now`.
pub(super) fn warnings(now: &State, saved: &State) -> Vec<String> {
    let mut harm = Harm {
        now,
        saved,
        warnings: Vec::new(),
    };
    harm.of_nodes();
    harm.of_containers();
    // Every cluster has networks such as `host` and `ingress`, under IDs of its own.
    harm.of_objects::<Network>(|it| {
        saved.count(network::BY_NAME.eq(FoldedName::new(it.name()))) == 0
    });
    harm.of_objects::<Volume>(|_| true);
    harm.of_objects::<Secret>(|_| true);
    harm.of_objects::<Config>(|_| true);
    harm.of_objects::<Extension>(|it| !it.id.starts_with(RECORD_PREFIX));
    harm.of_objects::<Resource>(|_| true);
    // Without a cluster object, the restore creates one, with a new root.
    let [old, new] = [now, saved].map(|state| cluster_object(state).ok().map(|it| &it.id));
    if old != new {
        harm.warnings.extend(OF_ANOTHER_CLUSTER.map(str::to_owned));
    }
    harm.warnings
}

/// Returns the warning of a dry run about the unlock key. After a restore, the client has more to do than to warn.
pub(super) fn of_autolock(now: &State, saved: &State) -> Option<&'static str> {
    let setting = |state| cluster_object(state).map_or(Setting::Off, |it| Setting::of(it));
    match [now, saved].map(setting) {
        [old, new] if old == new => None,
        [_, Setting::On(_)] => Some(
            "the restore makes the backup's unlock key the only one; get it with `statectl cluster unlock-key` before any manager restarts",
        ),
        [Setting::On(_), _] => Some("the restore turns autolock off"),
        _ => None,
    }
}

/// Returns the warnings about the access that a backup of this cluster has, and does not bring back. The backup may be the newer state.
pub(super) fn of_unused_access(
    now: &impl Read<Schema = Orchestration>,
    backup: &impl Read<Schema = Orchestration>,
) -> Vec<String> {
    let (Ok(now), Ok(backup)) = (cluster_object(now), cluster_object(backup)) else {
        return Vec::new();
    };
    let [root, saved_root] = [now, backup].map(|it| it.root_ca.as_ref().map(|root| &root.ca_cert));
    let is_unlocked = Setting::of(now) == Setting::Off && Setting::of(backup) != Setting::Off;
    let warnings = [
        (
            root != saved_root,
            "the cluster keeps its root certificate, although the backup has another one; if the engines need that root, restore the backup on a new server",
        ),
        (
            is_unlocked,
            "autolock stays off, although the backup has it; `statectl cluster update --autolock true` turns it on",
        ),
    ];
    let due = warnings
        .into_iter()
        .filter(|(is_due, _)| *is_due && now.id == backup.id);
    due.map(|(_, text)| text.to_owned()).collect()
}

/// Returns the warning of a dry run whose result need not hold for the leader, which carries the restore out.
pub(super) fn of_other_leader(now: &State) -> Option<&'static str> {
    let managers = now.find(node::BY_ROLE.eq(&NodeRole::Manager.into()));
    let mut leaders = managers.filter(|it| it.manager_status.as_ref().is_some_and(|it| it.leader));
    let engine = leaders.next()?.description.as_ref()?.engine.as_ref()?;
    (engine.engine_version.strip_prefix(PROGRAM)? != env!("CARGO_PKG_VERSION")).then_some(
        "the leader runs another release, whose restore may also bring back old join tokens and revoked certificates, or end autolock; finish the upgrade first",
    )
}

struct Harm<'a> {
    now: &'a State,
    saved: &'a State,
    warnings: Vec<String>,
}

impl<'a> Harm<'a> {
    /// Adds a warning, unless it would name nothing.
    fn warn<T: AsRef<str>>(&mut self, text: &str, names: impl IntoIterator<Item = T>) {
        let mut names: Vec<_> = names.into_iter().collect();
        names.sort_by(|one, other| one.as_ref().cmp(other.as_ref()));
        let (mut list, mut names) = (String::new(), names.iter().map(T::as_ref));
        while list.len() < NAMES_BYTES_MAX
            && let Some(name) = names.next()
        {
            // Nodes choose their host names, and a line feed would begin another warning.
            list.push(' ');
            list.extend(name.chars().take(255).flat_map(char::escape_debug));
        }
        match names.count() {
            _ if list.is_empty() => {}
            0 => self.warnings.push(format!("{text}:{list}")),
            more => self.warnings.push(format!("{text}:{list} and {more} more")),
        }
    }

    /// Returns the current objects of a kind, each with its version in the backup.
    fn pairs<O>(&self) -> impl Iterator<Item = (&'a O, Option<&'a O>)> + use<'a, O>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>>,
    {
        let saved = self.saved;
        let all = self.now.find(Query::<O>::all());
        all.map(move |object| (&**object, saved.get::<O>(object.key()).map(|it| &**it)))
    }

    fn of_nodes(&mut self) {
        let (mut engines, mut demoted) = (Vec::new(), Vec::new());
        for (node, saved) in self.pairs::<Node>() {
            if is_engine(node) {
                engines.extend(saved.is_none().then(|| name(node)));
            } else if is_manager_process(node) {
                // A manager that the backup does not know gets its node again.
                let is_out =
                    saved.map_or_else(|| is_revoked(self.saved, &node.id), is_to_be_worker);
                demoted.extend((is_out && !is_to_be_worker(node)).then(|| name(node)));
            }
        }
        self.warn(
            "the restore removes these nodes, which stops all their tasks; each engine must leave the swarm and join again",
            engines,
        );
        self.warn(
            "these managers are demoted or removed in the backup, so they stop being managers",
            demoted,
        );
        let availability = |node: &Node| node.spec.as_ref().map_or_default(NodeSpec::availability);
        for (restored, effect) in [
            (Availability::Active, "become active, and get tasks"),
            (Availability::Pause, "are paused"),
            (Availability::Drain, "are drained, which stops their tasks"),
        ] {
            let changed = self.pairs::<Node>().filter(|(node, saved)| {
                availability(node) != restored && saved.map(availability) == Some(restored)
            });
            self.warn(
                &format!("these nodes {effect}"),
                changed.map(|(node, _)| name(node)),
            );
        }
    }

    fn of_containers(&mut self) {
        let is_running = |task: &Task| task::may_run(task) && task::is_wanted(task);
        let (mut disturbed, mut detached) = (BTreeSet::new(), BTreeSet::new());
        for (task, saved) in self.pairs::<Task>().filter(|(task, _)| is_running(task)) {
            if saved.is_some_and(|saved| is_running(saved) && saved.node_id == task.node_id) {
                continue;
            }
            if is_attachment(task) {
                detached.insert(Id::<Node>::new(&task.node_id));
            } else {
                disturbed.insert(&*task.service_id);
            }
        }
        let (mut removed, mut changed, mut replaced) = (Vec::new(), Vec::new(), Vec::new());
        for (service, saved) in self.pairs::<Service>() {
            match saved {
                None => removed.push(service.name()),
                Some(saved) => {
                    changed.extend((saved.spec != service.spec).then(|| service.name()));
                    replaced.extend(disturbed.contains(&*service.id).then(|| service.name()));
                }
            }
        }
        self.warn(
            "the restore removes these services, and stops their containers",
            removed,
        );
        self.warn(
            "these services go back to their settings in the backup",
            changed,
        );
        self.warn(
            "these services lose the containers whose tasks do not run in the backup, and get new ones as needed",
            replaced,
        );
        let (now, saved) = (self.now, self.saved.find(Query::<Service>::all()));
        let revived = saved.filter(|service| now.get::<Service>(service.key()).is_none());
        self.warn(
            "the restore brings back these services, and starts their tasks",
            revived.map(|service| service.name()),
        );
        let nodes = detached.into_iter().filter_map(|id| now.get::<Node>(id));
        self.warn(
            "containers of `docker run` lose their addresses on the cluster's networks; restart them on these nodes",
            nodes.map(|node| name(node)),
        );
    }

    fn of_objects<O>(&mut self, counts: impl Fn(&O) -> bool)
    where
        O: Kind<Orchestration> + Object<Key = Id<O>> + Annotated,
    {
        let removed = self
            .pairs::<O>()
            .filter(|(object, saved)| saved.is_none() && counts(object));
        let text = format!("the restore removes these {}s", O::KIND);
        self.warn(&text, removed.map(|(object, _)| object.name()));
    }
}

/// Whether a node stands for the certificate of a person or a program.
fn is_operator(node: &Node) -> bool {
    node.role() == NodeRole::Manager && node.description.is_none()
}

fn is_engine(node: &Node) -> bool {
    !is_manager_process(node) && !is_operator(node)
}

/// Returns what `statectl node ls` shows as the name of a node, or else its ID.
fn name(node: &Node) -> &str {
    let hostname = node.description.as_ref().map_or("", |it| &it.hostname);
    let mut names = [node.name(), hostname].into_iter();
    names.find(|name| !name.is_empty()).unwrap_or(&node.id)
}

#[cfg(test)]
mod tests;
