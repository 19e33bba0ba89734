//! The life of the service on each log, and its move between them.

use std::{fs, thread};

use proposer_testing::PostgresServer;

use super::site::{Program, Running, Site, until};

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in: {text}");
}

fn start(all: &[Program]) -> Vec<Running> {
    all.iter().map(|it| it.start().unwrap()).collect()
}

/// Checks that a start creates nothing, and that its advice begins with a search for the data. Returns the members, which wait.
fn start_without_data(all: &[Program]) -> Vec<Running> {
    let check = |program: &Program| {
        let started = program.start();
        let advice = started
            .as_ref()
            .map_or_else(String::clone, |_| program.run(&["status"]).unwrap());
        let steps = ["check th", "`init --from BACKUP`", "run `init`"]
            .map(|step| advice.find(step).expect(&advice));
        assert!(steps.is_sorted(), "{advice}");
        assert_eq!(program.call("GET /readyz", ""), None);
        started.ok()
    };
    all.iter().filter_map(check).collect()
}

/// Runs two `init`s at once, after one with a damaged backup if there is a backup. Returns the running service.
fn create(all: &[Program], backup: Option<&str>) -> Vec<Running> {
    let mut words = vec!["init"];
    if let Some(backup) = backup {
        let (_waiting, bytes, cut) = (
            start_without_data(all),
            fs::read(backup).unwrap(),
            format!("{backup}.cut"),
        );
        fs::write(&cut, &bytes[..bytes.len() - 1]).unwrap();
        assert_has(
            &all[0].run(&["init", "--from", &cut]).unwrap_err(),
            "damaged",
        );
        words.extend(["--from", backup]);
    }
    let waiting = start_without_data(all);
    let results = thread::scope(|scope| {
        [(); 2]
            .map(|()| scope.spawn(|| all[0].run(&words)))
            .map(|it| it.join().unwrap())
    });
    assert_eq!(results.iter().flatten().count(), 1, "{results:?}");
    let running = if waiting.is_empty() {
        start(all)
    } else {
        waiting
    };
    assert_has(&all[0].run(&words).unwrap_err(), "already");
    running
}

/// Submits a job through the last process, and waits until the first shows that the reconciler has run it and all earlier ones.
fn write(all: &[Program], id: usize) {
    until("a write", || {
        all[all.len() - 1].call(&format!("PUT /requests/r{id}"), &id.to_string())
    });
    until("the jobs", || {
        all[0]
            .call("GET /jobs", "")
            .filter(|page| page.matches("\"is_done\":true").count() == id)
    });
}

/// Saves a backup, and returns its digest.
fn save(all: &[Program], file: &str) -> String {
    until("a backup", || {
        all[all.len() - 1].run(&["backup", file]).ok()
    });
    let report = all[0].run(&["check", file]).unwrap();
    report
        .lines()
        .find(|line| line.starts_with("digest"))
        .unwrap()
        .to_owned()
}

/// The same flags serve from the first start to the recovery.
fn live(site: &Site, all: &[Program], lose_data: impl Fn()) {
    let running = create(all, None);
    write(all, 1);
    drop(running);
    let (mut running, backup) = (start(all), site.path("backup"));
    write(all, 2);
    let digest = save(all, &backup);
    if all.len() > 1 {
        drop(running.remove(0));
        write(&all[1..], 3);
    }
    drop(running);

    lose_data();
    let running = create(all, Some(&backup));
    assert_eq!(save(all, &backup), digest);
    write(all, 3);
    drop(running);
    lose_data();
    start_without_data(all);
}

#[test]
fn on_a_journal() {
    let Some(site) = Site::new() else { return };
    live(&site, &site.journal("data"), || {
        fs::remove_dir_all(site.path("data")).unwrap();
    });
}

#[test]
fn on_postgres() {
    let (Some(site), Some(server)) = (Site::new(), PostgresServer::start("")) else {
        return;
    };
    live(&site, &site.instances(&server, "jobs"), || {
        server.sql("drop schema jobs cascade; create schema authorization jobs");
    });
}

#[test]
fn on_three_members() {
    let Some(site) = Site::new() else { return };
    live(&site, &site.members("data"), || {
        fs::remove_dir_all(site.path("data")).unwrap();
    });
}

#[test]
fn a_service_moves_through_all_logs_with_equal_digests() {
    let (Some(site), Some(server)) = (Site::new(), PostgresServer::start("")) else {
        return;
    };
    let logs = [
        site.journal("first"),
        site.instances(&server, "jobs"),
        site.members("members"),
        site.journal("last"),
    ];
    let (backup, mut digest) = (site.path("backup"), None);
    for (id, all) in (1..).zip(logs) {
        let _running = create(&all, digest.is_some().then_some(&backup));
        assert!(digest.is_none_or(|digest| save(&all, &backup) == digest));
        write(&all, id);
        digest = Some(save(&all, &backup));
    }
}

#[test]
fn members_are_founded_only_by_the_first_and_only_if_all_are_empty() {
    let Some(site) = Site::new() else { return };
    let all = site.members("data");
    let (_waiting, lone) = (start(&all[..2]), [all[2].alone(2)]);
    assert_has(
        &all[1].run(&["init"]).unwrap_err(),
        "run the command on member 0 at",
    );

    // The empty members are a majority, but the third has data.
    let running = create(&lone, None);
    write(&lone, 1);
    drop(running);
    let _running = start(&all[2..]);
    assert_has(
        &all[0].run(&["init"]).unwrap_err(),
        "already belongs to a cluster",
    );
    assert_has(
        &all[0].run(&["status", "--json"]).unwrap(),
        r#""has_state":false"#,
    );
    write(&all[2..], 2);
}
