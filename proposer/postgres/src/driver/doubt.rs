//! The actions for a server that has restarted, was replaced, or lacks rows.

use super::Driver;
use crate::connection::statement;
use crate::error::{Error, Result};
use crate::rescue;
use crate::servers::{inspect, survey};
use crate::shared::lock;
use crate::tables::findings::Findings;
use crate::tables::lost::LostRows;
use crate::tables::sql;

impl Driver {
    pub(super) fn findings(&self) -> Result<Findings> {
        self.wait_for(inspect(&self.session, self.replica.log_position()))
    }

    pub(super) fn inspect(&self) -> Result {
        let findings = self.findings()?;
        lock(&self.shared.log_stats)
            .why_no_repair
            .clone_from(&findings.origin_refusal);
        self.shared
            .decide(|state, now, effects| state.inspect(findings, now, effects))
    }

    pub(super) fn repair(&self, lost: &LostRows) -> Result {
        let shared = &self.shared;
        // The server has lost the record of these epochs, too.
        for (after, before) in lost.leaps() {
            self.skip_versions(after, before)?;
        }
        if !self.update_head(lost.statement())?.is_empty() {
            let rows = lost.rows.iter();
            let versions: usize = rows.map(|row| row.transactions(shared.seal())).sum();
            lock(&shared.log_stats).repaired_versions += versions as u64;
            tracing::warn!(
                "the database had lost writes after version {}; this instance has written {} rows again, up to version {}",
                lost.base.version,
                lost.rows.len(),
                lost.rows.last().map_or(lost.base, |it| it.cursor).version
            );
        }
        Ok(())
    }

    pub(super) fn skip_versions(&self, after: i64, before: i64) -> Result {
        let skip = statement!(sql::halt::SKIP_VERSIONS, after, before);
        self.wait_for(self.session.commit(skip)).map(drop)
    }

    pub(super) fn halt(&self, seen: i64, newest: i64) -> Result {
        let shared = &self.shared;
        let version = self.replica.log_position().version.get().cast_signed();
        let service = shared.seal().service;
        let halt = statement!(sql::halt::HALT, newest, service, seen, version, shared.id);
        self.update_head(halt).map(drop)
    }

    pub(super) fn rescue(&self) -> Result {
        rescue::save(&self.shared, &*self.replica).inspect_err(|error| {
            let report = statement!(
                sql::halt::REPORT_RESCUE_ERROR,
                self.shared.id,
                error.to_string().into_bytes()
            );
            // `status` shows the error, too.
            _ = self.wait_for(self.session.run(report));
        })?;
        tracing::error!(
            "{}: the database has gone back in time, so this instance has rescued its state there, with version {}. The subcommand \
             `resume` shows it",
            self.shared.target.place(),
            self.replica.log_position().version
        );
        Ok(())
    }

    pub(super) fn survey(&self) -> Result {
        let shared = &self.shared;
        self.wait_for(async {
            survey(&shared.dialer, Some(shared.seal().service)).await;
            Ok(())
        })?;
        shared.decide(|state, now, _| state.end_survey(now));
        Ok(())
    }

    pub(super) fn give_up(&self) -> Error {
        Error::incompatible(format!(
            "the database has gone back in time, and no instance leads that could bring this one back. Its state is rescued there, with \
             version {}. A restart continues with the log",
            self.replica.log_position().version
        ))
    }
}
