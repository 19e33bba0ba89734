//! Keys whose type cannot be one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store_core::{Key, Meta, Object};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum State {
    Waiting,
}

type Tags = Vec<String>;

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(name, state)]
struct Job {
    #[key]
    id: f64,
    meta: Meta,
    name: String,
    #[index]
    state: State,
    #[index]
    load: f64,
    #[unique]
    labels: BTreeMap<String, f64>,
    #[index]
    nested: Option<Vec<String>>,
    #[index]
    tags: Tags,
}

#[derive(Key)]
enum Weight {
    Given(f64),
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(tenant, desc(priority), name = QUEUE)]
struct Queued {
    #[key]
    id: u64,
    meta: Meta,
    tenant: String,
    priority: u8,
}

fn main() {
    let _ = Queued::QUEUE.with("acme").with(3_u8);
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Session {
    #[key]
    id: u64,
    meta: Meta,
    #[expires]
    seconds: Option<u64>,
}
