//! The logs of services and tasks. Lines are fetched as the client reads them, so a slow client makes the nodes wait.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::Response;
use futures_util::StreamExt as _;
use prost::Message as _;
use prost_types::Timestamp;
use store_objects::wire::{
    LogMessage, LogSelector, LogStream, LogSubscriptionOptions, Service, SubscribeLogsMessage,
    SubscribeLogsRequest, Task, TaskSpec,
};

use super::respond;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::json::fixed_time;
use crate::lookup::find;
use crate::objects::task_spec::container;
use crate::path::ApiVersion;
use crate::query::Query;

/// The numbers of streams in the header of a frame. Clients report a frame of the last one as an error.
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const FAILURE: u8 = 3;

pub(crate) async fn of_service(call: Call<'_>, id: &str) -> Result<Response> {
    let Service { id, spec, .. } = find(&call.control, id).await?;
    let selector = LogSelector {
        service_ids: vec![id],
        ..LogSelector::default()
    };
    subscribe(call, selector, spec.unwrap_or_default().task.as_deref()).await
}

pub(crate) async fn of_task(call: Call<'_>, id: &str) -> Result<Response> {
    let Task { id, spec, .. } = find(&call.control, id).await?;
    let selector = LogSelector {
        task_ids: vec![id],
        ..LogSelector::default()
    };
    subscribe(call, selector, spec.as_deref()).await
}

async fn subscribe(
    call: Call<'_>,
    selector: LogSelector,
    spec: Option<&TaskSpec>,
) -> Result<Response> {
    let format = Format {
        frames: !spec
            .and_then(container)
            .is_some_and(|container| container.tty),
        timestamps: call.query.flag("timestamps")?,
        details: call.query.flag("details")?,
    };
    let request = SubscribeLogsRequest {
        selector: Some(selector),
        options: Some(options(&call.query)?),
    };
    let chunks = call.control.stream(&request).await?.map(move |encoded| {
        let mut out = Vec::new();
        match encoded
            .map_err(Error::from)
            .and_then(|encoded| Ok(SubscribeLogsMessage::decode(&*encoded)?))
        {
            Ok(batch) => batch
                .messages
                .iter()
                .for_each(|message| format.line(message, &mut out)),
            Err(error) => format.frame(
                FAILURE,
                format!("Error grabbing logs: {error}\n").as_bytes(),
                &mut out,
            ),
        }
        Ok::<_, !>(out)
    });
    let content_type = if format.frames && call.version >= ApiVersion(1, 42) {
        "application/vnd.docker.multiplexed-stream"
    } else {
        "application/vnd.docker.raw-stream"
    };
    Ok(respond::typed(content_type, Body::from_stream(chunks)))
}

fn options(query: &Query) -> Result<LogSubscriptionOptions> {
    let mut streams = Vec::new();
    for (name, stream) in [("stdout", LogStream::Stdout), ("stderr", LogStream::Stderr)] {
        if query.flag(name)? {
            streams.push(stream.into());
        }
    }
    if streams.is_empty() {
        return Err(Error::invalid(
            "Bad parameters: you must choose at least one stream; pass stdout=1 or stderr=1",
        ));
    }
    let tail = match query.text("tail") {
        "" | "all" => 0,
        text if let Ok(lines @ 0..) = text.parse::<i64>() => -1 - lines,
        text => {
            return Err(Error::invalid(format!(
                "invalid value for tail: {text}; give a number of lines, or all"
            )));
        }
    };
    let since = query.time("since")?.map(|time| Timestamp {
        seconds: time.as_secs().cast_signed(),
        nanos: time.subsec_nanos().cast_signed(),
    });
    Ok(LogSubscriptionOptions {
        streams,
        follow: query.flag("follow")?,
        tail,
        since,
    })
}

#[derive(Clone, Copy)]
struct Format {
    /// The output of a terminal has only one stream, and no frames.
    frames: bool,
    timestamps: bool,
    details: bool,
}

impl Format {
    fn line(self, message: &LogMessage, out: &mut Vec<u8>) {
        let mut line = Vec::new();
        if self.timestamps {
            line.extend(fixed_time(message.timestamp.unwrap_or_default()));
            line.push(b' ');
        }
        if self.details {
            line.extend(details(message).bytes());
            line.push(b' ');
        }
        line.extend(&message.data);
        let stream = if message.stream() == LogStream::Stderr {
            STDERR
        } else {
            STDOUT
        };
        self.frame(stream, &line, out);
    }

    fn frame(self, stream: u8, text: &[u8], out: &mut Vec<u8>) {
        if self.frames {
            let length = u32::try_from(text.len())
                .expect("a short text because the size of log messages is limited");
            out.extend([stream, 0, 0, 0]);
            out.extend(length.to_be_bytes());
        }
        out.extend(text);
    }
}

/// Returns the attributes of a line, escaped. Those of the container cannot replace its origin.
fn details(message: &LogMessage) -> String {
    let mut all = BTreeMap::new();
    all.extend(
        message
            .attrs
            .iter()
            .map(|attribute| (&*attribute.key, &*attribute.value)),
    );
    if let Some(context) = &message.context {
        all.insert("com.docker.swarm.node.id", &*context.node_id);
        all.insert("com.docker.swarm.service.id", &*context.service_id);
        all.insert("com.docker.swarm.task.id", &*context.task_id);
    }
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(all)
        .finish();
    query.replace('&', ",")
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{LogAttr, LogContext};

    use super::*;

    #[test]
    fn a_line_has_its_frame_time_and_escaped_details() {
        let attribute = |key: &str, value: &str| LogAttr {
            key: key.into(),
            value: value.into(),
        };
        let message = LogMessage {
            context: Some(LogContext {
                service_id: "s".into(),
                node_id: "n".into(),
                task_id: "t".into(),
            }),
            timestamp: Some(Timestamp {
                seconds: 60,
                nanos: 500,
            }),
            stream: LogStream::Stderr.into(),
            data: b"text\n".into(),
            attrs: vec![
                attribute("a", "b c,d=&\n"),
                attribute("com.docker.swarm.task.id", "other"),
            ],
        };
        let line = |all| {
            let mut out = Vec::new();
            Format {
                frames: all,
                timestamps: all,
                details: all,
            }
            .line(&message, &mut out);
            out
        };
        let text = b"1970-01-01T00:01:00.000000500Z a=b+c%2Cd%3D%26%0A,com.docker.swarm.node.id=n,\
                     com.docker.swarm.service.id=s,com.docker.swarm.task.id=t text\n";
        let header = [2, 0, 0, 0, 0, 0, 0, text.len().try_into().unwrap()];
        assert_eq!(line(true), [&header[..], text].concat());
        assert_eq!(line(false), b"text\n");
    }

    #[test]
    fn the_tail_counts_from_the_end() {
        let tail = |text| {
            options(&Query::parse(&format!("stdout=1&tail={text}")))
                .ok()
                .map(|options| options.tail)
        };
        assert_eq!(
            ["all", "0", "5", "-1", "x"].map(tail),
            [Some(0), Some(-1), Some(-6), None, None]
        );
    }
}
