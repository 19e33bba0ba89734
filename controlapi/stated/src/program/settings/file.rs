//! The configuration file: a TOML table with the names of the command line's options.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::fmt::Display;
use std::fs;
use std::path::Path;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, Id};
use controlapi_rpc::text;
use toml::{Spanned, Value};

/// The file and the line of each option that the file sets, by the option's name.
#[derive(Clone, Debug, Default)]
pub(super) struct Places(pub(super) BTreeMap<String, (Id, String)>);

impl Places {
    /// Returns a line for each of these options that the file sets, to be appended to an error.
    pub(super) fn of(&self, options: &[&str]) -> String {
        let line = |name: &&str| Some(format!("\n`{name}` is set in {}", self.0.get(*name)?.1));
        options.iter().filter_map(line).collect()
    }

    /// Names the file in place of the flag, if an error is about one of its values.
    pub(super) fn blame(&self, error: clap::Error) -> clap::Error {
        let flag = error.get(ContextKind::InvalidArg).map(ToString::to_string);
        let name = flag
            .as_deref()
            .and_then(|it| it.trim_start_matches('-').split([' ', '=', '[']).next());
        let Some((name, (_, place))) = name.and_then(|name| self.0.get_key_value(name)) else {
            return error;
        };
        let value = error
            .get(ContextKind::InvalidValue)
            .map(ToString::to_string);
        let cause = error.source().map(|cause| format!(": {cause}"));
        let [value, cause] = [value, cause].map(Option::unwrap_or_default);
        clap::Error::raw(
            error.kind(),
            format!("{place}: invalid value {value:?} for `{name}`{cause}\n"),
        )
    }
}

/// Makes the values of a file the defaults of a command's options, so that the command line and the environment have priority.
/// Also returns these options.
///
/// # Errors
/// If the file cannot be read, or has an unknown option.
pub(super) fn with_defaults(
    mut command: Command,
    path: &Path,
) -> Result<(Command, Places), clap::Error> {
    let fail = |command: &mut Command, problem: &dyn Display| {
        let text = format!("{}: {problem}", path.display());
        command.error(ErrorKind::InvalidValue, text)
    };
    let text = fs::read(path).and_then(|bytes| text::decode(&bytes));
    let text = text.map_err(|error| fail(&mut command, &error))?;
    let table: BTreeMap<Spanned<String>, Value> =
        toml::from_str(&text).map_err(|error| fail(&mut command, &error))?;
    let mut places = Places::default();
    for (name, value) in table {
        let line = text[..name.span().start].matches('\n').count() + 1;
        let (name, place) = (
            name.into_inner(),
            format!("{}, line {line}", path.display()),
        );
        let fail = |command: &mut Command, problem: &str| {
            command.error(ErrorKind::InvalidValue, format!("{place}: {problem}"))
        };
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
        places.0.insert(name, (id, place));
    }
    Ok((command, places))
}

#[cfg(test)]
mod tests {
    use crate::program::settings::Settings;

    fn read(file: &str, line: &[&str]) -> Result<Settings, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stated.toml");
        std::fs::write(&path, file).unwrap();
        let mut whole = vec!["stated", "--config", path.to_str().unwrap()];
        whole.extend(line);
        Settings::read(whole.into_iter().map(Into::into)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_command_line_has_priority_over_the_file() {
        let file =
            "listen-remote = \"0.0.0.0:2377\"\njoin = \"a:1\"\ntoken = \"t\"\nrequests-max = 7";
        let settings = read(file, &["--join", "b:2"]).unwrap();
        assert_eq!(settings.listen_remote.as_deref(), Some("0.0.0.0:2377"));
        assert_eq!(settings.join.as_deref(), Some("b:2"));
        assert_eq!(settings.limits.requests_max, 7);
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
                "stated.toml, line 1: there is no option `listen_remote`",
            ),
            ("config = \"other\"", "there is no option `config`"),
            ("help = \"x\"", "there is no option `help`"),
            ("join = [1]", "`join` must be a text or a number"),
            ("join = ", "stated.toml: TOML parse error"),
            (
                "# limits\nrequests-max = \"x\"",
                "stated.toml, line 2: invalid value \"x\" for `requests-max`: invalid digit",
            ),
            (
                "join = \"a:1\"",
                "--join needs --listen-remote\n`join` is set in ",
            ),
        ] {
            let error = read(file, &[]).unwrap_err();
            assert!(error.contains(expected), "{file}: {error}");
        }
    }
}
