//! Opens a state directory of release 0.1.0, and expects all its objects.

use std::fs;
use std::path::Path;

use proposer_journal::{Journal, JournalOptions};
use store_core::{Read as _, Store};
use store_objects::wire::{Config, Secret, Service};
use store_objects::{Annotated as _, Id, Orchestration};

#[test]
fn a_state_directory_of_release_0_1_0_opens() {
    let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/release-0.1.0");
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("log")).unwrap();
    for file in ["state-00000000000000000002", "log/00000000000000000001.wal"] {
        fs::copy(from.join(file), dir.path().join(file)).unwrap();
    }
    // The second start also reads what the first one wrote next to the old files.
    for _ in 0..2 {
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
        let store = Store::<Orchestration>::new(journal).unwrap();
        let view = store.view();
        assert_eq!(view.version().get(), 5);
        assert!(view.get::<Service>(Id::new("service1")).is_none());
        assert_eq!(
            view.get::<Service>(Id::new("service2")).unwrap().name(),
            "api"
        );
        assert_eq!(
            view.get::<Config>(Id::new("config1")).unwrap().name(),
            "site"
        );
        let secret = view.get::<Secret>(Id::new("secret1")).unwrap();
        assert_eq!(secret.spec.as_ref().unwrap().data, b"hunter2");
        store.close();
    }
}
