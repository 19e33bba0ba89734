//! `statectl` on a manager that has no leader.

use stated_testing::managers::start_three;

use crate::statectl::{Ended, statectl};

/// Regression: commands showed an old state and succeeded, and changes failed as "not found" because of it.
#[tokio::test]
async fn an_old_state_is_used_only_on_request_and_refuses_no_change() {
    let [mut first, mut second, third] = start_three().await;
    let run = |words: &str| Ended::of(statectl(third.server.socket()).args(words.split(' ')), "x");
    assert_eq!(run("config create known -").code, 0);
    assert_eq!(run("config ls").err, "");
    let backup = third.directory.path().join("backup");
    let save = format!("save {}", backup.display());
    assert_eq!(run(&save).code, 0);
    first.kill();
    second.kill();

    for words in ["config ls", "config inspect known"] {
        let shown = run(&format!("{words} --allow-stale"));
        assert!(shown.code == 0 && shown.out.contains("known"), "{shown:?}");
        assert_eq!(shown.err.matches("may be old").count(), 1, "{shown:?}");
    }
    for words in ["config ls", "cluster join-token manager", &save] {
        let refused = run(words);
        assert_eq!((refused.code, &*refused.out), (3, ""), "{refused:?}");
        assert!(refused.err.contains("--allow-stale"), "{refused:?}");
    }
    for words in [
        "cluster status",
        &format!("{save} --allow-stale"),
        &format!("restore --dry-run {}", backup.display()),
    ] {
        let ended = run(words);
        assert_eq!(ended.code, 0, "{ended:?}");
    }
    let refused = run("config rm other --allow-stale");
    assert!(
        refused.code == 3 && refused.err.contains("only 1 of 3"),
        "{refused:?}"
    );
    assert!(run("cluster unlock").err.contains("not locked"));
}
