//! Tests of the control loops. They are one program, so that generic code is compiled once.

mod driver;
mod global;
mod history;
mod jobs;
mod networks;
mod node_events;
mod placement;
mod records;
mod replicated;
mod requests;
mod retries;
mod simulation;
mod support;
mod updates;
