//! Attributes of indexes that are wrong, or contradict each other.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(worker, priority)]
#[index(worker)]
#[index]
#[index("worker", "name")]
#[index(worker, worker)]
#[unique(worker, deadline)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[index(unique)]
    worker: String,
    #[index = "by_name"]
    name: String,
    deadline: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(worker, name)]
#[unique(worker, name)]
struct Twice {
    #[key]
    #[unique]
    id: u64,
    meta: Meta,
    #[index]
    #[unique]
    name: String,
    #[index]
    #[index]
    worker: String,
    #[index]
    worker_and_name: String,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct OptionOfField {
    #[key]
    id: u64,
    meta: Meta,
    #[object(index = "by_worker")]
    worker: String,
}

fn main() {}
