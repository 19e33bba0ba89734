//! What a test of the operator needs: to wait until it rests, and to compare the hosts with the tables.

use statehouse::prelude::*;
use statehouse::service::ReconcilerStatus;

use super::hypervisor::Hypervisor;
use super::operator::{Machine, Tables, Volume};

/// Waits until the leader's reconciler has nothing left to write, and returns that state.
pub(crate) async fn settled(
    store: &Store<Tables>,
    status: &ReconcilerStatus,
) -> Result<Snapshot<Tables>, Failure> {
    // `wait_for` covers one step of each machine, but not the steps that its write causes.
    loop {
        let view = store.view_latest().await?;
        status.wait_for(view.version()).await?;
        if store.view().version() == view.version() {
            return Ok(view);
        }
    }
}

/// Checks that each machine runs where the user wants it, with its volumes, and that nothing else runs.
pub(crate) fn assert_agreement(view: &Snapshot<Tables>, hypervisor: &Hypervisor) {
    let hosts = hypervisor.hosts();
    assert!(!hosts.has_run_twice, "a machine has run on two hosts");
    assert_eq!(hosts.running.len(), view.len::<Machine>());
    for machine in view.find(Query::<Machine>::all()) {
        let volumes = view.find(Volume::BY_MACHINE.eq(&machine.name));
        let volumes = volumes.map(|volume| volume.name.clone()).collect();
        let wanted = [(machine.host.clone(), volumes)].into();
        assert_eq!(hosts.running.get(&machine.name), Some(&wanted));
        assert!(machine.is_running, "{machine:?}");
    }
}
