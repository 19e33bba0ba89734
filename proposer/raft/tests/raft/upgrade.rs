//! Members that run different releases of a program. The second one adds a field, and the last one no longer reads jobs without it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::support::until;
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};
use store_core::{AbortReason, Changes, Meta, Object, Read as _, Schema, Store, schema};

/// A member, whatever release it runs.
trait Member {
    fn leads(&self) -> bool;
    /// Adds a member with a vote. This one must lead.
    fn admit(&self, id: u64);
    /// Returns false if the job may not be committed. Then it can be written again.
    fn write(&self, id: &str) -> bool;
    fn has(&self, id: &str) -> bool;
    fn has_ended(&self) -> bool;
    fn failure(&self) -> Option<AbortReason>;
    fn compact(&self);
    fn hand_over(&self);
}

macro_rules! release {
    ($name:ident, $format:literal $(, $(#[$attribute:meta])? $field:ident: $type:ty = $value:literal)?) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, serde::Serialize, serde::Deserialize, Object)]
            #[object(format = $format)]
            struct Job {
                #[key]
                id: String,
                meta: Meta,
                $($(#[$attribute])? $field: $type,)?
            }

            #[derive(Debug)]
            struct Jobs;

            schema! { enum AnyObject for Jobs { Job } }

            impl Schema for Jobs {
                type Any = AnyObject;
            }

            type Log = Arc<Raft<Changes<Jobs>>>;

            pub(crate) fn start(network: &InProcess, dir: &Path, id: u64) -> Box<dyn Member> {
                let begin = if id == 1 { Raft::bootstrap } else { Raft::join };
                let raft: Log = Arc::new(begin(
                    MemberId::new(id),
                    network.member(&address(id)),
                    Storage::open(dir.join(id.to_string())).unwrap(),
                    RaftOptions::default(),
                ));
                Box::new((Arc::clone(&raft), Store::open(raft).unwrap()))
            }

            impl Member for (Log, Store<Jobs, Log>) {
                fn leads(&self) -> bool {
                    *self.0.leadership().borrow() == proposer_raft::Leadership::Leads
                }

                fn admit(&self, id: u64) {
                    let member = MemberId::new(id);
                    self.0.add(member, address(id)).wait().unwrap();
                    self.0.promote(member).wait().unwrap();
                }

                fn write(&self, id: &str) -> bool {
                    let job = Job {
                        id: id.to_owned(),
                        meta: Meta::default(),
                        $($field: $value,)?
                    };
                    self.1.update(|tx| tx.upsert(job.clone())).is_ok()
                }

                fn has(&self, id: &str) -> bool {
                    self.1.view().get::<Job>(id).is_some()
                }

                fn has_ended(&self) -> bool {
                    *self.0.leadership().borrow() == proposer_raft::Leadership::Ended
                }

                fn failure(&self) -> Option<AbortReason> {
                    self.1.failure()
                }

                fn compact(&self) {
                    self.0.compact_now().wait().unwrap();
                }

                fn hand_over(&self) {
                    assert_eq!(self.0.hand_over().wait(), Ok(true));
                }
            }
        }
    };
}

release!(old, 1);
release!(new, 2, #[serde(default)] size: u8 = 1);
release!(last, 2, size: u8 = 1);

fn address(id: u64) -> String {
    format!("member-{id}")
}

type Start = fn(&InProcess, &Path, u64) -> Box<dyn Member>;

struct Cluster {
    network: InProcess,
    dir: tempfile::TempDir,
    members: BTreeMap<u64, Box<dyn Member>>,
}

impl Cluster {
    /// Starts a member, or stops it and starts it again.
    fn start(&mut self, release: Start, id: u64) {
        self.members.remove(&id);
        let member = release(&self.network, self.dir.path(), id);
        self.members.insert(id, member);
    }

    /// Commits a job, and waits until these members have it. Returns the ID of the member that leads.
    fn commit(&self, job: &str, seen_by: &[u64]) -> u64 {
        let leader = until("a leader that commits", || {
            let mut members = self.members.iter();
            members.find_map(|(id, member)| {
                let is_reachable = seen_by.contains(id);
                (is_reachable && member.leads() && member.write(job)).then_some(*id)
            })
        });
        for id in seen_by {
            until("the job on each member", || {
                self.members[id].has(job).then_some(())
            });
        }
        leader
    }
}

/// A member with the later release led, and the others could read nothing that it wrote. No transaction was committed any more.
#[test]
fn members_are_upgraded_one_after_the_other() {
    let mut cluster = Cluster {
        network: InProcess::new(),
        dir: tempfile::tempdir().unwrap(),
        members: BTreeMap::new(),
    };
    for id in 1..=3 {
        cluster.start(old::start, id);
    }
    cluster.members[&1].admit(2);
    cluster.members[&1].admit(3);

    cluster.start(new::start, 3);
    assert_eq!(cluster.commit("one of three is new", &[1, 2, 3]), 1);
    // Member 3 would not get the votes of the others.
    for (leader, next) in [(1, 2), (2, 1)] {
        cluster.members[&leader].hand_over();
        let job = format!("{leader} has handed over");
        assert_eq!(cluster.commit(&job, &[1, 2, 3]), next);
    }
    // The leader is lost. Member 3 must not take over, because member 2 could not read what it writes.
    cluster.network.isolate(&address(1));
    assert_eq!(cluster.commit("the leader is lost", &[2, 3]), 2);
    cluster.network.reconnect(&address(1));
    cluster.commit("the leader is back", &[1, 2, 3]);

    // Once most members can read the new form, a new member can lead. The one that cannot says so.
    cluster.start(new::start, 2);
    cluster.network.isolate(&address(1));
    cluster.commit("two of three are new", &[2, 3]);
    cluster.network.reconnect(&address(1));
    until("the end of the old member", || {
        cluster.members[&1].has_ended().then_some(())
    });
    let reason = cluster.members[&1].failure().expect("a reason");
    let reason = reason.to_string();
    for part in [
        "cannot read a transaction of the leader",
        "table `job`",
        "install the leader's release here",
    ] {
        assert!(reason.contains(part), "{reason}");
    }
    cluster.start(new::start, 1);
    cluster.commit("all are new", &[1, 2, 3]);

    // The log has jobs without the field. After it was compacted, nobody needs to read them any more.
    cluster.members.values().for_each(|member| member.compact());
    for id in 1..=3 {
        cluster.start(last::start, id);
    }
    cluster.commit("old code is deleted", &[1, 2, 3]);
}
