//! A plain copy of the data needs an explicit call, and its file is private.

use std::os::unix::fs::PermissionsExt as _;
use std::{fs, io};

use clap::{CommandFactory as _, Parser};
use proposer::Key;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::testing::TestCluster;
use store_cli::DataCommand;
use store_core::{Store, check_backup};

use crate::support::*;

/// `save` wrote the objects of an encrypted store in plain text.
#[test]
fn an_encrypted_store_saves_plain_text_only_if_the_caller_says_so() {
    let (site, key) = (Site::new(), Key::from([7; 32]));
    let journal =
        Journal::open_or_create_encrypted(site.path("data"), JournalOptions::default(), &key);
    let journal = Store::<Tables>::new(journal.unwrap()).unwrap();
    let cluster = TestCluster::start_with(1, move |_, it| it.key(&key), Store::<Tables>::new);
    for store in [&journal, &cluster.leader().store] {
        fill(store);
        let mut saved = Vec::new();
        let refused = store.save(&mut saved).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
        assert!(saved.is_empty());
        store.save_plain(&mut saved).unwrap();
        assert_eq!(check_backup::<Tables>(&*saved, None).unwrap().objects(), 6);
        store.close();
        store.save(io::sink()).unwrap_err();
    }
}

/// `export > FILE` left a file that all users could read.
#[test]
fn an_export_goes_to_a_private_file_and_replaces_none() {
    let site = Site::new();
    let store = site.journal::<Tables>();
    fill(&store);
    let printed = site.export(&store).unwrap();
    assert_eq!(
        site.run::<Tables>("export saved --output all.jsonl")
            .unwrap(),
        ""
    );
    let file = site.path("all.jsonl");
    assert_eq!(fs::read_to_string(&file).unwrap(), printed);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);

    store.close();
    let before = files(&site.path(""));
    for wrong in [
        "saved --output saved",
        "saved --output all.jsonl",
        "missing --output new",
    ] {
        site.run::<Tables>(&format!("export {wrong}")).unwrap_err();
        assert_eq!(files(&site.path("")), before);
    }
}

#[test]
fn a_global_output_of_the_program_keeps_its_meaning() {
    #[derive(Parser)]
    struct Args {
        #[arg(long, global = true)]
        output: Option<String>,
        #[command(subcommand)]
        command: DataCommand,
    }
    Args::command().debug_assert();
    let args = Args::parse_from("jobs export data --output json --export-output all".split(' '));
    let DataCommand::Export { output, .. } = args.command else {
        panic!("{:?}", args.command);
    };
    assert_eq!(
        (args.output, output),
        (Some("json".into()), Some("all".into()))
    );
}
