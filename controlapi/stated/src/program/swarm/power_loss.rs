//! The files of a manager on a disk that loses power: during `swarm init`, `swarm leave` and a failed founding.

use std::path::Path;
use std::sync::LazyLock;

use controlapi::internal::cluster_object;
use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::for_each_seed;
use stated_manager::certificate_file;
use store_core::{Read as _, StoreOptions};
use store_objects::Id;
use store_objects::wire::Node;
use tokio::runtime::Runtime;

use super::{
    Enrollment, Step, entered, errors, is_former_state, leave, must_leave, prepare, state_files,
};
use crate::program::phase::Departure;
use crate::program::settings::Settings;
use crate::program::{open, unlock};

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

pub(in crate::program) fn check<P: Clone + Default>(moments: usize, program: fn(&mut Run<P>)) {
    if stated_testing::is_linux_or_skip() {
        for_each_seed("cargo test --workspace --lib power_loss::", 1, |seed| {
            simulate(seed, moments, program);
        });
    }
}

pub(in crate::program) fn of_manager(dir: &Path) -> Settings {
    let words = [
        "stated",
        "--await-cluster",
        "--listen-remote=127.0.0.1:0",
        "--state-dir",
        dir.to_str().unwrap(),
    ];
    Settings::read(words.into_iter().map(Into::into)).unwrap()
}

/// Starts the manager of a directory, and returns the ID of its cluster.
pub(in crate::program) fn serve(dir: &Path) -> String {
    let (settings, vault) = (of_manager(dir), unlock::open(dir, None).unwrap());
    let own = certificate_file::read(&vault)
        .unwrap()
        .expect("a certificate")
        .identity
        .node;
    let remote = settings.remote().unwrap().unwrap();
    let store = open::member(
        &settings,
        &vault,
        &remote,
        &RUNTIME,
        StoreOptions::default(),
    )
    .unwrap()
    .store;
    entered(&settings).unwrap();
    store.close();
    assert!(
        store.view().get::<Node>(Id::new(&own)).is_some(),
        "the manager has no node"
    );
    cluster_object(&store.view()).unwrap().id.clone()
}

fn init(settings: &Settings) {
    let remote = settings.remote().unwrap().unwrap();
    let mut enrollment = Enrollment::new(remote.address().to_owned(), None);
    enrollment.step = Step::Entering { join: None };
    let started = prepare::directory(settings, &enrollment, remote, |vault| {
        let store = open::journal(vault, StoreOptions::default()).unwrap().store;
        open::found_cluster(vault, &store, None)
            .map(drop)
            .map_err(errors::of_run)
    });
    started.unwrap();
}

#[derive(Clone, Default)]
enum Membership {
    #[default]
    Entering,
    Member(String),
    /// With the ID of the cluster, if its state is kept.
    Leaving(Option<String>),
    Left(Option<String>),
}

#[test]
fn init_and_leave_are_complete_or_undone() {
    check(15, |run: &mut Run<Membership>| {
        let dir = &run.dir.join("var/state");
        let (settings, entries) = (of_manager(dir), || dir.read_dir().unwrap().flatten());
        let leave = |departure| {
            let plan = RUNTIME
                .block_on(leave::record(&settings, &departure))
                .unwrap();
            state_files::clear(dir, plan.keep_as.as_deref()).unwrap();
        };
        if let Membership::Left(_) = run.promised() {
            assert!(
                entries().all(|entry| is_former_state(&entry)),
                "a file has come back"
            );
        }
        if must_leave(dir).unwrap() {
            leave(Departure::unattended());
        }
        match (run.promised(), state_files::exist(dir).unwrap()) {
            (Membership::Entering, false) => init(&settings),
            (Membership::Leaving(kept) | Membership::Left(kept), false) => {
                let newest = entries()
                    .filter(is_former_state)
                    .map(|entry| entry.path())
                    .max();
                return assert!(
                    kept.is_none() || newest.as_deref().map(serve) == *kept,
                    "the former state is lost"
                );
            }
            _ => {}
        }
        let cluster = serve(dir);
        assert!(
            Enrollment::read(dir).unwrap().is_some(),
            "the manager has forgotten its addresses"
        );
        if let Membership::Member(promised) | Membership::Leaving(Some(promised)) = run.promised() {
            assert_eq!(cluster, *promised);
        }
        run.promise(|it| *it = Membership::Member(cluster.clone()));
        if run.random.one_in(2) {
            run.skip_to_here();
        }
        let keeps_state = run.random.one_in(2);
        let kept = keeps_state.then_some(cluster);
        run.promise(|it| *it = Membership::Leaving(kept.clone()));
        leave(Departure {
            keeps_state,
            ..Departure::unattended()
        });
        run.promise(|it| *it = Membership::Left(kept));
    });
}

#[test]
fn a_founding_that_is_undone_leaves_no_certificate_without_its_node() {
    check(4, |run: &mut Run<()>| {
        if certificate_file::path_in(&run.dir).exists() {
            return drop(serve(&run.dir));
        }
        let vault = unlock::open(&run.dir, None).unwrap();
        let alone = || open::alone(&vault, StoreOptions::default()).unwrap().store;
        open::found_cluster(&vault, &alone(), None).unwrap();
        run.skip_to_here();
        alone().close();
    });
}
