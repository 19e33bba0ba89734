//! Attributes of indexes that are wrong, or contradict each other.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(worker, priority)]
#[index(worker)]
#[index]
#[index("worker", "name")]
#[index(worker, worker)]
#[unique(worker, tags)]
#[index(desc(worker))]
#[index(worker, asc(name))]
#[index(worker, name, name = "queue")]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[index(unique)]
    worker: String,
    #[index = "by_name"]
    name: String,
    tags: Vec<String>,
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

#[derive(Debug, Serialize, Deserialize, Object)]
#[expires]
struct Session {
    #[key]
    id: u64,
    meta: Meta,
    #[expires(after = 60)]
    created: SystemTime,
    #[expires]
    until: SystemTime,
    #[expires]
    idle_until: Option<SystemTime>,
}

fn main() {}
