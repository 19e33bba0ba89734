//! Other threads decode a long log ahead of its application. The replica and the caller see the same as with a short one.

use std::fs;
use std::sync::Arc;

use proposer::testing::{Blob, End, Recorder};
use proposer::{Applied, Proposer as _, StartError};
use proposer_journal::{Journal, JournalOptions};

use crate::common::{Hooked, log_files, start};

#[test]
fn entries_keep_their_order_and_the_first_fault_ends_the_start() {
    let dir = tempfile::tempdir().unwrap();
    // Two files are large enough for threads, and the last is not.
    let options = JournalOptions {
        file_entries_max: 40,
        ..JournalOptions::default()
    };
    let entries: Vec<_> = (0..90)
        .map(|seed| Blob::from(&*vec![seed; 110_000]))
        .collect();
    let (journal, recorder) = start(dir.path(), &options).unwrap();
    for entry in &entries {
        let id = recorder.submit(&journal, entry.clone()).unwrap();
        assert_eq!(recorder.wait(id), End::Applied);
    }
    drop(journal);
    assert_eq!(start(dir.path(), &options).unwrap().1.payloads(), entries);

    let files = log_files(dir.path());
    let mut bytes = fs::read(&files[2]).unwrap();
    // Within version 84. The first file also has the record of a leadership.
    bytes[500_000] ^= 1;
    fs::write(&files[2], bytes).unwrap();
    for refused in [1, 20, 39, 40, 83, 85] {
        let recorder = Arc::new(Recorder::new());
        let mut replica = Hooked::new(&recorder);
        replica.on_apply = Box::new(move |id| {
            (id.version.get() == refused as u64).then(|| Applied::Diverged("no".to_owned()))
        });
        let journal = Journal::open_or_create(dir.path(), options.clone()).unwrap();
        match journal.start(Arc::new(replica)).unwrap_err() {
            StartError::Incompatible { path, what } => {
                assert!(what.contains(&format!("transaction {refused} ")), "{what}");
                assert_eq!(path, files[refused / 40].display().to_string());
            }
            StartError::Damaged { intact, .. } => assert_eq!((refused, intact.get()), (85, 83)),
            other => panic!("{other}"),
        }
        assert_eq!(recorder.payloads(), entries[..refused.min(84) - 1]);
    }
}
