//! The contract of the queue, one file per part.

#[macro_use]
mod transcript;

mod broadcast;
mod delivery;
mod intervals;
mod joining;
mod lag;
mod model;
mod positions;
mod reentrancy;
mod select;
mod selectors;
#[cfg(feature = "stream")]
mod stream;
mod swarmkit;
mod threads;
mod waking;
