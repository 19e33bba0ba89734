//! Compiles a small service of its own, so that a user's crate compiles less after each edit.
//!
//! Much of a service names none of the user's types: the table of receipts, serde's code for a [`StoreRefusal`], and the queues of a
//! reconciler. As with the module of this name in `store-core`, only a debug build reuses them.

use std::pin::Pin;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Query, Store, WriteTx, schema};

use crate::{
    Commands, ExecuteError, Failure, Next, Receipt, Reconciler, Refusal, StoreRefusal, TypedCommand,
};

// Otherwise the page of `Receipt` would list its traits for this schema.
schema! { #[doc(hidden)] struct Samples { Receipt } }

#[derive(Serialize, Deserialize)]
struct Sample;

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
enum Refused {
    #[error(transparent)]
    Store(StoreRefusal),
}

impl Refusal for Refused {
    fn from_store(refusal: StoreRefusal) -> Option<Self> {
        Some(Self::Store(refusal))
    }
}

impl TypedCommand for Sample {
    type Schema = Samples;
    type Reply = ();
    type Error = Refused;

    fn execute(&self, _: &mut WriteTx<'_, Samples>) -> Result<(), ExecuteError<Refused>> {
        Ok(())
    }
}

/// Nothing calls this function. It is public, because the compiler would otherwise leave it out, and the box makes it compile the future.
pub fn precompile() -> Pin<Box<dyn Future<Output = Result<(), Failure>>>> {
    Box::pin(async {
        let store = Store::<Samples>::new(Loopback::new())?;
        Commands::new(&store).send_without_id(&Sample).await?;
        let reconciler = Reconciler::new(&store, Query::<Receipt>::all());
        Err(reconciler.run(|_| async { Ok(Next::Done) }).await.into())
    })
}
