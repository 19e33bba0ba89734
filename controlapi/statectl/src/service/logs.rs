//! `statectl service logs`: what the tasks of services write.

use std::collections::BTreeMap;
use std::time::Duration;

use store_objects::wire::{
    LogMessage, LogSelector, LogStream, LogSubscriptionOptions, Service, SubscribeLogsRequest, Task,
};

use crate::error::Error;
use crate::kind::{Kind as _, Requests as _};
use crate::session::Session;
use crate::verbs::Named;
use crate::{task, time};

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
        let request = SubscribeLogsRequest {
            selector: Some(LogSelector {
                service_ids: services.into_iter().map(|service| service.id).collect(),
                ..LogSelector::default()
            }),
            options: Some(options),
        };
        let mut logs = session
            .client
            .logs
            .subscribe_logs(request)
            .await?
            .into_inner();
        let mut names = BTreeMap::new();
        while let Some(part) = logs.message().await? {
            for message in &part.messages {
                self.print(session, &mut names, message).await?;
            }
        }
        Ok(())
    }

    /// Prints a line after the name of its task and node, to the same stream as the task did.
    async fn print(
        &self,
        session: &mut Session<'_>,
        names: &mut BTreeMap<String, String>,
        message: &LogMessage,
    ) -> Result<(), Error> {
        let id = message
            .context
            .as_ref()
            .map_or("", |context| &context.task_id);
        if !names.contains_key(id) {
            names.insert(id.to_owned(), source(session, id).await);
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

/// Returns the names of a task and its node, or the ID of a task that does not exist any more.
async fn source(session: &mut Session<'_>, id: &str) -> String {
    let Ok(task) = Task::get(&mut session.client, id).await else {
        return id.to_owned();
    };
    let nodes = task::node_names(&mut session.client, std::slice::from_ref(&task)).await;
    let node = nodes.get(&task.node_id).unwrap_or(&task.node_id);
    format!("{}@{node}", task.display_name())
}
