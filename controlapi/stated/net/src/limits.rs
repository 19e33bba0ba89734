//! Limits on all clients together, as options of `stated`.

use std::time::Duration;

use clap::value_parser;
use stated_grpc::clients::Capacity;

use super::open_files;
use super::swarmkit_errors::REQUEST_BYTES_MAX;

/// Another member may have this many requests on one connection, whatever the options of the two are.
pub(super) const MEMBER_REQUESTS: u32 = 1_024;

/// Limits on all clients together, so that no client can stop the server.
#[derive(Clone, Copy, Debug, clap::Args)]
#[command(next_help_heading = "Limits")]
pub struct Limits {
    /// Maximum number of open connections, counted separately for each socket; if you set it, also the default of `--workers-max`
    ///
    /// At the limit, the server closes the connection that has been idle longest for each new one. If none is idle, new clients of the
    /// socket wait, and new workers fail with `Unavailable`. Managers and operators can use the remote port beyond the limit.
    ///
    /// The limit is lower if `ulimit -n` allows too few open files, because the log needs some of them.
    #[arg(long, env = "STATED_CONNECTIONS_MAX", value_name = "NUMBER", default_value_t = Self::DEFAULT.connections_max, value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub connections_max: u32,

    /// Maximum number of concurrent requests and watches on one connection; clients queue the rest
    #[arg(long, env = "STATED_CONNECTION_REQUESTS_MAX", value_name = "NUMBER", default_value_t = Self::DEFAULT.connection_requests_max, value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub connection_requests_max: u32,

    /// Maximum number of concurrent requests and watches on all connections; the rest fail with `Unavailable`
    ///
    /// Connections without another request in progress are exempt, so that every client can send one request at a time. Workers, and
    /// clients without a certificate, are counted separately. The streams that each worker keeps open count towards `--workers-max`.
    #[arg(long, env = "STATED_REQUESTS_MAX", value_name = "NUMBER", default_value_t = Self::DEFAULT.requests_max, value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub requests_max: u32,

    /// Memory for large requests, in MiB, at least 4; when it is full, further large requests wait
    ///
    /// A request is large if it has more than 64 KiB. It fails with `Unavailable` if its client stops sending while others wait. The
    /// entries of decoded requests may take as much memory again.
    #[arg(long, env = "STATED_RECEIVE_MIB_MAX", value_name = "MIB", default_value_t = Self::DEFAULT.receive_mib_max, value_parser = value_parser!(u32).range((REQUEST_BYTES_MAX >> 20) as i64..=1 << 20))]
    pub receive_mib_max: u32,

    /// Memory for unread responses, in MiB, counted separately for the socket and the remote port
    ///
    /// When it is full, further responses wait. After 3 seconds, the server disconnects the clients with the most unread responses.
    #[arg(long, env = "STATED_SEND_MIB_MAX", value_name = "MIB", default_value_t = Self::DEFAULT.send_mib_max, value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub send_mib_max: u32,

    /// Seconds that a request may take to arrive; waiting for memory does not count
    #[arg(long, env = "STATED_RECEIVE_SECONDS", value_name = "SECONDS", default_value_t = Self::DEFAULT.receive_seconds, value_parser = value_parser!(u32).range(1..))]
    pub receive_seconds: u32,

    /// Seconds that a client may take to start HTTP/2 after it has connected
    #[arg(long, env = "STATED_GREETING_SECONDS", value_name = "SECONDS", default_value_t = Self::DEFAULT.greeting_seconds, value_parser = value_parser!(u32).range(1..))]
    pub greeting_seconds: u32,

    /// Maximum number of workers on the remote port; further ones fail with `Unavailable`
    ///
    /// The default is 16384, or `--connections-max` if you set that. The limit is lower if `ulimit -n` allows too few open files.
    #[arg(long, env = "STATED_WORKERS_MAX", value_name = "NUMBER", value_parser = value_parser!(u32).range(1..=1 << 20))]
    pub workers_max: Option<u32>,

    /// How long writes may take once the shutdown has begun. Their outcome is then reported as unknown. By default, there is no limit.
    #[arg(skip)]
    pub drain: Option<Duration>,
}

impl Limits {
    const DEFAULT: Self = Self {
        connections_max: 2_048,
        connection_requests_max: 1_024,
        requests_max: 8_192,
        receive_mib_max: 64,
        send_mib_max: 512,
        receive_seconds: 30,
        greeting_seconds: 10,
        workers_max: None,
        drain: None,
    };

    pub(super) const fn send_bytes(&self) -> usize {
        (self.send_mib_max as usize) << 20
    }

    pub(super) const fn greeting(&self) -> Duration {
        Duration::from_secs(self.greeting_seconds as u64)
    }

    /// Returns the maximum number of workers. `stated` sets its own default before it serves.
    pub(super) fn workers(&self) -> u32 {
        self.workers_max.unwrap_or(self.connections_max)
    }

    /// Lowers the limits on connections to what the process's limit on open files allows.
    #[doc(hidden)]
    #[must_use]
    pub fn within_open_files(self, has_docker: bool, has_remote: bool) -> Self {
        // A client of the Docker socket can need a second file, for the engine.
        let local_listeners = 1 + 2 * u64::from(has_docker);
        open_files::for_clients(has_remote).map_or(self, |files| {
            self.within(files, local_listeners, has_remote)
        })
    }

    /// Gives each listener an equal share of the files. Workers also get what the sockets leave.
    fn within(mut self, files: u64, local_listeners: u64, has_remote: bool) -> Self {
        let lower = |limit: &mut u32, room: u64| {
            *limit = u32::try_from(room.max(1)).map_or(*limit, |room| room.min(*limit));
        };
        let mut workers = self.workers();
        lower(
            &mut self.connections_max,
            files / (local_listeners + u64::from(has_remote)),
        );
        let local = local_listeners * u64::from(self.connections_max);
        lower(&mut workers, files.saturating_sub(local));
        self.workers_max = Some(workers);
        self
    }

    /// Returns how many connections the remote port serves.
    pub(super) fn remote_capacity(&self) -> Capacity {
        Capacity {
            workers_max: self.workers() as usize,
            spare: open_files::spare_connections(),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self::DEFAULT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_get_the_files_that_the_sockets_leave() {
        let limits = Limits {
            workers_max: Some(16_384),
            ..Limits::DEFAULT
        };
        for (files, expected) in [
            (1 << 20, (2_048, 16_384)),
            (20_000, (2_048, 13_856)),
            (1_000, (250, 250)),
            (0, (1, 1)),
        ] {
            let lowered = limits.within(files, 3, true);
            assert_eq!((lowered.connections_max, lowered.workers()), expected);
        }
    }
}
