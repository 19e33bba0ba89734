//! An operator who ends a halt, and knows only what the subcommands print.

use std::fs;
use std::path::Path;

use clap::Parser;
use proposer_postgres::Resume;
use statehouse::cli::{AdminCommand, RestoreCommand, ResumeCommand, StoreSettings};

use crate::history::History;
use crate::machine::Machine;
use crate::setup::Setup;
use crate::support::{PASSWORD, until};

#[derive(Clone, Copy, Debug)]
enum Step {
    PauseClients,
    SaveNewest,
    SaveNamed,
    StopOld,
    Restart,
    RepeatGivingUp,
    GiveUpForDatabase,
    Restore,
    Repeat,
}

/// All that the operator understands.
const ADVICE: [(&str, Step); 9] = [
    ("pause the clients", Step::PauseClients),
    (
        "`backup --allow-stale FILE` beside the instance of the old URL whose `status` shows the greatest version",
        Step::SaveNewest,
    ),
    ("`backup --allow-stale FILE` beside it", Step::SaveNamed),
    ("stop those instances", Step::StopOld),
    ("restart the instances", Step::Restart),
    ("repeat the command with `--give-up`", Step::RepeatGivingUp),
    ("`resume --database --give-up`", Step::GiveUpForDatabase),
    ("`restore` the file if you want its writes", Step::Restore),
    ("changed meanwhile; repeat the command", Step::Repeat),
];

#[derive(Parser)]
struct Program {
    #[command(flatten)]
    settings: StoreSettings,
}

pub(crate) struct Operator<'a> {
    pub(crate) setup: &'a Setup,
    /// That of the halted log.
    pub(crate) url: String,
    /// The last version in that log.
    pub(crate) kept: u64,
    /// Whether the operator wants the writes that the database lacks, or its own state.
    pub(crate) wish: Resume,
    pub(crate) machines: &'a [Machine],
    /// The instances that still use another server.
    pub(crate) old: &'a [&'a Machine],
    pub(crate) history: &'a History,
}

impl Operator<'_> {
    /// Returns once the log is resumed. Tells the history if the flag has given up writes.
    pub(crate) fn end_halt(&self) {
        let dir = tempfile::tempdir().unwrap();
        let settings = self.settings(dir.path());
        until("the end of the halt", || {
            let choices = resume(&settings, "").unwrap();
            let flag = if self.wish == Resume::Rescued && choices.contains("`resume --rescued`") {
                "--rescued"
            } else {
                assert!(choices.contains("`resume --database`"), "{choices}");
                "--database"
            };
            match resume(&settings, flag) {
                Ok(_) => Some(()),
                Err(refusal) => self.follow(&refusal, flag, &settings, &dir.path().join("saved")),
            }
        });
    }

    fn settings(&self, dir: &Path) -> StoreSettings {
        let password = dir.join("password");
        fs::write(&password, PASSWORD).unwrap();
        let program = Program::parse_from([
            "ledger",
            "--database-url",
            &self.url.replace(&format!(":{PASSWORD}@"), "@"),
            "--database-schema",
            &self.setup.schema,
            "--database-password-file",
            password.to_str().unwrap(),
        ]);
        let settings = program.settings.postgres_options(self.setup.options());
        let key = self.setup.key();
        key.into_iter().fold(settings, StoreSettings::key)
    }

    /// Takes the steps of a refusal in their order. Returns `None` if it says to begin again.
    fn follow(
        &self,
        refusal: &str,
        flag: &str,
        settings: &StoreSettings,
        file: &Path,
    ) -> Option<()> {
        let find = |(words, step): &(&str, Step)| Some((refusal.find(words)?, *step));
        let mut steps: Vec<_> = ADVICE.iter().filter_map(find).collect();
        steps.sort_by_key(|(at, _)| *at);
        assert!(!steps.is_empty(), "a dead end: {refusal}");
        let give_up = |flag: &str| {
            if self.wish == Resume::Database {
                self.history.begin_loss(self.kept);
            }
            let outcome = resume(settings, &format!("{flag} --give-up"));
            outcome.unwrap_or_else(|error| panic!("a dead end: {error}\nafter: {refusal}"));
        };
        let mut pauses = Vec::new();
        for (_, step) in steps {
            eprintln!("the operator: {step:?}");
            match step {
                Step::PauseClients => pauses.push(self.history.pause_clients()),
                Step::SaveNewest => {
                    let newest = self.old.iter().max_by_key(|it| version_of(it));
                    save(newest.unwrap(), file);
                }
                Step::SaveNamed => {
                    let named = self.machines.iter().find(|it| refusal.contains(&it.name));
                    save(named.expect(refusal), file);
                }
                Step::StopOld => self.old.iter().for_each(|it| it.stop(false)),
                Step::Restart => self.machines.iter().for_each(Machine::restart),
                Step::RepeatGivingUp => give_up(flag),
                Step::GiveUpForDatabase => give_up("--database"),
                Step::Restore if self.wish == Resume::Rescued => self.restore(file),
                Step::Restore => {}
                Step::Repeat => return None,
            }
        }
        Some(())
    }

    /// Only the leader takes it.
    fn restore(&self, file: &Path) {
        let command = RestoreCommand::parse_from(["restore", "--yes", file.to_str().unwrap()]);
        let mut machines = self.machines.iter().cycle();
        until("the restore", || {
            command.run(machines.next()?.socket(), Vec::new()).ok()
        });
    }
}

fn resume(settings: &StoreSettings, flags: &str) -> Result<String, String> {
    let command = ResumeCommand::parse_from(["resume"].into_iter().chain(flags.split_whitespace()));
    let mut out = Vec::new();
    let outcome = command.run::<crate::ledger::Tables>(settings, &mut out);
    outcome.map_err(|error| error.to_string())?;
    Ok(String::from_utf8(out).unwrap())
}

fn admin(machine: &Machine, words: &[&str]) -> Vec<u8> {
    let mut out = Vec::new();
    let command = AdminCommand::parse_from(["ledger"].iter().chain(words));
    command.run(machine.socket(), &mut out).unwrap();
    out
}

fn version_of(machine: &Machine) -> u64 {
    let status: serde_json::Value =
        serde_json::from_slice(&admin(machine, &["status", "--json"])).unwrap();
    status["version"].as_u64().unwrap()
}

fn save(machine: &Machine, file: &Path) {
    admin(
        machine,
        &["backup", "--allow-stale", file.to_str().unwrap()],
    );
}
