//! References in nested fields that are wrong.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
#[references(id.0, Self)]
#[references(id.0: u64)]
#[references(Self, id.0: u64)]
#[index(id.1: u64)]
#[references(id.1: u64, Self, name = BY_PEER)]
struct Link {
    #[key]
    id: (u64, u64),
    meta: Meta,
}

fn main() {}
