//! One manager of a cluster: its certificate, its place in the log, and what it knows about the others.

pub(crate) mod autolock;
pub(crate) mod background;
pub(crate) mod bootstrap;
pub(crate) mod certificate_file;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod engine;
pub(crate) mod founding;
pub(crate) mod gossip;
pub(crate) mod join;
pub(crate) mod member_name;
pub(crate) mod membership;
pub(crate) mod network_keys;
pub(crate) mod node;
pub(crate) mod orphans;
pub(crate) mod pairs;
pub(crate) mod peer;
pub(crate) mod removal;
pub(crate) mod shutdown;
pub(crate) mod socket_mounts;
pub(crate) mod tls;
pub(crate) mod transport;
