//! Asks servers about the log: the chosen one, all those of the URL, and those on which the service has run before.

use std::sync::Arc;

use proposer::{DatabaseProblem, LogPosition};

use crate::connection::{Connection, Dialer, Session, Target, statement};
use crate::error::{Origin, Result};
use crate::tables::findings::Findings;
use crate::tables::sql;

/// The other places of a service whose log is halted here.
#[derive(Default)]
pub(crate) struct Originals {
    /// The servers on which it could run.
    pub(crate) found: Vec<(Connection, Findings)>,
    /// Each host that cannot be asked, with the reason.
    pub(crate) unknown: Vec<String>,
}

impl Originals {
    /// Whether one of them has all elections that a copy has. Otherwise they are only former primaries.
    pub(crate) fn has_last_election_of(&self, copy: &Findings) -> bool {
        self.found
            .iter()
            .any(|(_, it)| it.elected_term >= copy.elected_term)
    }
}

/// `applied` is the position of the caller's state.
pub(crate) async fn inspect(session: &Session, applied: LogPosition) -> Result<Findings> {
    let (connection, rows) = session.repeat_on(Findings::statement(applied)).await?;
    let mut findings = Findings::of(&rows?, &connection.host)?;
    // Not through the session, which would take a refusal for a reason to log in again.
    let origin = connection.send(statement!(sql::halt::ORIGIN));
    findings.add_origin(session.dialer().target.in_time(origin).await)?;
    findings.twin = session.dialer().twin_of(findings.server);
    Ok(findings)
}

/// The caller sets the deadline.
pub(crate) async fn inspect_on(connection: &Connection) -> Result<Findings> {
    let rows = connection.send(Findings::statement(LogPosition::default()));
    Findings::of(&rows.await?, &connection.host)
}

/// Asks all hosts, and chooses the server that has the service. A start does not know the service's ID yet.
pub(crate) async fn survey(dialer: &Dialer, service: Option<i64>) {
    let ask = async |connection: &Connection| {
        let findings = inspect_on(connection).await.ok();
        Ok(findings.filter(|it| service.is_none_or(|own| own == it.service)))
    };
    let rank = |findings: &Option<Findings>| findings.as_ref().map(Findings::rank);
    let answers = Box::pin(dialer.choose_best(ask, rank)).await;
    let all = || answers.iter().flatten();
    let twins = all().filter_map(|one| {
        Some((
            one.server,
            all().find(|it| it.is_twin_of(one))?.host.clone(),
        ))
    });
    dialer.note_twins(twins.collect());
}

/// Asks the hosts of the URL, and those of the last election, with the login of the URL.
pub(crate) async fn originals(target: &Arc<Target>, here: &Findings) -> Result<Originals> {
    let home = here.home.as_ref().map(|it| target.at(&it.location));
    let mut originals = Originals::default();
    let mut seen = vec![(here.server, here.identity)];
    for place in home.transpose()?.map(Arc::new).iter().chain([target]) {
        let (answers, failures) = Dialer::new(place)
            .ask_all(target.options.timeout, inspect_on)
            .await;
        let mut answered = Vec::new();
        for (_, connection, there) in answers {
            answered.push(there.host.clone());
            let identity = (there.server, there.identity);
            if there.service == here.service && !there.is_copy() && !seen.contains(&identity) {
                seen.push(identity);
                originals.found.push((connection, there));
            }
        }
        for (host, error) in failures {
            let has_no_service =
                error.origin == Origin::ReadOnly || error.problem == DatabaseProblem::NoTables;
            if !has_no_service && !answered.contains(&host) {
                originals.unknown.push(format!("{host}: {error}"));
            }
        }
    }
    originals.unknown.sort();
    originals.unknown.dedup();
    Ok(originals)
}
