//! One line on a terminal that says what takes so long.

use std::io::{self, Write as _};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Shorter work shows nothing.
const INTERVAL: Duration = Duration::from_millis(500);
const CLEAR_LINE: &str = "\r\x1b[K";

/// Dropping it clears the line.
pub(crate) struct Progress {
    /// Empty while nothing is to be shown. Locked during each write.
    step: Arc<Mutex<String>>,
    /// Dropping it ends the thread.
    drawing: Option<Sender<()>>,
    /// Whether the output of the command would mix with the line.
    pub(crate) shares_terminal: bool,
}

impl Progress {
    pub(crate) fn new(is_shown: bool, shares_terminal: bool) -> Self {
        let (step, (running, ended)) = (Arc::<Mutex<String>>::default(), mpsc::channel());
        let (shown, began) = (Arc::clone(&step), Instant::now());
        let draw = move || {
            while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if let Ok(step) = shown.lock()
                    && !step.is_empty()
                {
                    _ = write!(
                        io::stderr(),
                        "{CLEAR_LINE}{step} ({} s)",
                        began.elapsed().as_secs()
                    );
                }
            }
        };
        let drawing = is_shown.then(|| thread::spawn(draw)).map(|_| running);
        Self {
            step,
            drawing,
            shares_terminal,
        }
    }

    pub(crate) fn show(&self, step: impl Into<String>) {
        *self.step.lock().unwrap_or_else(PoisonError::into_inner) = step.into();
    }

    pub(crate) fn clear(&self) {
        self.show("");
        if self.drawing.is_some() {
            _ = write!(io::stderr(), "{CLEAR_LINE}");
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.clear();
    }
}
