//! Trees that break each rule.

use super::*;

fn tree(members: &[(&str, &[(&str, Kind)])]) -> Tree {
    let mut tree = Tree::default();
    for (name, dependencies) in members {
        tree.metadata.add_member(name, dependencies);
    }
    tree
}

#[test]
fn the_layers_only_point_down() {
    for (row, (_, allowed)) in LAYERS.iter().enumerate() {
        let below: Vec<_> = LAYERS[..row].iter().map(|(name, _)| *name).collect();
        assert!(allowed.iter().all(|name| below.contains(name)));
    }
}

#[test]
fn a_member_without_a_layer_is_found() {
    let found = members(&tree(&[("store-core", &[]), ("helpers", &[])]));
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].at, "helpers/Cargo.toml");
}

#[test]
fn a_dependency_on_the_same_or_a_higher_layer_is_found() {
    let good = tree(&[("store-core", &[("proposer", Kind::Normal)])]);
    assert!(edges(&good).is_empty());
    for kind in [Kind::Normal, Kind::Dev, Kind::Build] {
        for (from, to) in [
            ("watch-queue", "proposer"),
            ("proposer", "store-core"),
            ("stated", "xtask"),
            ("xtask", "store-objects"),
            ("proposer", "stated-testing"),
            ("store-objects", "stated-testing"),
            ("controlapi-rpc", "store-core"),
            ("statectl", "stated"),
        ] {
            let found = edges(&tree(&[(from, &[(to, kind)])]));
            assert_eq!(found.len(), 1, "{from} -> {to}");
            assert!(found[0].problem.contains(to));
        }
    }
}

#[test]
fn a_member_may_depend_on_itself_in_tests() {
    let own = tree(&[("proposer", &[("proposer", Kind::Dev)])]);
    assert!(edges(&own).is_empty());
}

#[test]
fn an_edge_for_tests_is_no_edge_of_the_product() {
    let with = |kind| edges(&tree(&[("store-client", &[("statehouse", kind)])])).len();
    assert_eq!((with(Kind::Normal), with(Kind::Dev)), (1, 0));
}

#[test]
fn a_facade_that_needs_the_server_is_found() {
    for kind in [Kind::Normal, Kind::Dev, Kind::Build] {
        for server in ["stated", "stated-grpc", "controlapi-rpc", "stated-testing"] {
            let direct = facade(&tree(&[(FACADE, &[(server, kind)])]));
            assert_eq!(direct.len(), 1, "{server}");
            let indirect = facade(&tree(&[
                (FACADE, &[(FACADE, Kind::Dev), ("orchestrator", kind)]),
                ("orchestrator", &[(server, Kind::Normal)]),
                (server, &[]),
            ]));
            assert_eq!(indirect.len(), 1, "{server}");
            let path = format!("controlapi -> orchestrator -> {server},");
            assert!(indirect[0].problem.starts_with(&path), "{}", indirect[0]);
        }
    }
}

#[test]
fn the_facade_may_use_a_crate_whose_own_tests_need_the_server() {
    let good = tree(&[
        (FACADE, &[("controlapi-rules", Kind::Normal)]),
        ("controlapi-rules", &[("stated", Kind::Dev)]),
        ("stated", &[(FACADE, Kind::Normal)]),
    ]);
    assert!(facade(&good).is_empty());
}

#[test]
fn a_client_with_the_engine_is_found() {
    let uses = |kind, features: &[&str], default| {
        let mut tree = tree(&[("statectl", &[("store-objects", kind)])]);
        let dependency = &mut tree.metadata.packages[0].dependencies[0];
        dependency.features = features.iter().map(ToString::to_string).collect();
        dependency.uses_default_features = default;
        super::features(&tree).len()
    };
    assert_eq!(uses(Kind::Normal, &[], false), 0);
    assert_eq!(uses(Kind::Normal, &["store"], false), 1);
    assert_eq!(uses(Kind::Normal, &[], true), 1);
    assert_eq!(uses(Kind::Dev, &["store"], false), 0);
}

#[test]
fn a_restricted_package_outside_its_layer_is_found() {
    for (member, package) in [
        ("store-core", "tokio"),
        ("proposer", "tokio-stream"),
        ("store-objects", "tonic"),
        ("store-objects", "clap"),
        ("watch-queue", "prost"),
        ("store-core", "anyhow"),
    ] {
        let found = foreign(&tree(&[(member, &[(package, Kind::Normal)])]));
        assert_eq!(found.len(), 1, "{member} -> {package}");
        assert!(found[0].problem.contains(package));
    }
}

#[test]
fn a_restricted_package_in_its_layer_is_accepted() {
    let good = tree(&[
        ("store-objects", &[("prost", Kind::Normal)]),
        (
            "stated",
            &[("tokio", Kind::Normal), ("anyhow", Kind::Normal)],
        ),
        ("xtask", &[("tonic-prost-build", Kind::Normal)]),
        ("proposer", &[("tokiofree", Kind::Normal)]),
    ]);
    assert!(foreign(&good).is_empty());
}

#[test]
fn tests_may_use_tokio_but_not_tonic() {
    let tests = tree(&[("store-core", &[("tokio", Kind::Dev), ("tonic", Kind::Dev)])]);
    let found = foreign(&tests);
    assert_eq!(found.len(), 1);
    assert!(found[0].problem.contains("`tonic`"));
    assert_eq!(
        used_in_tests(&tests),
        ["`store-core` uses `tokio` only in its tests"]
    );
}

#[test]
fn an_indirect_dependency_on_a_restricted_package_is_found() {
    let mut deep = tree(&[("proposer", &[("log", Kind::Normal)])]);
    deep.metadata.add_foreign("log", &[("tokio", Kind::Normal)]);
    deep.metadata.add_foreign("tokio", &[]);
    assert!(foreign(&deep).is_empty());
    let found = reach(&deep);
    assert_eq!(found.len(), 1);
    assert!(found[0].problem.starts_with("proposer -> log -> tokio"));
}

#[test]
fn anyhow_in_the_library_of_a_binary_package_is_found() {
    let code = "//! X.\nuse anyhow::Result;\n";
    let mut mixed = tree(&[("stated", &[])])
        .with("stated/src/lib.rs", "//! See `anyhow::Error`.\n")
        .with("stated/src/server.rs", code)
        .with("stated/src/bin/stated.rs", code)
        .with("stated/src/bin/other.rs", code)
        .with("stated/src/bin/statectl/main.rs", code)
        .with("stated/src/bin/statectl/output.rs", code)
        .with("stated/tests/smoke.rs", code);
    let targets = &mut mixed.metadata.packages[0].targets;
    targets.push(Target::new("lib", "stated/src/lib.rs"));
    targets.push(Target::new("bin", "stated/src/bin/stated.rs"));
    targets.push(Target::new("bin", "stated/src/bin/statectl/main.rs"));
    let found: Vec<_> = anyhow_in_binaries(&mixed)
        .into_iter()
        .map(|f| f.at)
        .collect();
    assert_eq!(found, ["stated/src/bin/other.rs", "stated/src/server.rs"]);
}

#[test]
fn a_package_without_a_library_may_use_anyhow() {
    let mut binary = tree(&[("statectl", &[])])
        .with("statectl/src/main.rs", "//! X.\n")
        .with("statectl/src/run.rs", "//! X.\nuse anyhow::Result;\n");
    let targets = &mut binary.metadata.packages[0].targets;
    targets.push(Target::new("bin", "statectl/src/main.rs"));
    assert!(anyhow_in_binaries(&binary).is_empty());
}
