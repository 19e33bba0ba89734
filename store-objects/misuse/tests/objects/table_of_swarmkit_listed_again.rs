//! SwarmKit's tables have their rules and their encoding only in `Orchestration` and its extensions.

use store_objects::wire::Service;

store_core::schema! { struct Mine { Service } }

fn main() {}
