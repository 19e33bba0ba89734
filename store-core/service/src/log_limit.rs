//! Bounds the lines that a cause writes to the log, because it may repeat for each key or each request.

use std::time::Duration;

use tokio::time::Instant;

const LINES_PER_MINUTE: u32 = 10;

/// It has the time at which the current minute began, and the number of lines since.
#[derive(Debug, Default)]
pub struct LogLimit(Option<(Instant, u32)>);

impl LogLimit {
    /// Whether to log a line now.
    pub fn admits(&mut self, now: Instant) -> bool {
        self.0
            .take_if(|(began, _)| now - *began >= Duration::from_mins(1));
        let (_, count) = self.0.get_or_insert((now, 0));
        *count = count.saturating_add(1);
        *count <= LINES_PER_MINUTE
    }
}
