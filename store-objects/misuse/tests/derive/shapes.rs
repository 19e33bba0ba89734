//! Types that cannot be objects.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
enum State {
    Waiting,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Tuple(u64, Meta);

#[derive(Debug, Serialize, Deserialize, Object)]
struct Generic<T> {
    #[key]
    id: T,
    meta: Meta,
}

fn main() {}
