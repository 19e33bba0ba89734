//! `statectl cluster status`: the members of the cluster, whether their states agree, and their problems.

use controlapi_rpc::Freshness;
use controlapi_rpc::statehouse::{
    FLUSH_OVERDUE_HEADER, Member, NON_VOTER_HEADER, QUOTA_HEADER, StatusRequest, StatusResponse,
    problems,
};
use serde::Serialize;

use crate::autolock;
use crate::error::Error;
use crate::output::{self, Format, Table};
use crate::printable::printable;
use crate::session::Session;

/// Show the members of the cluster, and whether their states agree
///
/// Each member has a copy of the state. The digests are taken at the same version, while changes continue; equal states have equal
/// digests.
#[derive(Debug, clap::Args)]
pub(crate) struct Status {}

/// The status for scripts. They rely on these names.
#[derive(Debug, Serialize)]
struct ClusterStatus<'a> {
    /// Empty if no member leads.
    leader: &'a str,
    members: Vec<MemberStatus<'a>>,
    digest_version: u64,
}

#[derive(Debug, Serialize)]
struct MemberStatus<'a> {
    id: &'a str,
    address: &'a str,
    reachable: bool,
    version: u64,
    digest: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    flush_overdue: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    non_voter: bool,
}

impl Status {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        session.only_reads = true;
        // The command shows this manager's view, and must not wait for a leader.
        session.client.freshness = Freshness::Local;
        let status = session.client.store.status(StatusRequest {}).await?;
        let (headers, status, _) = status.into_parts();
        let [hanging, non_voters] = [FLUSH_OVERDUE_HEADER, NON_VOTER_HEADER].map(|name| {
            let ids = headers.get_all(name).into_iter();
            ids.filter_map(|id| id.to_str().ok()).collect::<Vec<_>>()
        });
        let text = match session.format {
            Format::Table | Format::Wide => {
                table(&status, &hanging, &non_voters).render(session.view.headers)
            }
            Format::Json => output::json(&for_scripts(&status, &hanging, &non_voters))?,
            Format::Yaml => output::yaml(&for_scripts(&status, &hanging, &non_voters))?,
            Format::Name => status
                .members
                .iter()
                .map(|member| member.id.clone() + "\n")
                .collect(),
        };
        session.print(&text)?;
        if status.leader.is_empty() {
            session.note("no member leads, so nothing can be changed")?;
        }
        for member in &status.members {
            if hanging.contains(&&*member.id) {
                session.note(&format!(
                    "the disk of member {} hangs: a flush is overdue, so the member stores no changes; repair its disk",
                    member.id
                ))?;
            } else if member.reachable
                && member.digest.is_empty()
                && member.version < status.digest_version
            {
                session.note(&format!(
                    "member {} is behind: it has not reached version {} in time; its log may say why",
                    member.id, status.digest_version
                ))?;
            }
        }
        if let Some(Ok(warning)) = headers.get(QUOTA_HEADER).map(|it| it.to_str()) {
            session.note(warning)?;
        }
        for problem in problems(&headers) {
            session.note(&printable(&problem))?;
        }
        if differ(&status.members) {
            session.note(&format!(
                "the states of the members differ at version {}, which is a bug; keep their state directories and report it",
                status.digest_version
            ))?;
        }
        if autolock::is_on(&mut session.client).await {
            autolock::check(session).await?;
        }
        Ok(())
    }
}

/// Whether two members have different states.
fn differ(members: &[Member]) -> bool {
    let mut digests = members.iter().map(|member| &member.digest);
    let mut digests = digests.by_ref().filter(|digest| !digest.is_empty());
    let first = digests.next();
    digests.any(|digest| Some(digest) != first)
}

fn table(status: &StatusResponse, hanging: &[&str], non_voters: &[&str]) -> Table {
    let mut table = Table::new(&["ID", "ADDRESS", "STATUS", "VERSION", "DIGEST"]);
    for member in &status.members {
        let state = match member.reachable {
            true if member.id == status.leader => "leader",
            true if non_voters.contains(&&*member.id) => "non-voter",
            true => "reachable",
            false => "unreachable",
        };
        table.row([
            member.id.clone(),
            member.address.clone(),
            state.to_owned(),
            member.version.to_string(),
            member.digest.clone(),
        ]);
    }
    if !hanging.is_empty() {
        let disk = |member: &Member| {
            if hanging.contains(&&*member.id) {
                "hangs"
            } else {
                ""
            }
            .to_owned()
        };
        table.column("DISK", status.members.iter().map(disk));
    }
    table
}

fn for_scripts<'a>(
    status: &'a StatusResponse,
    hanging: &[&str],
    non_voters: &[&str],
) -> ClusterStatus<'a> {
    let members = status.members.iter().map(|member| MemberStatus {
        id: &member.id,
        address: &member.address,
        reachable: member.reachable,
        version: member.version,
        digest: &member.digest,
        flush_overdue: hanging.contains(&&*member.id),
        non_voter: non_voters.contains(&&*member.id),
    });
    ClusterStatus {
        leader: &status.leader,
        members: members.collect(),
        digest_version: status.digest_version,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: &str, digest: &str) -> Member {
        Member {
            id: id.to_owned(),
            reachable: !digest.is_empty(),
            digest: digest.to_owned(),
            ..Member::default()
        }
    }

    #[test]
    fn members_without_a_digest_do_not_differ_from_others() {
        let all = [member("a", "1"), member("b", ""), member("c", "1")];
        assert!(!differ(&all));
        assert!(differ(&[
            member("a", ""),
            member("b", "1"),
            member("c", "2")
        ]));
    }

    #[test]
    fn the_table_shows_who_leads_who_does_not_answer_and_whose_disk_hangs() {
        let status = StatusResponse {
            leader: "b".to_owned(),
            members: vec![member("a", "1"), member("b", "1"), member("c", "")],
            digest_version: 7,
        };
        let text = table(&status, &[], &[]).render(false);
        let column: Vec<_> = text
            .lines()
            .filter_map(|line| line.split_whitespace().nth(1))
            .collect();
        assert_eq!(column, ["reachable", "leader", "unreachable"]);

        let text = table(&status, &["b"], &["a"]).render(false);
        assert_eq!(text.split_whitespace().nth(1), Some("non-voter"));
        let hangs: Vec<_> = text.lines().map(|line| line.ends_with("hangs")).collect();
        assert_eq!(hangs, [false, true, false]);
    }
}
