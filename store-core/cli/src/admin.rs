//! The subcommands for a running service, and the socket through which they reach it.
//!
//! | process | module | |
//! |---|---|---|
//! | the command | `command`, `object_command`, `restore_command` | parses the arguments into a request, and prints the answer |
//! | the command | `client` | connects |
//! | both | `message` | the request and the answers |
//! | the service | `socket` | listens, and gives each connection a thread |
//! | the service | `service`, `restorer` | calls the store or the member |
//! | both | `former_backup` | finds the position of the file that a backup would replace |
//! | both | `init` | asks a waiting member to found its cluster |
//! | both | `status` | what `status` reports, and its text |

pub(crate) mod status;

mod maintenance;
mod message;

pub(crate) mod client;
mod restorer;

mod command;
mod former_backup;
#[cfg(feature = "raft")]
pub(crate) mod init;
mod object_command;
mod restore_command;
mod service;

mod socket;

pub use command::{AdminCommand, MemberCommand};
pub use object_command::ObjectCommand;
pub use restore_command::RestoreCommand;
pub(crate) use socket::with_settings;
pub use socket::{AdminServer, AdminSocket};
