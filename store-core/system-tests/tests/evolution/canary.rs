//! A canary that would refuse the first write of a table says so, and makes way for a member that would not.

use store_core::{ProblemKind, StoreOptions};

use crate::families::hotfixes;
use crate::logs::{Instances, Logs, Members, until};
use crate::site::site;

fn makes_way(logs: &mut dyn Logs) {
    let (release, count) = (hotfixes().releases[0], logs.members());
    let open = |logs: &mut dyn Logs, member, is_canary| {
        let options = StoreOptions {
            is_canary,
            ..StoreOptions::default()
        };
        (release.open)(logs.open(member), options).unwrap()
    };
    let mut stores = Vec::from_iter((0..count).map(|member| open(logs, member, true)));
    logs.found();
    let leader = until("a canary that leads", || {
        stores
            .iter()
            .position(|it| it.leads() && it.has_problem(ProblemKind::CanaryLeads))
    });
    let other = (leader + 1) % count;
    drop(stores.remove(other));
    let free = open(logs, other, false);
    until("the hand-over", || free.leads().then_some(()));
    assert!(
        stores
            .iter()
            .all(|it| !it.has_problem(ProblemKind::CanaryLeads) || !it.leads())
    );
}

#[test]
fn on_three_members() {
    makes_way(&mut Members::new());
}

#[test]
fn on_postgres() {
    makes_way(&mut Instances::new(site!().another()));
}
