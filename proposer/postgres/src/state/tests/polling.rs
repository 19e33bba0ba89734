//! The rules for an idle instance, and for lost notifications.

use super::*;

impl Script {
    /// Counts the reads in some seconds with heartbeats.
    fn count_reads(&mut self, seconds: u64) -> usize {
        let mut reads = 0;
        for step in 0..seconds * 10 {
            self.now += POLL;
            if step % 10 == 0 {
                self.hear();
            }
            loop {
                match self.next() {
                    Action::Read(cursor) => self.read(cursor),
                    Action::Wait(_) => break,
                    _ => continue,
                }
                reads += 1;
            }
        }
        reads
    }

    fn idle() -> Self {
        let mut script = Self::follower();
        script.count_reads(60);
        script
    }
}

#[test]
fn an_idle_follower_reads_every_five_seconds_unless_a_heartbeat_shows_news() {
    let mut script = Script::idle();
    assert_eq!(script.count_reads(60), 12);
    assert_eq!(script.state.mail_pause(Duration::from_mins(1)).as_secs(), 5);
    let changes: [fn(&mut Script); 2] = [|it| it.head.0 += 1, |it| it.standby_rows = Some(0)];
    for change in changes {
        let mut script = Script::idle();
        change(&mut script);
        script.hear();
        assert!(matches!(script.next(), Action::Read(_)));
    }
}

#[test]
fn an_idle_follower_looks_at_once_when_the_lease_of_the_leader_ends() {
    let mut script = Script::follower();
    script.now += Duration::from_mins(1);
    script.pass(0);
    script.run();
    script.now += Duration::from_millis(4_950);
    script.state.hear_news(&mut script.effects);
    assert!(matches!(script.run(), Action::Wait(time) if time <= script.now + POLL));
    script.now += POLL;
    assert!(matches!(script.next(), Action::Read(_)));
}

#[test]
fn work_without_notifications_keeps_the_polls_fast_and_causes_one_warning() {
    let mut script = Script::idle();
    let find = |script: &mut Script, is_announced| {
        let since = script.now;
        script.count_reads(6);
        if is_announced {
            script.state.note_hint(script.now);
        }
        let mut effects = Effects::default();
        script.state.note_work(since, script.now, &mut effects);
        script.now += POLL;
        (effects.lacks_hints, script.count_reads(5) >= 49)
    };
    assert_eq!(find(&mut script, false), (false, true));
    assert_eq!(find(&mut script, true), (false, false));
    assert_eq!(find(&mut script, false), (false, true));
    assert_eq!(find(&mut script, false), (true, true));
    assert_eq!(find(&mut script, false), (false, true));
}
