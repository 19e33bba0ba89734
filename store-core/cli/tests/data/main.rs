//! The three commands, on the tables of the tutorial.

mod damage;
mod fields;
mod import;
mod round_trip;
mod sources;
mod support;
