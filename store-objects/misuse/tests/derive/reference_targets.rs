//! Targets of references that have another type of key, are no table, or are not in the schema.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, schema};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Host {
    #[key]
    name: String,
    meta: Meta,
}

struct Rack;

#[derive(Debug, Serialize, Deserialize, Object)]
struct Machine {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Host)]
    host: Option<u64>,
    #[references(Rack)]
    rack: String,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Volume {
    #[key]
    id: u64,
    meta: Meta,
    #[references(Host, cascade)]
    host: String,
}

schema! { struct Tables { Volume } }

fn main() {}
