//! Each problem of a store shows in its probes, in `status`, in its metrics and in the server.
//!
//! Regression: each of these places chose its own problems. `statectl cluster status` missed a failing checkpoint, and `status` was clean
//! while members differed.

mod sick_log;

use std::collections::BTreeSet;
use std::future::pending;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, thread};

use clap::Parser as _;
use http_body_util::BodyExt as _;
use hyper::Request;
use serde_json::Value;
use stated::server::{Limits, Listeners, MonitoringPort, SocketFile, bind, serve};
use stated_testing::managers::start_steady;
use stated_testing::{create_config, socket_in, until, until_blocking};
use store_cli::{AdminCommand, AdminServer, AdminSocket};
use store_core::{CreateError, ProblemKind, ProblemReporter, Store, StoreOptions, Version};
use store_inspect::{Inspector, probes};
use store_objects::wire::{Node, RemoveConfigRequest};
use store_objects::{IdSource, Orchestration};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tower::ServiceExt as _;

use self::sick_log::{SickLog, Symptoms};
use crate::monitoring::get_from;

/// Stands for data, such as a path or the name of an object. The probes and the metrics of problems must not show it.
const PRIVATE: &str = "privé";

/// How a test causes a problem.
enum Cause {
    /// The log reports it.
    Log(fn(&mut Symptoms)),
    FailedLog,
    BlockedTransaction,
    SmallQuota,
    /// A user of the store reports it.
    Report(ProblemKind),
}

/// The probes that a problem fails, and their answer.
#[derive(Clone, Copy)]
enum Fails {
    Liveness(&'static str),
    Readiness(&'static str),
    Vote(&'static str),
    Nothing,
}

struct Case {
    kind: &'static str,
    cause: Cause,
    fails: Fails,
    /// A part of the line in `status` and in `statectl cluster status`.
    line: &'static str,
    /// A line of the metrics, if the problem also has a metric of its own.
    metric: Option<&'static str>,
}

const CASES: &[Case] = &[
    Case {
        kind: "log_failed",
        cause: Cause::FailedLog,
        fails: Fails::Liveness("the log has failed"),
        line: PRIVATE,
        metric: None,
    },
    Case {
        kind: "wedged",
        cause: Cause::BlockedTransaction,
        fails: Fails::Liveness("a transaction blocks all others"),
        line: "a transaction blocks all others",
        metric: Some("store_wedged 1"),
    },
    Case {
        kind: "disk_hangs",
        cause: Cause::Log(|it| it.overdue_flush = Some(Duration::from_secs(7))),
        fails: Fails::Readiness("the disk hangs"),
        line: "hangs: a flush",
        metric: Some("store_flush_overdue 1"),
    },
    Case {
        kind: "no_state",
        cause: Cause::Log(|it| it.has_state = false),
        fails: Fails::Readiness("this member has no state yet"),
        line: "has no state yet",
        metric: Some("store_has_state 0"),
    },
    Case {
        kind: "log_halted",
        cause: Cause::Log(|it| it.make_instance().log.is_halted = true),
        fails: Fails::Readiness("the log is halted"),
        line: "the log is halted",
        metric: Some("store_log_halted 1"),
    },
    Case {
        kind: "no_leader",
        cause: Cause::Log(|it| it.own().is_leader = false),
        fails: Fails::Readiness("this member has not caught up with a leader"),
        line: "this member knows no leader",
        metric: Some("raft_member_leader{member=\"1\"} 0"),
    },
    Case {
        kind: "no_leading_instance",
        cause: Cause::Log(|it| it.make_instance().own().is_leader = false),
        fails: Fails::Nothing,
        line: "this instance knows no leader",
        metric: Some("raft_member_leader{member=\"1\"} 0"),
    },
    Case {
        kind: "commands_fail",
        cause: Cause::Log(|it| it.instance_problems = Some(vec![PRIVATE.to_owned()])),
        fails: Fails::Nothing,
        line: PRIVATE,
        metric: Some("store_instance_problems 1"),
    },
    Case {
        kind: "state_rescued",
        cause: Cause::Log(|it| it.make_instance().log.rescued_versions = vec![Version::new(3)]),
        fails: Fails::Nothing,
        line: "a rescued state of version 3",
        metric: Some("store_rescued_states 1"),
    },
    Case {
        kind: "disk_full",
        cause: Cause::Log(|it| it.log.full_disk = Some(PRIVATE.to_owned())),
        fails: Fails::Nothing,
        line: "the disk of privé is full",
        metric: None,
    },
    Case {
        kind: "checkpoint_failing",
        cause: Cause::Log(|it| it.log.checkpoint_error = Some(PRIVATE.repeat(10_000))),
        fails: Fails::Nothing,
        line: "no checkpoint can be saved, so the log keeps growing: privé",
        metric: Some("store_checkpoint_failing 1"),
    },
    Case {
        kind: "over_quota",
        cause: Cause::SmallQuota,
        fails: Fails::Nothing,
        line: "its quota",
        metric: Some("store_quota_bytes 1"),
    },
    Case {
        kind: "certificate_expired",
        cause: Cause::Log(|it| it.cluster.certificate_expiry = Some(UNIX_EPOCH)),
        fails: Fails::Nothing,
        line: "the certificate of this member has expired",
        metric: Some("raft_certificate_expiry_timestamp_seconds 0"),
    },
    Case {
        kind: "no_vote",
        cause: Cause::Log(|it| it.own().is_voter = false),
        fails: Fails::Vote("this member has no vote"),
        line: "has no vote",
        metric: Some("raft_member_voter{member=\"1\"} 0"),
    },
    Case {
        kind: "member_without_vote",
        cause: Cause::Log(|it| it.other().is_voter = false),
        fails: Fails::Nothing,
        line: "member 2 at privé has no vote",
        metric: Some("raft_member_voter{member=\"2\"} 0"),
    },
    Case {
        kind: "member_silent",
        cause: Cause::Log(|it| it.other().is_in_contact = false),
        fails: Fails::Nothing,
        line: "member 2 at privé has a vote, but is silent",
        metric: Some("raft_member_in_contact{member=\"2\"} 0"),
    },
    Case {
        kind: "member_disk_hangs",
        cause: Cause::Log(|it| it.other().is_flush_overdue = true),
        fails: Fails::Nothing,
        line: "the disk of member 2 at privé hangs",
        metric: Some("raft_member_flush_overdue{member=\"2\"} 1"),
    },
    Case {
        kind: "member_differs",
        cause: Cause::Log(|it| it.other().differing_tables = Some(vec!["node".to_owned()])),
        fails: Fails::Nothing,
        line: "member 2 at privé differs from the others in these tables: node",
        metric: Some("raft_member_differs{member=\"2\",table=\"node\"} 1"),
    },
    reported(ProblemKind::WorkFailing),
    reported(ProblemKind::UnknownCommands),
    reported(ProblemKind::TooManyConnections),
    reported(ProblemKind::Program),
];

const fn reported(kind: ProblemKind) -> Case {
    Case {
        kind: kind.name(),
        cause: Cause::Report(kind),
        fails: Fails::Nothing,
        line: PRIVATE,
        metric: None,
    }
}

#[test]
fn each_problem_shows_in_the_probes_the_status_the_metrics_and_the_server() {
    // One run names all places that miss a problem.
    let mut mistakes = Vec::new();
    for case in CASES {
        let site = Site::with(&case.cause);
        let mut check = |place: &str, is_right: bool, shown: &str| {
            if !is_right {
                mistakes.push(format!("{} in {place}: {shown:.300}", case.kind));
            }
        };

        let [liveness, readiness, vote] = match case.fails {
            Fails::Liveness(text) => [Some(text); 3],
            Fails::Readiness(text) => [None, Some(text), Some(text)],
            Fails::Vote(text) => [None, None, Some(text)],
            Fails::Nothing => [None; 3],
        };
        for (place, answer, failure) in [
            ("/healthz", site.library("/healthz"), liveness),
            ("/readyz", site.library("/readyz"), readiness),
            ("/readyz?voter", site.library("/readyz?voter"), vote),
            ("the server's /healthz", site.server("/healthz"), liveness),
            ("the server's /readyz", site.server("/readyz"), readiness),
        ] {
            let expected = failure.map_or((200, "ok\n".to_owned()), |it| (503, format!("{it}\n")));
            check(place, answer == expected, &answer.1);
        }

        let lines = site.status();
        let is_listed = matches!(&*lines, [line] if line.contains(case.line));
        check("status", is_listed, &lines.join("\n"));

        let notes = site.cluster_status();
        let is_noted = notes.lines().count() == 1 && notes.contains(case.line);
        check("statectl cluster status", is_noted, &notes);

        for (place, (_, metrics)) in [
            ("/metrics", site.library("/metrics")),
            ("the server's /metrics", site.server("/metrics")),
        ] {
            let present = kinds(&metrics, 1);
            let is_counted = present == BTreeSet::from([case.kind]);
            check(place, is_counted, &format!("{present:?}"));
            if let Some(metric) = case.metric {
                check(place, metrics.lines().any(|it| it == metric), metric);
            }
            check(place, !metrics.contains(PRIVATE), PRIVATE);
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

#[test]
fn a_healthy_store_shows_no_problem_and_each_kind_has_a_case() {
    let site = Site::with(&Cause::Log(|_| {}));
    assert_eq!(site.status(), [""; 0]);
    assert_eq!(site.cluster_status(), "");
    assert_eq!(site.library("/readyz?voter").0, 200);
    assert_eq!(site.server("/readyz").0, 200);
    let (_, metrics) = site.library("/metrics");
    // The server has neither a canary nor a derived table. The test program `evolution` causes those problems.
    let mut tested = BTreeSet::from(["canary_leads", "unknown_fields"]);
    tested.extend(CASES.iter().map(|case| case.kind));
    assert_eq!(kinds(&metrics, 0), tested);
}

#[tokio::test]
#[ignore = "writes enough for a checkpoint: cargo xtask ci ignored"]
async fn the_status_of_the_leader_names_a_follower_whose_checkpoints_fail() {
    let [leader, _second, sick] = start_steady().await;
    // A finished checkpoint cannot be renamed to a directory. A follower may have received a checkpoint when it joined.
    let checkpoint = sick.directory.path().join("state/states/state");
    _ = fs::remove_file(&checkpoint);
    fs::create_dir(&checkpoint).unwrap();

    let (mut control, mut made) = (leader.server.control().await, 0);
    let notes = || cluster_status(leader.server.socket());
    until("the leader reports a problem", async || {
        for _ in 0..10 {
            made += 1;
            let request = create_config(&format!("c{made}"), 400_000);
            let config = control.create_config(request).await.unwrap();
            let config_id = config.into_inner().config.unwrap().id;
            // The log grows, and the state stays small.
            let request = RemoveConfigRequest { config_id };
            control.remove_config(request).await.unwrap();
        }
        notes().contains("no checkpoint can be saved")
    })
    .await;

    let listed = leader.nodes().await.unwrap();
    let is_sick = |node: &&Node| {
        let status = node.manager_status.as_ref();
        status.is_some_and(|it| it.addr == sick.server.remote())
    };
    let id = &listed.iter().find(is_sick).unwrap().id;
    let (notes, line) = (notes(), format!("member {id}: no checkpoint can be saved"));
    assert!(notes.contains(&line), "{notes}");
    assert_eq!(notes.matches("no checkpoint").count(), 1, "{notes}");
}

/// Returns the notes of `statectl cluster status`, which succeeds in spite of them.
fn cluster_status(socket: &Path) -> String {
    let host = format!("unix://{}", socket.display());
    let output = Command::new(env!("CARGO_BIN_EXE_statectl"))
        .args(["--host", &host, "cluster", "status"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Returns the kinds of which the metrics count this many problems.
fn kinds(metrics: &str, count: usize) -> BTreeSet<&str> {
    let end = format!("}} {count}");
    let lines = metrics.lines().filter(|line| line.ends_with(&end));
    let labels = lines.filter_map(|line| line.strip_prefix("store_problems{kind=\""));
    labels.filter_map(|it| it.split('"').next()).collect()
}

/// A store with a problem, its socket for `status`, and a server in this process.
struct Site {
    /// Dropping it ends the blocked transaction, for which the other fields may wait.
    _unblock: mpsc::Sender<()>,
    _reporter: Option<ProblemReporter>,
    store: Store<Orchestration>,
    monitoring: String,
    runtime: Runtime,
    _sockets: (AdminServer, SocketFile),
    directory: TempDir,
}

impl Site {
    fn with(cause: &Cause) -> Self {
        let (mut symptoms, mut options) = (Symptoms::none(PRIVATE), StoreOptions::default());
        match cause {
            Cause::Log(change) => change(&mut symptoms),
            Cause::BlockedTransaction => options.wedge_timeout = Duration::ZERO,
            Cause::FailedLog | Cause::SmallQuota | Cause::Report(_) => {}
        }
        let log = Arc::new(SickLog::new(symptoms));
        let store = Store::<Orchestration>::with_options(Arc::clone(&log), options).unwrap();
        let (unblock, blocked) = mpsc::channel();
        let mut reporter = None;
        match cause {
            Cause::Log(_) => {}
            Cause::Report(kind) => reporter.insert(store.reporter_of(*kind)).report(PRIVATE),
            Cause::FailedLog => log.fail(PRIVATE),
            Cause::BlockedTransaction => {
                let writer = store.clone();
                thread::spawn(move || writer.update(|_| Ok::<_, CreateError>(blocked.recv().ok())));
                until_blocking("the transaction blocks", || store.is_wedged());
            }
            Cause::SmallQuota => {
                stated::bootstrap(&store, &IdSource::new()).unwrap();
                store.set_quota(Some(1));
            }
        }

        let directory = tempfile::tempdir().unwrap();
        let admin = AdminSocket::new(&store).listen(directory.path().join("admin"));
        let (local, file) = bind(&socket_in(directory.path())).unwrap();
        let port = MonitoringPort::bind("127.0.0.1:0").unwrap();
        let monitoring = port.address().unwrap().to_string();
        let listeners = Listeners {
            monitoring: Some(port),
            ..local.into()
        };
        let runtime = Runtime::new().unwrap();
        runtime.spawn(serve(
            store.clone(),
            listeners,
            pending(),
            Limits::default(),
        ));
        Self {
            _unblock: unblock,
            _reporter: reporter,
            store,
            monitoring,
            runtime,
            _sockets: (admin.unwrap(), file),
            directory,
        }
    }

    /// Returns the status and the text with which the library's routes answer.
    fn library(&self, path: &str) -> (u16, String) {
        let inspector = Inspector::new(&self.store).without_token();
        let routes = inspector.router().merge(probes(&self.store));
        let request = Request::get(path).body(String::new()).unwrap();
        self.runtime.block_on(async {
            let (head, body) = routes.oneshot(request).await.unwrap().into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            (
                head.status.as_u16(),
                String::from_utf8(body.into()).unwrap(),
            )
        })
    }

    /// Returns the status and the text with which the server's port for monitoring answers.
    fn server(&self, path: &str) -> (u16, String) {
        let (status, body) = get_from(&self.monitoring, path);
        (status.split(' ').nth(1).unwrap().parse().unwrap(), body)
    }

    /// Returns the problems that the library's `status` lists.
    fn status(&self) -> Vec<String> {
        let (socket, mut out) = (self.directory.path().join("admin"), Vec::new());
        let command = AdminCommand::parse_from(["jobs", "status", "--json"]);
        command.run(socket, &mut out).unwrap();
        let mut status: Value = serde_json::from_slice(&out).unwrap();
        serde_json::from_value(status["problems"].take()).unwrap()
    }

    fn cluster_status(&self) -> String {
        cluster_status(&socket_in(self.directory.path()))
    }
}
