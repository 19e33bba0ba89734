//! Notices which agents are gone. The leader keeps the heartbeats in memory, and stores only that an agent has come or gone.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, mem};

use futures_util::future::join_all;
use store_core::{
    KeyBuf, Kind, Object, Query, Read as _, Schema, Store, TransactionError, UpdateError, WriteTx,
};
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

const ROUND: Duration = Duration::from_secs(1);
/// The number of agents that the leader declares gone at once. Their writes share flushes.
const AT_ONCE: usize = 64;

type Key = Box<[u8]>;

/// Tracks the heartbeats of the agents in a table. Give one clone to your commands as their state, and one to
/// [`Service::liveness`](crate::Service::liveness).
///
/// - **A silent agent is declared gone after the timeout,** and a little more: the leader counts rounds of a second. Its next heartbeat
///   brings it back.
/// - **A healthy agent stays present through an election, and through an outage of the log.** A new leader counts from zero. A round counts
///   only once an empty transaction and a linearizable read have got through. All counts begin again if these fail, or take half the
///   timeout, or if the leader has no place for a connection. They stand still while the leader is frozen.
/// - **A heartbeat writes nothing** unless the agent was gone, so an idle fleet adds nothing to the log.
///
/// Nobody can tell a dead agent from one that is cut off. If you give its work to others, the first agent may still be doing it.
pub struct Liveness<O>(Arc<Shared<O>>);

struct Shared<O> {
    present: Query<O>,
    set_present: fn(&mut O, bool),
    rounds_max: u128,
    /// The agents that were heard since the last round began.
    heard: Mutex<HashSet<Key>>,
}

impl<O: Object + Clone + PartialEq> Liveness<O> {
    /// `present` finds the agents that are not gone. `set_present` makes an agent match that query or not, and changes nothing otherwise.
    ///
    /// Choose a timeout of several heartbeats, which outlasts an agent's search for another server.
    #[must_use]
    pub fn new(present: Query<O>, set_present: fn(&mut O, bool), timeout: Duration) -> Self {
        Self(Arc::new(Shared {
            present,
            set_present,
            rounds_max: timeout.as_nanos().div_ceil(ROUND.as_nanos()).max(1),
            heard: Mutex::default(),
        }))
    }

    /// Notes a heartbeat, and marks its agent as present. Call it in a command, which runs on the leader.
    ///
    /// # Errors
    /// Like [`WriteTx::modify`].
    pub fn hear<S: Schema>(
        &self,
        tx: &mut WriteTx<'_, S>,
        agent: &O::Key,
    ) -> Result<(), UpdateError>
    where
        O: Kind<S>,
    {
        tx.modify_if_changed::<O>(agent, |it| (self.0.set_present)(it, true))?;
        self.heard().insert(encoded::<O>(agent));
        Ok(())
    }

    /// Counts rounds until one fails, as in an outage of the log, in which no agent can be heard.
    pub(crate) async fn count_rounds<S: Schema>(self, store: Store<S>) -> Result<(), Failure>
    where
        O: Kind<S>,
    {
        let (mut silence, mut turned_away) = (HashMap::new(), store.turned_away());
        loop {
            sleep(ROUND).await;
            let began = Instant::now();
            // A heartbeat is a transaction, and may wait behind other writes while reads go on.
            store.update_async(|_| Ok::<_, !>(())).await?;
            let view = store.view_latest().await?;
            let is_slow = 2 * began.elapsed().as_nanos() >= self.0.rounds_max * ROUND.as_nanos();
            let is_crowded = mem::replace(&mut turned_away, store.turned_away()) != turned_away;
            if is_slow || is_crowded {
                silence.clear();
            }
            let (heard, before) = (mem::take(&mut *self.heard()), mem::take(&mut silence));
            let mut silent = Vec::new();
            for agent in view.find(self.0.present.clone()) {
                let key = encoded::<O>(agent.key());
                if !heard.contains(&key) {
                    let rounds = before.get(&key).map_or(1, |rounds| rounds + 1);
                    silent.extend((rounds >= self.0.rounds_max).then(|| Arc::clone(agent)));
                    silence.insert(key, rounds);
                }
            }
            drop(view);
            for agents in silent.chunks(AT_ONCE) {
                let declared =
                    Vec::from_iter(agents.iter().map(|it| self.declare_gone(&store, it)));
                join_all(declared)
                    .await
                    .into_iter()
                    .collect::<Result<(), _>>()?;
            }
        }
    }

    async fn declare_gone<S: Schema>(&self, store: &Store<S>, agent: &O) -> Result<(), Failure>
    where
        O: Kind<S>,
    {
        let key = encoded::<O>(agent.key());
        let declared = store.update_async(|tx| {
            // A heartbeat or a deletion may have come first.
            if self.heard().contains(&key) || tx.get::<O>(agent.key()).is_none() {
                return Ok(None);
            }
            tx.modify_if_changed::<O>(agent.key(), |it| (self.0.set_present)(it, false))
        });
        match declared.await {
            // The other agents must not wait for this one.
            Err(TransactionError::Rejected(error)) => {
                tracing::warn!(key = ?agent.key(), "cannot declare an agent gone: {error}");
            }
            outcome => _ = outcome?,
        }
        Ok(())
    }

    fn heard(&self) -> MutexGuard<'_, HashSet<Key>> {
        self.0.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn encoded<O: Object>(key: &O::Key) -> Key {
    KeyBuf::of(key).as_slice().into()
}

impl<O> Clone for Liveness<O> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<O> fmt::Debug for Liveness<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Liveness")
            .field("present", &self.0.present)
            .finish_non_exhaustive()
    }
}
