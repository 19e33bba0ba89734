//! `statectl service logs`: what the tasks of services write.
//!
//! Nodes send independently of each other, so lines gather here and are printed in the order of their times.

use std::collections::BTreeMap;
use std::time::Duration;

use prost_types::Timestamp;
use store_objects::wire::{
    LogMessage, LogSelector, LogStream, LogSubscriptionOptions, Service, SubscribeLogsMessage,
    SubscribeLogsRequest, Task,
};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Status, Streaming};

use crate::error::Error;
use crate::exit::Exit;
use crate::kind::{Kind as _, Requests as _};
use crate::printable::printable;
use crate::session::Session;
use crate::verbs::Named;
use crate::{task, time};

/// How long lines gather while the command follows.
const GATHER_FOR: Duration = Duration::from_millis(300);
/// Memory for gathered lines, in bytes. A longer log is ordered in parts.
const GATHERED_BYTES_MAX: usize = 256 << 20;
/// How long to try again after an interruption, and the pause in between.
const RESUME_FOR: Duration = Duration::from_mins(2);
const RESUME_EVERY: Duration = Duration::from_millis(500);
/// How far to go back after an interruption, because clocks differ and some nodes send later than others.
const OVERLAP_SECONDS: i64 = 60;

/// A time that can be ordered: seconds and nanoseconds.
type Time = (i64, i32);

/// What has been printed.
#[derive(Default)]
struct Printed {
    /// The names of tasks with their nodes, by ID.
    names: BTreeMap<String, String>,
    /// The time of each task's last line: now, and at the last interruption.
    last: BTreeMap<String, Time>,
    before_interruption: BTreeMap<String, Time>,
    /// The time of the line printed last.
    latest: Option<Time>,
}

/// Arguments of `logs`.
#[derive(Debug, clap::Args)]
pub(crate) struct Logs {
    #[command(flatten)]
    services: Named,
    /// Continue with what the tasks write from now on
    #[arg(short, long)]
    follow: bool,
    /// Only the last lines of each task
    #[arg(short = 'n', long, value_name = "COUNT")]
    tail: Option<u32>,
    /// Only what was written within this time, such as 10m
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    since: Option<Duration>,
    /// Show the time of each line, in UTC
    #[arg(short, long)]
    timestamps: bool,
}

impl Logs {
    pub(super) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        session.only_reads = true;
        let services = self.services.resolve::<Service>(session).await?;
        let since = self.since.map(|since| {
            let mut time = session.view.now;
            time.seconds -= i64::try_from(since.as_secs()).unwrap_or(i64::MAX);
            time
        });
        let options = LogSubscriptionOptions {
            streams: Vec::new(),
            follow: self.follow,
            // Counted from the end, and one less: -1 is none.
            tail: self.tail.map_or(0, |lines| -i64::from(lines) - 1),
            since,
        };
        let mut request = SubscribeLogsRequest {
            selector: Some(LogSelector {
                service_ids: services.into_iter().map(|service| service.id).collect(),
                ..LogSelector::default()
            }),
            options: Some(options),
        };
        // With --tail, older lines were left out on purpose.
        let start = ordered(self.tail.map_or(since, |_| Some(session.view.now)));
        let (mut printed, mut resume_until) = (Printed::default(), None);
        loop {
            let error = match session.client.logs.subscribe_logs(request.clone()).await {
                Ok(logs) => match self
                    .print_all(session, &mut printed, logs.into_inner())
                    .await
                {
                    Err(error) if self.follow && is_interruption(&error) => {
                        session.note("the logs were interrupted; resuming")?;
                        resume_until = Some(Instant::now() + RESUME_FOR);
                        error
                    }
                    ended => return ended,
                },
                Err(status) => status.into(),
            };
            if !is_interruption(&error) || resume_until.is_none_or(|end| Instant::now() > end) {
                return Err(error);
            }
            printed.before_interruption.clone_from(&printed.last);
            let (seconds, nanos) = printed.latest.map_or(start, |(seconds, _)| {
                start.max((seconds.saturating_sub(OVERLAP_SECONDS), 0))
            });
            let options = request.options.get_or_insert_default();
            (options.tail, options.since) = (0, Some(Timestamp { seconds, nanos }));
            sleep(RESUME_EVERY).await;
        }
    }

    /// Prints the lines of a stream, also those before an error.
    async fn print_all(
        &self,
        session: &mut Session<'_>,
        printed: &mut Printed,
        mut logs: Streaming<SubscribeLogsMessage>,
    ) -> Result<(), Error> {
        loop {
            let mut lines = Vec::new();
            let has_more = self.gather(&mut logs, &mut lines).await;
            lines.sort_by_key(|line| ordered(line.timestamp));
            for line in &lines {
                self.print(session, printed, line).await?;
            }
            if !has_more? {
                return Ok(());
            }
            if !self.follow {
                session.note("warning: the log is too long to order as a whole; limit it with --tail or --since")?;
            }
        }
    }

    /// Collects the lines to order together. Returns whether more may come.
    async fn gather(
        &self,
        logs: &mut Streaming<SubscribeLogsMessage>,
        lines: &mut Vec<LogMessage>,
    ) -> Result<bool, Status> {
        let (mut bytes, mut end) = (0, Instant::now());
        while bytes < GATHERED_BYTES_MAX {
            let part = tokio::select! {
                part = logs.message() => part?,
                () = sleep_until(end), if self.follow && bytes > 0 => break,
            };
            let Some(part) = part else {
                return Ok(false);
            };
            if bytes == 0 {
                end = Instant::now() + GATHER_FOR;
            }
            bytes += part
                .messages
                .iter()
                .map(|line| size_of_val(line) + line.data.len())
                .sum::<usize>();
            lines.extend(part.messages);
        }
        Ok(true)
    }

    /// Prints a line after the name of its task and node, to the same stream as the task did.
    async fn print(
        &self,
        session: &mut Session<'_>,
        printed: &mut Printed,
        message: &LogMessage,
    ) -> Result<(), Error> {
        let id = message
            .context
            .as_ref()
            .map_or("", |context| &context.task_id);
        let time = ordered(message.timestamp);
        if printed
            .before_interruption
            .get(id)
            .is_some_and(|last| time <= *last)
        {
            return Ok(());
        }
        printed.last.insert(id.to_owned(), time);
        printed.latest = Some(time);
        let names = &mut printed.names;
        if !names.contains_key(id) {
            names.insert(id.to_owned(), printable(&source(session, id).await));
        }
        let mut line = format!("{} | ", names[id]).into_bytes();
        if self.timestamps
            && let Some(time) = &message.timestamp
        {
            line.extend(format!("{time} ").bytes());
        }
        line.extend(message.data.strip_suffix(b"\n").unwrap_or(&message.data));
        line.push(b'\n');
        let out = if message.stream() == LogStream::Stderr {
            &mut session.err
        } else {
            &mut session.out
        };
        out.write_all(&line)?;
        Ok(out.flush()?)
    }
}

fn ordered(time: Option<Timestamp>) -> Time {
    time.map_or((0, 0), |time| (time.seconds, time.nanos))
}

/// Whether an error may pass.
fn is_interruption(error: &Error) -> bool {
    error.exit() == Exit::Unreachable
}

/// Returns the names of a task and its node, or the ID of a task that does not exist any more.
async fn source(session: &mut Session<'_>, id: &str) -> String {
    let Ok(task) = Task::get(&mut session.client, id).await else {
        return id.to_owned();
    };
    let nodes = task::nodes_of(&mut session.client, std::slice::from_ref(&task)).await;
    let node = task::node_name(&task, &nodes);
    format!("{}@{node}", task.display_name())
}
