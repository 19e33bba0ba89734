//! Attributes of references that are wrong.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Host {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[references(Host)]
struct Machine {
    #[key]
    id: u64,
    meta: Meta,
    #[references]
    no_target: String,
    #[references(cascade)]
    only_an_option: String,
    #[references("host")]
    text: String,
    #[references(Host, restrict)]
    unknown_option: String,
    #[references(Host)]
    #[references(Self)]
    two_targets: String,
    #[references(Host)]
    map: BTreeMap<String, u8>,
}

fn main() {}
