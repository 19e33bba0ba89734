//! Ends a halt. The chosen state begins an epoch, as a checkpoint that replaces the whole log, so even an instance that is ahead can load it.
//!
//! This runs during a start, so nobody sees the replica's state before it is committed.

use proposer::Term;

use super::Driver;
use crate::checkpoint::{Saved, write_parts};
use crate::connection::{Connection, statement};
use crate::error::{Error, Result};
use crate::options::Resume;
use crate::rescue::{self, Rescued};
use crate::servers::{self, inspect_on};
use crate::state::State;
use crate::tables::findings::Findings;
use crate::tables::row::Cursor;
use crate::tables::seal::random;
use crate::tables::sql;

const CHANGED: &str = "the log has changed meanwhile; repeat the command";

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

    /// The replica has the whole log.
    pub(super) fn resume(&self, choice: Resume) -> Result {
        let here = self.findings()?;
        if here.halt(false).is_none() {
            return Err(refusal("it is not halted"));
        }
        if here.is_subscribed {
            return Err(refusal(
                "a subscription still writes these tables; run `DROP SUBSCRIPTION` first",
            ));
        }
        if here.last != self.shared.look(State::cursor) {
            return Err(refusal(CHANGED));
        }
        let newest = self.rescued()?.pop();
        let rescued_version = newest
            .as_ref()
            .map_or(0, |it| it.version.get().cast_signed());
        if choice == Resume::Rescued {
            if here.is_holder_running && rescued_version < here.lost_version {
                return Err(refusal(format_args!(
                    "an instance is still rescuing version {}; repeat the command when its `status` says that it has",
                    here.lost_version
                )));
            }
            let newest = newest.filter(|_| rescued_version > here.last.version);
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
        let passed = self.wait_for(Box::pin(self.halt_originals(&here)))?;
        let applied = self.replica.log_position().term.get().cast_signed();
        let term = passed.max(here.term).max(applied).saturating_add(1);
        let first = self.leap(
            Term::new(term.cast_unsigned()),
            rescued_version.max(here.lost_version),
        )?;
        self.apply(vec![
            first.ok_or_else(|| refusal("its replica has no epochs"))?,
        ])?;
        self.replace_log(&here, term)?;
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
    async fn halt_originals(&self, here: &Findings) -> Result<i64> {
        let target = &self.shared.target;
        let originals = servers::originals(target, here).await?;
        for host in originals.unknown {
            tracing::warn!("cannot tell whether the service also runs at {host}");
        }
        let mut passed = 0;
        for (connection, there) in originals.found {
            let halted = target.in_time(self.halt_original(&connection, here)).await;
            passed = passed.max(halted.map_err(|error| {
                refusal(format_args!(
                    "the service also exists at {}, and cannot be halted there: {error}. To give that one up, shut its server down, or \
                     run `ALTER ROLE ... NOLOGIN` there",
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
    fn replace_log(&self, here: &Findings, term: i64) -> Result {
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
            row.empty_data(shared.seal())?
        );
        self.update_head(resume)?
            .pop()
            .ok_or_else(|| refusal(CHANGED))?;
        shared.decide(|state, now, _| state.load(row, now));
        Ok(())
    }
}
