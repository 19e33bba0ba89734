//! The public form of stored objects: the only place that decides what clients can see.
//!
//! Secret data, registry credentials and keys never reach a client. All responses get their objects from here: the control
//! API through the helpers in `control.rs`, which return nothing else, and watches through [`object`].
//!
//! Some things are visible on purpose, as in SwarmKit. Clients need join tokens to add nodes. An update sends the whole spec
//! back, so clients also need the hashed secrets in the acceptance policy of a cluster.

pub(crate) mod credentials;

use std::hint::black_box;

use store_objects::wire::object::Object as Kind;
use store_objects::wire::{
    self, CaConfig, Cluster, ClusterSpec, Object, RootCa, RootRotation, Secret, SecretSpec,
};
use store_objects::{Complete, StoreObject, defaults, for_kinds};

/// UDP port of overlay networks if the cluster sets none.
const DEFAULT_VXLAN_PORT: u32 = 4_789;

/// An object with a public form.
pub trait Public: Complete + Sized {
    /// Returns the object without its secrets.
    #[must_use]
    fn public(&self) -> Self;

    /// Loads the scattered parts that [`Self::public`] reads into the processor's cache.
    fn preload(&self) {}

    /// Returns the size of the large parts that a copy duplicates, in bytes.
    fn payload_bytes(&self) -> usize {
        0
    }

    /// Returns the object as responses to Get and List contain it.
    #[must_use]
    fn read(&self) -> Self {
        let mut object = self.public();
        object.complete();
        object
    }
}

/// Returns the public form of any object, for watches.
#[must_use]
pub fn object(object: &StoreObject) -> Object {
    macro_rules! public {
        ($($kind:ident $name:ident $details:tt)+) => {
            match object { $(StoreObject::$kind(object) => Kind::$kind(object.public()),)+ }
        };
    }
    let object = for_kinds!(public);
    Object {
        object: Some(object),
    }
}

/// Implements [`Public`] for kinds without secrets.
macro_rules! all_public {
    ($($kind:ident $(with $payload:expr)?;)+) => {$(
        impl Public for wire::$kind {
            fn public(&self) -> Self {
                self.clone()
            }


            $(fn payload_bytes(&self) -> usize {
                let payload: fn(&Self) -> Option<usize> = $payload;
                payload(self).unwrap_or(0)
            })?
        }
    )+};
}

all_public! {
    Config with |config| Some(config.spec.as_ref()?.data.len());
    Extension;
    Network;
    Node;
    Resource with |resource| Some(resource.payload.as_ref()?.value.len());
    Volume;
}

impl Public for wire::Service {
    fn public(&self) -> Self {
        credentials::hidden_in_service(self.clone())
    }

    fn preload(&self) {
        let task = self.spec.as_ref().and_then(|spec| spec.task.as_ref());
        black_box((self.id.bytes().next(), credentials::of(task)));
    }
}

impl Public for wire::Task {
    fn public(&self) -> Self {
        credentials::hidden_in_task(self.clone())
    }
}

/// Without the data: only nodes that run tasks with the secret get that.
impl Public for Secret {
    fn public(&self) -> Self {
        // Lists all fields, so that a new field does not compile until somebody decides whether it is secret.
        let Self {
            id,
            meta,
            spec,
            internal,
        } = self;
        let spec = spec.as_ref().map(|spec| {
            let SecretSpec {
                annotations,
                data: _,
                templating,
                driver,
            } = spec;
            SecretSpec {
                annotations: annotations.clone(),
                data: Vec::new(),
                templating: templating.clone(),
                driver: driver.clone(),
            }
        });
        Self {
            id: id.clone(),
            meta: *meta,
            spec,
            internal: *internal,
        }
    }
}

/// Settings, root certificates and join tokens, but no keys. Fills in the default values of settings that are missing.
impl Public for Cluster {
    fn public(&self) -> Self {
        let Self {
            id,
            meta,
            spec,
            root_ca,
            network_bootstrap_keys: _,
            encryption_key_lamport_clock: _,
            blacklisted_certificates,
            unlock_keys: _,
            fips: _,
            default_address_pool,
            subnet_size,
            vxlanudp_port,
        } = self;
        let mut public = Self {
            id: id.clone(),
            meta: *meta,
            spec: spec.as_ref().map(cluster_spec),
            root_ca: root_ca.as_ref().map(self::root_ca),
            blacklisted_certificates: blacklisted_certificates.clone(),
            default_address_pool: default_address_pool.clone(),
            subnet_size: *subnet_size,
            vxlanudp_port: *vxlanudp_port,
            ..Self::default()
        };
        if public.default_address_pool.is_empty() {
            (public.default_address_pool, public.subnet_size) = defaults::address_pools(&public);
        }
        if public.vxlanudp_port == 0 {
            public.vxlanudp_port = DEFAULT_VXLAN_PORT;
        }
        public
    }
}

fn cluster_spec(spec: &ClusterSpec) -> ClusterSpec {
    let ClusterSpec {
        annotations,
        acceptance_policy,
        orchestration,
        raft,
        dispatcher,
        ca_config,
        task_defaults,
        encryption_config,
    } = spec;
    let ca_config = ca_config.as_ref().map(|config| {
        let CaConfig {
            node_cert_expiry,
            external_cas,
            signing_ca_cert: _,
            signing_ca_key: _,
            force_rotate,
        } = config;
        CaConfig {
            node_cert_expiry: *node_cert_expiry,
            external_cas: external_cas.clone(),
            force_rotate: *force_rotate,
            ..CaConfig::default()
        }
    });
    ClusterSpec {
        annotations: annotations.clone(),
        acceptance_policy: acceptance_policy.clone(),
        orchestration: *orchestration,
        raft: *raft,
        dispatcher: *dispatcher,
        ca_config,
        task_defaults: task_defaults.clone(),
        encryption_config: *encryption_config,
    }
}

fn root_ca(root: &RootCa) -> RootCa {
    let RootCa {
        ca_key: _,
        ca_cert,
        ca_cert_hash,
        join_tokens,
        root_rotation,
        last_forced_rotation,
    } = root;
    RootCa {
        ca_key: Vec::new(),
        ca_cert: ca_cert.clone(),
        ca_cert_hash: ca_cert_hash.clone(),
        join_tokens: join_tokens.clone(),
        root_rotation: root_rotation.as_ref().map(|rotation| RootRotation {
            ca_cert: rotation.ca_cert.clone(),
            ca_key: Vec::new(),
            cross_signed_ca_cert: rotation.cross_signed_ca_cert.clone(),
        }),
        last_forced_rotation: *last_forced_rotation,
    }
}
