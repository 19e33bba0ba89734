//! Checks code, text and details of every error.

use std::fmt::Write as _;

use controlapi_rules::{self as validate, Steps};
use proposer::{Epoch, Peer, RequestError, RestoreError};
use store_core::{CreateError, DeleteError, RuleError, Version};
use store_objects::RuleViolation;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Annotations, ContainerSpec, Service, ServiceSpec, Shared, TaskSpec};
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue};

use super::*;
use crate::refusal::RoleProblem;

/// Clients match on codes and texts, so this test lists them all.
#[test]
fn every_error_has_its_code_and_text() {
    let mut table = String::new();
    for status in all().into_iter().map(Status::from) {
        writeln!(table, "{:?} | {}", status.code(), status.message()).unwrap();
    }
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/src/refusal/status/golden.txt");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(golden, &table).unwrap();
    }
    assert_eq!(
        table,
        std::fs::read_to_string(golden).unwrap(),
        "UPDATE_EXPECT=1 accepts the change"
    );
}

#[test]
fn programs_find_the_values_in_the_details() {
    let info = |refusal: Refusal| Status::from(refusal).get_details_error_info();
    for refusal in all() {
        let text = refusal.to_string();
        if let Some(info) = info(refusal) {
            assert_eq!(info.domain, DOMAIN, "{text}");
            assert!(!info.reason.is_empty(), "{text}");
            for (name, fact) in info.metadata {
                assert!(
                    name == "table" || text.contains(&fact),
                    "{text:?} lacks {name}, {fact}"
                );
            }
        }
    }
}

#[test]
fn a_removal_is_known_by_its_reason() {
    let node = "m1".to_owned();
    let refused = Status::from(Refusal::Node(NodeRefusal::Role(RoleProblem::Removed {
        node,
    })));
    let reworded = Status::with_details(refused.code(), "gone", refused.details().to_vec().into());
    for status in [refused, reworded] {
        assert!(is_removal_of(&status, "m1"), "{status}");
        assert!(!is_removal_of(&status, "m2"), "{status}");
    }
    assert!(!is_removal_of(&Status::permission_denied("other"), "m1"));
}

/// Regression: clients accept 8 KiB of headers by default. A status that quoted a long id was longer, so they reported a
/// broken stream instead of the error.
#[test]
fn a_status_that_quotes_long_input_fits_in_headers() {
    // Percent-encoding triples its length.
    let long = "é".repeat(100_000);
    for refusal in [
        Refusal::not_found::<Service>(&long),
        Refusal::Rename {
            id: "s1".to_owned(),
            name: long.clone(),
            given: long.clone(),
        },
        Refusal::ReferredTo {
            table: "secret",
            name: "key".to_owned(),
            services: vec![long.clone(), long.clone()],
        },
        invalid(&long),
    ] {
        let text = refusal.to_string();
        let status = Status::from(refusal);
        assert!(text.starts_with(status.message().split_once("... (").unwrap().0));
        assert!(text.ends_with(status.message().split_once(") ...").unwrap().1));
        let mut headers = HeaderMap::new();
        status.add_header(&mut headers).unwrap();
        let entry =
            |(name, value): (&HeaderName, &HeaderValue)| name.as_str().len() + value.len() + 32;
        let bytes: usize = headers.iter().map(entry).sum();
        // Leave room for the other headers of a response.
        assert!(bytes < 7_800, "{bytes} bytes: {}", status.message());
    }
}

/// Returns the error for a service with this image.
fn invalid(image: &str) -> Refusal {
    let container = ContainerSpec {
        image: image.to_owned(),
        ..ContainerSpec::default()
    };
    let task = TaskSpec {
        runtime: Some(Runtime::Container(container)),
        ..TaskSpec::default()
    };
    let spec = ServiceSpec {
        annotations: Some(Annotations {
            name: "web".to_owned(),
            ..Annotations::default()
        }),
        task: Some(Shared::new(task)),
        ..ServiceSpec::default()
    };
    validate::service_spec(&spec, &Steps::unlimited())
        .unwrap_err()
        .into()
}

fn all() -> Vec<Refusal> {
    let parts = [
        of_any(),
        of_one_kind(),
        of_the_store(),
        of_the_log(),
        of_nodes(),
    ];
    parts.into_iter().flatten().collect()
}

fn of_any() -> Vec<Refusal> {
    let (table, id) = ("service", "s1".to_owned());
    vec![
        validate::request::id("", "service_id").unwrap_err().into(),
        Refusal::NotFound {
            table,
            id: id.clone(),
        },
        Refusal::NothingToRemove {
            table,
            id: id.clone(),
        },
        Refusal::Required("secret ID must be provided"),
        Refusal::NameTaken {
            text: "name conflicts with an existing object: service web already exists".to_owned(),
            table,
            holder: "s2".to_owned(),
        },
        Refusal::TableName {
            text: "extension task already exists".to_owned(),
        },
        Refusal::OnlyLabels {
            table: "secret",
            id: "x1".to_owned(),
        },
        Refusal::ReferredTo {
            table: "secret",
            name: "key".to_owned(),
            services: vec!["web".to_owned()],
        },
        Refusal::ReferredTo {
            table: "config",
            name: "conf".to_owned(),
            services: vec!["web".to_owned(), "api".to_owned()],
        },
    ]
}

fn of_one_kind() -> Vec<Refusal> {
    let id = "s1".to_owned();
    vec![
        Refusal::IngressExists {
            id: "n1".to_owned(),
        },
        Refusal::NetworkPredefined {
            id: "n1".to_owned(),
            name: "host".to_owned(),
        },
        Refusal::NetworkInUse {
            id: "n1".to_owned(),
            table: "task",
            user: "t1".to_owned(),
        },
        Refusal::IngressInUse {
            service: "s1".to_owned(),
        },
        Refusal::KindUnregistered {
            kind: "backup".to_owned(),
        },
        Refusal::ResourceRename {
            id: "r1".to_owned(),
            name: "nightly".to_owned(),
        },
        Refusal::VolumeInUse {
            id: "v1".to_owned(),
            nodes: 2,
        },
        Refusal::IngressAttachment {
            name: "ingress".to_owned(),
            id: "n1".to_owned(),
        },
        Refusal::LastManager { id: id.clone() },
        Refusal::LosesQuorum {
            id: id.clone(),
            reachable: 1,
            needed: 2,
        },
        Refusal::MemberRemoval { id: id.clone() },
        Refusal::ManagerAvailability { id: id.clone() },
        Refusal::NodeUp { id: id.clone() },
        Refusal::NoCluster,
        Refusal::NoIngressNetwork,
        Refusal::NetworksNotMigrated,
        Refusal::ModeChange { id: id.clone() },
        Refusal::Rename {
            id: id.clone(),
            name: "web".to_owned(),
            given: "api".to_owned(),
        },
        Refusal::NoPreviousSpec { id: id.clone() },
        Refusal::RootUnreadable {
            id,
            why: "the root certificate cannot be read",
        },
        Refusal::CrossSigning,
    ]
}

fn of_the_store() -> Vec<Refusal> {
    let (table, key) = ("service", "s1".to_owned());
    let version = Version::new;
    let rule = || {
        RuleError::new(RuleViolation::DriverMissing {
            volume: "v1".to_owned(),
        })
    };
    let conflict = (table, "name", "s2".to_owned());
    vec![
        CreateError::Conflict {
            table,
            index: conflict.1,
            holder: conflict.2.clone(),
        }
        .into(),
        CreateError::Exists {
            table,
            key: key.clone(),
        }
        .into(),
        CreateError::KeyTooLong {
            table,
            index: "name",
            bytes: 70_000,
        }
        .into(),
        CreateError::Full { table }.into(),
        CreateError::Rule(rule()).into(),
        UpdateError::OutOfSequence {
            table,
            key: key.clone(),
            stored: version(7),
            given: version(5),
        }
        .into(),
        UpdateError::NotFound {
            table,
            key: key.clone(),
        }
        .into(),
        UpdateError::Conflict {
            table,
            index: conflict.1,
            holder: conflict.2,
        }
        .into(),
        UpdateError::KeyTooLong {
            table,
            index: "name",
            bytes: 70_000,
        }
        .into(),
        UpdateError::Rule(rule()).into(),
        DeleteError::NotFound { table, key }.into(),
        DeleteError::Rule(RuleError::new("a rule of the program's own table")).into(),
        DeleteError::Rule(RuleError::new(RuleViolation::ExtensionInUse {
            kind: "backup".to_owned(),
            resource: "r1".to_owned(),
        }))
        .into(),
    ]
}

fn of_the_log() -> Vec<Refusal> {
    let version = Version::new;
    vec![
        Refusal::Aborted(AbortReason::NotLeader {
            leader: Some(Peer::new("m2")),
        }),
        Refusal::Aborted(AbortReason::NoQuorum {
            answering: 1,
            members: 3,
            missing: vec![Peer::new("10.0.0.2:2377"), Peer::new("10.0.0.3:2377")],
        }),
        Refusal::Aborted(AbortReason::TooLarge {
            size: 2_000_000,
            max: 1_572_864,
        }),
        Refusal::Aborted(AbortReason::TooManyChanges { changes: 9, max: 8 }),
        Refusal::Aborted(AbortReason::NoSpace {
            path: "/var/lib/statehouse".to_owned(),
            bytes: 300,
        }),
        Refusal::Aborted(AbortReason::Overloaded { queued: 8_192 }),
        Refusal::Aborted(AbortReason::Superseded),
        Refusal::Aborted(AbortReason::Stopped),
        Refusal::Aborted(AbortReason::Failed("disk full".to_owned())),
        Refusal::LeaderLost {
            leader: "10.0.0.2:2377".to_owned(),
            why: "connection reset".to_owned(),
        },
        Refusal::OutcomeUnknown {
            version: version(9),
            reason: AbortReason::Stopped,
        },
        Refusal::Backup(RestoreError::Damaged {
            offset: 70,
            what: "it is cut off".to_owned(),
        }),
        Refusal::VersionSkipped {
            version: version(9),
            reached: version(12),
        },
        Refusal::WatchEntriesFull,
        Refusal::WatchEntry {
            text: "unrecognized action",
            entry: 1,
            advice: "set a bit",
        },
        HistoryError::Compacted {
            asked: version(3),
            asked_epoch: Epoch::ZERO,
            oldest: version(5),
            current: version(9),
            epoch: Epoch::new(2),
        }
        .into(),
        HistoryError::OutOfOrder {
            after: version(12),
            through: version(9),
            current: version(9),
        }
        .into(),
        HistoryError::Failed("bad disk".to_owned()).into(),
        Refusal::WatchEnded {
            why: WatchEnded::Lagged,
            resume_from: version(4),
        },
        Refusal::WatchEnded {
            why: WatchEnded::ShuttingDown,
            resume_from: version(4),
        },
        Refusal::WatchEnded {
            why: WatchEnded::LogFailed(AbortReason::Failed("disk full".to_owned())),
            resume_from: version(4),
        },
        Refusal::Unforeseen("something".to_owned()),
    ]
}

fn of_nodes() -> Vec<Refusal> {
    let id = || "n1".to_owned();
    let refusals = [
        NodeRefusal::Role(RoleProblem::NoCertificate),
        NodeRefusal::Role(RoleProblem::Role {
            allowed: "swarm-manager",
        }),
        NodeRefusal::Role(RoleProblem::Cluster {
            cluster: "c1".to_owned(),
        }),
        NodeRefusal::Role(RoleProblem::Removed { node: id() }),
        NodeRefusal::Role(RoleProblem::Demoted {
            node: id(),
            version: 7,
        }),
        NodeRefusal::Demoted { id: id() },
        NodeRefusal::MissedRotation { id: id() },
        NodeRefusal::WorkerToken,
        NodeRefusal::Token,
        NodeRefusal::RenewalOfUnknown { id: id() },
        NodeRefusal::UnknownCertificate { id: id() },
        NodeRefusal::NotANode,
        NodeRefusal::EngineAsManager,
        NodeRefusal::ManagerUnreachable {
            address: "10.0.0.2:2377".to_owned(),
            cause: "connection refused".to_owned(),
        },
        NodeRefusal::Membership(RequestError::ChangeInProgress),
        NodeRefusal::SessionInvalid,
        NodeRefusal::NotRegistered,
        NodeRefusal::NoSuchNode,
        NodeRefusal::TooManySessions { id: id() },
        NodeRefusal::MustDisconnect,
        NodeRefusal::UnknownSubscription,
        NodeRefusal::OtherSubscription,
        NodeRefusal::LogElsewhere,
        NodeRefusal::TaskElsewhere {
            task: "t1".to_owned(),
            node: id(),
        },
    ];
    refusals.into_iter().map(Refusal::from).collect()
}
