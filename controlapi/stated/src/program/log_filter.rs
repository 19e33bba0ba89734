//! Reads the option `log`.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use super::error::RunError;

/// The crates that log, and whose names are one word. A filter can name them without a level.
const CRATES: [&str; 11] = [
    "axum",
    "controlapi",
    "h2",
    "hyper",
    "openraft",
    "orchestrator",
    "proposer",
    "rustls",
    "stated",
    "tonic",
    "tower",
];

/// Returns the filter that a text means. With a mistyped level, the default level applies.
pub(super) fn parse(text: &str) -> Result<EnvFilter, RunError> {
    let default = if unknown_word(text).is_some() {
        "info,"
    } else {
        ""
    };
    let directives: Vec<_> = text.split(',').map(with_our_level).collect();
    let directives = directives.join(",");
    // The consensus engine repeats its warnings as long as a manager is away. The member logs that once a minute.
    let filter = EnvFilter::try_new(format!("{default}openraft=off,{directives}"));
    filter.map_err(|error| RunError::Filter(error.to_string()))
}

/// Fails if a filter is invalid, or has a mistyped level.
pub(super) fn check(text: &str) -> Result<(), RunError> {
    parse(text)?;
    unknown_word(text).map_or(Ok(()), |word| {
        Err(RunError::Filter(format!("{word:?} is no level")))
    })
}

/// Returns a directive that is a single word, but neither a level nor a crate. The parser would take it for the only target to log.
fn unknown_word(text: &str) -> Option<&str> {
    text.split(',').find(|word| {
        !word.contains(['=', '[', ':', '_'])
            && with_our_level(word).parse::<LevelFilter>().is_err()
            && !CRATES.contains(word)
    })
}

/// Translates the levels that only Docker's daemon has.
fn with_our_level(directive: &str) -> String {
    let (target, level) = directive.split_at(directive.rfind('=').map_or(0, |at| at + 1));
    match &*level.to_ascii_lowercase() {
        "warning" => format!("{target}warn"),
        "fatal" | "panic" => format!("{target}error"),
        _ => directive.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_word_silences_the_log() {
        for (text, meaning, is_valid) in [
            ("warning", "warn", true),
            ("WARNING,h2=fatal", "warn,h2=error", true),
            ("inof", "info,inof", false),
            ("debug,inof", "debug,inof", false),
            ("proposer", "proposer", true),
            ("store_core", "store_core", true),
        ] {
            let expected = EnvFilter::new(format!("openraft=off,{meaning}"));
            assert_eq!(parse(text).unwrap().to_string(), expected.to_string());
            assert_eq!(check(text).is_ok(), is_valid, "{text}");
        }
    }
}
