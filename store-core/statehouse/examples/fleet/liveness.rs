//! The leader keeps the heartbeats in memory, and stores only that an agent has come or gone.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use statehouse::prelude::*;

use crate::tables::{Agent, Tables};

const ROUND: Duration = Duration::from_secs(1);
/// An agent is gone after this many rounds without a heartbeat.
const SILENT_ROUNDS_MAX: u32 = 30;

/// For each agent, the rounds since its last heartbeat. Only the leader runs commands, so only its copy is in use.
fn silence() -> MutexGuard<'static, BTreeMap<String, u32>> {
    static SILENCE: Mutex<BTreeMap<String, u32>> = Mutex::new(BTreeMap::new());
    SILENCE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A command may run several times, which does no harm here.
pub(crate) fn hear(agent: &str) {
    silence().remove(agent);
}

/// Run this while the process leads.
pub(crate) async fn find_silent_agents(store: &Store<Tables>) {
    loop {
        silence().clear();
        while count_round(store).await.is_ok() {}
    }
}

/// Fails during an outage of the log, in which no agent can be heard.
async fn count_round(store: &Store<Tables>) -> Result<(), Failure> {
    tokio::time::sleep(ROUND).await;
    let view = store.view_latest().await?;
    for agent in view.find(Agent::BY_IS_PRESENT.eq(&true)) {
        *silence().entry(agent.name.clone()).or_default() += 1;
        let is_silent = || silence().get(&agent.name) > Some(&SILENT_ROUNDS_MAX);
        if is_silent() {
            // A heartbeat may come first, so the transaction looks again.
            let judge = |it: &mut Agent| it.is_present = !is_silent();
            store
                .update_async(|tx| tx.modify_if_changed::<Agent>(&agent.name, judge))
                .await?;
            silence().remove(&agent.name);
        }
    }
    Ok(())
}
