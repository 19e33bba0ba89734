//! `cargo xtask verify networks [PART]...` tests overlay networks, from the allocation of addresses to real traffic.
//!
//! | part | what it does | needs |
//! |---|---|---|
//! | `addresses` | replaces 100 000 tasks on a full network | |
//! | `engines` | runs managers and Docker Engines in network namespaces | root, `docker.io`, `busybox-static`, `iproute2` |
//! | `mesh` | sends traffic to virtual IPs, ingress ports and an encrypted network, in an emulated machine | Debian 12 on amd64, 3 GB of memory, `qemu-system-x86`, `docker.io`, `busybox-static`, `iproute2`, `iptables`, `gcc`, `libc6-dev` |
//!
//! `mesh` is slow: `--steps deploy,encrypted,kill,restart,update,failover` takes half an hour. `--help` lists all steps. It runs three
//! managers. With `--pair`, it runs one manager beside an engine, and with `--alone`, one manager without an engine. The first run
//! downloads Debian's kernel with `apt-get download`, and installs nothing. The scripts are in `mesh/`; begin at `run.sh`. After a run,
//! `target/mesh/output` has the result of each check, and `target/mesh/logs` has the logs of the managers and the engines.
//!
//! - On the host's kernel, it checks name resolution and traffic between tasks, also after a failover and after the engines restart, and
//!   the drivers `bridge` and `macvlan`.
//! - In an emulated machine with Docker 20.10.24 and Linux 6.1, it checks virtual IPs, ingress ports and encrypted networks. No request may
//!   fail during a failover, a restart of each manager, or a `start-first` update.

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};

use crate::command_line::CommandLine;

use super::mesh;

/// Which checks to run.
#[derive(Args)]
pub(crate) struct Options {
    /// Parts to run. Default: all.
    #[arg(value_name = "PART", value_enum)]
    parts: Vec<Part>,
    #[command(flatten)]
    mesh: mesh::MeshOptions,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Part {
    /// Replace 100 000 tasks on a full network.
    Addresses,
    /// Test names, traffic between tasks and faults of managers on real Docker Engines. Needs root.
    Engines,
    /// Send traffic to virtual IPs, ingress ports and an encrypted network, in an emulated machine.
    Mesh,
}

/// Runs the chosen parts, and stops at the first failure.
///
/// # Errors
/// If a part fails, or cannot run on this host. The error says what to install.
pub(super) fn run(options: &Options) -> Result<()> {
    let mut parts = Part::value_variants().to_vec();
    parts.retain(|part| options.parts.is_empty() || options.parts.contains(part));
    if parts.contains(&Part::Mesh) {
        // Report a missing package now, not after the other parts have run for minutes.
        mesh::find()?;
    } else {
        ensure!(
            options.mesh == mesh::MeshOptions::default(),
            "`--steps`, `--alone` and `--pair` apply only to the part `mesh`; add that part, or remove the option"
        );
    }
    for part in parts {
        let value = part.to_possible_value();
        let name = value.as_ref().expect("no part is hidden").get_name();
        println!("\n==> {name}");
        part.run(options).with_context(|| {
            format!("`{name}` failed; to run only this part: cargo xtask verify networks {name}")
        })?;
    }
    Ok(())
}

impl Part {
    fn run(self, options: &Options) -> Result<()> {
        match self {
            Self::Addresses => {
                CommandLine::parse("cargo test --workspace --test loops replacements")?
                    .env("REPLACEMENTS", "100000")
                    .run()
            }
            Self::Engines => CommandLine::parse("cargo test --workspace --test cli engines")?
                .program_args(["--ignored", "--nocapture", "--test-threads=1"])
                .run(),
            Self::Mesh => mesh::run(&options.mesh),
        }
    }
}
