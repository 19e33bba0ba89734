//! Facts about what scripts read from a running server: columns, labels of `inspect`, JSON fields, exit codes and metrics.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Facts;
use crate::smoke::{Server, poll};

/// Limit for each wait. Generous, because the machine may be busy.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Commands that create an object of each kind. They set many fields, because JSON omits the empty ones.
const SETUP: &[&str] = &[
    "secret create s volume.json -l a=b",
    "config create s volume.json -l a=b",
    "network create --label a=b --attachable --subnet 10.9.0.0/24 --opt a=b net",
    "service create --name web -l a=b --replicas 1 --env A=1 --hostname h --workdir /w --user u --entrypoint e \
     --mount type=bind,source=/a,target=/b --limit-cpu 1 --limit-memory 1G --reserve-cpu 1 --reserve-memory 1G \
     --constraint node.id==x --network net --secret s --config s -p 80:80 --log-driver j --log-opt a=b --init \
     --restart-max-attempts 3 nginx sleep 1",
    "service update web --replicas 2",
];

const VOLUME: &str = r#"{"kind": "volume", "spec": {
    "annotations": {"name": "v", "labels": {"a": "b"}}, "driver": {"name": "d", "options": {"a": "b"}}, "group": "g",
    "capacityRange": {"requiredBytes": "1", "limitBytes": "2"},
    "accessMode": {"scope": "MULTI_NODE", "sharing": "ALL", "mount": {}}}}"#;

/// Starts the server in the directory `binaries`, and returns the facts of its output.
pub(super) fn facts(binaries: &Path) -> Result<Facts> {
    let dir = tempfile::tempdir()?;
    let session = Session {
        binaries,
        dir: dir.path(),
    };
    let (server, metrics_address) = session.start()?;
    let mut facts = Facts::default();
    fs::write(dir.path().join("volume.json"), VOLUME)?;
    facts.add(
        "apply -o json",
        paths(&session.json("apply -f volume.json")?, ""),
    );
    session.populate()?;

    let mut lists = vec!["service ps web".to_owned(), "cluster status".to_owned()];
    for noun in "service task node network secret config volume cluster".split(' ') {
        lists.push(format!("{noun} ls"));
        for id in session.text(&format!("{noun} ls -q"))?.lines() {
            let text = session.text(&format!("{noun} inspect {id}"))?;
            let labels = text
                .lines()
                .filter_map(|line| Some(line.split_once(':')?.0));
            let labels = labels.filter(|label| label.starts_with(char::is_uppercase));
            facts.add(&format!("{noun} inspect"), labels);
        }
    }
    for list in lists {
        for line in [format!("{list} -o table"), format!("{list} -o wide")] {
            facts.add(&line, columns(&session.text(&line)?));
        }
        facts.add(&format!("{list} -o json"), paths(&session.json(&list)?, ""));
    }
    for line in [
        "service ls --nonsense",
        "service inspect absent",
        "config create s volume.json",
    ] {
        facts.add(line, [session.run(line)?.status.to_string()]);
    }
    add_metrics(&metrics_address, &mut facts)?;
    server.stop()?;
    facts.add(
        "service ls, without a server",
        [session.run("service ls")?.status.to_string()],
    );
    Ok(facts)
}

/// Runs server and client in a directory of their own, without the user's environment.
struct Session<'a> {
    binaries: &'a Path,
    dir: &'a Path,
}

impl Session<'_> {
    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = Command::new(self.binaries.join(program));
        let host = format!("unix://{}/socket", self.dir.display());
        command.args(line.split_whitespace()).current_dir(self.dir);
        command
            .env_clear()
            .env("HOME", self.dir)
            .env("STATE_HOST", host);
        command
    }

    /// Starts the server, and returns it with the address of its metrics.
    fn start(&self) -> Result<(Server, String)> {
        // Some metrics exist only with a quota.
        let line = "--state-dir state --log error --listen-remote 127.0.0.1:0 --listen-metrics 127.0.0.1:0 --quota-mib 64";
        let greeting = self.dir.join("greeting");
        let mut command = self.command("stated", line);
        command.stdout(File::create(&greeting)?);
        let server = Server::spawn(command, &self.dir.join("socket"))?;
        let address = poll(TIMEOUT, || {
            let text = fs::read_to_string(&greeting)?;
            let url = text.split_once("metrics: http://");
            Ok(url.and_then(|(_, url)| Some(url.split_once('/')?.0.to_owned())))
        })?;
        Ok((
            server,
            address.context("the server does not print the address of its metrics")?,
        ))
    }

    /// Creates the objects, and waits until the control loops have filled them in.
    fn populate(&self) -> Result<()> {
        for line in SETUP {
            self.text(line)?;
        }
        self.wait_for("node ls", "/0/managerStatus/leader")?;
        self.text(&format!(
            "node update --label-add a=b {}",
            self.text("node ls -q")?
        ))?;
        self.wait_for("task ls", "/1/status/err")?;
        self.wait_for("task ls", "/0/status/err")
    }

    fn wait_for(&self, line: &str, field: &str) -> Result<()> {
        poll(TIMEOUT, || Ok(self.json(line)?.pointer(field).map(|_| ())))?
            .with_context(|| format!("`statectl {line} -o json` lacks {field}"))
    }

    fn run(&self, line: &str) -> io::Result<Output> {
        self.command("statectl", line).output()
    }

    fn text(&self, line: &str) -> Result<String> {
        let output = self.run(line)?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "`statectl {line}` failed: {error}");
        Ok(String::from_utf8(output.stdout)?)
    }

    fn json(&self, line: &str) -> Result<Value> {
        Ok(serde_json::from_str(
            &self.text(&format!("{line} -o json"))?,
        )?)
    }
}

/// Returns the headings of a table with their positions, so that new columns pass only on the right.
fn columns(table: &str) -> impl Iterator<Item = String> {
    let headings = table.lines().next().unwrap_or_default().split("  ");
    let headings = headings.map(str::trim).filter(|name| !name.is_empty());
    headings
        .zip(1..)
        .map(|(name, position)| format!("column {position} {name}"))
}

/// Returns path and type of every value below `path`.
fn paths(value: &Value, path: &str) -> Vec<String> {
    let kind = match value {
        Value::Array(items) if !items.is_empty() => {
            return items
                .iter()
                .flat_map(|item| paths(item, &format!("{path}[]")))
                .collect();
        }
        Value::Object(fields) if !fields.is_empty() => {
            return fields
                .iter()
                .flat_map(|(name, field)| paths(field, &format!("{path}.{name}")))
                // An object that was empty may get fields.
                .chain(
                    [format!("{path} object")]
                        .into_iter()
                        .filter(|_| !path.is_empty()),
                )
                .collect();
        }
        Value::Array(_) => "array",
        Value::Object(_) => "object",
        Value::String(_) => "string",
        Value::Number(_) => "number",
        Value::Bool(_) => "boolean",
        Value::Null => "null",
    };
    vec![format!("{path} {kind}")]
}

fn add_metrics(address: &str, facts: &mut Facts) -> Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    let page = io::read_to_string(stream)?;
    for (name, kind) in page
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '))
    {
        facts.add(&format!("metric {name}"), [kind]);
    }
    Ok(())
}
