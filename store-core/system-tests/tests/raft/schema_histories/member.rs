//! Three releases of a flag service, and a member that runs any of them.

use std::sync::Arc;
use std::time::Duration;

use proposer::{Cluster, Proposer as _};
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Request, Storage};
use serde::{Deserialize, Serialize};
use store_core::{
    Kind, Meta, Object, Read as _, Schema, Store, Stowed, Version, WriteError, schema,
};
use store_inspect::Inspector;
use store_service::compare_members;
use tokio::runtime::Runtime;

/// Release 1.
#[derive(Debug, Serialize, Deserialize, Object)]
struct Flag {
    #[key]
    id: u64,
    alias: u64,
    meta: Meta,
}

/// Release 2 adds a unique index and a field.
#[derive(Debug, Default, Serialize, Deserialize, Object)]
#[object(table = "flag")]
pub(super) struct Flag2 {
    #[key]
    pub(super) id: u64,
    #[unique]
    pub(super) alias: u64,
    pub(super) owner: Option<u64>,
    pub(super) meta: Meta,
}

/// Release 3 converts the alias, and stows the owner.
#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "flag", format = 2, older(1 = Flag2))]
struct Flag3 {
    #[key]
    id: u64,
    #[unique]
    alias: String,
    owner: Stowed<Option<u64>>,
    meta: Meta,
}

/// A build that calls itself release 3, but has another conversion. No start can detect that.
pub(super) const ODD_THREE: u8 = 4;

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "flag", format = 2, older(1 = Flag2))]
struct OddFlag {
    #[key]
    id: u64,
    #[unique]
    alias: String,
    owner: Stowed<Option<u64>>,
    meta: Meta,
}

impl From<Flag2> for OddFlag {
    fn from(old: Flag2) -> Self {
        let Flag3 {
            id,
            alias,
            owner,
            meta,
        } = old.into();
        Self {
            id,
            alias: alias + "!",
            owner,
            meta,
        }
    }
}

schema! { struct OddThree { OddFlag } }
schema! { struct One { Flag } }
schema! { struct Two { Flag2 } }
schema! { struct Three { Flag3 } }

impl From<Flag2> for Flag {
    fn from(
        Flag2 {
            id, alias, meta, ..
        }: Flag2,
    ) -> Self {
        Self { id, alias, meta }
    }
}

impl From<Flag2> for Flag3 {
    fn from(old: Flag2) -> Self {
        Self {
            id: old.id,
            alias: old.alias.to_string(),
            owner: Stowed::new(&old.owner).unwrap(),
            meta: old.meta,
        }
    }
}

/// A call of the operator.
#[derive(Clone, Copy, Debug)]
pub(super) enum Order {
    Add(u64),
    Replace(u64, u64),
    CatchUp,
    Compact,
}

pub(super) trait Member: Send + Sync {
    /// Writes a flag, or deletes it. Returns whether that is committed.
    fn write(&self, flag: Flag2, is_deleted: bool) -> bool;
    fn order(&self, order: Order) -> Request<()>;
    fn hand_over(&self);
    fn cluster(&self) -> &dyn Cluster;
    fn routes(&self) -> axum::Router;
    /// Returns the version and the objects. Panics if the member has failed.
    fn state(&self) -> (Version, String);
    fn stop(&self);
}

struct Running<S: Schema, O>(Arc<Raft>, Store<S>, fn(Flag2) -> O);

impl<S: Schema, O: Kind<S, Key = u64>> Member for Running<S, O> {
    fn write(&self, flag: Flag2, is_deleted: bool) -> bool {
        let pending = self.1.submit(|tx| -> Result<_, WriteError> {
            if is_deleted {
                Ok(tx.delete::<O>(&flag.id)?)
            } else {
                tx.upsert(self.2(flag))
            }
        });
        pending.wait().is_ok()
    }

    fn order(&self, order: Order) -> Request<()> {
        let id = MemberId::new;
        match order {
            Order::Add(new) => self.0.add_member(id(new), new.to_string()),
            Order::Replace(old, new) => self.0.replace_member(id(old), id(new), new.to_string()),
            Order::CatchUp => self.0.catch_up(),
            Order::Compact => self.0.compact_now(),
        }
    }

    fn hand_over(&self) {
        _ = self.0.hand_over().wait();
    }

    fn cluster(&self) -> &dyn Cluster {
        self.0.cluster().unwrap()
    }

    fn routes(&self) -> axum::Router {
        Inspector::new(&self.1).without_token().router()
    }

    fn state(&self) -> (Version, String) {
        let failure = self
            .1
            .failure()
            .filter(|reason| *reason != store_core::AbortReason::Removed);
        assert_eq!(failure, None);
        let view = self.1.partial_view();
        view.check_invariants();
        let flags: Vec<_> = (0..super::FLAGS).map(|id| view.get::<O>(&id)).collect();
        (view.version(), format!("{flags:?}"))
    }

    fn stop(&self) {
        self.1.close();
    }
}

/// Starts a member. The first one bootstraps the cluster.
pub(super) fn start(release: u8, id: u64, place: Place<'_>) -> Arc<dyn Member> {
    let start = [
        run::<One, Flag>,
        run::<Two, Flag2>,
        run::<Three, Flag3>,
        run::<OddThree, OddFlag>,
    ];
    let name = if release == ODD_THREE { 3 } else { release };
    start[usize::from(release) - 1](name, id, place)
}

type Place<'a> = (&'a InProcess, &'a Storage, &'a Runtime);

fn run<S: Schema, O: Kind<S, Key = u64> + From<Flag2>>(
    release: u8,
    id: u64,
    (network, storage, runtime): Place<'_>,
) -> Arc<dyn Member> {
    let options = RaftOptions {
        election_timeout: Duration::from_millis(150),
        commit_timeout: Duration::from_secs(2),
        ..RaftOptions::default()
    };
    let member = Raft::builder(MemberId::new(id)).options(options);
    let member = member
        .transport(network.member(&id.to_string()))
        .storage(storage.clone());
    let raft = Arc::new(
        if id == 1 {
            member.bootstrap()
        } else {
            member.join()
        }
        .unwrap(),
    );
    let store = Store::<S>::new(Arc::clone(&raft)).unwrap();
    runtime.spawn(compare_members(
        &store,
        &release.to_string(),
        Duration::from_millis(100),
    ));
    Arc::new(Running(raft, store, O::from))
}
