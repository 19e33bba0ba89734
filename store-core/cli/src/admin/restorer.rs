//! The service's half of a restore. It reads the whole backup before it changes anything.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, BufReader};
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, MutexGuard, PoisonError, TryLockError};

use proposer::{AbortReason, Key, RestoreError};
use store_core::internal::offline::{self, unknown_fields};
use store_core::{Event, RestoreStateError, Schema, Snapshot, Store, TransactionError};

use crate::Result;
use crate::admin::message::{self, Answer};
use crate::admin::status::check_leader;
use crate::format::describe_unknown;
use crate::place::Place;

/// The preview names this many keys for each table and kind of change.
const KEYS_SHOWN_MAX: usize = 5;

/// Runs one restore at a time, because each holds a further state in memory.
#[derive(Default)]
pub(super) struct Restorer(Mutex<()>);

impl Restorer {
    /// Waits for the turn of an `init`, which holds a further state, too. It may follow a killed command whose request has not ended yet.
    pub(super) fn await_turn(&self) -> MutexGuard<'_, ()> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads a backup from the stream, compares it with the state, and restores it if that is confirmed.
    pub(super) fn run<S: Schema>(
        &self,
        store: &Store<S>,
        place: Option<&Place>,
        stream: &UnixStream,
        key: Option<Key>,
        is_confirmed: bool,
    ) -> Result<String> {
        let turn = self.0.try_lock();
        if let Err(TryLockError::WouldBlock) = turn {
            return Err("another restore is running; try again when it has ended".into());
        }
        // Before the command has sent a large backup in vain.
        check_leader(store, "restores")?;
        message::send(stream, &Answer::Ready)?;
        // If the command was interrupted meanwhile, it cannot get the comparison, which cancels the restore.
        let from = &mut BufReader::new(stream);
        let restored = store.restore_if(from, key, &mut |saved| {
            let place = place.map_or(String::new(), |it| it.line() + "\n");
            let current = store.view();
            let comparison = compare(&current, saved)
                + &describe_changes(&current, saved)
                + &place
                + &describe_unknown(&unknown_fields(saved));
            message::send(stream, &Answer::Comparison(comparison)).is_ok() && is_confirmed
        });
        let why = match restored {
            Ok(Some(version)) => {
                let epoch = store.view().epoch();
                return Ok(format!("restored as version {version} of epoch {epoch}"));
            }
            Ok(None) => {
                "a restore loses all writes after its backup, so it needs `--yes`".to_owned()
            }
            Err(RestoreStateError::Saved(error)) => advise(&error),
            Err(RestoreStateError::Transaction(TransactionError::Aborted(
                reason @ AbortReason::OverQuota { .. },
            ))) => reason.to_string(),
            Err(error) => return Err(error.into()),
        };
        Err(format!("nothing was changed: {why}").into())
    }
}

fn advise(error: &RestoreError) -> String {
    match error {
        RestoreError::MissingKey | RestoreError::WrongKey => format!("{error} (`--key-file`)"),
        RestoreError::Io(error) if error.kind() == io::ErrorKind::WouldBlock => {
            "the backup has stalled before its end; send it again".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Returns a table with the epoch, the version and the counts of both states.
fn compare<S: Schema>(current: &Snapshot<S>, backup: &Snapshot<S>) -> String {
    let column = |title: &str, state: &Snapshot<S>| {
        let head = [
            title.to_owned(),
            state.epoch().to_string(),
            state.version().to_string(),
        ];
        let counts = state.table_sizes().map(|(_, len)| len.to_string());
        head.into_iter().chain(counts).collect::<Vec<_>>()
    };
    let mut names = ["", "epoch", "version"].map(str::to_owned).to_vec();
    names.extend(
        current
            .table_sizes()
            .map(|(name, _)| format!("table {name}")),
    );
    let (current, backup) = (column("CURRENT", current), column("BACKUP", backup));
    let [first, second] =
        [&names, &current].map(|it| it.iter().map(String::len).fold(0, usize::max));
    let mut text = String::new();
    for ((name, current), backup) in names.iter().zip(current).zip(backup) {
        _ = writeln!(text, "{name:first$}  {current:second$}  {backup}");
    }
    text
}

/// Returns a line for each table and kind of change that a restore would make, with the number of objects and the first keys.
fn describe_changes<S: Schema>(current: &Snapshot<S>, backup: &Snapshot<S>) -> String {
    let mut groups: BTreeMap<_, (usize, Vec<String>)> = BTreeMap::new();
    for event in offline::difference(current, backup) {
        let verb = match event {
            Event::Created(_) => "creates",
            Event::Updated { .. } => "changes",
            Event::Deleted(_) => "deletes",
        };
        let (count, keys) = groups.entry((event.object().table(), verb)).or_default();
        *count += 1;
        if keys.len() < KEYS_SHOWN_MAX {
            keys.push(offline::excerpt(&offline::key_text(event.object())));
        }
    }
    if groups.is_empty() {
        return "\nThe restore changes no object.\n".to_owned();
    }
    let mut text = "\nThe restore:\n".to_owned();
    for ((table, verb), (count, keys)) in groups {
        let more = if count > keys.len() { ", …" } else { "" };
        _ = writeln!(
            text,
            "  {verb} {count} of table {table}: {}{more}",
            keys.join(", ")
        );
    }
    text
}
