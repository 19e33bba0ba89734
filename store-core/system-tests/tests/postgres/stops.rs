//! A stop does not wait for its statements, so they may reach the tables after its farewell. Nobody may wait for its lease because of them.

use std::thread;
use std::time::Duration;

use proposer::testing::{Random, for_each_seed};

use crate::ledger::Ledger;
use crate::support::{PATIENCE, Site, calm, site, until};

const COMMAND: &str = "cargo test --workspace --test postgres stops::";

/// Opens an instance whose lease outlasts the test.
fn open(site: &Site) -> Ledger {
    let mut options = calm();
    options.lease = 10 * PATIENCE;
    Ledger::new(site.database().options(options).open()).unwrap()
}

/// Runs `delay` before each heartbeat and each change of the leader, except on the connection that listens, which carries the farewell.
fn delay_statements(site: &Site, delay: &str) {
    site.sql(&format!(
        "create function delay() returns trigger language plpgsql security definer set search_path from current as $$ begin
            if not exists (select from pg_listening_channels()) then {delay}; end if; return null; end $$;
        create trigger delay before insert on statehouse_instance execute function delay();
        create trigger delay before update on statehouse_head execute function delay()"
    ));
}

/// Returns the number of instances that a new one counts, once the statements of all others have ended.
fn members_of_a_newcomer(site: &Site) -> usize {
    until("the end of all connections", || {
        (site.connections("true") == 0).then_some(())
    });
    open(site).cluster().unwrap().stats().members.len()
}

#[test]
fn a_late_heartbeat_does_not_list_a_closed_instance_again() {
    let site = site!();
    let (leader, follower) = (site.create(), open(&site));
    site.sql("create table gate ()");
    delay_statements(
        &site,
        "if tg_table_name = 'statehouse_instance' then perform from gate; end if",
    );
    let gate = site.begin("lock gate");
    leader.close();
    until("the heartbeat before the election", || {
        (site.connections("wait_event_type = 'Lock'") == 1).then_some(())
    });
    follower.close();
    drop(gate);
    assert_eq!(members_of_a_newcomer(&site), 1);
}

/// The stops hit the heartbeats and the elections that the previous stop has caused.
#[test]
fn instances_that_close_at_any_time_leave_the_list_and_the_lead() {
    for_each_seed(COMMAND, 1, |seed| {
        let (site, mut random) = (site!(), Random::new(seed));
        drop(site.create());
        let mut stores: Vec<_> = (0..8).map(|_| open(&site)).collect();
        delay_statements(&site, "perform pg_sleep(random() / 10)");
        while let Some(leader) = until("a leader", || {
            let leader = stores.iter().position(|it| it.leading_term().is_some());
            (leader.is_some() || stores.is_empty()).then_some(leader)
        }) {
            stores.swap_remove(leader).close();
            for _ in 0..random.below(4).min(stores.len()) {
                thread::sleep(Duration::from_millis(random.number() % 100));
                stores.swap_remove(random.below(stores.len())).close();
            }
        }
        assert_eq!(members_of_a_newcomer(&site), 1);
    });
}
