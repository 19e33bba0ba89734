//! What a service does above the log: commands, work for the leader, probes, metrics, and the commands for operators.

use std::assert_matches;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, SystemTime};

use axum::body::{Body, to_bytes};
use axum::http::Request;
use clap::Parser as _;
use proposer::{AbortReason, Key};
use proposer_testing::Flow;
use statehouse::cli::{AdminCommand, AdminSocket, RestoreCommand};
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, compare_members, expire, while_leading};
use tokio::runtime::Runtime;
use tower::ServiceExt as _;

use crate::ledger::{Append, Ledger, Line, Written, texts, try_write, write};
use crate::support::{PATIENCE, await_lead, calm, latest, site, until};

/// Returns the status and the text of a probe, or of the metrics.
pub(crate) fn get(store: &Ledger, path: &str) -> (u16, String) {
    Runtime::new().unwrap().block_on(async {
        let request = Request::get(path)
            .header("host", "localhost")
            .body(Body::empty())
            .unwrap();
        let response = Inspector::new(store)
            .monitoring()
            .oneshot(request)
            .await
            .unwrap();
        let status = response.status().as_u16();
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (status, String::from_utf8_lossy(&body).into_owned())
    })
}

fn commands(store: &Ledger, runtime: &Runtime) -> Commands<Append> {
    let _entered = runtime.enter();
    let mut options = CommandOptions::default();
    options.timeout = PATIENCE;
    Commands::with_options(store, options)
}

#[test]
fn ten_instances_take_commands_and_agree() {
    let (site, runtime) = (site!(), Runtime::new().unwrap());
    let database = site.database().key(Key::from([1; 32]));
    let mut stores = vec![Ledger::new(database.create()).unwrap()];
    stores.extend((1..10).map(|_| Ledger::new(database.open()).unwrap()));
    let all: Vec<_> = stores.iter().map(|it| commands(it, &runtime)).collect();
    let calls = (0..200).map(|number| {
        // Each command is sent twice, through two instances.
        let (commands, text) = (all[number % 10].clone(), (number / 2).to_string());
        let padding = if number < 4 { 900_000 } else { 0 };
        runtime.spawn(async move {
            commands
                .send(&text.parse().unwrap(), &Append("x".repeat(padding) + &text))
                .await
        })
    });
    let calls: Vec<_> = calls.collect();
    let numbers: Vec<_> = calls
        .into_iter()
        .map(|call| runtime.block_on(call).unwrap().unwrap().value)
        .collect();
    assert!(numbers.chunks(2).all(|pair| pair[0] == pair[1]));

    for store in &stores {
        assert_eq!(latest(store).len(), 100);
        runtime.spawn(compare_members(store, "1", Duration::from_secs(1)));
    }
    let members = || stores[9].cluster().unwrap().stats().members;
    until("a comparison", || {
        (members()
            .iter()
            .filter(|it| it.differing_tables == Some(Vec::new()))
            .count()
            == 10)
            .then_some(())
    });
    assert_eq!(members().iter().filter(|it| it.is_leader).count(), 1);
    assert!(site.connections("true") <= 3 * 10);
    assert!(
        get(&stores[9], "/metrics")
            .1
            .contains("raft_member_leader{")
    );

    drop((runtime, all));
    stores.iter().for_each(Ledger::close);
    let leases = "select count(*) from statehouse_instance where lease_ms > 0";
    assert_eq!(site.number(leases), 0);
}

#[test]
fn a_command_that_a_lost_leader_has_not_read_goes_to_the_next_one() {
    let (site, runtime) = (site!(), Runtime::new().unwrap());
    let (proxy, database) = site.proxied();
    let (old, new) = (Ledger::new(database.create()).unwrap(), site.open());
    let both = [&old, &new].map(|it| commands(it, &runtime));
    proxy.set(Flow::Refused);
    proxy.cut();
    let commands = both[1].clone();
    // Without an ID, a command is repeated only if it certainly has not run.
    let call =
        runtime.spawn(async move { commands.send_without_id(&Append("a".to_owned())).await });
    until("the request", || {
        (site.number("select count(*) from statehouse_mail") == 1).then_some(())
    });
    site.sql("delete from statehouse_instance where id = (select leader from statehouse_head)");
    assert_eq!(runtime.block_on(call).unwrap().unwrap().value, 0);
    assert_eq!(
        (
            latest(&new),
            site.number("select count(*) from statehouse_mail")
        ),
        (vec!["a".to_owned()], 0)
    );
}

#[test]
fn the_leaders_work_and_the_quota_pass_to_the_next_leader() {
    let (site, runtime) = (site!(), Runtime::new().unwrap());
    let (stores, (report, tokens)) = ([site.create(), site.open()], mpsc::channel());
    for store in stores.clone() {
        store.set_quota(Some(10_000));
        runtime.spawn(expire::<Line, _>(&store));
        let report = report.clone();
        runtime.spawn(async move {
            while_leading(&store, |token| {
                report.send(token).unwrap();
                std::future::ready(())
            })
            .await
        });
    }
    let first = tokens.recv_timeout(PATIENCE).unwrap();
    write(&stores[0], "a");
    stores[0].close();
    assert!(tokens.recv_timeout(PATIENCE).unwrap() > first);
    assert_matches!(
        try_write(&stores[1], &"x".repeat(10_000)),
        Written::Aborted(AbortReason::OverQuota { .. })
    );
    stores[1]
        .update(|tx| tx.modify::<Line>(&0, |line| line.until = Some(SystemTime::now())))
        .unwrap();
    until("the expiry", || {
        texts(&stores[1].view()).is_empty().then_some(())
    });
}

#[test]
fn a_reconciler_runs_only_on_the_leader_and_the_next_leader_repeats_its_work() {
    let (site, runtime) = (site!(), Runtime::new().unwrap());
    let (stores, (report, runs)) = ([site.create(), site.open()], mpsc::channel());
    for (at, store) in stores.iter().enumerate() {
        let report = report.clone();
        let work = move |item: Item<Line>| {
            report.send((at, item.term.unwrap())).unwrap();
            std::future::pending::<Result<Next, Failure>>()
        };
        runtime.spawn(Reconciler::new(store, Query::all()).run(work));
    }
    write(&stores[0], "a");
    let first = await_lead(&stores[0]);
    assert_eq!(runs.recv_timeout(PATIENCE).unwrap(), (0, first));
    stores[0].close();
    let second = await_lead(&stores[1]);
    assert_eq!(runs.recv_timeout(PATIENCE).unwrap(), (1, second));
    assert!(second > first);
}

fn run(socket: &Path, line: &str) -> Result<String, String> {
    let (words, mut out) = (line.split(' '), Vec::new());
    let result = match line.split(' ').next() {
        Some("restore") => RestoreCommand::parse_from(words).run(socket, &mut out),
        _ => AdminCommand::parse_from(["jobs"].into_iter().chain(words)).run(socket, &mut out),
    };
    result
        .map(|()| String::from_utf8(out).unwrap())
        .map_err(|error| error.to_string())
}

#[test]
fn the_commands_for_operators_speak_of_instances() {
    let (site, dir) = (site!(), tempfile::tempdir().unwrap());
    let (proxy, database) = site.proxied();
    let start = |name: &str, create: bool| {
        let mut options = calm();
        name.clone_into(&mut options.name);
        let database = database.clone().options(options);
        let store = Ledger::new(Arc::new(if create {
            database.create()
        } else {
            database.open()
        }))
        .unwrap();
        let socket = dir.path().join(name);
        (
            AdminSocket::new(&store).listen(&socket).unwrap(),
            store,
            socket,
        )
    };
    let (_first, leader, one) = start("one", true);
    assert_eq!(
        run(&one, "hand-over").unwrap_err(),
        "this instance still leads, because no other instance runs that could lead"
    );
    let (_second, follower, two) = start("two", false);
    write(&leader, "a");

    let status = run(&two, "status").unwrap();
    let rows: Vec<Vec<_>> = status
        .lines()
        .map(|line| line.split_whitespace().skip(1).collect())
        .collect();
    assert!(
        status.starts_with("instance ")
            && !status.contains("member")
            && !status.contains("problem"),
        "{status}"
    );
    assert!(
        rows.iter()
            .any(|row| matches!(row[..], ["leader", "in", "contact", _, _, "one"])),
        "{status}"
    );
    assert!(
        run(&two, "member remove 1")
            .unwrap_err()
            .contains("start or stop an instance instead")
    );
    let file = dir.path().join("backup").display().to_string();
    run(&two, &format!("backup {file}")).unwrap();
    write(&leader, "b");
    let restore = format!("restore {file} --yes");
    assert!(
        run(&two, &restore)
            .unwrap_err()
            .contains("run the command on instance")
    );
    assert!(
        run(&two, "hand-over")
            .unwrap()
            .starts_with("this instance does not lead; the leader is instance")
    );

    let term = await_lead(&leader);
    assert_eq!(
        run(&one, "hand-over").unwrap(),
        "another instance has taken over\n"
    );
    assert!(await_lead(&follower) > term);
    run(&two, &restore).unwrap();
    assert_eq!(latest(&leader), ["a"]);

    proxy.set(Flow::Refused);
    proxy.cut();
    until("a problem", || {
        run(&one, "status")
            .unwrap()
            .contains("problem      the database is unavailable")
            .then_some(())
    });
}
