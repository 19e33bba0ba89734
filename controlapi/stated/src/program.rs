//! The program `stated`: serves the API of a store on a unix socket, and on a TCP port if wanted, until a signal stops it.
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

mod address_pools;
mod check;
mod command;
mod data_path;
mod docker_socket;
pub(crate) mod error;
mod identity;
mod import;
mod import_options;
mod inherited_socket;
mod log_filter;
mod log_health;
mod machine;
mod open;
mod phase;
mod process;
mod recovery;
mod reference;
pub(crate) mod run;
mod service_manager;
pub(crate) mod settings;
mod swarm;
mod unlock;
