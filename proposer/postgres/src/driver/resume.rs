//! Ends a halt. The chosen state begins an epoch, as a checkpoint that replaces the whole log, so even an instance that is ahead can load it.
//!
//! This runs during a start, so nobody sees the replica's state before it is committed.

use std::time::Instant;

use proposer::Term;
use tokio::time::sleep;

use super::Driver;
use crate::checkpoint::{Saved, write_parts};
use crate::connection::{Connection, statement};
use crate::error::{Error, Result};
use crate::options::{POLL, Resume};
use crate::rescue::{self, Rescued};
use crate::servers::{self, inspect_on};
use crate::state::State;
use crate::tables::findings::{Findings, Halt};
use crate::tables::row::Cursor;
use crate::tables::seal::random;
use crate::tables::sql;

const CHANGED: &str = "the log has changed meanwhile; repeat the command";
const NOT_HALTED: &str = "it is not halted. To go back to a rescued state, write it to a file with `rescued save`, and `restore` that";
const UNFINISHED: &str = "Repeat the command once its `status` says that it has. If it cannot, pause the clients, and run \
    `backup --allow-stale FILE` beside it. Then run `resume --database --give-up`, restart the instances, and `restore` the file if you want \
    its writes, before the clients go on";
const GIVE_UP: &str = "To go on without the original, pause the clients, and run `backup --allow-stale FILE` beside the instance of the old URL \
    whose `status` shows the greatest version, if any still runs. Then stop those instances, repeat the command with `--give-up`, and \
    `restore` the file if you want its writes, before the clients go on";

/// A rescue gets this many timeouts.
const RESCUE_TIMEOUTS: u32 = 3;

fn refusal(what: impl std::fmt::Display) -> Error {
    Error::settings(format!("the log was not resumed: {what}"))
}

impl Driver {
    fn rescued(&self) -> Result<Vec<Rescued>> {
        Rescued::list(&self.wait_for(self.session.repeat(statement!(sql::halt::RESCUED)))?)
    }

    pub(super) fn load_rescued(&self, version: i64) -> Result {
        let mut all = self.rescued()?.into_iter();
        let found = all.find(|it| it.version.get().cast_signed() == version);
        let found = found.ok_or_else(|| rescue::unknown(version))?;
        found.load(&self.shared, &*self.replica).map(drop)
    }

    /// Gives a running instance time to finish its rescue. Returns the rescued states, and the rescue that is still unfinished.
    fn await_rescue(&self) -> Result<(Findings, Vec<Rescued>, Option<String>)> {
        let deadline = Instant::now() + RESCUE_TIMEOUTS * self.shared.target.options.timeout;
        loop {
            let (here, rescued) = (self.findings()?, self.rescued()?);
            let unfinished = self.wait_for(rescue::unfinished(&self.session, &here, &rescued))?;
            if unfinished.is_none() || deadline <= Instant::now() {
                return Ok((here, rescued, unfinished));
            }
            self.wait_for(async {
                sleep(POLL).await;
                Ok(())
            })?;
        }
    }

    /// The replica has the whole log.
    pub(super) fn resume(&self, choice: Resume, gives_up: bool) -> Result {
        let (here, mut rescued, unfinished) = self.await_rescue()?;
        let halt = here.halt(false).ok_or_else(|| refusal(NOT_HALTED))?;
        if let Halt::Twins(..) = halt {
            return Err(refusal(halt));
        }
        if here.is_subscribed {
            return Err(refusal(
                "a subscription still writes these tables; run `DROP SUBSCRIPTION` first",
            ));
        }
        if here.last != self.shared.look(State::cursor) {
            return Err(refusal(CHANGED));
        }
        if let Some(rescue) = unfinished.filter(|_| !gives_up) {
            return Err(refusal(format_args!("{rescue}. {UNFINISHED}")));
        }
        let rescued_version = rescue::newest_version(&rescued);
        if choice == Resume::Rescued {
            let newest = rescued
                .pop()
                .filter(|_| rescued_version > here.last.version);
            let newest =
                newest.ok_or_else(|| refusal("no rescued state is newer than the database's"))?;
            // Another epoch may have branched off from an earlier version, so the log may have writes that this state lacks.
            if newest.epoch != self.replica.log_position().epoch
                && here.last.version > 0
                && !here.is_rescued
            {
                rescue::save(&self.shared, &*self.replica)?;
            }
            newest.load(&self.shared, &*self.replica)?;
        }
        self.end_catch_up()?;
        // The instances that have rescued a state have shown how far the original went.
        let needs_original = halt.is_elsewhere() && choice == Resume::Database;
        let passed = if gives_up {
            0
        } else {
            self.wait_for(Box::pin(self.halt_originals(&here, needs_original)))?
        };
        let has_lost_writes = here.lost_version > rescued_version.max(here.last.version);
        let applied = self.replica.log_position().term.get().cast_signed();
        let term = passed.max(here.term).max(applied).saturating_add(1);
        let first = self.leap(
            Term::new(term.cast_unsigned()),
            rescued_version.max(here.lost_version),
        )?;
        self.apply(vec![
            first.ok_or_else(|| refusal("its replica has no epochs"))?,
        ])?;
        self.replace_log(&here, term, gives_up || has_lost_writes)?;
        tracing::warn!(
            "{}: resumed the log with {}",
            self.shared.target.place(),
            match choice {
                Resume::Rescued => "the rescued state",
                Resume::Database => "the database's state",
            }
        );
        Ok(())
    }

    /// Halts the service on each other server that this URL or the last election names, if it answers. Returns their greatest term.
    async fn halt_originals(&self, here: &Findings, needs_original: bool) -> Result<i64> {
        let target = &self.shared.target;
        let originals = servers::originals(target, here).await?;
        if needs_original && !originals.has_last_election_of(here) {
            let why = originals.unknown.iter().map(|it| format!(" ({it})"));
            return Err(refusal(format_args!(
                "the original cannot be reached{}, so nothing shows that this copy, of version {}, has all its writes. {GIVE_UP}",
                why.collect::<String>(),
                here.last.version
            )));
        }
        for host in originals.unknown {
            tracing::warn!("cannot tell whether the service also runs at {host}");
        }
        let mut passed = 0;
        for (connection, there) in originals.found {
            let halted = target.in_time(self.halt_original(&connection, here)).await;
            passed = passed.max(halted.map_err(|error| {
                refusal(format_args!(
                    "the service also exists at {}, and cannot be halted there: {error}. {GIVE_UP}",
                    there.host
                ))
            })?);
        }
        Ok(passed)
    }

    /// Returns its term. After an error, dropping the connection rolls everything back.
    async fn halt_original(&self, connection: &Connection, here: &Findings) -> Result<i64> {
        let target = &self.shared.target;
        connection.run_script(sql::BEGIN).await?;
        // The lock on the head waits for the appends in flight, and holds back further ones.
        connection
            .send(statement!(sql::DEPOSE, 0, here.service))
            .await?;
        let there = inspect_on(connection).await?;
        let version = self.replica.log_position().version.get().cast_signed();
        if there.last.version > version {
            return Err(Error::settings(format!(
                "it has version {}, and this state only {version}, so copy it again after stopping its instances",
                there.last.version
            )));
        }
        let (database, _) = target.location();
        let move_away = statement!(
            sql::halt::MOVE_AWAY,
            target.host_names(),
            database,
            target.schema.clone()
        );
        connection.send(move_away).await?;
        connection.run_script("commit").await?;
        Ok(there.term)
    }

    /// Commits the replica's state in a term of at least `term`.
    fn replace_log(&self, here: &Findings, term: i64, is_unwitnessed: bool) -> Result {
        let shared = &self.shared;
        let id = random();
        let write = &mut |part: i64, data: Vec<u8>| {
            let write = statement!(sql::WRITE_FIRST_PART, id, part, data);
            shared.bulk().write(write).map(drop)
        };
        let save = |out: &mut dyn std::io::Write| self.replica.save(out).map(drop);
        let written = write_parts((shared.seal(), Saved::Checkpoint(id)), save, write);
        let (count, bytes) = written.map_err(|error| Error::unavailable(error.to_string()))?;
        let row = Cursor {
            seq: here.last.seq + 1,
            stamp: random(),
            version: self.replica.log_position().version.get().cast_signed(),
            total: here.last.total,
        };
        let resume = statement!(
            sql::halt::RESUME,
            here.term,
            term,
            shared.target.host_names(),
            shared.target.schema.clone(),
            here.server,
            id,
            count,
            bytes,
            row.seq,
            row.stamp,
            row.version,
            row.total,
            row.empty_data(shared.seal())?,
            is_unwitnessed
        );
        self.update_head(resume)?
            .pop()
            .ok_or_else(|| refusal(CHANGED))?;
        shared.decide(|state, now, _| state.load(row, now));
        Ok(())
    }
}
