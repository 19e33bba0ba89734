//! Where commands go, and how often the client looks for a better place. A follower forwards a command, which takes several times as long.

use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The pause between two searches doubles between these bounds, because no URL may lead to the leader.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(30);

pub(crate) struct LeaderSearch {
    /// The server at which a command begins.
    pub(crate) server: AtomicUsize,
    /// Whether the next command closes its connection, so that a balancer chooses another server.
    pub(crate) reconnects: AtomicBool,
    /// The time of the last search, and the pause after it.
    last: Mutex<Option<(Instant, Duration)>>,
}

impl LeaderSearch {
    pub(crate) fn at(server: usize) -> Self {
        Self {
            server: server.into(),
            reconnects: false.into(),
            last: Mutex::default(),
        }
    }

    /// Whether to search now that a command was forwarded.
    pub(crate) fn begin(&self, now: Instant) -> bool {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let pause = match *last {
            Some((time, pause)) if now < time + pause => return false,
            Some((time, pause)) if now < time + 2 * PAUSE_MAX => PAUSE_MAX.min(2 * pause),
            // Nothing was forwarded for long, so the leader has changed.
            _ => PAUSE_MIN,
        };
        *last = Some((now, pause));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searches_in_vain_become_rare_until_a_quiet_minute() {
        let (search, start) = (LeaderSearch::at(0), Instant::now());
        let searches = |seconds: std::ops::Range<u64>| {
            let times = (100 * seconds.start..100 * seconds.end)
                .map(|it| start + Duration::from_millis(10 * it));
            times.filter(|now| search.begin(*now)).count()
        };
        assert_eq!(
            [searches(0..1), searches(1..60), searches(60..660)],
            [5, 6, 20]
        );
        assert_eq!(searches(720..721), 5);
    }
}
