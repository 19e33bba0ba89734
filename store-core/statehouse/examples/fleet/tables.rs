//! The tables and the commands of the fleet.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::{Liveness, Service, StoreRefusal};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
pub(crate) struct Agent {
    #[key]
    name: String,
    meta: Meta,
    #[index]
    pub(crate) is_present: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Token {
    /// The SHA-256 of the token, in hexadecimal. So neither the log nor a backup has a secret.
    #[key]
    pub(crate) hash: String,
    meta: Meta,
    #[references(Agent, cascade)]
    pub(crate) agent: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Agent, cascade)]
    agent: String,
}

schema! { pub(crate) struct Tables { Agent, Token, Job, Receipt } }

/// The first three come from the operator, and the others from an agent.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Grant { agent: String, hash: String },
    Revoke { hash: String },
    Submit { id: u64, agent: String },
    Heartbeat,
    Finish { id: u64 },
}

pub(crate) fn commands(store: &Store<Tables>, service: &mut Service<Tables>) -> Commands<Request> {
    let (present, timeout) = (Agent::BY_IS_PRESENT.eq(&true), Duration::from_secs(30));
    let liveness = Liveness::new(present, |agent, is| agent.is_present = is, timeout);
    service.liveness("liveness", &liveness);
    Commands::with_state(store, liveness)
}

impl ContextCommand for Request {
    type Schema = Tables;
    type State = Liveness<Agent>;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, Tables>,
        context: &CommandContext<'_, Liveness<Agent>>,
    ) -> Result<(), ExecuteError<StoreRefusal>> {
        let invalid = |why: &str| Err(StoreRefusal::Invalid { reason: why.into() }.into());
        let meta = Meta::default();
        match (self, context.caller) {
            (Self::Grant { agent, hash }, None) => {
                if hash.len() != 64 || !hash.bytes().all(|it| it.is_ascii_hexdigit()) {
                    // The text may be the token itself, so the refusal does not quote it.
                    return invalid("`hash` must be the token's SHA-256, as 64 hexadecimal digits");
                }
                let (agent, hash) = (agent.clone(), hash.to_lowercase());
                if tx.get::<Agent>(&agent).is_none() {
                    let name = agent.clone();
                    tx.create(Agent {
                        name,
                        ..Agent::default()
                    })?;
                }
                tx.create(Token { hash, meta, agent })?;
            }
            (Self::Revoke { hash }, None) => _ = tx.delete::<Token>(&hash.to_lowercase())?,
            (Self::Submit { id, agent }, None) => {
                let (id, agent) = (*id, agent.clone());
                tx.create(Job { id, meta, agent })?;
            }
            (Self::Heartbeat, Some(agent)) => context.state.hear(tx, agent)?,
            (Self::Finish { id }, Some(agent)) => {
                // Another agent's job looks like a missing one.
                if tx.get::<Job>(id).is_none_or(|job| job.agent != agent) {
                    return Err(StoreRefusal::not_found::<Job>(id).into());
                }
                tx.delete::<Job>(id)?;
            }
            _ => return invalid("this request belongs to the other port"),
        }
        Ok(())
    }

    /// An agent's report may gain fields, and must still count after a rollback of the service.
    fn drops_unknown_fields(&self) -> bool {
        matches!(self, Self::Finish { .. })
    }
}
