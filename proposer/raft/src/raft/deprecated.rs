//! The constructors that [`Raft::builder`] has replaced.

use std::path::Path;
use std::sync::Arc;

use proposer::{Key, MemberId, Payload, StartError};

use crate::base::options::RaftOptions;
use crate::member::recovery::Force;
use crate::member::thread::Begin;
use crate::raft::Raft;
use crate::storage::Storage;
use crate::transport::Transport;

impl<T: Payload> Raft<T> {
    /// Returns a member with TLS and default options.
    ///
    /// # Errors
    /// Like [`RaftBuilder::open`](crate::RaftBuilder::open).
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).members(first).dir(dir).open()`"
    )]
    pub fn open(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        dir: impl AsRef<Path>,
    ) -> Result<Self, StartError> {
        Self::builder(id).members(first).dir(dir).open()
    }

    /// Returns a member with TLS, default options and an encrypted storage.
    ///
    /// # Errors
    /// Like [`RaftBuilder::open`](crate::RaftBuilder::open).
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).members(first).dir(dir).key(key).open()`"
    )]
    pub fn open_encrypted(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        dir: impl AsRef<Path>,
        key: &Key,
    ) -> Result<Self, StartError> {
        Self::builder(id).members(first).dir(dir).key(key).open()
    }

    /// Returns a member that bootstraps a cluster, joins it or continues where it stopped.
    ///
    /// # Errors
    /// Like [`RaftBuilder::open`](crate::RaftBuilder::open).
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).members(first).transport(transport).storage(storage).options(options).open()`"
    )]
    pub fn from_list(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Result<Self, StartError> {
        let builder = Self::builder(id).members(first).options(options);
        builder.transport(transport).storage(storage).open()
    }

    /// Returns the first member of a new cluster: see [`RaftBuilder::bootstrap`](crate::RaftBuilder::bootstrap).
    #[must_use]
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).transport(transport).storage(storage).options(options).bootstrap()`"
    )]
    pub fn bootstrap(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(
            id,
            Arc::new(transport),
            storage,
            options,
            Begin::Bootstrap,
            None,
        )
    }

    /// Returns a member that waits until it is added: see [`RaftBuilder::join`](crate::RaftBuilder::join).
    #[must_use]
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).transport(transport).storage(storage).options(options).join()`"
    )]
    pub fn join(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(id, Arc::new(transport), storage, options, Begin::Join, None)
    }

    /// Returns a member that continues alone: see [`RaftBuilder::force_new_cluster_from`](crate::RaftBuilder::force_new_cluster_from).
    #[must_use]
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Raft::builder(id).transport(transport).storage(storage).options(options).force_new_cluster_from(id, cluster).join()`"
    )]
    pub fn force_new_cluster(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(
            id,
            Arc::new(transport),
            storage,
            options,
            Begin::Alone(Force::default()),
            None,
        )
    }
}
