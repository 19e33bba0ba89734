//! Linearizable reads on a server with synchronous standbys.

use super::*;

#[test]
fn a_batch_of_reads_waits_for_one_commit_only_if_there_are_standbys() {
    for mut script in [Script::follower(), Script::leader()] {
        script.ask();
        assert!(matches!(script.run(), Action::Wait(_)));
        assert_eq!(script.answers(), [true]);

        script.has_standbys = true;
        script.poll_for(10);
        script.ask();
        script.ask();
        assert!(matches!(script.run(), Action::Prove(_)) && script.answers().is_empty());
        script.ask();
        script.state.count_proof(Ok(()), script.now);
        assert!(matches!(script.run(), Action::Prove(_)));
        assert_eq!(script.answers(), [true, true]);
    }
}

#[test]
fn only_a_commit_ends_the_problem_of_a_failed_one() {
    let mut script = Script::follower();
    script.has_standbys = true;
    script.ask();
    for _ in 0..3 {
        assert!(matches!(script.run(), Action::Prove(_)));
        script
            .state
            .count_proof(Err(Error::timeout(POLL)), script.now);
        assert!(matches!(script.run(), Action::Wait(_)));
        script.pass(5);
        script.state.tick(script.now, &mut script.effects);
        assert!(script.problems().contains("synchronous standby"));
    }
    assert_eq!(script.answers(), [false]);
    assert!(matches!(script.run(), Action::Prove(_)));
    script.state.count_proof(Ok(()), script.now);
    assert_eq!(script.problems(), "");
}
