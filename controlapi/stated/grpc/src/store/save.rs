//! Sends the committed state in parts.

use std::cell::Cell;
use std::io::{self, Write};

use controlapi::Refusal;
use controlapi_rpc::statehouse::SaveResponse;
use store_core::Store;
use store_core::internal::Progress;
use store_objects::Orchestration;
use tokio::task::spawn_blocking;
use tonic::Response;

use crate::streams::{Messages, Sender, channel};

/// Maximum size of a part in bytes. Clients accept messages of up to 4 MiB by default.
const PART_BYTES: usize = 1 << 20;

/// Returns the backup. If the client stops reading, saving waits; if it disconnects, saving ends.
pub(super) fn save(store: Store<Orchestration>) -> Response<Messages<SaveResponse>> {
    let (sender, messages) = channel();
    spawn_blocking(move || {
        let progress = Cell::new(None);
        let parts = Parts {
            sender: &sender,
            progress: &progress,
        };
        let saved = store.save_plain_with(parts, |now| progress.set(Some(now)));
        let last = match saved {
            Ok(position) => Ok(SaveResponse {
                version: position.version.get(),
                ..response(progress.get())
            }),
            Err(error) => Err(Refusal::Unforeseen(error.to_string()).into()),
        };
        // Fails if the client has disconnected.
        let _ = sender.blocking_send(last);
    });
    Response::new(messages)
}

/// Returns a response without data.
fn response(progress: Option<Progress>) -> SaveResponse {
    let objects = progress.map(|progress| progress.objects);
    let total = progress.map(|progress| progress.objects_total);
    SaveResponse {
        objects: objects.unwrap_or_default(),
        objects_total: total.unwrap_or_default(),
        ..SaveResponse::default()
    }
}

/// Sends what is written to it.
struct Parts<'a> {
    sender: &'a Sender<SaveResponse>,
    progress: &'a Cell<Option<Progress>>,
}

impl Write for Parts<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = &bytes[..bytes.len().min(PART_BYTES)];
        let response = SaveResponse {
            data: part.to_vec().into(),
            ..response(self.progress.get())
        };
        let sent = self.sender.blocking_send(Ok(response));
        sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
