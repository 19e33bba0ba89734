//! Messages to the writing thread.

use std::any::Any;
use std::collections::VecDeque;
use std::io;

use crossbeam_channel::Sender;

use proposer::{LogPosition, Proposal};

/// A command for the writing thread. The thread ends when all senders are dropped.
pub(super) enum Command {
    /// Commit a proposal; with the size of its payload.
    Commit(Proposal, usize),
    /// Save the state, compact the log, then send the result.
    Compact(Sender<io::Result<LogPosition>>),
    /// Continue in a file that needs no conversion, then send its number.
    Rotate(Sender<io::Result<u64>>),
    /// Look for the result of a save, and for a proposal that its caller has left. The writer may have taken either already.
    Wake,
}

/// Proposals, each with the size of its payload.
pub(super) type Group = VecDeque<(Proposal, usize)>;

/// Returns the text of a panic, as a reason for a failure.
#[must_use]
pub fn panicked(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    format!("the thread panicked: {}", text.unwrap_or("no message"))
}
