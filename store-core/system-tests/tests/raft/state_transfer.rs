//! A member that misses too much of the log gets a checkpoint.

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::support::until;
use proposer::testing::{Blob, End, Recorder};
use proposer::{Proposer, Replica};
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};

const STATE_BYTES: usize = 4_000_000;
const BYTES_PER_SECOND: u64 = 1_000_000;

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_state_is_sent_at_a_limited_rate_and_continues_after_a_broken_connection() {
    let (dir, network) = (tempfile::tempdir().unwrap(), InProcess::new());
    let storage = |name: &str| Storage::open(dir.path().join(name)).unwrap();
    let file = |name: &str| std::fs::metadata(dir.path().join(name));
    let options = RaftOptions {
        entries_kept: 0,
        state_bytes_per_second: BYTES_PER_SECOND,
        ..RaftOptions::default()
    };

    let (id, transport) = (MemberId::new(1), network.member("one"));
    let one = Raft::builder(id)
        .transport(transport)
        .storage(storage("one"))
        .options(options.clone())
        .bootstrap()
        .unwrap();
    let recorder = Arc::new(Recorder::new());
    one.start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .unwrap();
    for seed in 0..4 {
        let id = recorder.submit(&one, Blob::new(seed, STATE_BYTES / 4));
        assert_eq!(recorder.wait(id.unwrap()), End::Applied);
    }
    // The only checkpoint. A later one, of either member, would be another file.
    one.compact_now().wait().unwrap();

    let (id, transport) = (MemberId::new(2), network.member("two"));
    let two = Raft::builder(id)
        .transport(transport)
        .storage(storage("two"))
        .options(options)
        .join()
        .unwrap();
    two.start(Arc::new(Recorder::new()) as Arc<dyn Replica>)
        .unwrap();
    let began = Instant::now();
    let added = one.add(id, "two");
    let unfinished = until("a part of the state", || {
        let part = file("two/states/state-0.part").ok()?;
        (part.len() > 500_000).then_some(part)
    });
    network.isolate("two");
    network.reconnect("two");
    added.wait().unwrap();
    let whole = until("the whole state", || file("two/states/state").ok());
    assert_eq!(whole.ino(), unfinished.ino(), "the same file was continued");
    let fastest = Duration::from_secs(STATE_BYTES as u64 / BYTES_PER_SECOND) / 2;
    assert!(began.elapsed() > fastest, "{:?}", began.elapsed());
}
