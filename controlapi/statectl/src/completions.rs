//! `statectl completions`: scripts that let shells complete commands.

use std::io::{self, Write};

use clap_complete::Shell;

/// Arguments of `completions`.
#[derive(Debug, clap::Args)]
pub(super) struct Completions {
    /// Shell to generate the script for
    #[arg(value_parser = clap::value_parser!(Shell))]
    shell: Shell,
}

impl Completions {
    /// Prints the script.
    pub(super) fn print<Cli: clap::CommandFactory>(&self, out: &mut dyn Write) -> io::Result<()> {
        // The generator panics if it cannot write.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Cli::command(), "statectl", &mut script);
        out.write_all(&script)
    }
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_shell_has_a_script() {
        for &shell in Shell::value_variants() {
            let mut script = Vec::new();
            Completions { shell }.print::<Cli>(&mut script).unwrap();
            assert!(
                String::from_utf8(script).unwrap().contains("service"),
                "{shell}"
            );
        }
    }
}
