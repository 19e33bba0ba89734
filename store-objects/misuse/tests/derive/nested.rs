//! Indexes of nested fields and of maps that are wrong.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize)]
struct Spec {
    host: String,
    tags: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(spec.host)]
#[index(status.host: String)]
#[index(specs.host: String)]
#[index(desc(spec.host: String))]
#[index(id: u64, spec.host: String)]
#[index(id, spec.tags: Vec<String>)]
#[index(spec.labels: HashMap<String, String>)]
#[index(id, labels)]
#[object(readable = true)]
struct Declared {
    #[key]
    id: u64,
    meta: Meta,
    #[index(host: String)]
    spec: Spec,
    status: Option<Spec>,
    labels: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(spec.host: u32)]
#[index(spec.zone: String)]
struct Typed {
    #[key]
    id: u64,
    meta: Meta,
    spec: Spec,
}

fn main() {}
