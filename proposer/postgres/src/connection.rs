//! Connections to the server: where it is, how to log in, and statements with a deadline. This module knows nothing of the log's tables.

mod address;
mod dialer;
mod keywords;
mod link;
mod location;
mod login;
mod names;
mod prepared;
mod session;
mod statement;
mod tls;

pub(crate) use dialer::{Dialer, Reach};
pub(crate) use link::{Answer, Connection, Listener, notice_closed};
pub(crate) use location::Location;
pub(crate) use login::Target;
pub(crate) use session::Session;
pub(crate) use statement::{Statement, statement};
