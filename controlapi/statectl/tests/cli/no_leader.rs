//! `statectl` on a manager that has no leader.

use control_testing::managers::start_three;

use crate::statectl::{Ended, statectl};

/// Regression: commands showed an old state without a word, and changes failed as "not found" because of it.
#[tokio::test]
#[ignore = "needs both programs: cargo xtask ci ignored"]
async fn an_old_state_is_shown_with_a_warning_and_refuses_no_change() {
    let [mut first, mut second, third] = start_three().await;
    let run = |words: &str| Ended::of(statectl(third.server.socket()).args(words.split(' ')), "x");
    assert_eq!(run("config create known -").code, 0);
    assert_eq!(run("config ls").err, "");
    first.kill();
    second.kill();

    for words in ["config ls", "config inspect known"] {
        let shown = run(words);
        assert!(shown.code == 0 && shown.out.contains("known"), "{shown:?}");
        assert_eq!(shown.err.matches("may be old").count(), 1, "{shown:?}");
    }
    let refused = run("config rm other");
    assert!(
        refused.code == 3 && refused.err.contains("only 1 of 3"),
        "{refused:?}"
    );
    assert!(run("cluster unlock").err.contains("not locked"));
}
