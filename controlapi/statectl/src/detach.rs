//! Whether a command waits for the effect of its change.

use std::io::{self, IsTerminal as _};

/// The option of commands whose change takes time.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Detach {
    /// Return at once; --detach=false waits for the result. Default: wait if the output is a terminal
    #[arg(short, long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "false", hide_possible_values = true)]
    detach: Option<bool>,
}

impl Detach {
    pub(crate) fn waits(self) -> bool {
        self.detach
            .map_or_else(|| io::stdout().is_terminal(), |detach| !detach)
    }
}
