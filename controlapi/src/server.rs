//! `stated`: serves the API of a store on a unix socket, and on a TCP port if wanted, until a signal stops it.
//!
//! # Shutdown
//! 1. The server accepts no more connections and requests, and reports its health as `NOT_SERVING`.
//! 2. Watches end with a status that contains the version to resume from. Running requests get some time to finish.
//! 3. The server closes the log and removes the socket's file.
//!
//! If the log fails, because the disk is broken or the state directory was removed, the server shuts down in the same way
//! and exits with an error: only a restart helps then. On a full disk it keeps running and rejects writes that grow the
//! state.
//!
//! A killed server loses no acknowledged change, but leaves the socket's file behind. The next server replaces it.

#[doc(inline)]
pub use controlapi_manager::cluster::{Cluster, ConnectError, Leader, ManagerStatus};
#[doc(inline)]
pub use controlapi_manager::engine::EngineError;
#[doc(inline)]
pub use controlapi_manager::join::{JoinError, root_certificate};
#[doc(inline)]
pub use controlapi_manager::tls::TlsError;
#[doc(inline)]
pub use controlapi_server::{
    BindError, Limits, Listeners, MonitoringPort, PATH_BYTES_MAX, REQUEST_BYTES_MAX, Remote,
    RemoteError, SocketFile, bind, serve,
};

pub use crate::program::error::RunError;
pub use crate::program::options::{Command, ConfigCommand, Options};
pub use crate::program::recovery::{force_new_cluster, force_new_cluster_with};
pub use crate::program::run::{run, run_with};
pub use crate::program::settings::Settings;
