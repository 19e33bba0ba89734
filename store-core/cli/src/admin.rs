//! The subcommands for a running service, and the socket through which they reach it.
//!
//! | process | module | |
//! |---|---|---|
//! | the command | `command` | parses the arguments into a request, and prints the answer |
//! | both | `message` | the request and the answers |
//! | the service | `socket` | listens, and gives each connection a thread |
//! | the service | `service` | calls the store or the member |
//! | both | `status` | what `status` reports, and its text |

mod status;

mod message;

mod command;
mod service;

mod socket;

pub use command::{AdminCommand, MemberCommand};
pub use socket::{AdminServer, AdminSocket};
