//! Names in attributes that are not defined.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 2, older(1 = JobV1), index = BY_TEAM)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[indexed]
    name: String,
}

fn main() {}
