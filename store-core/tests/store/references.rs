//! References between tables: a target must exist, and its deletion is refused or cascades.

mod cascades;
mod dangling;
mod declarations;
mod extensions;
mod interrupted_cascades;
mod large_cascades;
mod model;
mod portions;
mod simulation;
mod tables;
mod writes;
