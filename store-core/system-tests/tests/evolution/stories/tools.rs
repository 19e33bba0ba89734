//! The subcommands for stored data, and `put`.

use std::collections::HashSet;
use std::fs;

use clap::Parser as _;
use serde::{Deserialize, Serialize};
use statehouse::cli::{AdminSocket, ObjectCommand};
use tempfile::TempDir;

use super::{assert_refused, compact, dir, open};
use crate::release::data;

parts! {
    struct Lease { address: String }
    struct Nic { #[serde(flatten)] lease: Option<Lease> }
    enum Phase { #[default] Waiting, Paused }
    enum OnePhase { #[default] Waiting }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Policy {
    grants: HashSet<String>,
}

release!(nic { nic: Nic });
release!(policy { policy: Policy });
release!(phases { phase: Phase });
release!(
    #[object(format = 2)]
    one_phase { phase: OnePhase }
);
release!(email { email: Option<String> });
release!(only_alias { #[serde(alias = "email")] mail: Option<String> });

fn paths<const N: usize>(dir: &TempDir, names: [&str; N]) -> [String; N] {
    names.map(|it| dir.path().join(it).display().to_string())
}

#[test]
fn import_refuses_a_mistyped_value_in_a_nested_flattened_option() {
    let files = dir();
    let [dir, export, backup] = paths(&files, ["data", "export", "backup"]);
    let lease = Some(Lease {
        address: "192.0.2.7".into(),
    });
    create!(dir, nic { nic: Nic { lease } });
    let text = data::<nic::Tables>(&["export", &dir]).unwrap();
    fs::write(&export, text.replace("\"192.0.2.7\"", "17")).unwrap();
    assert_refused(
        data::<nic::Tables>(&["import", &export, &backup]),
        "the value of `nic.address` would be lost",
    );
}

/// The export has the new name, so the first build would read `None`.
#[test]
fn no_build_has_accepted_the_export_of_one_that_is_refused() {
    let files = dir();
    let [dir, export, backup] = paths(&files, ["data", "export", "backup"]);
    create!(
        dir,
        email {
            email: Some("a@example.org".into())
        }
    );
    fs::write(
        &export,
        data::<only_alias::Tables>(&["export", &dir]).unwrap(),
    )
    .unwrap();
    data::<only_alias::Tables>(&["import", &export, &backup]).unwrap();
    assert_refused(
        data::<email::Tables>(&["check", &backup]),
        "the field `mail` of job `0` is not read",
    );
}

/// The hash of the object depended on the order of the set, so the leader seemed to run another build.
#[test]
fn put_changes_an_object_with_a_nested_hash_set() {
    let files = dir();
    let [dir, socket, file] = paths(&files, ["data", "admin.sock", "job"]);
    let grants = (0..8).map(|it| format!("g{it}")).collect();
    create!(
        dir,
        policy {
            policy: Policy { grants }
        }
    );
    let store = open::<policy::Tables>(&dir).unwrap();
    let _server = AdminSocket::new(&store).listen(&socket).unwrap();
    let run = |words: &[&str]| {
        let (command, mut out) = (
            ObjectCommand::parse_from(["jobs"].iter().chain(words)),
            Vec::new(),
        );
        command.run(&socket, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    };
    fs::write(&file, run(&["get", "job", "0"]).replace("g7", "other")).unwrap();
    run(&["put", "job", &file, "--yes"]);
    assert!(run(&["get", "job", "0"]).contains("other"));
}

#[test]
fn a_former_value_fails_the_check_of_a_directory_and_the_start_until_the_advised_compaction() {
    let files = dir();
    let [dir] = paths(&files, ["data"]);
    create!(
        dir,
        phases {
            phase: Phase::Paused
        }
    );
    modify!(dir, phases, |job| job.phase = Phase::Waiting).unwrap();
    let advice = "run `compact` with the previous release";
    assert_refused(data::<one_phase::Tables>(&["check", &dir]), advice);
    assert_refused(read!(dir, one_phase), advice);
    compact::<phases::Tables>(&dir);
    data::<one_phase::Tables>(&["check", &dir]).unwrap();
    read!(dir, one_phase).unwrap();
}
