//! `cargo xtask codegen [--check]`: Rust from the `.proto` files of `store-objects`.
//!
//! Everything is pure Rust (no `protoc`) and the results are committed, so that a fresh machine
//! builds the workspace with cargo alone. The same input gives the same bytes; `--check` compares
//! and names what is stale instead of writing.
//!
//! It does not generate anything that a build script would have to find: consumers declare the
//! generated files as ordinary modules.

mod json;
mod services;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use prost_build::Module;
use prost_types::{FileDescriptorProto, FileDescriptorSet};

use crate::workspace;

/// The protobuf package of SwarmKit's messages and services.
const PACKAGE: &str = "docker.swarmkit.v1";

/// The protobuf package of our own services, with their messages.
const OWN_PACKAGE: &str = "statehouse.v1";

/// Where the `.proto` files live, by the directory convention of protobuf.
pub(crate) const PROTO_DIR: &str = "store-objects/proto";

/// Messages, their JSON mapping and the descriptors.
const WIRE_DIR: &str = "store-objects/src/wire/generated";

/// gRPC clients and servers.
const STUBS_DIR: &str = "controlapi/rpc/src/generated";

/// Fields whose values many messages, or many versions of one, have in common and share in memory: `wire::Shared`.
const SHARED: &[(&str, &str)] = &[
    ("Node", "description"),
    ("Node", "certificate"),
    ("Service", "spec"),
    ("Service", "previous_spec"),
    ("ServiceSpec", "task"),
    ("Task", "spec"),
    ("Task", "service_annotations"),
    ("Task", "endpoint"),
    ("Task", "log_driver"),
    ("NetworkAttachment", "network"),
];

/// Messages with secret fields. `wire/hidden.rs` implements their `Debug`, so that a log never shows a secret.
const SECRET: &[&str] = &[
    "AcceptancePolicy.RoleAdmissionPolicy.Secret",
    "CAConfig",
    "ContainerSpec.PullOptions",
    "EncryptionKey",
    "IssueNodeCertificateRequest",
    "JoinTokens",
    "RootCA",
    "RootRotation",
    "SecretSpec",
];

/// Our own messages with secret fields. `controlapi/rpc/src/statehouse.rs` implements their `Debug`.
const OWN_SECRET: &[&str] = &["SaveResponse", "RestoreRequest", "UnlockRequest"];

/// Files of SwarmKit's whose services we serve or call.
const SERVED: &[&str] = &[
    "ca.proto",
    "control.proto",
    "dispatcher.proto",
    "health.proto",
    "logbroker.proto",
    "raft.proto",
    "resource.proto",
    "watch.proto",
];

/// Generates all files; with `check`, fails and names those that differ from what is committed.
///
/// # Errors
/// A `.proto` file that does not compile, an I/O error, or stale files under `check`.
pub(crate) fn run(check: bool) -> anyhow::Result<()> {
    run_in(&workspace::root(), check)
}

/// Does the same for a copy of the workspace.
///
/// # Errors
/// As [`run`].
pub(crate) fn run_in(root: &Path, check: bool) -> anyhow::Result<()> {
    let mut stale = Vec::new();
    for (path, content) in generate(root)? {
        let target = root.join(&path);
        if fs::read(&target).is_ok_and(|committed| committed == content) {
            continue;
        }
        if !check {
            if let Some(directory) = target.parent() {
                fs::create_dir_all(directory)?;
            }
            fs::write(&target, content)
                .with_context(|| format!("failed to write {}", path.display()))?;
            println!("wrote {}", path.display());
        }
        stale.push(path.display().to_string());
    }
    if check && !stale.is_empty() {
        bail!(
            "stale generated files: {}; run `cargo xtask codegen`",
            stale.join(", ")
        );
    }
    Ok(())
}

/// Every generated file: its path below the root, and its content.
fn generate(root: &Path) -> anyhow::Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut compiler = compile(&root.join(PROTO_DIR))?;
    compiler.include_imports(true);
    let descriptors = compiler.include_source_info(true).file_descriptor_set();
    let wire = Path::new(WIRE_DIR);
    let stubs_dir = Path::new(STUBS_DIR);
    Ok(vec![
        (wire.join("messages.rs"), messages(&descriptors)?.into()),
        (
            wire.join("json.rs"),
            json::generate(swarmkit_files(&descriptors))?.into(),
        ),
        (
            wire.join("descriptors.binpb"),
            compiler
                .include_source_info(false)
                .encode_file_descriptor_set(),
        ),
        (stubs_dir.join("swarmkit.rs"), stubs(&descriptors)?.into()),
        (
            stubs_dir.join("statehouse.rs"),
            own_services(&descriptors)?.into(),
        ),
    ])
}

/// The compiled `.proto` files below `include`, in the order of their names.
pub(crate) fn compile(include: &Path) -> anyhow::Result<protox::Compiler> {
    let mut files = Vec::new();
    for package in [PACKAGE, OWN_PACKAGE] {
        let package = include.join(package.replace('.', "/"));
        let listed = fs::read_dir(&package).and_then(|entries| {
            entries
                .map(|entry| Ok(entry?.path()))
                .collect::<std::io::Result<Vec<_>>>()
        });
        files.extend(listed.with_context(|| format!("failed to list {}", package.display()))?);
    }
    files.sort();
    let mut compiler = protox::Compiler::new([include])?;
    compiler.open_files(files)?;
    Ok(compiler)
}

/// SwarmKit's messages and enums, without services.
fn messages(descriptors: &FileDescriptorSet) -> anyhow::Result<String> {
    let mut config = prost_build::Config::new();
    // Ordered maps, so that equal messages have equal bytes.
    config.btree_map(["."]);
    config.skip_debug(SECRET.iter().map(|name| format!(".{PACKAGE}.{name}")));
    // What is within a message is skipped, too.
    config.enum_attribute("EncryptionKey.Algorithm", "#[derive(Debug)]");
    let mut code = rust(&mut config, descriptors, PACKAGE, &[])?;
    for (message, field) in SHARED {
        code = share(&code, message, field)?;
    }
    Ok(format!(
        "//! Messages and enums of `{PACKAGE}`.\n//!\n{HEADER}\n{code}"
    ))
}

/// The code with an optional message field in a `Shared`; prost has no setting for that.
fn share(code: &str, message: &str, field: &str) -> anyhow::Result<String> {
    const OPTION: &str = "::core::option::Option<";
    let field_at = |code: &str| {
        let (_, inside) = code.split_once(&format!("pub struct {message} {{"))?;
        let (inside, _) = inside.split_once("\n}")?;
        let (_, value) = inside.split_once(&format!(" pub {field}: {OPTION}"))?;
        let (of, _) = value.split_once(">,")?;
        let start = of.as_ptr().addr() - code.as_ptr().addr();
        Some(start..start + of.len())
    };
    let at = field_at(code)
        .with_context(|| format!("{message} has no field {field} that is an optional message"))?;
    let shared = format!("super::Shared<{}>", &code[at.clone()]);
    let mut code = code.to_owned();
    code.replace_range(at, &shared);
    Ok(code)
}

/// Clients and servers of the services in [`SERVED`]; their messages come from `store-objects`.
fn stubs(descriptors: &FileDescriptorSet) -> anyhow::Result<String> {
    let code = rust(&mut with_services(), descriptors, PACKAGE, SERVED)?;
    Ok(format!(
        "//! gRPC clients and servers of `{PACKAGE}`.\n//!\n{HEADER}\n{code}"
    ))
}

/// Our own services, with their messages.
fn own_services(descriptors: &FileDescriptorSet) -> anyhow::Result<String> {
    let all = OWN_PACKAGE.replace('.', "/");
    let mut config = with_services();
    config.bytes(["."]);
    config.skip_debug(
        OWN_SECRET
            .iter()
            .map(|name| format!(".{OWN_PACKAGE}.{name}")),
    );
    let code = rust(&mut config, descriptors, OWN_PACKAGE, &[&all])?;
    Ok(format!(
        "//! Messages, gRPC clients and servers of `{OWN_PACKAGE}`.\n//!\n{HEADER}\n{code}"
    ))
}

/// Settings that generate clients and servers, and take SwarmKit's messages from `store-objects`.
fn with_services() -> prost_build::Config {
    let mut config = prost_build::Config::new();
    config
        .extern_path(format!(".{PACKAGE}"), "::store_objects::wire")
        .service_generator(Box::new(services::Generator::default()))
        // The formatter would run the rows of a table together.
        .format(false);
    config
}

/// What every generated file says after its first line.
const HEADER: &str =
    "//! Made by `cargo xtask codegen` from the `.proto` files of `store-objects`; do not edit.\n";

/// SwarmKit's files, without those of `google.protobuf`.
fn swarmkit_files(descriptors: &FileDescriptorSet) -> impl Iterator<Item = &FileDescriptorProto> {
    descriptors
        .file
        .iter()
        .filter(|file| file.package() == PACKAGE)
}

/// The Rust code of a package as `config` says, with the services of the files whose path contains one of `served`.
///
/// All files are handed over, since the generator looks every referenced message up.
fn rust(
    config: &mut prost_build::Config,
    descriptors: &FileDescriptorSet,
    package: &str,
    served: &[&str],
) -> anyhow::Result<String> {
    let requests = descriptors.file.iter().map(|file| {
        let mut file = file.clone();
        if !served.iter().any(|name| file.name().contains(name)) {
            file.service.clear();
        }
        (Module::from_protobuf_package_name(file.package()), file)
    });
    config
        .generate(requests.collect())?
        .remove(&Module::from_protobuf_package_name(package))
        .with_context(|| format!("the .proto files declare nothing in {package}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_shared_in_its_own_message_only() {
        let code = "pub struct A {\n    pub x: ::core::option::Option<X>,\n}\n\
                    pub struct B {\n    pub y: u32,\n    pub x: ::core::option::Option<X>,\n}\n";
        let shared = share(code, "B", "x").unwrap();
        assert_eq!(shared.matches("super::Shared<X>").count(), 1);
        assert!(shared.ends_with("pub x: ::core::option::Option<super::Shared<X>>,\n}\n"));
        assert!(share(code, "A", "y").is_err());
        assert!(share(code, "B", "y").is_err());
    }
}
