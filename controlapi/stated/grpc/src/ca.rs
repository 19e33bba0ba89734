//! The `docker.swarmkit.v1.CA` service: the root certificate, and the key that unlocks managers.
//!
//! `nodes.rs` issues certificates to nodes, and `signing.rs` signs them.

mod nodes;
mod signing;

use std::fmt;
use std::sync::Arc;

use controlapi_rpc::ca_server::Ca;
use controlapi_rpc::unlock_key::{self, KEPT_HEADER};
use store_core::Store;
use store_objects::Orchestration;
use store_objects::wire::{
    Cluster, GetRootCaCertificateRequest, GetRootCaCertificateResponse, GetUnlockKeyRequest,
    GetUnlockKeyResponse,
};
use tonic::{Request, Response, Status};

pub use self::nodes::NodeCaService;
pub(crate) use self::signing::run as sign_certificates;
use crate::term;
use controlapi::Refusal;
use controlapi::internal::{MANAGERS, cluster_object};
use stated_manager::autolock::{LOCKS_HEADER, Setting, mark_seen, unseen_key};

/// Serves `docker.swarmkit.v1.CA` from a store.
pub struct CaService {
    store: Store<Orchestration>,
}

impl CaService {
    /// Returns a service for this store.
    #[must_use]
    pub const fn new(store: Store<Orchestration>) -> Self {
        Self { store }
    }

    fn cluster(&self) -> Result<Arc<Cluster>, Refusal> {
        cluster_object(&self.store.partial_view()).cloned()
    }
}

#[tonic::async_trait]
impl Ca for CaService {
    /// Returns the cluster's root certificate in PEM. `Internal` if there is no cluster object.
    ///
    /// During a root rotation, returns the old root: the join tokens contain its digest.
    async fn get_root_ca_certificate(
        &self,
        _: Request<GetRootCaCertificateRequest>,
    ) -> Result<Response<GetRootCaCertificateResponse>, Status> {
        let cluster = self.cluster()?;
        let root = cluster.root_ca.as_ref();
        Ok(Response::new(GetRootCaCertificateResponse {
            certificate: root.map_or_default(|root| root.ca_cert.clone()),
        }))
    }

    /// Returns the managers' unlock key, empty if autolock is off, and the version of the cluster object. `Internal` if there
    /// is no cluster object.
    ///
    /// The previous key stops working with this call, unless the request has [`KEPT_HEADER`] with another key.
    async fn get_unlock_key(
        &self,
        request: Request<GetUnlockKeyRequest>,
    ) -> Result<Response<GetUnlockKeyResponse>, Status> {
        let kept = request.metadata().get(KEPT_HEADER);
        if let Some(key) = unseen_key(&*self.cluster()?)
            && kept.is_none_or(|kept| *kept == *unlock_key::text(key))
            && let Err(error) = self
                .store
                .update_async(|tx| term::check().and_then(|()| mark_seen(tx, key)))
                .await
        {
            // The write may still take effect, so the client needs the key all the same.
            tracing::warn!("cannot store that a client has the unlock key: {error}");
        }
        let cluster = self.cluster()?;
        let mut keys = cluster.unlock_keys.iter();
        let key = keys.find(|key| key.subsystem == MANAGERS);
        let version = cluster.meta.as_ref().and_then(|meta| meta.version);
        let mut response = Response::new(GetUnlockKeyResponse {
            unlock_key: key.map_or_default(|key| key.key.clone()),
            version: Some(version.unwrap_or_default()),
        });
        if let Setting::On(_) = Setting::of(&cluster) {
            response.metadata_mut().insert(LOCKS_HEADER, 1.into());
        }
        Ok(response)
    }
}

impl fmt::Debug for CaService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CaService")
            .field("store", &self.store)
            .finish()
    }
}
