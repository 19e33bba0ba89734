//! A release whose index function panics on a stored object.

use std::sync::Arc;

use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Index, Meta, Object, Store, schema};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(table = "task")]
struct OldTask {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "task", index = BY_SLOT)]
struct Task {
    #[key]
    id: u64,
    meta: Meta,
}

const BY_SLOT: Index<Task, u64> = Index::non_unique("slot", |task, keys| {
    assert!(task.id != 3, "no such slot");
    keys.push(&task.id);
});

schema! { struct Old { OldTask } }
schema! { struct New { Task } }

/// The start panicked, or said only that a thread had.
#[test]
fn the_start_fails_with_the_table_and_the_version() {
    // In the log, in a small checkpoint, and in one that several threads index.
    for (has_checkpoint, more, version) in [(false, 0, 5), (true, 0, 5), (true, 50_000, 55)] {
        let dir = tempfile::tempdir().unwrap();
        let log = Arc::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap());
        let old = Store::<Old>::new(Arc::clone(&log)).unwrap();
        let task = |id| OldTask {
            id,
            ..OldTask::default()
        };
        for id in 1..=5 {
            old.update(|tx| tx.create(task(id))).unwrap();
        }
        for first in (10..10 + more).step_by(1_000) {
            let ids = first..first + 1_000;
            old.update(|tx| ids.clone().try_for_each(|id| tx.create(task(id)).map(drop)))
                .unwrap();
        }
        if has_checkpoint {
            log.compact_now().unwrap();
        }
        let digest = old.view().digest();
        old.close();

        let log = Journal::open_or_create(&dir, JournalOptions::default()).unwrap();
        let error = Store::<New>::new(log).unwrap_err().to_string();
        for part in [
            "table `task`",
            &format!("version {version}:"),
            "no such slot",
        ] {
            assert!(error.contains(part), "`{part}` is not in: {error}");
        }
        let log = Journal::open_or_create(&dir, JournalOptions::default()).unwrap();
        assert_eq!(Store::<Old>::new(log).unwrap().view().digest(), digest);
    }
}
