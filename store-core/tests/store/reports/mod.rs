//! What users of other stores reported as bugs, tried here. Each test names the report.

mod memory;
mod queries;
mod resuming;
mod row;
mod watching;
