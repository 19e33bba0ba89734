//! A command deletes a cascade at once if that fits beside its receipt, and otherwise in portions.

use proposer::testing::Minimal;
use proposer::{Loopback, Proposer};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, ReferenceError, Store, StoreOptions, WriteTx, schema};
use store_service::{Commands, ExecuteError, Receipt, RequestId, StoreRefusal, TypedCommand};

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Node {
    #[key]
    id: u64,
    #[references(Self, cascade)]
    parent: u64,
    meta: Meta,
}

schema! { struct Tree { Node, Receipt } }

/// Deletes node 0, or a portion of its cascade if that is allowed. The reply says whether more is left.
#[derive(Serialize, Deserialize)]
struct Delete(bool);

impl TypedCommand for Delete {
    type Schema = Tree;
    type Reply = bool;
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tree>) -> Result<bool, ExecuteError<StoreRefusal>> {
        match tx.delete::<Node>(&0) {
            Err(error)
                if self.0
                    && matches!(error.rule(), Some(ReferenceError::CascadeTooLarge { .. })) =>
            {
                Ok(tx.delete_cascade_portion::<Node>(&0)?.more)
            }
            other => Ok(other.map(|_| false)?),
        }
    }
}

/// Regression: the command failed if the cascade fitted into the transaction, but the receipt did not.
#[tokio::test(start_paused = true)]
async fn a_cascade_in_a_command_commits_or_is_too_large_at_every_size() {
    for nodes in 1..40 {
        for (log, transaction_changes_max) in [
            (Box::new(Loopback::new()) as Box<dyn Proposer>, 12),
            (
                Box::new(Loopback::new().with_payload_bytes_max(1_200)),
                1_000,
            ),
            (Box::new(Minimal::new(1_200)), 1_000),
        ] {
            let options = StoreOptions {
                transaction_changes_max,
                ..StoreOptions::default()
            };
            let store = Store::<Tree>::with_options(log, options).unwrap();
            for id in 0..nodes {
                store
                    .update(|tx| {
                        tx.create(Node {
                            id,
                            ..Node::default()
                        })
                    })
                    .unwrap();
            }
            let commands = Commands::new(&store);
            if nodes == 39 {
                let whole = commands.send(&RequestId::random(), &Delete(false)).await;
                assert_eq!(whole.unwrap_err().http_status(), 422);
            }
            while commands
                .send(&RequestId::random(), &Delete(true))
                .await
                .unwrap()
                .value
            {}
            assert!(store.view().is_empty::<Node>());
        }
    }
}
