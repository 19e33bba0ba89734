//! Keys whose type cannot be one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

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
    labels: BTreeMap<String, String>,
    #[index]
    nested: Option<Vec<String>>,
    #[index]
    tags: Tags,
}

fn main() {}
