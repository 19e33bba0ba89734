//! Default paths for the server's state and its socket.
//!
//! Server and client use the same defaults, so they work together without flags or a configuration file:
//!
//! | user | state | socket |
//! |---|---|---|
//! | root | `/var/lib/statehouse` | `/run/statehouse/stated.sock` |
//! | others | `$XDG_STATE_HOME/statehouse`, else `~/.local/state/statehouse` | `$XDG_RUNTIME_DIR/statehouse/stated.sock`, else `stated.sock` in the default state directory |
//!
//! For root, the `XDG` variables are ignored: a service manager sets other values than a login, so a client started from
//! a shell would not find the service's socket. Relative values are ignored for all users, as the XDG specification
//! requires.
//!
//! In a systemd unit, the defaults are `$STATE_DIRECTORY` and `$RUNTIME_DIRECTORY/stated.sock`. They do not apply if the state directory of
//! the table exists and is another one: the server would start empty, and a client in another program's unit would not find it.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::SocketAddress;

/// Returns the default state directory of the server.
///
/// # Errors
/// If the environment names no home directory.
pub fn state_dir() -> Result<PathBuf, NoDefaultPath> {
    Environment::actual().state_dir()
}

/// Returns the default address of the server's socket.
///
/// # Errors
/// If the environment names no home directory.
pub fn socket() -> Result<SocketAddress, NoDefaultPath> {
    Environment::actual().socket().map(SocketAddress::from)
}

/// The environment names no home directory, so there are no default paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no default directory: neither XDG_STATE_HOME nor HOME is an absolute path")]
pub struct NoDefaultPath;

/// What the defaults depend on.
struct Environment<E> {
    root: bool,
    variable: E,
}

impl Environment<fn(&str) -> Option<OsString>> {
    fn actual() -> Self {
        Self {
            root: rustix::process::geteuid().is_root(),
            variable: |name| std::env::var_os(name),
        }
    }
}

impl<E: Fn(&str) -> Option<OsString>> Environment<E> {
    fn state_dir(&self) -> Result<PathBuf, NoDefaultPath> {
        self.of_unit("STATE_DIRECTORY")
            .map_or_else(|| self.users_state_dir(), Ok)
    }

    fn users_state_dir(&self) -> Result<PathBuf, NoDefaultPath> {
        if self.root {
            return Ok("/var/lib/statehouse".into());
        }
        let home = || self.directory("HOME").map(|home| home.join(".local/state"));
        Ok(self
            .directory("XDG_STATE_HOME")
            .or_else(home)
            .ok_or(NoDefaultPath)?
            .join("statehouse"))
    }

    fn socket(&self) -> Result<PathBuf, NoDefaultPath> {
        if let Some(runtime) = self.of_unit("RUNTIME_DIRECTORY") {
            return Ok(runtime.join("stated.sock"));
        }
        if self.root {
            return Ok("/run/statehouse/stated.sock".into());
        }
        match self.directory("XDG_RUNTIME_DIR") {
            Some(runtime) => Ok(runtime.join("statehouse/stated.sock")),
            None => Ok(self.state_dir()?.join("stated.sock")),
        }
    }

    /// Returns the first directory that systemd has created for a purpose, unless the user has a state elsewhere.
    fn of_unit(&self, name: &str) -> Option<PathBuf> {
        let first = |name| std::env::split_paths(&self.directory(name)?).next();
        let is_elsewhere = self
            .users_state_dir()
            .is_ok_and(|own| own.exists() && Some(own) != first("STATE_DIRECTORY"));
        first(name).filter(|_| !is_elsewhere)
    }

    fn directory(&self, name: &str) -> Option<PathBuf> {
        (self.variable)(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(root: bool, variables: &[(&str, &str)]) -> (Option<String>, Option<String>) {
        let variable = |asked: &str| {
            let found = variables.iter().find(|(name, _)| *name == asked);
            found.map(|(_, value)| OsString::from(value))
        };
        let environment = Environment { root, variable };
        let text =
            |path: Result<PathBuf, NoDefaultPath>| path.ok().map(|path| path.display().to_string());
        (text(environment.state_dir()), text(environment.socket()))
    }

    fn expect(root: bool, variables: &[(&str, &str)], state: &str, socket: &str) {
        assert_eq!(
            paths(root, variables),
            (Some(state.into()), Some(socket.into()))
        );
    }

    #[test]
    fn other_users_get_their_own_directories() {
        let home = ("HOME", "/home/ada");
        let state = "/home/ada/.local/state/statehouse";
        expect(false, &[home], state, &format!("{state}/stated.sock"));
        let runtime = ("XDG_RUNTIME_DIR", "/run/user/7");
        expect(
            false,
            &[home, runtime],
            state,
            "/run/user/7/statehouse/stated.sock",
        );
        let xdg = ("XDG_STATE_HOME", "/s");
        expect(
            false,
            &[home, xdg],
            "/s/statehouse",
            "/s/statehouse/stated.sock",
        );
        expect(
            false,
            &[home, ("XDG_STATE_HOME", "not/absolute")],
            state,
            &format!("{state}/stated.sock"),
        );
    }

    #[test]
    fn root_gets_the_system_directories_whatever_the_login_sets() {
        let login = [
            ("HOME", "/root"),
            ("XDG_STATE_HOME", "/s"),
            ("XDG_RUNTIME_DIR", "/run/user/0"),
        ];
        expect(
            true,
            &login,
            "/var/lib/statehouse",
            "/run/statehouse/stated.sock",
        );
    }

    #[test]
    fn a_systemd_unit_sets_both_directories() {
        let unit = [
            ("STATE_DIRECTORY", "/var/lib/a:/var/lib/b"),
            ("RUNTIME_DIRECTORY", "/run/a"),
        ];
        expect(false, &unit, "/var/lib/a", "/run/a/stated.sock");
    }

    #[test]
    fn without_a_home_directory_there_are_no_defaults() {
        assert_eq!(paths(false, &[]), (None, None));
    }
}
