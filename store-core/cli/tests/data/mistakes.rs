//! What the refusal of an import says, and what it costs.

use std::fs;

use crate::support::*;

const EXPORT: &str = include_str!("../fixtures/export-1.jsonl");

/// The error had only the line, which holds a whole object.
#[test]
fn an_error_names_the_field_and_the_column() {
    let site = Site::new();
    // The mistake is found at the last character of the third text.
    for (old, new, end, field) in [
        (
            r#""port":82"#,
            r#""port":"é""#,
            r#""é""#,
            "field `object.port`, ",
        ),
        (
            r#""port":82"#,
            r#""port":NaN"#,
            ":N",
            "field `object.port`, ",
        ),
        (
            r#""port":82"#,
            "\n  \"port\": true",
            "true",
            "field `object.port`, ",
        ),
        (
            r#""version":2,"#,
            r#""version":-2,"#,
            "-2",
            "field `object.meta.version`, ",
        ),
        (r#""hash""#, r#""hsah""#, r#""hsah""#, "("),
    ] {
        let text = EXPORT.replace(old, new);
        let (line, (before, _)) = (1..)
            .zip(text.lines())
            .find_map(|(number, line)| Some((number, line.split_once(end)?)))
            .unwrap();
        let column = before.chars().count() + end.chars().count();
        let error = site.import::<Tables>(&text).unwrap_err();
        assert_has(&error, &format!("line {line}: "));
        assert_has(&error, &format!("{field}column {column})"));
    }
}

#[test]
fn an_error_quotes_little() {
    let (site, long) = (Site::new(), "é".repeat(100_000));
    for (old, new, expected) in [
        (
            r#""port":82"#,
            format!(r#""port":"{long}""#),
            "expected u64",
        ),
        (
            r#""table":"job""#,
            format!(r#""table":"{long}""#),
            "this program has",
        ),
        (r#""hash""#, format!(r#""{long}""#), "unknown field"),
        (r#""epoch""#, format!(r#""{long}""#), "unknown field"),
    ] {
        let error = site
            .import::<Tables>(EXPORT.replace(old, &new))
            .unwrap_err();
        assert!(error.len() < 1_000, "{}", error.len());
        assert_has(&error, expected);
    }
}

/// Each took more than fifteen times the size of the file.
#[test]
fn a_wrong_file_is_refused_in_little_memory() {
    let site = Site::new();
    let items = vec![r#"{"a":0}"#; 300_000].join(",");
    let fields: Vec<_> = (0..200_000).map(|it| format!(r#""f{it}":0"#)).collect();
    // Only this thread is measured, and it does the first job. So the mistake follows the header.
    let lines: Vec<_> = EXPORT.lines().collect();
    let with = |more: &str| {
        let job = lines[5].replace(r#""port":82"#, &format!(r#""port":82,{more}"#));
        format!("{}\n{job}", lines[0])
    };
    for (text, expected) in [
        (format!("[{items}]"), "do not join its lines into an array"),
        (format!(r#"{{"all":[{items}]}}"#), "not the header"),
        (
            with(&format!(r#""x":[{items}]"#)),
            "the field `x` is unknown",
        ),
        (with(&fields.join(",")), "the field `f0` is unknown"),
    ] {
        fs::write(site.path("wrong"), &text).unwrap();
        let used = allocation_counter::measure(|| {
            assert_has(
                &site.run::<Tables>("import wrong backup").unwrap_err(),
                expected,
            );
        });
        assert!(
            used.bytes_max < 6 * text.len() as u64,
            "{expected}: {used:?}"
        );
    }
}
