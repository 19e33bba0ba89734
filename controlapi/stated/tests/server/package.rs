//! The configuration file and the unit of the package agree with the server's options.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use clap::CommandFactory as _;
use controlapi_rpc::unlock_key;
use stated::internal::Settings;

const CONFIGURATION: &str = include_str!("../../package/stated.toml");
const UNIT: &str = include_str!("../../package/stated.service");

/// Returns the options of the file, also those that are commented out, with their values in TOML.
fn options() -> BTreeMap<&'static str, &'static str> {
    let lines = CONFIGURATION
        .lines()
        .map(|line| line.strip_prefix('#').unwrap_or(line));
    let options = lines.filter(|line| line.starts_with(char::is_alphabetic));
    options
        .map(|line| line.split_once(" = ").expect(line))
        .collect()
}

#[test]
fn the_file_has_every_option_with_its_default() {
    let (command, options) = (Settings::command(), options());
    let mut names = BTreeSet::new();
    for option in command
        .get_arguments()
        .filter(|option| option.get_id() != "config")
    {
        let name = option.get_long().unwrap();
        names.insert(name);
        if let ([default], Some(shown)) = (option.get_default_values(), options.get(name)) {
            assert_eq!(default, shown.trim_matches('"'), "{name}");
        }
    }
    assert_eq!(names, options.into_keys().collect());
}

#[test]
fn the_unit_starts_with_every_value_of_the_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let value_of = |key| {
        UNIT.lines()
            .find_map(|line| line.strip_prefix(key))
            .unwrap()
    };
    let line = value_of("ExecStart=")
        .replace("${ENGINE}", value_of("Environment=ENGINE="))
        .replace("/etc/statehouse/stated.toml", file.path().to_str().unwrap());
    let read = |line: &str, options: &BTreeMap<_, _>| {
        let lines = options
            .iter()
            .map(|(name, value)| format!("{name} = {value}"));
        fs::write(&file, lines.collect::<Vec<_>>().join("\n")).unwrap();
        Settings::read(line.split(' ').map(Into::into)).unwrap_or_else(|error| panic!("{error}"))
    };
    let mut options = options();
    // This machine may lack the group `docker`.
    options.insert("socket-group", "0");
    read(&line.replace(" --await-cluster", ""), &options);
    options.retain(|name, _| !["join", "token"].contains(name));
    let settings = read(&line, &options);
    assert!(settings.await_cluster && settings.engine.is_some());
}

/// Runs the command that the file recommends, on a file with these lines. Returns its error if it fails.
fn check(lines: &str) -> Result<(), String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, lines).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_stated"));
    command
        .env_remove("RUST_LOG")
        .arg("--config")
        .arg(file.path());
    let output = command.args(["config", "check"]).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    output.status.success().then_some(()).ok_or(error)
}

#[test]
fn the_check_accepts_every_example_of_the_file() {
    let key = tempfile::NamedTempFile::new().unwrap();
    fs::write(&key, unlock_key::text(&[7; 32])).unwrap();
    let options = options();
    for (&name, value) in &options {
        let lines = match name {
            // This machine may lack the group and the file.
            "socket-group" => format!("{name} = 0"),
            "unlock-key-file" => format!("{name} = \"{}\"", key.path().display()),
            "join" => format!("join = {value}\ntoken = {}", options["token"]),
            _ => format!("{name} = {value}"),
        };
        assert_eq!(check(&lines), Ok(()), "{lines}");
    }
}

#[test]
fn the_check_refuses_each_value_that_cannot_work_and_names_its_line() {
    let (long, token) = ("a".repeat(200), options()["token"]);
    for line in [
        "advertise = '10.0.0.1'",
        "advertise = '10.0.0.256:2377'",
        "advertise = '10.0.0.1/24:2377'",
        "advertise = '0.0.0.0:2377'",
        "listen-remote = '127.0.0.1'",
        "listen-metrics = ':9090'",
        "listen-inspect = 'localhost'",
        "listen-metrics = '127.0.0.1:9090'\nlisten-remote = '0.0.0.0:9090'",
        "listen-inspect = '127.0.0.1:9090'\nlisten-metrics = '127.0.0.1:9090'",
        "log = 'inof'",
        "unlock-key-file = '/dev/null'",
        "join = 'm1:2377'\ntoken = 'SWMTKN-1-'",
        &format!("join = 'm1'\ntoken = {token}"),
        &format!("listen = '/{long}'"),
        &format!("docker-socket = '/{long}'"),
    ] {
        let error = check(line).expect_err(line);
        assert!(error.contains(", line 1"), "{line}: {error}");
    }
    assert_eq!(
        check("listen-remote = '127.0.0.1:0'\nlisten-metrics = '127.0.0.1:0'"),
        Ok(())
    );
    for host in ["m1", "m1.example.org.", "[fd00::1]", "10.0.0.1"] {
        assert_eq!(check(&format!("advertise = '{host}:2377'")), Ok(()));
    }
}
