//! Holds back a request without entries, which only announces a commit, because the next entry announces it, too.
//!
//! A client that writes again as soon as it has its answer would otherwise cause two messages to each follower for each write. But a
//! follower's readers wait for the announcement. So if no entry has come in time, the next announcements do not wait.

use std::future::pending;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

/// How long an announcement waits for the next entry.
const WAIT: Duration = Duration::from_millis(1);
/// After a delay that saved no message, this many announcements are sent at once. The number doubles after each such delay, and falls by
/// an eighth after each delay that saved a message. So announcements keep waiting only if five of six delays save a message.
const PROMPT_MIN: u32 = 1;
const PROMPT_MAX: u32 = 256;

pub(super) struct Announcement<R> {
    /// The request, and until when it waits. Without a time, it only lets the other tasks run: the commit may lead to an entry at once.
    held: Option<(R, Option<Instant>)>,
    /// The number of further announcements that do not wait.
    prompt: u32,
    /// The value of `prompt` after the next delay that saves no message.
    next_prompt: u32,
}

impl<R> Default for Announcement<R> {
    fn default() -> Self {
        Self {
            held: None,
            prompt: 0,
            next_prompt: PROMPT_MIN,
        }
    }
}

impl<R> Announcement<R> {
    /// Holds a request back. It takes the place and the deadline of an earlier request.
    pub(super) fn hold(&mut self, request: R) {
        let until = if let Some((_, until)) = self.held.take() {
            until
        } else if self.prompt == 0 {
            Some(Instant::now() + WAIT)
        } else {
            self.prompt -= 1;
            None
        };
        self.held = Some((request, until));
    }

    /// Drops the request, because an entry has come.
    pub(super) fn replace(&mut self) {
        if let Some((_, Some(_))) = self.held.take() {
            self.next_prompt = PROMPT_MIN.max(self.next_prompt * 7 / 8);
        }
    }

    /// Returns the request at once.
    pub(super) fn take(&mut self) -> Option<R> {
        self.held.take().map(|(request, _)| request)
    }

    /// Returns the request when it has waited long enough.
    ///
    /// # Cancel safety
    /// Cancelling this loses nothing.
    pub(super) async fn due(&mut self) -> R {
        match self.held {
            None => {}
            Some((_, None)) => yield_now().await,
            Some((_, Some(until))) => {
                sleep_until(until).await;
                self.prompt = self.next_prompt;
                self.next_prompt = PROMPT_MAX.min(self.next_prompt * 2);
            }
        }
        match self.take() {
            Some(request) => request,
            None => pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::timeout;

    use super::*;

    /// Makes a thousand commits. An entry follows at once where `is_followed` says so. Returns how many announcements were sent, and how
    /// many of them were late.
    async fn commit(
        announcement: &mut Announcement<u32>,
        is_followed: fn(u32) -> bool,
    ) -> (u32, u32) {
        let (mut sent, mut late) = (0, 0);
        for commit in 0..1_000 {
            let began = Instant::now();
            announcement.hold(commit);
            if is_followed(commit) && announcement.held.is_some_and(|(_, until)| until.is_some()) {
                announcement.replace();
            } else {
                assert_eq!(announcement.due().await, commit);
                sent += 1;
                late += u32::from(!began.elapsed().is_zero());
            }
        }
        (sent, late)
    }

    #[tokio::test(start_paused = true)]
    async fn announcements_wait_only_while_entries_follow() {
        let announcement = &mut Announcement::default();
        assert_eq!(commit(announcement, |_| true).await, (0, 0));
        let (sent, late) = commit(announcement, |_| false).await;
        assert!(sent == 1_000 && late <= 12, "{sent}, {late}");
        let (_, late) = commit(announcement, |commit| commit % 3 > 0).await;
        assert!(late <= 12, "{late}");
        let (sent, _) = commit(announcement, |_| true).await;
        assert!(sent <= PROMPT_MAX, "{sent}");
    }

    #[tokio::test(start_paused = true)]
    async fn later_commits_do_not_postpone_an_announcement() {
        let mut announcement = Announcement::default();
        announcement.hold(1);
        assert_eq!(announcement.due().now_or_never(), None);
        tokio::time::advance(WAIT).await;
        announcement.hold(2);
        assert_eq!(announcement.due().now_or_never(), Some(2));
        assert!(timeout(WAIT * 100, announcement.due()).await.is_err());
    }
}
