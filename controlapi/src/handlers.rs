//! The methods of [`Control`](crate::Control), in one file for each kind of object.

mod clusters;
mod configs;
mod extensions;
mod networks;
mod nodes;
mod resources;
mod secrets;
mod secrets_and_configs;
mod services;
mod tasks;
mod volumes;

pub use self::clusters::configure;
