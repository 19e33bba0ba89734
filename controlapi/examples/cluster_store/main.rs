//! The whole path of a change, in one process: API, transaction, proposer, watch queue, orchestrator, follower and backup.

#[cfg(test)]
mod tests;

use std::error::Error;
use std::io::{Write, stdout};
use std::sync::Arc;

use controlapi::Control;
use pollster::block_on;
use proposer::{Follower, Loopback, Proposer as _, Version};
use store_core::{Read as _, Store, Watch};
use store_objects::wire::{CreateServiceRequest, Node, Service, Task};
use store_objects::{Id, IdSource, Orchestration, task};

/// SwarmKit's `ServiceSpec`, in its JSON form.
const WEB: &str = r#"{
    "annotations": {"name": "web"},
    "task": {"container": {"image": "nginx:1.27"}},
    "replicated": {"replicas": 3}
}"#;

fn main() -> Result<(), Box<dyn Error>> {
    run(&mut stdout())
}

fn run(out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    // A store with SwarmKit's tables. Each transaction goes through the proposer before it commits.
    let log = Arc::new(Loopback::new());
    let store = Store::<Orchestration>::new(Arc::clone(&log))?;
    let node: Node = serde_json::from_str(r#"{"id": "ant", "status": {"state": "READY"}}"#)?;
    let version = store.update(|tx| tx.create(node.clone()))?.version;
    writeln!(
        out,
        "store:        node ant is committed as version {version}"
    )?;

    // The API validates a request, and writes the service in a transaction.
    let loops = orchestrator::start(store.clone(), IdSource::new())?;
    let mut services = store.watch(Watch::table::<Service>());
    let mut tasks = store.watch(Watch::query(task::BY_NODE.eq(Id::new("ant"))));
    let control = Control::new(store.clone());
    let spec = Some(serde_json::from_str(WEB)?);
    let request = CreateServiceRequest { spec };
    block_on(control.create_service(request.clone()))?;
    writeln!(out, "control API:  service web asks for 3 replicas")?;

    // The watch queue delivers the event to each subscriber, here and in the orchestrator.
    let version = services.recv()?.version();
    writeln!(
        out,
        "watch queue:  the new service arrives as an event of version {version}"
    )?;
    let assigned = || store.view().count(task::BY_NODE.eq(Id::new("ant")));
    while assigned() < 3 {
        tasks.recv()?;
    }
    drop(loops);
    writeln!(
        out,
        "orchestrator: {} tasks are assigned to node ant",
        assigned()
    )?;

    // A second store gets the same store actions from the log. They travel as bytes, as on a network.
    let follower = Arc::new(Follower::new());
    let copy = Store::<Orchestration>::new(Arc::clone(&follower))?;
    let last = store.view().version();
    for change in log.history(Version::ZERO, last, usize::MAX)? {
        follower.apply(&change.encoded())?;
    }
    assert_eq!(copy.view().digest(), store.view().digest());
    writeln!(
        out,
        "proposer:     a follower applies the log, and has the same {} tasks",
        copy.view().len::<Task>()
    )?;

    // A transaction that fails leaves no trace.
    let refusal = block_on(control.create_service(request)).expect_err("the name is taken");
    assert_eq!(store.view().version(), last);
    writeln!(
        out,
        "transaction:  a second web is refused as {:?}, and nothing changes",
        refusal.code()
    )?;

    let mut saved = Vec::new();
    store.save(&mut saved)?;
    let restored = Store::<Orchestration>::new(Loopback::new())?;
    restored.restore(&*saved)?;
    let (services, tasks) = (
        restored.view().len::<Service>(),
        restored.view().len::<Task>(),
    );
    writeln!(
        out,
        "snapshot:     a new store restores {services} service and {tasks} tasks"
    )?;
    Ok(())
}
