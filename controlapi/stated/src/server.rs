//! Serves the API of a store from your own program: [`bind`] a socket, and pass it to [`serve`].
//!
//! [`Listeners`] adds a [`Remote`] port for nodes, and a [`MonitoringPort`]. For a cluster of several managers, run `stated`.

#[doc(inline)]
pub use stated_manager::join::{JoinError, root_certificate};
#[doc(inline)]
pub use stated_net::{
    BindError, Limits, Listeners, MonitoringPort, Remote, RemoteError, SocketFile, bind, serve,
};
