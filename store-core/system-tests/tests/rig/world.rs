//! The machines and clients of a run, and the rules for what follows it: progress, the right problem, and no false alarm.

use std::thread;
use std::time::{Duration, Instant};

use proposer::testing::{Random, report_progress};
use proposer_testing::Proxy;

use crate::CLIENTS;
use crate::clients::Clients;
use crate::history::History;
use crate::machine::Machine;
use crate::support::{PATIENCE, until_within};
use crate::tenants::Tenants;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Log {
    Journal,
    Raft,
    Postgres,
}

pub(crate) struct World<'a> {
    pub(crate) log: Log,
    pub(crate) machines: &'a [Machine],
    pub(crate) history: &'a History,
    pub(crate) clients: &'a Clients<'a>,
    pub(crate) tenants: &'a Tenants,
    pub(crate) random: Random,
}

impl<'a> World<'a> {
    /// Returns whether the machines run more than the previous release does.
    pub(crate) fn is_whole(&self) -> bool {
        self.machines.iter().all(|it| !it.setup().is_partial)
    }

    /// Returns the machines, beginning with the last leader.
    pub(crate) fn leader_first(&self) -> Vec<&'a Machine> {
        let mut machines = Vec::from_iter(self.machines);
        let leader = (0..machines.len()).max_by_key(|at| machines[*at].token());
        machines.rotate_left(leader.unwrap());
        machines
    }

    /// Returns a victim, which is mostly the leader, and the other machines.
    pub(crate) fn pick(&mut self) -> (&'a Machine, Vec<&'a Machine>) {
        let mut machines = self.leader_first();
        let at = usize::from(self.random.one_in(4)) % machines.len();
        (machines.remove(at), machines)
    }

    /// Returns the proxies between a machine and the rest of its log.
    pub(crate) fn links_of(&self, machine: &'a Machine) -> Vec<&'a Proxy> {
        match self.log {
            Log::Journal => Vec::new(),
            Log::Postgres => vec![&machine.links[0]],
            Log::Raft => {
                let at = self.machines.element_offset(machine).unwrap();
                let towards = [(1, 1), (2, 0)]
                    .map(|(step, link)| &self.machines[(at + step) % 3].links[link]);
                machine.links.iter().chain(towards).collect()
            }
        }
    }

    /// Waits for a condition, while no client may see a rule broken.
    #[track_caller]
    pub(crate) fn wait(&self, limit: Duration, what: &str, mut holds: impl FnMut() -> bool) {
        let began = Instant::now();
        until_within(limit, what, || {
            report_progress();
            self.history.assert_sound();
            let holds = holds();
            thread::sleep(Duration::from_millis(if holds { 0 } else { 20 }));
            holds.then_some(())
        });
        // The output of a seed shows where its time has gone.
        if began.elapsed() > Duration::from_secs(5) {
            eprintln!("    {} s for {what}", began.elapsed().as_secs());
        }
    }

    /// Lets a fault last for this long, and repeats a step meanwhile.
    pub(crate) fn hold(&self, time: Duration, mut step: impl FnMut()) {
        let began = Instant::now();
        self.wait(Duration::MAX, "the time", || {
            step();
            began.elapsed() >= time
        });
    }

    /// Waits for some commands that begin after this call. No process may end meanwhile.
    pub(crate) fn progress(&self) {
        let goal = self.history.acknowledged() + CLIENTS + 20;
        self.wait(PATIENCE, "progress", || {
            for machine in self.machines {
                assert_eq!(machine.failure(), None);
            }
            self.history.acknowledged() >= goal
        });
    }

    /// Lets a fault of one machine last for a moment, or until the others have gone on.
    pub(crate) fn linger(&mut self, victim: &Machine, others: &[&Machine]) {
        if self.log == Log::Journal || self.random.one_in(3) {
            return thread::sleep(Duration::from_millis(self.random.number() % 800));
        }
        self.progress();
        if self.log == Log::Raft && !others.is_empty() {
            self.await_blame(PATIENCE, others, &format!("member_silent: {}", victim.name));
        }
    }

    /// Waits until a machine has a problem with this text.
    #[track_caller]
    pub(crate) fn await_problem(&self, limit: Duration, machine: &Machine, cause: &str) {
        self.wait(limit, cause, || {
            machine
                .problems()
                .is_some_and(|all| all.iter().any(|it| it.contains(cause)))
        });
    }

    /// Waits until one of these machines has a problem with this text, and none has any other.
    #[track_caller]
    pub(crate) fn await_blame(&self, limit: Duration, machines: &[&Machine], cause: &str) {
        self.wait(limit, cause, || {
            let problems = current_problems(machines);
            problems.is_some_and(|all| !all.is_empty() && all.iter().all(|it| it.contains(cause)))
        });
    }

    #[track_caller]
    pub(crate) fn await_no_problem(&self, limit: Duration) {
        let machines = Vec::from_iter(self.machines);
        self.wait(limit, "the end of all problems", || {
            current_problems(&machines).is_some_and(|it| it.is_empty())
        });
    }

    /// Each machine takes commands again, the mirrors and the reconciler follow, and no problem remains.
    pub(crate) fn check_recovery(&self) {
        let mark = self.clients.next_mark();
        self.progress();
        for machine in self.machines {
            self.history.send_through(machine);
        }
        self.check_followers(mark);
        self.await_no_problem(PATIENCE);
    }

    pub(crate) fn check_followers(&self, mark: u64) {
        self.wait(PATIENCE, "the mirrors", || self.clients.is_mirrored(mark));
        self.wait(PATIENCE, "the reconciler", || {
            self.clients.is_reconciled(mark)
        });
    }

    /// The other sides of the rules, once all faults have ended.
    pub(crate) fn check_calm(&self) {
        self.clients.check_all_succeed();
        self.wait(PATIENCE, "the end of the silent agents", || {
            Tenants::are_visitors_gone(&self.machines[0])
        });
        for machine in self.machines {
            self.wait(PATIENCE, "a clean status", || {
                machine.problems().is_some_and(|it| it.is_empty())
            });
        }
    }

    /// Checks the last state of the lines, and returns a summary.
    pub(crate) fn check_lines(&self) -> String {
        let lines = self.machines[0].lines();
        for machine in self.machines {
            assert!(machine.lines() == lines, "the machines differ");
            if self.log != Log::Postgres {
                self.wait(PATIENCE, "the last line", || {
                    machine.followed().last() == lines.last()
                });
                assert!(machine.followed() == lines, "each line is followed once");
            }
        }
        self.history.check(&lines)
    }
}

/// A rescued state is left out, because it stays until the operator deletes it.
fn current_problems(machines: &[&Machine]) -> Option<Vec<String>> {
    let all: Option<Vec<_>> = machines.iter().map(|it| it.problems()).collect();
    let all = all?.into_iter().flatten();
    Some(all.filter(|it| !it.starts_with("state_rescued")).collect())
}
