//! An error that lists flaws, up to a limit.

use crate::Result;
use crate::format::LISTED_MAX;

#[derive(Default)]
pub(crate) struct Flaws {
    count: usize,
    listed: Vec<String>,
}

impl Flaws {
    pub(crate) fn add(&mut self, describe: impl FnOnce() -> String) {
        self.count += 1;
        self.listed
            .extend((self.count <= LISTED_MAX).then(describe));
    }

    /// Fails with the list, unless it is empty.
    pub(crate) fn refuse(self, heading: &str) -> Result {
        let Self { count, mut listed } = self;
        if count == 0 {
            return Ok(());
        }
        listed.extend((count > LISTED_MAX).then(|| format!("and {} more", count - LISTED_MAX)));
        Err(format!("{heading}: {count}\n  {}", listed.join("\n  ")).into())
    }
}
