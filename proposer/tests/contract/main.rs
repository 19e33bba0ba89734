//! Tests of the logs in memory and of the conformance suite. They are one program, so that generic code is compiled once.

mod conformance;
mod faulty;
mod hooked;
mod loopback;
mod suite;
