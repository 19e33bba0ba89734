//! Reads a URL as libpq does. The client's own parser lacks most settings of TLS, and tries several hosts without a deadline.
//!
//! No error quotes a value, because a password with a stray character may end up in any part.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;

use percent_encoding::percent_decode_str;
use tokio::net::lookup_host;
use tokio_postgres::Config;
use tokio_postgres::config::{Host::Tcp, TargetSessionAttrs};

use crate::connection::tls::Tls;
use crate::trouble::{Result, Trouble, with_causes};

const FORM: &str = "write it as postgres://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode the characters @ / ? & = % in each part";

type Settings = BTreeMap<String, String>;

#[derive(Clone)]
pub(crate) struct Address {
    /// In the order of the URL.
    pub(crate) hosts: Vec<Host>,
    pub(crate) tls: Tls,
    /// Whether a pooler lends connections by the transaction, so that `LISTEN` does not work.
    pub(crate) is_pooled: bool,
}

#[derive(Clone)]
pub(crate) struct Host {
    /// For messages.
    pub(crate) name: String,
    pub(crate) is_socket: bool,
    pub(crate) config: Config,
}

impl Host {
    /// Looks its name up. `None` stands for a socket, or for the address in the URL.
    pub(crate) async fn addresses(&self) -> Result<Vec<Option<IpAddr>>> {
        let ([Tcp(name)], []) = (self.config.get_hosts(), self.config.get_hostaddrs()) else {
            return Ok(vec![None]);
        };
        let found = lookup_host((&**name, 0)).await;
        let found = found
            .map_err(|error| Trouble::unavailable(format!("cannot look up the host: {error}")))?;
        Ok(found.map(|it| Some(it.ip())).collect())
    }
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Self> {
        let mut settings = split(url.trim())?;
        let tls = Tls::new(&mut |key| settings.remove(key).filter(|it| !it.is_empty()))?;
        let mut choose = |key: &str, allowed: &[&str]| match settings.remove(key) {
            Some(value) if !allowed.contains(&&*value) => Err(Trouble::settings(format!(
                "`{key}` must be one of: {}",
                allowed.join(", ")
            ))),
            value => Ok(value),
        };
        // Each of these allows what the log does anyway.
        choose("target_session_attrs", &["any", "read-write", "primary"])?;
        choose("gssencmode", &["disable", "prefer"])?;
        let is_pooled = choose("pgbouncer", &["true", "false"])?.is_some_and(|it| it == "true");
        Ok(Self {
            hosts: hosts(settings)?,
            tls,
            is_pooled,
        })
    }
}

fn malformed(what: &str) -> Trouble {
    Trouble::settings(format!("{what}; {FORM}"))
}

fn decode(text: &str) -> Result<String> {
    let decoded = percent_decode_str(text).decode_utf8();
    Ok(decoded
        .map_err(|_| malformed("a part is not UTF-8"))?
        .into())
}

/// Returns the parts of a URL under libpq's keywords. A parameter replaces the part that has its name.
fn split(url: &str) -> Result<Settings> {
    let rest = ["postgres://", "postgresql://"].map(|scheme| url.strip_prefix(scheme));
    let rest = rest.into_iter().flatten().next();
    let rest = rest.ok_or_else(|| malformed("it is no URL of PostgreSQL"))?;
    let before_path = &rest[..rest.find('/').unwrap_or(rest.len())];
    let (login, rest) = match before_path.rfind('@') {
        Some(at) => (&rest[..at], &rest[at + 1..]),
        None => ("", rest),
    };
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
    // Messages show the hosts and the database, so no part of a password may slip into them.
    let has_query = login
        .split_once('?')
        .is_some_and(|(_, rest)| rest.contains('='));
    if has_query || rest.contains(['@', '&', '=']) {
        return Err(malformed("an @, & or = is out of place"));
    }
    let servers = servers
        .split(',')
        .map(|server| match server.strip_prefix('[') {
            Some(rest) => rest
                .split_once("]:")
                .or_else(|| Some((rest.strip_suffix(']')?, "")))
                .ok_or_else(|| malformed("an IPv6 address lacks its ]")),
            None => Ok(server.split_once(':').unwrap_or((server, ""))),
        });
    let (hosts, ports): (Vec<_>, Vec<_>) = servers.collect::<Result<_>>()?;
    let mut settings = Settings::from([("application_name".into(), "statehouse".into())]);
    for (key, value) in [
        ("user", user),
        ("password", password),
        ("host", &hosts.join(",")),
        ("port", &ports.join(",")),
        ("dbname", database),
    ] {
        if !value.is_empty() {
            settings.insert(key.to_owned(), decode(value)?);
        }
    }
    let is_keyword = |key: &str| key.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_');
    for parameter in query.split('&').filter(|it| !it.is_empty()) {
        let pair = parameter.split_once('=');
        let pair = pair.filter(|(key, _)| !key.is_empty() && is_keyword(key));
        let (key, value) = pair.ok_or_else(|| malformed("a parameter is not KEY=VALUE"))?;
        settings.insert(key.to_owned(), decode(value)?);
    }
    Ok(settings)
}

/// Returns a configuration for each host. The client checks the remaining settings.
fn hosts(mut settings: Settings) -> Result<Vec<Host>> {
    let lists = ["host", "hostaddr", "port"].map(|key| settings.remove(key).unwrap_or_default());
    let [names, addresses, ports] = lists.each_ref().map(|it| it.split(',').collect::<Vec<_>>());
    let count = names.len().max(addresses.len());
    let fits = |list: &[&str]| list.len() == count || list == [""];
    if !(fits(&names) && fits(&addresses) && (ports.len() == 1 || fits(&ports))) {
        return Err(malformed("the lists of hosts and ports differ in length"));
    }
    let host = |at: usize| {
        let [name, address, port] = [&names, &addresses, &ports].map(|it| it[at % it.len()]);
        let name = if name.is_empty() { address } else { name };
        let port = if port.is_empty() { "5432" } else { port };
        if name.is_empty() {
            return Err(malformed("it names no host"));
        }
        let own = [("host", name), ("hostaddr", address), ("port", port)];
        let common = settings.iter().map(|(key, value)| (&**key, &**value));
        let mut text = String::new();
        for (key, value) in common.chain(own).filter(|(_, value)| !value.is_empty()) {
            let value = value.replace('\\', r"\\").replace('\'', r"\'");
            _ = write!(text, "{key}='{value}' ");
        }
        let config = text.parse::<Config>();
        let mut config = config.map_err(|error| Trouble::settings(with_causes(&error)))?;
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        Ok(Host {
            name: format!("{name}:{port}"),
            is_socket: name.starts_with('/') && address.is_empty(),
            config,
        })
    };
    (0..count).map(host).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(url: &str) -> Vec<String> {
        let hosts = Address::parse(url).unwrap().hosts;
        hosts.into_iter().map(|host| host.name).collect()
    }

    #[test]
    fn hosts_and_ports_pair_up() {
        for (url, expected) in [
            ("postgres://a/db", &["a:5432"][..]),
            (
                "postgresql://u@a:1,b,[::1]:3/db",
                &["a:1", "b:5432", "::1:3"],
            ),
            ("postgres://[::1]", &["::1:5432"]),
            ("postgres://a,b/db?port=7", &["a:7", "b:7"]),
            ("postgres://u:p@/db?host=/run/pg", &["/run/pg:5432"]),
            ("postgres://%2Frun%2Fpg/db", &["/run/pg:5432"]),
            ("postgres:///db?hostaddr=192.0.2.1", &["192.0.2.1:5432"]),
            (
                "postgres://a/db?sslmode=require&channel_binding=require\n",
                &["a:5432"],
            ),
        ] {
            assert_eq!(names(url), expected, "{url}");
        }
    }

    #[test]
    fn a_login_keeps_each_character() {
        let url = r"postgres://me@corp:a%2Fb'\ ?:%40@host/my%20db";
        let config = &Address::parse(url).unwrap().hosts[0].config;
        assert_eq!(config.get_user(), Some("me@corp"));
        assert_eq!(config.get_password(), Some(&br"a/b'\ ?:@"[..]));
        assert_eq!(config.get_dbname(), Some("my db"));
    }

    #[test]
    fn an_error_says_what_is_wrong_and_quotes_no_password() {
        for (url, expected) in [
            ("host=a password=secret", "no URL"),
            ("postgres://u:secret/secret@a/db", "out of place"),
            ("postgres://a?user=me@corp&password=secret", "out of place"),
            ("postgres://a:1?password=p@secret", "out of place"),
            ("postgres://a/db&password=secret", "out of place"),
            ("postgres://u:1/?secret@a/db?x=1", "not KEY=VALUE"),
            ("postgres://u:secret", "`port`"),
            ("postgres://u:secret@/db", "no host"),
            ("postgres://u:secret@[::1/db", "IPv6"),
            ("postgres://u:secret@a,b,c/db?port=1,2", "differ in length"),
            ("postgres://u:secret@a/db?sslcrl=secret", "`sslcrl`"),
            ("postgres://u:secret@a/db?sslmode=secret", "`sslmode`"),
            ("postgres://a/db?target_session_attrs=standby", "read-write"),
            (
                "postgres://a/db?sslrootcert=system&sslmode=require",
                "verify-full",
            ),
        ] {
            let error = Address::parse(url).err().unwrap().what;
            assert!(
                error.contains(expected) && !error.contains("secret"),
                "{url}: {error}"
            );
        }
    }
}
