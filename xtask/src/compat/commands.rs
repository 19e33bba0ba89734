//! Facts about the command lines, read from `--help`: commands, arguments, flags, defaults, variables and exit codes.
//!
//! Descriptions and the names of values are free to change.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::Facts;

/// Returns the facts of both programs in the directory `binaries`.
pub(super) fn facts(binaries: &Path) -> Result<Facts> {
    let mut facts = Facts::default();
    let mut commands = vec!["stated".to_owned(), "statectl".to_owned()];
    while let Some(command) = commands.pop() {
        let (program, words) = command.split_once(' ').unwrap_or((&command, ""));
        let help = Command::new(binaries.join(program))
            .args(words.split_whitespace())
            .arg("--help")
            .env_clear()
            .env("COLUMNS", "100000")
            .output()?;
        ensure!(help.status.success(), "`{command} --help` failed");
        commands.extend(read(&command, str::from_utf8(&help.stdout)?, &mut facts));
    }
    Ok(facts)
}

/// Adds the facts in the help of `command`, and returns its subcommands.
fn read(command: &str, help: &str, facts: &mut Facts) -> Vec<String> {
    let mut subcommands = Vec::new();
    let (mut section, mut subject) = ("", command.to_owned());
    for line in help.lines().filter(|line| !line.trim().is_empty()) {
        let text = line.trim();
        let indent = line.len() - line.trim_start().len();
        let names = text.split("  ").next().unwrap_or_default();
        let first = text.split([' ', ',']).next().unwrap_or_default();
        if let Some(usage) = line.strip_prefix("Usage: ") {
            facts.add(command, [format!("usage {}", anonymous(usage))]);
        } else if indent == 0 {
            (section, subject) = (line, command.to_owned());
        } else if section == "Commands:" && indent == 2 && first != "help" {
            subject = format!("{command} {first}");
            subcommands.push(subject.clone());
            // A command can have flags as further names: `name, --name`.
            facts.add(&subject, names.split(", ").skip(1));
        } else if section == "Exit codes:" && indent == 2 {
            facts.add(command, [format!("exit code {first}")]);
        } else if indent <= 6 && text.starts_with('-') && !section.starts_with("Example") {
            let (short, long) = names.split_once(", ").unzip();
            let long = long.unwrap_or(names);
            let name = long.split([' ', '[', '=']).next().unwrap_or_default();
            subject = format!("{command} {name}");
            facts.add(&subject, short.into_iter().chain([&*anonymous(long)]));
            // With an optional value after `=`, the flag still works alone.
            facts.add(&subject, long.contains("[=").then_some(name));
        }
        facts.add(&subject, notes(text));
    }
    subcommands
}

/// Returns what clap appends to a description: aliases, the variable, the default and possible values.
fn notes(text: &str) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some((value, _)) = text
        .strip_prefix("- ")
        .and_then(|item| item.split_once(':'))
    {
        notes.push(format!("value {value}"));
    }
    let bracketed = text.split('[').skip(1);
    for (key, values) in bracketed.filter_map(|rest| rest.split_once(']')?.0.split_once(": ")) {
        let key = match key {
            "alias" | "aliases" => "alias",
            "possible values" => "value",
            "env" | "default" => key,
            _ => continue,
        };
        let values = values.trim_end_matches('=').split(", ");
        notes.extend(values.map(|value| format!("{key} {value}")));
    }
    notes
}

/// Removes the names of values from a usage.
fn anonymous(usage: &str) -> String {
    let mut depth = 0;
    let mut usage = usage.replace(" [OPTIONS]", "");
    usage.retain(|letter| {
        depth -= i32::from(matches!(letter, '>' | ']'));
        let outside = depth == 0;
        depth += i32::from(matches!(letter, '<' | '['));
        outside
    });
    usage
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_is_read_without_its_prose() {
        let help = "Usage: x [OPTIONS] <NAME>...

Commands:
  ls    Lists [aliases: list, l]
  help  Helps

Options:
  -o, --output <FORM>
          Possible values:
          - json: For programs
          [env: FORM=] [default: json]
      --all  Everything
";
        let mut facts = Facts::default();
        assert_eq!(read("x", help, &mut facts), ["x ls"]);
        let expected = "x | usage x <>...
x --all | --all
x --output | --output <> | -o | default json | env FORM | value json
x ls | alias l | alias list
";
        assert_eq!(facts.to_string(), expected);
    }
}
