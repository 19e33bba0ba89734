//! Settings as people type them. Each case runs the program in a process of its own, which has only the given variables.

use std::{env, fs, process};

use clap::{CommandFactory as _, Parser};
use proposer::Key;
use proposer_postgres::Database;
use proposer_testing::PostgresServer;
use store_cli::{StoreCommand, StoreSettings, VariablePrefix as _};
use store_core::Store;

use crate::settings::settings;
use crate::support::{Site, Tables, assert_has, fill};

const KEY: [u8; 32] = [7; 32];

#[derive(Debug, Parser)]
struct Plain {
    #[command(flatten)]
    store: StoreSettings,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

#[derive(Debug, Parser)]
#[command(variable_prefix = "JOBS_")]
struct Prefixed {
    #[command(flatten)]
    store: StoreSettings,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

/// Acts as the program that the first word names, if this is such a process. Returns a site otherwise.
fn site_or_program() -> Site {
    let Ok(line) = env::var("WORDS") else {
        return Site::new();
    };
    let words = line.split('|');
    let (store, command) = match words.clone().next().unwrap() {
        "show" => exit(&format!("{:?}", Plain::parse_from(words))),
        "prefixed" => {
            let Prefixed { store, command } = Prefixed::parse_from(words);
            (store, command)
        }
        name => {
            let Plain { store, command } = Plain::parse_from(words);
            let has_key = name == "encrypted";
            (
                if has_key {
                    store.key(KEY.into())
                } else {
                    store
                },
                command,
            )
        }
    };
    if let Some(command) = command {
        command.run_and_exit::<Tables>(&store);
    }
    match store.open::<Tables>() {
        Ok(open) => exit(&format!("opened version {}", open.store().view().version())),
        Err(error) => exit(&error.to_string()),
    }
}

fn exit(text: &str) -> ! {
    println!("{text}");
    process::exit(0)
}

/// Runs the current test again as a program, in the site. Words are separated by `|`. Returns all that it prints.
fn run(site: &Site, words: &str, variables: &[(&str, &str)]) -> String {
    let test = std::thread::current().name().unwrap().to_owned();
    let output = process::Command::new(env::current_exe().unwrap())
        .args(["--exact", &test, "--nocapture", "--quiet"])
        .current_dir(site.path(""))
        .env_clear()
        .env("WORDS", words)
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    printed
        .replacen("running 1 test", "", 1)
        .trim_start()
        .to_owned()
}

/// The rule covers future settings, too.
#[test]
fn each_variable_may_end_in_a_line_break_and_an_empty_flag_overrides_it() {
    let site = site_or_program();
    let unset = run(&site, "show", &[]);
    for arg in Plain::command().get_arguments() {
        let (flag, name) = (arg.get_long().unwrap(), arg.get_env().unwrap());
        let value = if flag == "members" { "1=a:1" } else { "1" };
        let show = |words: &str, value: &str| run(&site, words, &[(name.to_str().unwrap(), value)]);
        let set = show("show", value);
        assert_ne!(set, unset);
        // The schema keeps its line break until the start has looked for a log under that name.
        for end in ["\n", "\r\n"].iter().filter(|_| flag != "database-schema") {
            assert_eq!(show("show", &format!("{value}{end}")), set);
        }
        assert_eq!(show("show", "\n"), unset);
        assert_eq!(show(&format!("show|--{flag}="), value), unset);
    }
    assert_has(
        &run(&site, "show", &[("QUOTA_MIB", "32Mi")]),
        "without a unit",
    );
    let variables = [("DATA_DIR", "data"), ("DATABASE_URL", "mysql://shop")];
    assert_has(&run(&site, "jobs|init", &variables), "an empty flag");
    assert_has(
        &run(&site, "jobs|--database-url=|init", &variables),
        "created the service",
    );
}

/// `init` created a directory with that literal name, beside the volume.
#[test]
fn no_directory_is_created_with_quotes_or_spaces_but_an_existing_one_opens() {
    let site = site_or_program();
    for name in [
        "\"data\"",
        "'data'",
        "data ",
        " data",
        "data\t\n",
        "\"data\"/a",
        "data /",
    ] {
        for words in ["jobs|init", "jobs|--members=1=a:1|--address=a:1"] {
            assert_has(
                &run(&site, words, &[("DATA_DIR", name)]),
                "nothing was created",
            );
        }
    }
    assert_eq!(fs::read_dir(site.path("")).unwrap().count(), 0);
    assert_has(&run(&site, "jobs|init", &[("DATA_DIR", "new\n")]), "/new\"");
    for name in ["\"data\"", "data "] {
        let store = site.journal();
        fill(&store);
        store.close();
        fs::rename(site.path("data"), site.path(name)).unwrap();
        assert_has(
            &run(&site, "jobs", &[("DATA_DIR", name)]),
            "opened version 3",
        );
    }
    // Neither the empty store in `new` nor a new member may stand in for these data.
    fs::rename(site.path("data "), site.path("new\n")).unwrap();
    for words in ["jobs", "jobs|init", "jobs|--members=1=a:1|--address=a:1"] {
        assert_has(
            &run(&site, words, &[("DATA_DIR", "new\n")]),
            "To open it, rename it",
        );
    }
    fs::rename(site.path("new\n"), site.path("renamed")).unwrap();
    assert_has(
        &run(&site, "jobs", &[("DATA_DIR", "renamed\n")]),
        "opened version 3",
    );
}

/// A schema with a line break became a second service.
#[test]
fn no_schema_is_created_with_quotes_or_spaces_but_an_existing_one_opens() {
    let (site, Some(server)) = (site_or_program(), PostgresServer::start("")) else {
        return;
    };
    server.sql("create role jobs login superuser password 'sesame'");
    let url = format!("postgres://jobs@127.0.0.1:{}/postgres", server.port());
    let run = |words, schema: &str| {
        let variables = [
            ("DATABASE_URL", &*url),
            ("DATABASE_PASSWORD", "sesame\n"),
            ("DATABASE_SCHEMA", schema),
        ];
        run(&site, words, &variables)
    };
    assert_has(&run("jobs|init", "new\n"), "place schema \"new\"");
    assert_has(&run("jobs", "new\n"), "opened version 0");
    for name in ["\"jobs\"", "jobs "] {
        assert_has(&run("jobs|init", name), "nothing was created");
    }
    let create = |name| {
        let database = Database::new(&url, name).unwrap();
        let database = database.password(|| Ok("sesame".to_owned()));
        fill(&Store::new(database.create()).unwrap());
    };
    for name in ["\"jobs\"", "jobs "] {
        create(name);
        assert_has(&run("jobs", name), "opened version 3");
        assert_has(&run("jobs|init", name), "exist already");
    }

    create("old\n");
    for words in ["jobs", "jobs|init"] {
        assert_has(&run(words, "old\n"), "ALTER SCHEMA");
    }
    server.sql("alter schema \"old\n\" rename to old");
    assert_has(&run("jobs", "old\n"), "opened version 3");

    fs::write(site.path("password"), "sesame").unwrap();
    let flags = format!(
        "--database-url {url} --database-password-file ./password --admin-socket ./admin.sock --database-schema new"
    );
    let _open = settings(&site, &flags).open::<Tables>().unwrap();
    assert_has(&run("jobs|status", "new\n"), "schema \"new\"");
    create("new\n");
    assert_has(&run("jobs|status", "new\n"), "nothing was done");
}

#[test]
fn a_password_comes_from_a_variable_or_a_file_and_never_from_a_flag() {
    let site = site_or_program();
    let url = "postgres://me:sesame@%2Fnone/app";
    for (flag, advice) in [
        (
            "--database-password=sesame",
            "set the variable DATABASE_PASSWORD",
        ),
        (
            &format!("--database-url={url}"),
            "set the variable DATABASE_URL",
        ),
        (
            "--database-url=host=/none password=sesame",
            "set the variable DATABASE_URL",
        ),
    ] {
        for words in [format!("jobs|{flag}"), format!("jobs|init|{flag}")] {
            let output = run(&site, &words, &[]);
            assert!(
                output.contains(advice) && !output.contains("sesame"),
                "{output}"
            );
        }
    }
    let variables = [
        ("DATABASE_URL", url),
        ("DATABASE_SCHEMA", "a"),
        ("DATABASE_PASSWORD", "b"),
    ];
    assert_has(&run(&site, "jobs", &variables), "the URL has a password");
    assert_has(
        &run(&site, "jobs|--database-password-file=b", &variables),
        "contradicts",
    );
    assert_has(
        &run(&site, "jobs|--database-password=", &variables),
        "/none",
    );
}

#[test]
fn init_refuses_the_variable_of_an_earlier_runbook() {
    let site = site_or_program();
    let store = site.journal();
    fill(&store);
    store
        .save(fs::File::create(site.path("saved")).unwrap())
        .unwrap();
    let variables = [("DATA_DIR", "new"), ("FROM_BACKUP", "saved")];
    assert_has(&run(&site, "jobs|init", &variables), "FROM_BACKUP is set");
    assert!(!site.path("new").exists());
    assert_has(
        &run(&site, "jobs|init|--from|saved", &variables),
        "with 6 objects",
    );
}

#[test]
fn with_a_prefix_the_settings_read_and_name_only_such_variables() {
    let site = site_or_program();
    let command = Plain::command();
    let names = command
        .get_arguments()
        .map(|it| it.get_env().unwrap().to_str().unwrap());
    let mut variables: Vec<_> = names
        .chain(["FROM_BACKUP"])
        .map(|name| (name, "its own"))
        .collect();
    let help = run(&site, "prefixed|init|--help", &variables);
    assert!(
        help.contains("JOBS_DATA_DIR") && !help.contains("its own"),
        "{help}"
    );
    assert_has(&run(&site, "prefixed|init", &variables), "or JOBS_DATA_DIR");
    variables.extend([("JOBS_DATA_DIR", "data"), ("JOBS_QUOTA_MIB", "")]);
    assert_has(
        &run(&site, "prefixed|init", &variables),
        "created the service",
    );
    assert_has(&run(&site, "prefixed", &variables), "opened version");
    variables.push(("JOBS_FORCE", "1@2"));
    assert_has(&run(&site, "prefixed", &variables), "(JOBS_FORCE) needs");
}

#[test]
#[should_panic(expected = "belongs before the struct that flattens")]
fn a_prefix_without_the_settings_is_refused() {
    _ = clap::Command::new("jobs").variable_prefix("JOBS_");
}

/// `check -` failed for an encrypted service, and `import` wrote plain text.
#[test]
fn the_commands_for_data_use_the_key_of_the_settings() {
    let site = site_or_program();
    let store = site.journal();
    fill(&store);
    for (file, key) in [("own", KEY), ("other", [8; 32])] {
        let backup = store.backup().key(&Key::from(key));
        backup.to_file(site.path(file)).wait().unwrap();
        fs::write(site.path(&format!("{file}.key")), key).unwrap();
    }
    store.close();
    for source in ["own", "data", "other|--key-file|other.key"] {
        assert_has(
            &run(&site, &format!("encrypted|check|{source}"), &[]),
            "digest:",
        );
    }
    assert_has(&run(&site, "encrypted|check|other", &[]), "`--key-file`");
    fs::write(site.path("lines"), run(&site, "encrypted|export|own", &[])).unwrap();
    run(&site, "encrypted|import|lines|new", &[]);
    assert_has(&run(&site, "jobs|check|new", &[]), "is encrypted");
    assert_has(
        &run(&site, "jobs|check|new|--key-file|own.key", &[]),
        "digest:",
    );
}
