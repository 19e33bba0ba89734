//! Transactions on several tables, derived from TPC-C: New-Order and Payment in equal shares, without think times.
//!
//! This is no TPC-C result. The orders begin empty, all rows are local, customers are found by their IDs, and an address is one string.

pub(super) mod ours;
pub(super) mod sql;

use std::iter;

const WAREHOUSES: i32 = 4;
/// For each warehouse.
const DISTRICTS: i32 = 10;
/// For each district.
const CUSTOMERS: i32 = 3_000;
const PRODUCTS: i32 = 100_000;

/// A new order, or a payment if it has no products.
struct Request {
    warehouse: i32,
    district: i32,
    customer: i32,
    /// In ascending order, so that no two transactions deadlock.
    products: Vec<i32>,
}

impl Request {
    fn random() -> Self {
        let skewed = |mask, end| (fastrand::i32(0..=mask) | fastrand::i32(0..end)) % end;
        let lines = if fastrand::bool() {
            fastrand::i32(5..=15)
        } else {
            0
        };
        let mut products: Vec<_> = (0..lines).map(|_| skewed(8_191, PRODUCTS)).collect();
        products.sort_unstable();
        Self {
            warehouse: fastrand::i32(0..WAREHOUSES),
            district: fastrand::i32(0..DISTRICTS),
            customer: skewed(1_023, CUSTOMERS),
            products,
        }
    }
}

fn text(len: usize) -> String {
    iter::repeat_with(fastrand::alphanumeric)
        .take(len)
        .collect()
}
