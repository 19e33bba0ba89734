//! Compares the rules with SwarmKit's answers to recorded requests.
//!
//! SwarmKit rejects some requests because of stored objects. Those pass the rules here; a list of their error texts ensures
//! that no others do.

use store_objects::wire::{
    CreateNetworkRequest, CreateServiceRequest, CreateVolumeRequest, UpdateClusterRequest,
    UpdateServiceRequest,
};

use crate::*;

const CASES: [&str; 2] = [
    include_str!("../../tests/fixtures/control-api-cases.tsv"),
    include_str!("../../tests/fixtures/control-api-cases-2.tsv"),
];

/// Prefixes of errors that depend on stored objects or on certificates, which the rules do not check.
const CHECKED_ELSEWHERE: &[&str] = &[
    "CA certificate expires too soon",
    "Cannot update to a cert with an identical key",
    "Service cannot be explicitly attached to the ingress network",
    "certificate key mismatch",
    "cluster x not found",
    "configs not found: ",
    "error loading cluster rootCA for update",
    "error while validating Root CA Certificate",
    "if a signing CA key is provided, the signing CA cert must also be provided",
    "invalid root certificates: ",
    "ingress network (",
    "name conflicts with an existing object",
    "networks must be migrated to TaskSpec before being changed",
    "port '",
    "renaming services is not supported",
    "secret not found: ",
    "secrets not found: ",
    "service mode change is not allowed",
    "service needs ingress network",
    "service nope not found",
    "service web does not have a previous spec",
    "the desired CA certificate cannot contain multiple certificates",
    "there must be at least one valid, reachable external CA",
    "update out of sequence",
];

struct Case {
    rpc: &'static str,
    request: String,
    code: &'static str,
    text: String,
}

fn cases() -> impl Iterator<Item = Case> {
    CASES
        .iter()
        .flat_map(|file| file.lines())
        .filter(|line| !line.starts_with('#'))
        .map(|line| {
            let columns: Vec<_> = line.split('\t').collect();
            let [rpc, _, request, code, text, _] = columns[..] else {
                panic!("a case has six columns: {line}");
            };
            Case {
                rpc,
                request: replace_placeholders(request),
                code,
                text: replace_placeholders(text),
            }
        })
}

/// Replaces the placeholders in a recorded text. Any id or certificate will do: the rules do not look at them.
fn replace_placeholders(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('{') {
        out.push_str(before);
        let placeholder = after.split_once('}').and_then(|(inside, after)| {
            let (kind, value) = inside.split_once(':')?;
            let value = match kind {
                "rep" => {
                    let (text, count) = value.split_once('*')?;
                    text.repeat(count.parse().ok()?)
                }
                "ver" => "7".to_owned(),
                "id" => value.to_owned(),
                "b64" | "pem" => "eA==".to_owned(),
                _ => return None,
            };
            Some((value, after))
        });
        if let Some((value, after)) = placeholder {
            out.push_str(&value);
            rest = after;
        } else {
            out.push('{');
            rest = after;
        }
    }
    out + rest
}

/// Applies the rules to a request. `None` if there are no rules for it.
fn validate(case: &Case) -> Option<Result<(), Invalid>> {
    fn read<T: serde::de::DeserializeOwned>(case: &Case) -> T {
        serde_json::from_str(&case.request)
            .unwrap_or_else(|error| panic!("{error}: {}", case.request))
    }
    let service = |spec| service_spec(request::part(spec, "spec")?, &Steps::unlimited());
    Some(match case.rpc {
        "CreateService" => {
            let request: CreateServiceRequest = read(case);
            service(request.spec.as_ref())
        }
        "UpdateService" => {
            let request: UpdateServiceRequest = read(case);
            request::id(&request.service_id, "service_id")
                .and_then(|()| request::version(request.service_version, "service_version"))
                .and_then(|_| service(request.spec.as_ref()))
        }
        "CreateNetwork" => {
            let request: CreateNetworkRequest = read(case);
            network_spec(request.spec.as_ref()).map(drop)
        }
        "CreateVolume" => {
            let request: CreateVolumeRequest = read(case);
            volume_spec(request.spec.as_ref()).map(drop)
        }
        "UpdateCluster" => {
            let request: UpdateClusterRequest = read(case);
            request::id(&request.cluster_id, "cluster_id")
                .and_then(|()| request::version(request.cluster_version, "cluster_version"))
                .and_then(|_| cluster_spec(request.spec.as_ref()).map(drop))
        }
        _ => return None,
    })
}

#[test]
fn the_rules_return_the_errors_of_swarmkit() {
    let (mut refused, mut passed) = (0, 0);
    for case in cases() {
        let Some(result) = validate(&case) else {
            continue;
        };
        match result {
            Ok(()) => {
                let is_checked_elsewhere = CHECKED_ELSEWHERE
                    .iter()
                    .any(|start| case.text.starts_with(start));
                assert!(
                    case.code == "OK" || is_checked_elsewhere,
                    "passed: {}, {}",
                    case.request,
                    case.text
                );
                passed += 1;
            }
            Err(refusal) if case.code == "OK" => {
                // The only intended difference; see the reference of `controlapi`.
                let text = "a service has at most 100000 tasks";
                assert_eq!(refusal.text(), text, "{}", case.request);
                refused += 1;
            }
            Err(refusal) => {
                assert_eq!(refusal.text(), case.text, "{}", case.request);
                let code = match case.code {
                    // SwarmKit returns `Unknown` for errors without a code; here they have one.
                    "Unknown" => "InvalidArgument",
                    code => code,
                };
                assert_eq!(format!("{:?}", refusal.code()), code, "{}", case.request);
                refused += 1;
            }
        }
    }
    assert_eq!((refused, passed), (112, 144));
}
