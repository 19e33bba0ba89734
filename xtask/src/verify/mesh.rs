//! `cargo xtask verify networks mesh` sends traffic to virtual IPs, ingress ports and an encrypted network, in an emulated machine.
//!
//! The scripts in `xtask/mesh` build the machine and make the checks. This file checks what they need, and chooses their steps.

use std::env;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// The Debian packages that the scripts run, or copy into the machine.
const PACKAGES: &[&str] = &[
    "qemu-system-x86",
    "docker.io",
    "busybox-static",
    "iproute2",
    "iptables",
    "gcc",
    "libc6-dev",
];

/// What to run in the emulated machine.
#[derive(Args, Default, PartialEq)]
pub(crate) struct MeshOptions {
    /// Steps of `mesh` to run, separated by commas. They run in the order of this list, always after `deploy`. Default: all.
    #[arg(long, value_name = "STEP", value_enum, value_delimiter = ',')]
    steps: Vec<Step>,
    /// In `mesh`, run only one manager, on a machine without an engine. Default: three, of which two are paired with the two engines.
    #[arg(long)]
    alone: bool,
    /// In `mesh`, run only one manager, which is paired with one of the two engines.
    #[arg(long, conflicts_with = "alone")]
    pair: bool,
}

/// A function `step_NAME` in `xtask/mesh/guest/steps.sh`.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Step {
    /// Deploy a stack. Virtual IPs and ingress ports answer over TCP and UDP, from every replica.
    Deploy,
    /// On the wire, an encrypted network shows ESP packets and no readable answer.
    Encrypted,
    /// No request fails while the leader is killed and starts again.
    Kill,
    /// No request fails while the managers restart, one after the other.
    Restart,
    /// No request fails during a rolling update.
    Update,
    /// No request fails if the leader is killed during a rolling update.
    Failover,
    /// Traffic follows the number of replicas.
    Scale,
    /// A new published port answers, and the old port refuses connections.
    Publish,
    /// The virtual IP on an added network answers.
    Network,
    /// No request fails while all network keys are replaced.
    Keys,
    /// Traffic returns after a restart of the second engine.
    Worker,
    /// Traffic returns after a restart of the first engine, which is the manager's in a pair.
    Engine,
}

impl MeshOptions {
    /// Returns the names of the steps to run, in order.
    fn steps(&self) -> Vec<String> {
        Step::value_variants()
            .iter()
            .filter(|step| {
                **step == Step::Deploy || self.steps.is_empty() || self.steps.contains(step)
            })
            .filter_map(Step::to_possible_value)
            .map(|value| value.get_name().to_owned())
            .collect()
    }
}

/// Checks that this host can build and run the machine.
///
/// # Errors
/// If it cannot. The error says what to install.
pub(super) fn find() -> Result<()> {
    const HOST: &str =
        "`mesh` needs Debian 12 on amd64, whose programs it copies into the emulated machine";
    ensure!(env::consts::ARCH == "x86_64", HOST);
    let packages = CommandLine::parse("dpkg-query --show")?
        .args(["--showformat=${Package} ${db:Status-Status}\n"])
        .output()
        .context(HOST)?;
    require_packages(&packages)
}

/// Builds `stated`, and runs the chosen steps.
///
/// # Errors
/// If a check fails, or the machine stops before its last step has passed.
pub(super) fn run(options: &MeshOptions) -> Result<()> {
    // With the examples, cargo chooses the same features as for the tests, and reuses their build.
    CommandLine::parse("cargo build --workspace --bin stated --example three_members")?.run()?;
    let target = Metadata::read()?.target_directory;
    CommandLine::parse("bash xtask/mesh/run.sh")?
        .args(["debug/stated", "mesh"].map(|path| target.join(path).display().to_string()))
        .args([match (options.alone, options.pair) {
            (true, _) => "alone",
            (_, true) => "pair",
            _ => "three",
        }])
        .args(options.steps())
        .run()
}

/// Checks that `packages`, which has a name and a status on each line, lists all of [`PACKAGES`] as installed.
fn require_packages(packages: &str) -> Result<()> {
    let installed: Vec<_> = packages
        .lines()
        .filter_map(|line| line.strip_suffix(" installed"))
        .collect();
    let mut missing = PACKAGES.to_vec();
    missing.retain(|package| !installed.contains(package));
    ensure!(
        missing.is_empty(),
        "`mesh` needs more packages; run `apt-get install {}`",
        missing.join(" ")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_steps_of_the_script_run_by_default() {
        let in_script: Vec<_> = include_str!("../../mesh/guest/steps.sh")
            .lines()
            .filter_map(|line| line.strip_prefix("step_")?.strip_suffix("() {"))
            .collect();
        assert_eq!(MeshOptions::default().steps(), in_script);
    }

    #[test]
    fn chosen_steps_run_once_and_in_order_after_deploy() {
        let options = MeshOptions {
            steps: vec![Step::Update, Step::Kill, Step::Update],
            ..MeshOptions::default()
        };
        assert_eq!(options.steps(), ["deploy", "kill", "update"]);
    }

    #[test]
    fn the_error_names_the_missing_packages() {
        let all = PACKAGES.join(" installed\n") + " installed\n";
        require_packages(&all).unwrap();
        let some = all
            .replace("docker.io installed", "docker.io config-files")
            .replace("busybox-static", "busybox");
        assert_eq!(
            require_packages(&some).unwrap_err().to_string(),
            "`mesh` needs more packages; run `apt-get install docker.io busybox-static`"
        );
    }

    /// Returns whether the guest would count a step with these commands as passed.
    fn passes(step: &str) -> bool {
        let script = format!(
            "source xtask/mesh/guest/checks.sh; step() {{ {step}; }}; all_checks_pass step"
        );
        CommandLine::parse("bash -c")
            .unwrap()
            .args([script])
            .succeeds()
    }

    #[test]
    fn a_step_passes_only_if_it_ends_and_has_checked_something() {
        assert!(passes("check a true"));
        assert!(passes("check a only_answers Cargo.toml"));
        for step in [
            "true",
            "check a false; check b true",
            "check a true; return 1",
            "check a no_such_function",
            "check a only_answers /dev/null",
            "ANSWERS=; check a answers_match 1 ''",
        ] {
            assert!(!passes(step), "{step}");
        }
    }
}
