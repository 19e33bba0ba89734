//! The configuration file and the unit of the package agree with the server's options.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use clap::CommandFactory as _;
use controlapi::server::Settings;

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
