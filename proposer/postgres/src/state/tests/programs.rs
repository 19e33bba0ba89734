//! When a leader admits that instances may run which it does not know.

use super::*;

/// It leads, and has been in contact for less than a lease.
fn newcomer(prepare: fn(&mut Script)) -> Script {
    let mut script = Script::follower();
    script.is_settled = false;
    prepare(&mut script);
    script.pass(1);
    script.win();
    assert!(matches!(
        script.run(),
        Action::Wait(_) | Action::Append { .. }
    ));
    script
}

fn is_unsure(script: &Script) -> bool {
    let programs = script.state.other_programs(script.now);
    programs.contains(&proposer::MemberProgram::default())
}

#[test]
fn the_successor_of_a_leader_that_has_given_up_knows_all_until_an_outage() {
    let outages: [fn(&mut Script); 2] = [
        |script| script.pass(3),
        |script| {
            script.standby_rows = Some(0);
            script.pass(1);
        },
    ];
    for outage in outages {
        let mut script = newcomer(|script| script.head = (5, 0));
        script.pass(2);
        assert!(!is_unsure(&script));
        outage(&mut script);
        script.pass(1);
        assert!(is_unsure(&script));
    }
}

#[test]
fn any_other_leader_knows_all_once_they_have_had_a_lease_to_report() {
    let mut script = newcomer(|script| script.is_other_able = false);
    assert!(is_unsure(&script));
    script.is_settled = true;
    script.pass(1);
    assert!(!is_unsure(&script));
}
