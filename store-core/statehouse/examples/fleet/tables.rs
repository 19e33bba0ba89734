//! The tables and the commands of the fleet.

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::StoreRefusal;

use crate::liveness;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Object)]
pub(crate) struct Agent {
    #[key]
    pub(crate) name: String,
    meta: Meta,
    #[index]
    pub(crate) is_present: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Token {
    /// The SHA-256 of the token, in hexadecimal. So neither the log nor a backup has a secret.
    #[key]
    hash: String,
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

/// Only the operator's port takes this type.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Grant { agent: String, hash: String },
    Revoke { hash: String },
    Submit { id: u64, agent: String },
    Report { agent: String, report: Report },
}

/// What an agent may say. It has no field for the agent's name.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    Heartbeat,
    Finish { id: u64 },
}

impl TypedCommand for Request {
    type Schema = Tables;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<StoreRefusal>> {
        let meta = Meta::default();
        match self {
            Self::Grant { agent, hash } => {
                if hash.len() != 64 || !hash.bytes().all(|it| it.is_ascii_hexdigit()) {
                    // The text may be the token itself, so the refusal does not quote it.
                    let reason =
                        "`hash` must be the SHA-256 of the token, as 64 hexadecimal digits"
                            .to_owned();
                    return Err(StoreRefusal::Invalid { reason }.into());
                }
                if tx.get::<Agent>(agent).is_none() {
                    tx.create(Agent {
                        name: agent.clone(),
                        meta,
                        is_present: false,
                    })?;
                }
                tx.create(Token {
                    hash: hash.to_lowercase(),
                    meta,
                    agent: agent.clone(),
                })?;
            }
            Self::Revoke { hash } => _ = tx.delete::<Token>(&hash.to_lowercase())?,
            Self::Submit { id, agent } => {
                tx.create(Job {
                    id: *id,
                    meta,
                    agent: agent.clone(),
                })?;
            }
            Self::Report { agent, report } => return report.execute(agent, tx),
        }
        Ok(())
    }
}

impl Report {
    fn execute(
        &self,
        agent: &str,
        tx: &mut WriteTx<'_, Tables>,
    ) -> Result<(), ExecuteError<StoreRefusal>> {
        match self {
            Self::Heartbeat => {
                liveness::hear(agent);
                tx.modify_if_changed::<Agent>(agent, |it| it.is_present = true)?;
            }
            Self::Finish { id } => {
                // Another agent's job looks like a missing one.
                if tx.get::<Job>(id).is_none_or(|job| job.agent != agent) {
                    return Err(StoreRefusal::not_found::<Job>(id).into());
                }
                tx.delete::<Job>(id)?;
            }
        }
        Ok(())
    }
}
