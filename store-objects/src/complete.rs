//! Parts of an object that responses to Get and List always contain, even if they are empty.
//!
//! SwarmKit always sends them, and its client `swarmctl` crashes if one is missing. They are added to responses, not
//! stored.

use crate::wire::{self, Meta};

/// An object that can be completed with the parts that every response contains.
pub trait Complete {
    /// Adds the missing parts.
    fn complete(&mut self);
}

/// Implements [`Complete`] from a list of parts, each followed by the parts within it.
macro_rules! complete {
    ($($kind:ident { $($part:ident $(: { $($inner:ident),+ })?),* })+) => {$(
        impl Complete for wire::$kind {
            fn complete(&mut self) {
                self::meta(&mut self.meta);
                $(
                    let part = self.$part.get_or_insert_default();
                    // Write only if something is missing: writing copies a part that is shared.
                    $(if $(part.$inner.is_none())||+ {
                        $(part.$inner.get_or_insert_default();)+
                    })?
                    _ = part;
                )*
            }
        }
    )+};
}

complete! {
    Cluster {
        spec: {
            annotations, acceptance_policy, orchestration, raft, dispatcher, ca_config, task_defaults, encryption_config
        },
        root_ca: { join_tokens }
    }
    Config { spec: { annotations } }
    Extension { annotations }
    Network { spec: { annotations }, driver_state }
    Node { spec: { annotations }, status }
    Resource { annotations }
    Secret { spec: { annotations } }
    Service { spec: { annotations, task } }
    Task { spec, annotations, service_annotations, status }
    Volume { spec: { annotations } }
}

fn meta(meta: &mut Option<Meta>) {
    let meta = meta.get_or_insert_default();
    meta.version.get_or_insert_default();
    meta.created_at.get_or_insert_default();
}
