//! `cargo xtask verify kind` checks that it takes few steps to add a kind of objects, and that the compiler or a test reports
//! each step that is missing.
//!
//! It copies the source tree to `target` and adds a kind named `lease`, as the README of `store-objects` says. Then it runs
//! the tests that all kinds share, and one that watches a lease through the server and the client.

use std::fs;

use anyhow::{Context as _, Result};

use super::copy::{Edit, copy_tree, write};
use crate::codegen;
use crate::command_line::CommandLine;
use crate::workspace;

/// New files.
const FILES: &[(&str, &str)] = &[
    (
        "store-objects/src/objects/lease.rs",
        include_str!("kind/table.rs"),
    ),
    (
        "controlapi/statectl/tests/cli/lease.rs",
        include_str!("kind/test.rs"),
    ),
];

/// Additions to existing files.
const EDITS: &[Edit] = &[
    Edit {
        what: "the message",
        file: "store-objects/proto/docker/swarmkit/v1/objects.proto",
        original: "// A cluster volume, provided by a storage plugin.\n",
        replacement: "// A right that its holder has for a limited time.
message Lease {
  string id = 1;
  Meta meta = 2;
  Annotations annotations = 3;
  string holder = 4;
}

// A cluster volume, provided by a storage plugin.\n",
    },
    Edit {
        what: "the field in the log",
        file: "store-objects/proto/docker/swarmkit/v1/raft.proto",
        original: "    Volume volume = 11;\n",
        replacement: "    Volume volume = 11;\n    Lease lease = 12;\n",
    },
    Edit {
        what: "the field in saved states",
        file: "store-objects/proto/docker/swarmkit/v1/snapshot.proto",
        original: "  repeated Volume volumes = 10;\n",
        replacement: "  repeated Volume volumes = 10;\n  repeated Lease leases = 11;\n",
    },
    Edit {
        what: "the field in watches",
        file: "store-objects/proto/docker/swarmkit/v1/watch.proto",
        original: "    Volume volume = 10;\n",
        replacement: "    Volume volume = 10;\n    Lease lease = 11;\n",
    },
    Edit {
        what: "the line in the list of kinds",
        file: "store-objects/src/kinds.rs",
        original: "            Network network {",
        replacement: "            Lease lease { annotations own, action 12, record 11 }
            Network network {",
    },
    Edit {
        what: "the module",
        file: "store-objects/src/objects.rs",
        original: "pub mod network;\n",
        replacement: "pub mod lease;\npub mod network;\n",
    },
    Edit {
        what: "the public module",
        file: "store-objects/src/lib.rs",
        original: "extension, network,",
        replacement: "extension, lease, network,",
    },
    Edit {
        what: "the sample object for tests",
        file: "store-objects/tests/objects/support/mod.rs",
        original: "    Network, network, |id, name|",
        replacement: "    Lease, lease,
        |id, name| Lease { id, annotations: Some(annotations(name)), ..Default::default() },
        |object| object.annotations;
    Network, network, |id, name|",
    },
    Edit {
        what: "its import",
        file: "store-objects/tests/objects/support/mod.rs",
        original: "Extension, IndexEntry, Network,\n",
        replacement: "Extension, IndexEntry, Lease, Network,\n",
    },
    Edit {
        what: "the import of its module",
        file: "store-objects/tests/objects/support/mod.rs",
        original: "cluster, config, extension, network,",
        replacement: "cluster, config, extension, lease, network,",
    },
    Edit {
        what: "what clients can see",
        file: "controlapi/src/services/public.rs",
        original: "    Extension;\n",
        replacement: "    Extension;\n    Lease;\n",
    },
    Edit {
        what: "what responses always contain",
        file: "controlapi/rpc/src/complete.rs",
        original: "    Extension { annotations }\n",
        replacement: "    Extension { annotations }\n    Lease { annotations }\n",
    },
    Edit {
        what: "the test of the client",
        file: "controlapi/statectl/tests/cli/main.rs",
        original: "mod nodes;\n",
        replacement: "mod lease;\nmod nodes;\n",
    },
];

/// Adds the kind to a copy of the source tree, and runs the tests there.
///
/// # Errors
/// If the copy does not compile, or a test fails.
pub(super) fn run() -> Result<()> {
    let copy = workspace::root().join("target/kind");
    copy_tree(&workspace::root(), &copy)?;
    for (file, text) in FILES {
        write(&copy.join(file), text)?;
    }
    for edit in EDITS {
        let file = copy.join(edit.file);
        let text = fs::read_to_string(&file)
            .with_context(|| format!("failed to read {}", file.display()))?;
        write(&file, &edit.apply(&text)?)?;
        println!("added {}: {}", edit.what, edit.file);
    }
    codegen::run_in(&copy, false)?;
    for tests in [
        "--package store-objects --test objects ::lease",
        "--package statectl --test cli lease",
    ] {
        // Packages outside the workspace are the same, so use what is built already.
        let manifest = workspace::relative(&copy.join("Cargo.toml"));
        CommandLine::parse(&format!(
            "cargo test --manifest-path {manifest} --target-dir target {tests}"
        ))?
        .run()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_addition_has_its_place() {
        for edit in EDITS {
            let text = fs::read_to_string(workspace::root().join(edit.file)).unwrap();
            edit.apply(&text).unwrap();
        }
    }
}
