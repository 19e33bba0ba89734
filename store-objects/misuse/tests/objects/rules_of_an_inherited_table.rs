//! The schema that lists a table decides its rules.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Rules, schema};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
}

schema! { struct Base { Job } }
schema! { struct Mine: Base {} }

impl Rules<Mine> for Job {}

fn main() {}
