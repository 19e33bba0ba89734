//! The configuration file: a TOML table with the names of the command line's options.

use std::fmt::Display;
use std::fs;
use std::path::Path;

use clap::error::ErrorKind;
use clap::{Arg, Command, Id};
use control_rpc::text;
use toml::{Table, Value};

/// Makes the values of a file the defaults of a command's options, so that the command line and the environment have priority.
/// Also returns these options.
///
/// # Errors
/// If the file cannot be read, or has an unknown option.
pub(super) fn with_defaults(
    mut command: Command,
    path: &Path,
) -> Result<(Command, Vec<Id>), clap::Error> {
    let fail = |command: &mut Command, problem: &dyn Display| {
        let text = format!("{}: {problem}", path.display());
        command.error(ErrorKind::InvalidValue, text)
    };
    let text = fs::read(path).and_then(|bytes| text::decode(&bytes));
    let text = text.map_err(|error| fail(&mut command, &error))?;
    let table: Table = text.parse().map_err(|error| {
        let cause = text::hidden_character(&text, 0).unwrap_or_default();
        // The parser's message ends with a line break.
        fail(&mut command, &format_args!("{error}{cause}"))
    })?;
    let mut given = Vec::new();
    for (name, value) in table {
        let is_option = |option: &&Arg| {
            let takes_value = option.get_action().takes_values() && name != "config";
            option.get_long() == Some(&name) && takes_value
        };
        let id = command.get_arguments().find(is_option).map(Arg::get_id);
        let Some(id) = id.cloned() else {
            let problem = format!(
                "there is no option `{name}`; `stated --help` lists them, without the leading hyphens here"
            );
            return Err(fail(&mut command, &problem));
        };
        let value = match value {
            Value::String(text) => text,
            Value::Boolean(flag) if name == "await-cluster" => flag.to_string(),
            Value::Integer(number) => number.to_string(),
            _ => {
                return Err(fail(
                    &mut command,
                    &format!("`{name}` must be a text or a number"),
                ));
            }
        };
        command = command.mut_arg(&id, |option| option.default_value(value));
        given.push(id);
    }
    Ok((command, given))
}

#[cfg(test)]
mod tests {
    use crate::server::Options;

    fn read(file: &str, line: &[&str]) -> Result<Options, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stated.toml");
        std::fs::write(&path, file).unwrap();
        let mut whole = vec!["stated", "--config", path.to_str().unwrap()];
        whole.extend(line);
        Options::read(whole.into_iter().map(Into::into)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_command_line_has_priority_over_the_file() {
        let file =
            "listen-remote = \"0.0.0.0:2377\"\njoin = \"a:1\"\ntoken = \"t\"\nrequests-max = 7";
        let options = read(file, &["--join", "b:2"]).unwrap();
        assert_eq!(options.listen_remote.as_deref(), Some("0.0.0.0:2377"));
        assert_eq!(options.join.as_deref(), Some("b:2"));
        assert_eq!(options.limits.requests_max, 7);
    }

    #[test]
    fn every_kind_of_line_end_is_accepted() {
        for end in ["\r", "\r\n"] {
            let file = format!("\u{feff}# limits{end}requests-max = 7{end}");
            assert_eq!(read(&file, &[]).unwrap().limits.requests_max, 7);
        }
    }

    #[test]
    fn mistakes_name_the_file_and_the_option() {
        for (file, expected) in [
            (
                "listen_remote = \"a:1\"",
                "stated.toml: there is no option `listen_remote`",
            ),
            ("config = \"other\"", "there is no option `config`"),
            ("help = \"x\"", "there is no option `help`"),
            ("join = [1]", "`join` must be a text or a number"),
            ("join = ", "stated.toml: TOML parse error"),
            ("\njoin =\u{a0}\"a:1\"", "\nline 2 has a no-break space"),
            (
                "requests-max = \"x\"",
                "invalid value 'x' for '--requests-max",
            ),
            ("join = \"a:1\"", "--join needs --listen-remote"),
        ] {
            let error = read(file, &[]).unwrap_err();
            assert!(error.contains(expected), "{file}: {error}");
        }
    }
}
