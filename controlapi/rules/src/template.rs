//! The part of Go's `text/template` that validation needs: parser, built-in functions, and a sample context.
//!
//! Accepts the same templates as Go. Common errors have Go's texts (`unclosed action`, `function "upper" not defined`,
//! `can't evaluate field X in type ...`).
//!
//! Unlike in Go, expansion always terminates: [`Work`] limits the total cost of all templates in a spec, and nesting is
//! limited too. So a small request cannot exhaust the server's time or memory.
//!
//! Not a general template engine: the only data is the context in [`value`]; there are no methods, no complex numbers, and
//! no fractions in hexadecimal numbers.

mod cursor;
mod format;
mod functions;
mod literal;
mod parse;
mod print;
mod run;
mod tree;
mod value;

use std::cell::Cell;

use crate::Steps;

/// Maximum steps and bytes for all templates of a spec together: equals the size of the largest request.
const WORK_MAX: usize = 4 << 20;

/// Maximum combined nesting of control structures, parentheses and calls of named templates. Real templates nest far less;
/// a thread's stack has room for far more.
const DEPTH_MAX: usize = 128;

/// SwarmKit's name for every template, which errors contain.
const NAME: &str = "expansion";

/// Expands all templates of a spec.
pub(crate) struct Expander<'w> {
    work: Work<'w>,
}

impl<'w> Expander<'w> {
    pub(crate) const fn new(steps: &'w Steps) -> Self {
        Self::with_work(WORK_MAX, steps)
    }

    const fn with_work(left: usize, steps: &'w Steps) -> Self {
        Self {
            work: Work {
                left: Cell::new(left),
                steps,
            },
        }
    }

    /// Returns the expanded text, or Go's error text.
    pub(crate) fn expand(&self, source: &str) -> Result<String, String> {
        if !source.contains("{{") {
            return Ok(source.to_owned());
        }
        let too_much = |text| format!("template: {NAME}: {text}");
        self.work.spend(source.len()).map_err(too_much)?;
        let templates = parse::parse(source, &self.work)?;
        run::run(source, &templates, &self.work)
    }
}

/// The remaining work for the templates of a spec. This limit applies in addition to the steps of the request.
struct Work<'w> {
    left: Cell<usize>,
    steps: &'w Steps,
}

/// Units of work per step. Most work is copying bytes, which takes far less than a step per byte.
const WORK_PER_STEP: usize = 16;

impl Work<'_> {
    fn spend(&self, cost: usize) -> Result<(), String> {
        let is_wanted = self.steps.spend(cost.div_ceil(WORK_PER_STEP));
        match self.left.get().checked_sub(cost).filter(|_| is_wanted) {
            Some(left) => {
                self.left.set(left);
                Ok(())
            }
            None => Err("the templates of one spec take too much work".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests;
