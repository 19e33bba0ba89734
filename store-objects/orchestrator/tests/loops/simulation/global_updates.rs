//! The rules of global updates, in stories in which nodes leave, return, join, lack room or the image, or hang.
//!
//! 1. The nodes that take tasks at the request are judged, and their number is the base of the ratio, whatever happens to them later.
//! 2. Only their failures count. While none has passed, and one still awaits its turn, the update waits.
//! 3. A change of the leader at any step changes neither the course nor the verdict.
//! 4. Any other node gets the current spec at once, and has no effect on the update. A manager without an engine is such a node, too.
//! 5. But while no judged node can judge the release, the first other nodes that run it do. A failure there takes the failure action, and a
//!    pass there ends the wait.

mod story;

use std::collections::BTreeSet;

use proposer::testing::{Random, for_each_seed};
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState::{Completed, Updating};

use self::story::{JUDGED, Leaders, Sight, Story};

const STORIES_PER_SEED: usize = 10;

fn for_each_story(check: impl Fn(&Story) + Sync) {
    let command = "cargo test --workspace --test loops global_updates";
    for_each_seed(command, 4, |seed| {
        let mut random = Random::new(seed);
        (0..STORIES_PER_SEED).for_each(|_| check(&Story::new(&mut random)));
    });
}

#[test]
fn any_leader_judges_the_nodes_that_took_tasks_at_the_request_and_no_others() {
    for_each_story(|story| {
        let course = story.play(true, Leaders::One);
        check_verdict(story, &course);
        check_stand_ins(story, &course);
        for sight in course.iter().take_while(|it| it.state == Updating) {
            let has_release = |node: &usize| sight.tasks.iter().any(|it| it.is_release_on(*node));
            let mut others = sight.active.range(JUDGED..);
            assert!(others.all(has_release), "{sight:?}\nin {story:?}");
        }
        let changing = story.play(true, Leaders::Changing);
        assert_same(story, changing.iter(), course.iter());
        let alone = story.play(false, Leaders::One);
        assert_same(story, judged_part(&course), judged_part(&alone));
    });
}

#[test]
fn an_update_without_a_record_ends_and_is_rolled_back_only_for_a_reason() {
    for_each_story(|story| {
        let course = story.play(true, Leaders::Upgraded);
        let last = course.last().unwrap();
        if let Some(verdict) = course.iter().find(|it| it.state != Updating) {
            let is_justified = !verdict.is_rolled_back
                || story.exceeds(story.may_fail())
                || may_fail_outside(story, verdict);
            assert!(is_justified, "{verdict:?}\nin {story:?}");
        } else {
            // Only a hung task or a missing node may hold it up.
            let is_excused = last.waits_for_node || story.has_hanging_node();
            assert!(is_excused, "{last:?}\nin {story:?}");
        }
    });
}

fn check_verdict(story: &Story, course: &[Sight]) {
    let Some(sight) = course.iter().find(|it| it.state != Updating) else {
        let last = course.last().unwrap();
        let is_due = story.is_healthy() && story.judged().all(|it| last.active.contains(&it));
        assert!(!is_due, "the update never ends: {last:?}\nin {story:?}");
        return;
    };
    let holds = if sight.state == Completed {
        let failed: BTreeSet<_> = sight.failed.range(..JUDGED).copied().collect();
        let has_passed = |node: &usize| sight.started.contains(node) && !failed.contains(node);
        let awaits = |node: &usize| {
            !sight.offered.contains(node)
                && !failed.contains(node)
                && !sight.removed.contains(node)
                && story.is_global()
        };
        let is_tolerated = story.update.failure_action() == FailureAction::Continue
            || !story.exceeds(failed.len());
        is_tolerated
            && (story.judged().any(|it| has_passed(&it))
                || !story.judged().any(|it| awaits(&it))
                || sight.has_run_outside())
    } else {
        story.exceeds(story.may_fail()) || may_fail_outside(story, sight)
    };
    assert!(holds, "a wrong verdict: {sight:?}\nin {story:?}");
}

/// Whether the release has failed on another node, and the judged nodes could not judge it.
fn may_fail_outside(story: &Story, sight: &Sight) -> bool {
    let has_failed = sight.failed.range(JUDGED..).next().is_some() || story.has_hanging_node();
    has_failed && sight.has_lacked_judge
}

/// Checks the stories in which no judged node gets the release: the other nodes decide.
fn check_stand_ins(story: &Story, course: &[Sight]) {
    let last = course.iter().find(|it| it.state != Updating);
    let last = last.or(course.last()).unwrap();
    if !story.is_global() || last.offered.range(..JUDGED).next().is_some() {
        return;
    }
    let others = || last.offered.iter();
    let has_only_failures =
        others().next().is_some() && others().all(|it| last.failed.contains(it));
    if has_only_failures && story.update.failure_action() != FailureAction::Continue {
        let has_acted = ![Updating, Completed].contains(&last.state);
        assert!(
            has_acted || !last.removed.is_empty(),
            "a failure is ignored: {last:?}\nin {story:?}"
        );
    }
    let runs = |node: &usize| {
        story.works_on(*node) && last.started.contains(node) && last.active.contains(node)
    };
    assert!(
        last.state != Updating || !others().any(runs),
        "a pass is ignored: {last:?}\nin {story:?}"
    );
}

/// Returns the states of the update and the tasks of the judged nodes, up to the verdict, or until the others stand in for those nodes.
fn judged_part(course: &[Sight]) -> impl Iterator<Item = String> {
    let remains = |sight: &&Sight| !sight.has_lacked_judge;
    let verdict = course.iter().position(|it| it.state != Updating);
    let sights = course.iter().take(verdict.map_or(usize::MAX, |it| it + 1));
    sights.take_while(remains).map(|sight| {
        let tasks = sight.tasks.iter().filter(|it| it.node < Some(JUDGED));
        match sight.state {
            Updating => format!("{:?}", tasks.collect::<Vec<_>>()),
            // A rollback is another update, which judges the nodes that have returned.
            _ if sight.is_rolled_back => "rolled back".to_owned(),
            state => format!("{state:?}"),
        }
    })
}

fn assert_same<T: PartialEq + std::fmt::Debug>(
    story: &Story,
    course: impl Iterator<Item = T>,
    expected: impl Iterator<Item = T>,
) {
    for (tick, (sight, expected)) in course.zip(expected).enumerate() {
        assert_eq!(sight, expected, "at tick {tick} of {story:?}");
    }
}
