//! Reads the settings, and checks that each option has the others that it needs.

use std::ffi::OsString;
use std::path::Path;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory as _, FromArgMatches as _, Id, Parser as _};
use controlapi_authority::is_token_of;
use stated_manager::{certificate_file, token_file};

use super::file::{self, Places};
use super::{LISTEN_REMOTE, POOL_OPTIONS, Settings};
use crate::program::command::Command;

/// Ten thousand workers, and room for those that reconnect before their old connection has closed.
const WORKERS_MAX: u32 = 16_384;

const TOKEN_AS_FLAG: &str = "every user of this machine can read a flag, so the server takes no --token; set the variable STATED_TOKEN, \
    or `token` in the configuration file. A manager that has joined needs no token. If a server has run with this flag, replace the token \
    with `statectl cluster rotate-token manager`";

impl Settings {
    /// Reads the settings from the command line, the environment, and the file that they name.
    ///
    /// # Errors
    /// If an option is unknown, invalid, or needs another one. Also for `--help`, whose text is the error.
    pub fn read(line: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let (mut settings, given, places) = parse(line)?;
        let fail = |kind, text: &str, options: &[&str]| {
            Self::command().error(kind, text.to_owned() + &places.of(options))
        };
        if !given.iter().any(|option| option == "connections_max") {
            settings.limits.workers_max.get_or_insert(WORKERS_MAX);
        }
        let lacks_port =
            settings.listen_remote.is_none() && !places.of(&["advertise", "join"]).is_empty();
        settings.assumes_engine = matches!(settings.command, Some(Command::Config(_)))
            && settings.engine.is_none()
            && (lacks_port || !places.of(&["data-path-addr"]).is_empty());
        if settings.engine.is_some() || settings.assumes_engine {
            let remote = &mut settings.listen_remote;
            remote.get_or_insert_with(|| LISTEN_REMOTE.to_owned());
        } else if settings.data_path.address.is_some() {
            let text = "--data-path-addr needs --engine; other engines get it from `docker swarm join --data-path-addr`";
            return Err(fail(
                ErrorKind::MissingRequiredArgument,
                text,
                &["data-path-addr"],
            ));
        }
        if settings.await_cluster && (settings.join.is_some() || settings.token.is_some()) {
            let text = "--await-cluster does not go with --join or a join token; leave these out and run `docker swarm join`, or add --await-cluster=false";
            return Err(fail(
                ErrorKind::ArgumentConflict,
                text,
                &["await-cluster", "join", "token"],
            ));
        }
        settings.check_needs(&places)?;
        settings
            .address_pools
            .check()
            .map_err(|problem| fail(ErrorKind::InvalidValue, &problem, &POOL_OPTIONS))?;
        settings.places = places;
        // A manager that has joined must start, so it only reports the problem.
        let is_check = matches!(settings.command, Some(Command::Config(_)));
        let would_join = settings.join.is_some() && !settings.is_manager();
        match settings.token_file().and_then(token_file::problem) {
            Some(problem) if is_check || would_join => {
                Err(Self::command().error(ErrorKind::InvalidValue, problem))
            }
            _ => Ok(settings),
        }
    }

    /// Returns the configuration file if the join token comes from it.
    pub(in crate::program) fn token_file(&self) -> Option<&Path> {
        let token = self
            .token
            .as_ref()
            .filter(|_| self.places.0.contains_key("token"))?;
        is_token_of(token, &[]).and(self.config.as_deref())
    }

    fn is_manager(&self) -> bool {
        self.state_dir()
            .is_ok_and(|dir| certificate_file::path_in(&dir).exists())
    }

    /// Fails if an option needs another one.
    fn check_needs(&self, places: &Places) -> Result<(), clap::Error> {
        let is_manager = self.is_manager();
        let is_token = |text: &str| is_token_of(text, &[]).is_some();
        for (option, is_given, needed, is_there) in [
            (
                "--advertise",
                self.advertise.is_some(),
                "--listen-remote",
                self.listen_remote.is_some(),
            ),
            (
                "--join",
                self.join.is_some(),
                "--listen-remote",
                self.listen_remote.is_some(),
            ),
            (
                "--join",
                self.join.is_some(),
                "the managers' token in STATED_TOKEN, or as `token` in the configuration file",
                self.token.is_some() || is_manager,
            ),
            // The token is of a cluster that exists, and this server would found another one.
            (
                "token",
                self.listen_remote.is_some() && self.token.as_deref().is_some_and(is_token),
                "--join",
                self.join.is_some() || is_manager,
            ),
        ] {
            if is_given && !is_there {
                let place = places.of(&[option.trim_start_matches('-')]);
                let subject = if option == "token" {
                    "a join token"
                } else {
                    option
                };
                let text = format!("{subject} needs {needed}{place}");
                return Err(Self::command().error(ErrorKind::MissingRequiredArgument, text));
            }
        }
        Ok(())
    }
}

/// Reads options from the command line, the environment, and the file that they name. Also returns the options that any of these sets,
/// and the places of those whose value is the file's.
fn parse(
    line: impl IntoIterator<Item = OsString>,
) -> Result<(Settings, Vec<Id>, Places), clap::Error> {
    let line: Vec<_> = line.into_iter().collect();
    let (command, mut places) = match &Settings::try_parse_from(&line)?.config {
        Some(path) => file::with_defaults(Settings::command(), path)?,
        None => (Settings::command(), Places::default()),
    };
    let matches = command.try_get_matches_from(line);
    let matches = matches.map_err(|error| places.blame(error))?;
    if matches.value_source("token") == Some(ValueSource::CommandLine) {
        return Err(Settings::command().error(ErrorKind::ArgumentConflict, TOKEN_AS_FLAG));
    }
    let is_given = |id: &Id| matches.value_source(id.as_str()) > Some(ValueSource::DefaultValue);
    places.0.retain(|_, (id, _)| !is_given(id));
    let given = matches.ids().filter(|id| is_given(id));
    let given = given
        .chain(places.0.values().map(|(id, _)| id))
        .cloned()
        .collect();
    Ok((Settings::from_arg_matches(&matches)?, given, places))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_can_turn_waiting_on_and_the_command_line_off() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "await-cluster = true").unwrap();
        let config = format!("--config={}", file.path().display());
        let read =
            |line: &[&str]| Settings::read(["stated", &config].iter().chain(line).map(Into::into));
        assert!(read(&[]).unwrap().await_cluster);
        assert!(!read(&["--await-cluster=false"]).unwrap().await_cluster);
        let error = read(&["--join=a:1"]).unwrap_err().to_string();
        assert!(error.contains("does not go with --join"), "{error}");
    }

    #[test]
    fn a_later_error_names_the_file_unless_the_command_line_has_replaced_its_value() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\nlog = \"a=b\"").unwrap();
        let config = format!("--config={}", file.path().display());
        for (other, is_named) in [("--requests-max=7", true), ("--log=c=d", false)] {
            let settings = Settings::read(["stated", &config, other].map(Into::into)).unwrap();
            let text = settings.explain(&settings.check().unwrap_err());
            assert_eq!(text.ends_with(", line 2"), is_named, "{text}");
        }
    }

    #[test]
    fn a_limit_on_connections_applies_to_workers_unless_they_have_their_own() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "connections-max = 2048").unwrap();
        let config = format!("--config={}", file.path().display());
        for (line, expected) in [
            (&[][..], Some(16_384)),
            (&["--connections-max=2048"], None),
            (&[&*config], None),
            (&[&*config, "--workers-max=7"], Some(7)),
        ] {
            let settings = Settings::read(["stated"].iter().chain(line).map(Into::into));
            assert_eq!(settings.unwrap().limits().workers_max, expected, "{line:?}");
        }
    }
}
