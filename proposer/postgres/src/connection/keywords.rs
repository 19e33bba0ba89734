//! Splits both forms of libpq's connection string into its keywords.
//!
//! No error quotes a value, because a password with a stray character may end up in any part.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use crate::error::{Error, Result};

const FORM: &str = "write it as postgres://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode the characters @ / ? & = % in each part";
const PAIRS_FORM: &str =
    r"write it as host=HOST user=USER password='PASSWORD', with a \ before each ' and \ of a value";

pub(super) type Settings = BTreeMap<String, String>;

pub(super) fn malformed(what: &str) -> Error {
    Error::settings(format!("{what}; {FORM}"))
}

fn decode(text: &str) -> Result<String> {
    let decoded = percent_decode_str(text).decode_utf8();
    Ok(decoded
        .map_err(|_| malformed("a part is not UTF-8"))?
        .into())
}

fn is_keyword(key: &str) -> bool {
    !key.is_empty() && key.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_')
}

/// Whether a value without quotes or escapes has swallowed a further setting. Messages show most values, and that may be the password.
fn has_setting(key: &str, value: &str) -> bool {
    let may_have_sign = key == "password" || (key == "options" && value.starts_with('-'));
    value.contains('=') && !may_have_sign
}

pub(super) fn split(text: &str) -> Result<Settings> {
    let rest = text.strip_prefix("postgres://");
    match rest.or_else(|| text.strip_prefix("postgresql://")) {
        Some(rest) => split_url(rest),
        None if first_keyword(text).is_some() => split_pairs(text),
        None => Err(malformed("it is no URL of PostgreSQL")),
    }
}

/// Returns the keyword before the first `=`, and the text after it.
fn first_keyword(text: &str) -> Option<(&str, &str)> {
    let (key, rest) = text.split_once('=')?;
    is_keyword(key.trim_ascii()).then(|| (key.trim_ascii(), rest.trim_ascii_start()))
}

/// Reads a string such as `host=db password='it\'s'`.
fn split_pairs(mut text: &str) -> Result<Settings> {
    let flaw = |what| Error::settings(format!("{what}; {PAIRS_FORM}"));
    let mut settings = Settings::new();
    while !text.trim_ascii().is_empty() {
        let (key, rest) = first_keyword(text).ok_or_else(|| flaw("a setting is not KEY=VALUE"))?;
        let quoted = rest.strip_prefix('\'');
        let mut characters = quoted.unwrap_or(rest).chars();
        let mut value = String::new();
        loop {
            match characters.next() {
                Some('\\') => value.extend(characters.next()),
                Some('\'') if quoted.is_some() => break,
                Some(next) if quoted.is_some() || !next.is_ascii_whitespace() => value.push(next),
                None if quoted.is_some() => return Err(flaw("a value lacks its closing quote")),
                _ => break,
            }
        }
        // An empty value is followed by a space.
        let is_option = key == "options" && text[..text.len() - rest.len()].ends_with('=');
        if quoted.is_none() && !is_option && has_setting(key, &value) {
            return Err(flaw(
                "a value is empty, no space follows it, or it has a = without quotes",
            ));
        }
        settings.insert(key.to_owned(), value);
        text = characters.as_str();
    }
    Ok(settings)
}

/// Reads what follows the scheme. A parameter replaces the part that has its name.
fn split_url(rest: &str) -> Result<Settings> {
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
    let mut settings = Settings::new();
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
    for parameter in query.split('&').filter(|it| !it.is_empty()) {
        let pair = parameter.split_once('=');
        let pair = pair.filter(|(key, _)| is_keyword(key));
        let (key, value) = pair.ok_or_else(|| malformed("a parameter is not KEY=VALUE"))?;
        if has_setting(key, value) {
            return Err(malformed("a = is out of place"));
        }
        // libpq reads this parameter of JDBC.
        let (key, value) = match (key, value) {
            ("ssl", "true") => ("sslmode", "require"),
            pair => pair,
        };
        settings.insert(key.to_owned(), decode(value)?);
    }
    Ok(settings)
}
