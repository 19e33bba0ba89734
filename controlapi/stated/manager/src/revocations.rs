//! The leader's loop that moves waiting revocations into the cluster's list, and deletes ended ones. `controlapi` explains both.

use std::mem::replace;
use std::time::Duration;

use controlapi::internal::{forget_records, has_records, list_records};
use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

use super::background::write_each;

/// How often the leader checks whether its clock was set back, and after how many checks it lists the records anyway.
const CHECK_EVERY: Duration = Duration::from_secs(1);
const CHECKS_PER_LISTING: usize = 60;
/// A revocation is deleted once it has ended by all readings of the clock in so many checks, which take six hours.
const CHECKS_PER_DELETION: usize = 360 * CHECKS_PER_LISTING;

/// Lists and deletes the records when they are due, until the store accepts no more writes.
pub async fn keep_listed(store: Store<Orchestration>) {
    let mut last = store.now();
    let mut earliest = last;
    for check in (0..CHECKS_PER_DELETION).cycle() {
        let now = store.now();
        let was_set_back = now < replace(&mut last, now);
        let is_due = check % CHECKS_PER_LISTING == 0 || was_set_back;
        if is_due
            && has_records(&store)
            && !write_each(&store, &[()], |tx, ()| list_records(tx)).await
        {
            return;
        }
        earliest = earliest.min(now);
        if check + 1 == CHECKS_PER_DELETION {
            let passed = replace(&mut earliest, now);
            if !write_each(&store, &[()], |tx, ()| forget_records(tx, passed)).await {
                return;
            }
        }
        sleep(CHECK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use controlapi::internal::is_revoked;
    use proposer::Loopback;
    use store_objects::IdSource;
    use store_objects::wire::Extension;

    use super::*;
    use crate::bootstrap::bootstrap;

    #[tokio::test(start_paused = true)]
    async fn an_ended_revocation_is_deleted_only_after_hours() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        let record = Extension {
            id: "statehouse.revoked.old".to_owned(),
            description: "2020-01-01T00:00:00Z".to_owned(),
            ..Extension::default()
        };
        store.update(|tx| tx.create(record.clone())).unwrap();
        tokio::spawn(keep_listed(store.clone()));
        sleep(Duration::from_hours(5)).await;
        assert!(is_revoked(&store.view(), "old"));
        sleep(Duration::from_hours(2)).await;
        assert!(!is_revoked(&store.view(), "old"));
    }
}
