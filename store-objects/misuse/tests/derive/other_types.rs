//! Types and constants that do not fit the declaration.

use serde::{Deserialize, Serialize};
use store_core::{Index, Object};

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Meta;

#[derive(Debug, Serialize, Deserialize, Object)]
struct OtherMeta {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize)]
struct JobV1 {
    id: u64,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 2, older(1 = JobV1), index = BY_ID)]
struct Job {
    #[key]
    id: u64,
    meta: store_core::Meta,
    #[index]
    name: String,
}

const BY_ID: Index<JobV1, u64> = Index::unique("id", |job, keys| keys.push(&job.id));

impl Job {
    const BY_NAME: &str = "name";
}

#[derive(Debug, Object)]
struct WithoutSerde {
    #[key]
    id: u64,
    meta: store_core::Meta,
}

fn main() {}
