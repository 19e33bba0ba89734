//! The log of a program. A thread of its own writes the lines, so that an output that is full, closed or stalled harms no caller.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use proposer::internal::threads;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

/// The filter without `RUST_LOG`. The store reports all that matters of openraft.
const FILTER: &str = "info,openraft=off";
/// Further lines are dropped while this many wait for the output.
const WAITING_LINES_MAX: usize = 10_000;
/// The same limit for their size, because a line may quote a large value.
const WAITING_BYTES_MAX: usize = 16 << 20;
/// How long the end of a program waits for its last lines.
const LAST_LINES_TIMEOUT: Duration = Duration::from_secs(1);

/// Writes the program's log to standard output, with the filter in `RUST_LOG`, or else `info,openraft=off`.
///
/// No caller ever waits for the output, or fails with it. If the output stalls, lines are dropped, and a later line says how many. If the
/// program already has a subscriber of `tracing`, that one stays.
///
/// ```no_run
/// let log = store_cli::start_log();
/// tracing::info!("started");
/// drop(log); // Before `process::exit`, which would lose the last lines.
/// ```
pub fn start_log() -> Log {
    let log = Log::to(io::stdout());
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| FILTER.into());
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        .log_internal_errors(false);
    _ = lines.with_writer(log.writer()).try_init();
    log
}

/// The handle of [`start_log`]. Dropping it waits up to a second until the lines so far are written. The log goes on afterwards.
#[derive(Debug)]
#[must_use = "keep it until the program ends, or the last lines may be lost"]
pub struct Log(Queue);

/// For `stated`, which has a filter and an output of its own.
#[doc(hidden)]
impl Log {
    pub fn to(out: impl Write + Send + 'static) -> Self {
        Self(Queue::to(out))
    }

    #[must_use]
    pub fn writer(&self) -> BoxMakeWriter {
        let queue = self.0.clone();
        BoxMakeWriter::new(move || queue.clone())
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        let (written, answer) = mpsc::channel();
        if self.0.sender.try_send(Message::Tell(written)).is_ok() {
            _ = answer.recv_timeout(LAST_LINES_TIMEOUT);
        }
    }
}

enum Message {
    Line(Vec<u8>),
    /// Asks for an answer once the earlier lines are written.
    Tell(mpsc::Sender<()>),
}

/// Takes one line with each write.
#[derive(Clone, Debug)]
struct Queue {
    sender: mpsc::SyncSender<Message>,
    waiting_bytes: Arc<AtomicUsize>,
    dropped: Arc<AtomicU64>,
}

impl Queue {
    fn to(mut out: impl Write + Send + 'static) -> Self {
        let (sender, messages) = mpsc::sync_channel(WAITING_LINES_MAX);
        let dropped = Arc::<AtomicU64>::default();
        let count = Arc::clone(&dropped);
        let waiting_bytes = Arc::<AtomicUsize>::default();
        let waiting = Arc::clone(&waiting_bytes);
        // Errors are ignored, because the log is the only place to report them.
        _ = threads::builder("log").spawn(move || {
            for message in messages {
                match message {
                    Message::Line(line) => {
                        _ = out.write_all(&line);
                        waiting.fetch_sub(line.len(), Relaxed);
                    }
                    Message::Tell(written) => _ = written.send(()),
                }
                if let lines @ 1.. = count.swap(0, Relaxed) {
                    _ = writeln!(
                        out,
                        "WARN the output was too slow, so {lines} lines of this log were dropped"
                    );
                }
            }
        });
        Self {
            sender,
            waiting_bytes,
            dropped,
        }
    }
}

impl Write for Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let has_room = self.waiting_bytes.fetch_add(line.len(), Relaxed) < WAITING_BYTES_MAX;
        let is_queued = has_room && self.sender.try_send(Message::Line(line.to_vec())).is_ok();
        if !is_queued {
            self.waiting_bytes.fetch_sub(line.len(), Relaxed);
            self.dropped.fetch_add(1, Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::read_to_string;

    use super::*;

    const LINES: usize = 10 * WAITING_LINES_MAX;

    fn fill(queue: &mut Queue) {
        for _ in 0..LINES {
            queue.write_all(b"a line of the log\n").unwrap();
        }
    }

    #[test]
    fn a_stalled_output_holds_up_nobody_and_learns_what_it_has_missed() {
        let (reader, writer) = io::pipe().unwrap();
        let mut queue = Queue::to(writer);
        fill(&mut queue);
        drop(Log(queue));
        let count = |line: &str| match line.strip_prefix("WARN the output was too slow, so ") {
            Some(rest) => rest.split(' ').next().unwrap().parse().unwrap(),
            None => 1,
        };
        let text = read_to_string(reader).unwrap();
        assert!(text.lines().count() < LINES);
        assert_eq!(text.lines().map(count).sum::<usize>(), LINES);
    }

    #[test]
    fn large_lines_wait_only_up_to_a_size() {
        let (_stalled, writer) = io::pipe().unwrap();
        let (mut queue, line) = (Queue::to(writer), vec![b'x'; WAITING_BYTES_MAX / 4]);
        for _ in 0..10 {
            queue.write_all(&line).unwrap();
        }
        assert_eq!(queue.dropped.load(Relaxed), 6);
    }

    #[test]
    fn a_closed_output_fails_nobody() {
        let (_, writer) = io::pipe().unwrap();
        let mut queue = Queue::to(writer);
        fill(&mut queue);
        let (written, answer) = mpsc::channel();
        queue.sender.send(Message::Tell(written)).unwrap();
        assert_eq!(answer.recv(), Ok(()), "its thread runs");
    }
}
