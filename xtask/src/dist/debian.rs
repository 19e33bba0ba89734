//! The Debian package. `dpkg-shlibdeps` finds the libraries that it depends on, and `dpkg-deb` writes it.

use std::env;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use super::contents::{Contents, Prefix, compress, files, source, write};
use super::{PROGRAMS, VERSION, licences};
use crate::command_line::CommandLine;

const CONFIGURATION: &str = "etc/statehouse/stated.toml";

/// Writes the package beside the programs, and returns its path.
pub(super) fn package(contents: &Contents<'_>) -> Result<PathBuf> {
    let staging = tempfile::tempdir()?;
    // `dpkg-shlibdeps` expects the layout of a source package.
    write(&staging.path().join("debian/control"), "")?;
    let tree = staging.path().join("debian/statehouse");
    contents.write(&tree.join("usr"), Prefix::Usr)?;
    write(&tree.join(CONFIGURATION), &source("stated.toml")?)?;
    let docs = tree.join("usr/share/doc/statehouse");
    // Small systems unpack only this file of the documentation, so it has all texts.
    let copyright = [
        source("debian/copyright")?,
        fs::read_to_string(docs.join("LICENSE-MIT"))?,
        licences::for_debian(&contents.licences),
    ];
    write(&docs.join("copyright"), &copyright.join("\n"))?;
    let maintainer = maintainer();
    let changelog = format!(
        "statehouse ({VERSION}) unstable; urgency=medium\n\n  * CHANGELOG.md lists the changes.\n\n -- {maintainer}  {}\n",
        contents.date("--rfc-email")?
    );
    write(&docs.join("changelog"), &changelog)?;
    compress(&[docs.join("changelog")])?;

    let architecture = CommandLine::parse("dpkg --print-architecture")?.output()?;
    write_control_files(staging.path(), &tree, architecture.trim())?;
    contents.normalize(&tree)?;
    let name = format!("statehouse_{VERSION}_{}.deb", architecture.trim());
    let package = contents.programs.join(name);
    CommandLine::parse("dpkg-deb --root-owner-group -Zgzip -z6 --build")?
        .env("SOURCE_DATE_EPOCH", contents.time.to_string())
        .paths([&tree, &package])
        .output()?;
    Ok(package)
}

/// Debian requires an address, and the project has none. So Debian's usual variables can name who builds the package.
fn maintainer() -> String {
    let or = |name, default: &str| env::var(name).unwrap_or_else(|_| default.to_owned());
    let name = or("DEBFULLNAME", "Statehouse maintainers");
    format!(
        "{name} <{}>",
        or("DEBEMAIL", "maintainers@statehouse.invalid")
    )
}

fn write_control_files(staging: &Path, tree: &Path, architecture: &str) -> Result<()> {
    let (mut kib, mut checked) = (0, Vec::new());
    for file in files(tree)? {
        kib += fs::metadata(&file)?.len().div_ceil(1024);
        // `dpkg` keeps the checksum of a configuration file by itself.
        let path = file.strip_prefix(tree)?.to_owned();
        checked.extend((path != Path::new(CONFIGURATION)).then_some(path));
    }
    let put = |name: &str, text: &str| write(&tree.join("DEBIAN").join(name), text);
    put("md5sums", &run_in(tree, "md5sum")?.paths(checked).output()?)?;
    put("conffiles", &format!("/{CONFIGURATION}\n"))?;
    for script in ["postinst", "prerm", "postrm"] {
        put(script, &source(&format!("debian/{script}.sh"))?)?;
        fs::set_permissions(
            tree.join("DEBIAN").join(script),
            Permissions::from_mode(0o755),
        )?;
    }
    let libraries = run_in(staging, "dpkg-shlibdeps -O")?
        .paths(PROGRAMS.map(|name| tree.join("usr/bin").join(name)))
        .output()?;
    let libraries = libraries.trim().strip_prefix("shlibs:Depends=");
    let libraries = libraries.context("`dpkg-shlibdeps` has found no libraries")?;
    let maintainer = maintainer();
    let fields = format!(
        "Package: statehouse\nVersion: {VERSION}\nArchitecture: {architecture}\nMaintainer: {maintainer}\nInstalled-Size: {kib}\n\
         Depends: {libraries}, procps, systemd | systemd-sysusers\n"
    );
    put("control", &(fields + &source("debian/control")?))
}

fn run_in(directory: &Path, line: &str) -> Result<CommandLine> {
    Ok(CommandLine::parse("env --chdir")?
        .paths([directory])
        .args(line.split(' ')))
}
