//! The leader's loop that moves waiting revocations into the cluster's list. `control-core` explains why they wait.

use std::time::Duration;

use control_core::plumbing::{has_earlier_manager, has_records, list_records};
use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

use super::background::write_each;

/// How often the leader looks for managers that do not know records, and after how many looks it lists the records anyway.
const CHECK_EVERY: Duration = Duration::from_secs(1);
const CHECKS_PER_LISTING: usize = 60;

/// Lists the records when they are due, until the store accepts no more writes.
pub async fn keep_listed(store: Store<Orchestration>) {
    for check in (0..CHECKS_PER_LISTING).cycle() {
        let is_due = check == 0 || has_earlier_manager(&store.view());
        if is_due
            && has_records(&store)
            && !write_each(&store, &[()], |tx, ()| list_records(tx)).await
        {
            return;
        }
        sleep(CHECK_EVERY).await;
    }
}
