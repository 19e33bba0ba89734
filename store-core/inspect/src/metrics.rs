//! Statistics of a store, its cluster, its commands and its reconcilers, for Prometheus. They are read at each scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType::{self, Counter, Gauge, Histogram};
use proposer::{ClusterStats, Epoch, LogStats, MemberStats};
use store_core::{Kind, Problem, ProblemKind, Schema, Stats, Store};
use store_service::{
    CommandStats, Commands, ContextCommand, Receipt, ReconcilerStats, ReconcilerStatus, Service,
    ServiceStatus, TaskStats,
};

/// The name, type and help text of a metric, and how to read it from a `T`.
type Metric<T> = (&'static str, MetricType, &'static str, fn(&T) -> u64);

#[rustfmt::skip]
const STORE: &[Metric<Stats>] = &[
    ("store_version", Gauge, "The committed version.", |of| of.version.get()),
    ("store_transactions", Counter, "Committed transactions.", |of| of.transactions),
    ("store_in_flight", Gauge, "Transactions that wait for the log.", |of| of.in_flight as u64),
    ("store_in_flight_bytes", Gauge, "Approximate size of the transactions that wait for the log.", |of| of.in_flight_bytes as u64),
    ("store_waiting_writers", Gauge, "Writers that wait for room.", |of| of.waiting_writers as u64),
    ("store_watches", Gauge, "Open watches.", |of| of.watches as u64),
    ("store_watch_misses", Counter, "Visits of a watch by a commit that delivered nothing.", |of| of.watch_misses),
    ("store_history_changes", Gauge, "Changes kept for watches that resume.", |of| of.history_changes as u64),
    ("store_history_bytes", Gauge, "Size of the changes kept for watches.", |of| of.history_bytes as u64),
];
#[rustfmt::skip]
const SIZE: &[Metric<u64>] = &[
    ("store_state_bytes", Gauge, "Encoded size of the state, as the quota counts it.", |bytes| *bytes),
];
#[rustfmt::skip]
const QUOTA: &[Metric<u64>] = &[
    ("store_quota_bytes", Gauge, "The quota for the size of the state.", |bytes| *bytes),
];
#[rustfmt::skip]
const UNREAD: &[Metric<usize>] = &[
    ("store_unread_bytes", Gauge, "Size of the transactions that watchers have not read.", |bytes| *bytes as u64),
];
#[rustfmt::skip]
const HEALTH: &[Metric<Vec<Problem>>] = &[
    ("store_wedged", Gauge, "Whether a transaction blocks all others.", |of| count(of, ProblemKind::Wedged)),
    ("store_flush_overdue", Gauge, "Whether the disk of the log hangs.", |of| count(of, ProblemKind::DiskHangs)),
];
#[rustfmt::skip]
const LOG_HEALTH: &[Metric<Vec<Problem>>] = &[
    ("store_checkpoint_failing", Gauge, "Whether the last attempt to save a checkpoint has failed.", |of| count(of, ProblemKind::CheckpointFailing)),
];
#[rustfmt::skip]
const INSTANCE_HEALTH: &[Metric<Vec<Problem>>] = &[
    ("store_instance_problems", Gauge, "Reasons why commands through this instance fail.", |of| count(of, ProblemKind::CommandsFail)),
    ("store_log_halted", Gauge, "Whether the log waits for the subcommand `resume`.", |of| count(of, ProblemKind::LogHalted)),
    ("store_rescued_states", Gauge, "States that the database keeps because its log has lost writes.", |of| count(of, ProblemKind::StateRescued)),
];
#[rustfmt::skip]
const STATE: &[Metric<bool>] = &[
    ("store_has_state", Gauge, "Whether this member has a state.", |has_state| (*has_state).into()),
];
#[rustfmt::skip]
const TABLE: &[Metric<usize>] = &[
    ("store_objects", Gauge, "Objects in a table.", |len| *len as u64),
];
#[rustfmt::skip]
const LOG: &[Metric<LogStats>] = &[
    ("store_log_bytes", Gauge, "Size of the records in the log files.", |of| of.bytes),
    ("store_checkpoint_failures", Counter, "Attempts to save a checkpoint that have failed.", |of| of.failed_checkpoints),
];
#[rustfmt::skip]
const CHECKPOINT: &[Metric<SystemTime>] = &[
    ("store_checkpoint_timestamp_seconds", Gauge, "When the last checkpoint was saved.", |time| unix_seconds(*time)),
];
#[rustfmt::skip]
const CERTIFICATE: &[Metric<SystemTime>] = &[
    ("raft_certificate_expiry_timestamp_seconds", Gauge, "When the certificate of this member expires.", |time| unix_seconds(*time)),
];
#[rustfmt::skip]
const CLUSTER: &[Metric<ClusterStats>] = &[
    ("raft_term", Gauge, "The newest term.", |of| of.term.get()),
    ("raft_elections", Counter, "Elections with a winner.", |of| of.elections),
];
#[rustfmt::skip]
const DATABASE: &[Metric<LogStats>] = &[
    ("store_repaired_versions", Counter, "Transactions that this instance has written again after a failover.", |of| of.repaired_versions),
    ("store_unwitnessed_epoch_timestamp_seconds", Gauge, "When an epoch has last begun without the previous leader.", |of| of.last_unwitnessed_epoch.map_or(0, unix_seconds)),
];
#[rustfmt::skip]
const MEMBER: &[Metric<MemberStats>] = &[
    ("raft_member_leader", Gauge, "Whether a member leads.", |of| of.is_leader.into()),
    ("raft_member_voter", Gauge, "Whether a member has a vote.", |of| of.is_voter.into()),
    ("raft_member_in_contact", Gauge, "Whether a member was heard recently.", |of| of.is_in_contact.into()),
    ("raft_member_lag_entries", Gauge, "Committed log entries that a member lacks.", |of| of.lag),
    ("raft_member_flush_overdue", Gauge, "Whether the disk of a member hangs.", |of| of.is_flush_overdue.into()),
    ("raft_member_compared", Gauge, "Whether the last comparison of states included a member.", |of| of.differing_tables.is_some().into()),
];
#[rustfmt::skip]
const RECONCILER: &[Metric<ReconcilerStats>] = &[
    ("reconciler_active", Gauge, "Whether it works on this member.", |of| of.is_active.into()),
    ("reconciler_keys", Gauge, "Known keys.", |of| of.keys as u64),
    ("reconciler_scheduled", Gauge, "Keys whose next run is due or planned.", |of| of.scheduled as u64),
    ("reconciler_overdue_seconds", Gauge, "How long the first key that is due has waited for its run.", |of| of.overdue.map_or(0, |age| age.as_secs())),
    ("reconciler_running", Gauge, "Runs in progress.", |of| of.running as u64),
    ("reconciler_oldest_run_age_seconds", Gauge, "Age of the oldest run in progress.", |of| of.oldest_run.map_or(0, |age| age.as_secs())),
    ("reconciler_failing", Gauge, "Keys whose last run has failed.", |of| of.failing as u64),
    ("reconciler_runs", Counter, "Runs that have ended.", |of| of.runs),
    ("reconciler_failures", Counter, "Runs that have failed.", |of| of.failures),
    ("reconciler_passes", Counter, "Passes over all objects.", |of| of.passes),
];
#[rustfmt::skip]
const COMMANDS: &[Metric<CommandStats>] = &[
    ("command_calls_running", Gauge, "Calls in progress on this member.", |of| of.running),
    ("command_requests_turned_down", Counter, "HTTP requests that were malformed, too large, or no command of this release.", |of| of.turned_down),
];
#[rustfmt::skip]
const TASK: &[Metric<TaskStats>] = &[
    ("task_active", Gauge, "Whether it works on this member.", |of| of.is_active.into()),
    ("task_failures", Counter, "Errors after which it has begun again.", |of| of.failures),
];
#[rustfmt::skip]
const RECEIPT: &[Metric<Duration>] = &[
    ("command_oldest_receipt_age_seconds", Gauge, "Age of the oldest receipt.", Duration::as_secs),
];

/// The metrics of a store, for `Registry::register_collector` of `prometheus-client`. Keeps the store open.
#[derive(Debug)]
#[must_use]
pub struct Metrics<S: Schema> {
    pub(crate) store: Store<S>,
    reconcilers: BTreeMap<&'static str, ReconcilerStatus>,
    pub(crate) service: ServiceStatus,
    commands: Option<Arc<dyn AnyCommands>>,
}

type ByName = BTreeMap<&'static str, CommandStats>;

/// [`Commands`] of any type.
trait AnyCommands: fmt::Debug + Send + Sync {
    /// Returns the statistics of all calls, and of those with each name.
    fn read(&self) -> (CommandStats, ByName);
}

impl<C: ContextCommand> AnyCommands for Commands<C>
where
    Receipt: Kind<C::Schema>,
{
    fn read(&self) -> (CommandStats, ByName) {
        (self.stats(), self.stats_by_name())
    }
}

impl<S: Schema> Metrics<S> {
    /// Returns the metrics of a store, of all its tables, and of its cluster if it has one.
    pub fn new(store: &Store<S>) -> Self {
        Self {
            store: store.clone(),
            reconcilers: BTreeMap::new(),
            service: ServiceStatus::default(),
            commands: None,
        }
    }

    /// Adds the metrics of the store's commands. Replaces those that were added before.
    pub fn commands<C: ContextCommand<Schema = S>>(mut self, commands: &Commands<C>) -> Self
    where
        Receipt: Kind<S>,
    {
        self.commands = Some(Arc::new(commands.clone()));
        self
    }

    /// Adds the metrics of a service's reconcilers and tasks. Replaces those of another service.
    pub fn service(mut self, service: &Service<S>) -> Self {
        self.service = service.status();
        self
    }

    /// Adds the metrics of a reconciler that runs outside of a service, and names it in the log. Replaces one with the same name.
    pub fn reconciler(mut self, name: &'static str, status: ReconcilerStatus) -> Self {
        status.set_name(name);
        self.reconcilers.insert(name, status);
        self
    }

    pub(crate) fn reconcilers(&self) -> BTreeMap<String, ReconcilerStats> {
        let mut all = self.service.reconcilers();
        all.extend(
            self.reconcilers
                .iter()
                .map(|(name, it)| ((*name).to_owned(), it.stats())),
        );
        all
    }
}

impl<S: Schema> Clone for Metrics<S> {
    fn clone(&self) -> Self {
        Self {
            store: self.store.clone(),
            reconcilers: self.reconcilers.clone(),
            service: self.service.clone(),
            commands: self.commands.clone(),
        }
    }
}

impl<S: Schema> Collector for Metrics<S> {
    fn encode(&self, mut out: DescriptorEncoder<'_>) -> fmt::Result {
        let stats = self.store.stats();
        encode(&mut out, STORE, [(None, stats)])?;
        encode(&mut out, SIZE, stats.state_bytes.map(|bytes| (None, bytes)))?;
        encode(&mut out, QUOTA, stats.quota.map(|bytes| (None, bytes)))?;
        let unread = self.store.unread_bytes();
        encode(&mut out, UNREAD, unread.map(|bytes| (None, bytes)))?;
        let problems = self.store.health();
        encode_problems(&mut out, &problems)?;
        encode(&mut out, HEALTH, [(None, problems.clone())])?;
        let view = self.store.view();
        encode(&mut out, STATE, [(None, view.has_state())])?;
        encode(
            &mut out,
            TABLE,
            view.table_sizes()
                .filter(|_| view.has_state())
                .map(|(name, len)| (Some(label("table", name)), len)),
        )?;
        let log = self.store.log_stats();
        if let Some(log) = log.clone() {
            encode_log(&mut out, log)?;
            encode(&mut out, LOG_HEALTH, [(None, problems.clone())])?;
        }
        let cluster = self.store.cluster().map(proposer::Cluster::stats);
        let id = cluster.as_ref().and_then(|it| it.cluster_id.as_deref());
        encode_history(&mut out, view.has_state().then(|| view.epoch()), id)?;
        if let Some(stats) = cluster {
            encode(&mut out, CLUSTER, [(None, stats.clone())])?;
            encode(
                &mut out,
                CERTIFICATE,
                stats.certificate_expiry.map(|time| (None, time)),
            )?;
            encode_differences(&mut out, &stats.members)?;
            let members = stats.members.into_iter();
            encode(
                &mut out,
                MEMBER,
                members.map(|member| (Some(("member", member.id.to_string())), member)),
            )?;
        }
        let instances = self
            .store
            .cluster()
            .and_then(proposer::Cluster::as_instances);
        if instances.is_some() {
            encode(&mut out, INSTANCE_HEALTH, [(None, problems)])?;
            encode(&mut out, DATABASE, log.map(|log| (None, log)))?;
        }
        if let Some(commands) = &self.commands {
            let (all, by_name) = commands.read();
            encode_commands(&mut out, &all, &by_name)?;
        }
        let tasks = self.service.tasks().into_iter();
        encode(
            &mut out,
            TASK,
            tasks.map(|(name, stats)| (Some(label("task", &name)), stats)),
        )?;
        encode_reconcilers(&mut out, &self.reconcilers())
    }
}

type Label = (&'static str, String);

fn label(name: &'static str, value: &str) -> Label {
    (name, value.replace(['"', '\\', '\n'], "_"))
}

pub(crate) fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

fn count(problems: &[Problem], kind: ProblemKind) -> u64 {
    problems.iter().filter(|it| it.kind == kind).count() as u64
}

/// Writes each kind, also with a count of 0, so that an alert can tell a healthy store from a missing metric.
fn encode_problems(out: &mut DescriptorEncoder<'_>, problems: &[Problem]) -> fmt::Result {
    let help = "Problems of the store, its log and its cluster.";
    let mut family = out.encode_descriptor("store_problems", help, None, Gauge)?;
    for &kind in ProblemKind::ALL {
        let labels = [("kind", kind.name()), ("severity", kind.severity().name())];
        family
            .encode_family(&labels.as_slice())?
            .encode_gauge(&count(problems, kind))?;
    }
    Ok(())
}

fn encode_log(out: &mut DescriptorEncoder<'_>, log: LogStats) -> fmt::Result {
    let help = "Time until a write to the log is durable.";
    let histogram = out.encode_descriptor("store_flush_duration_seconds", help, None, Histogram)?;
    encode_durations(histogram, &log.flushes, log.flush_time)?;
    encode(
        out,
        CHECKPOINT,
        log.last_checkpoint.map(|time| (None, time)),
    )?;
    encode(out, LOG, [(None, log)])
}

/// A member without a state has no `epoch`.
fn encode_history(
    out: &mut DescriptorEncoder<'_>,
    epoch: Option<Epoch>,
    cluster: Option<&str>,
) -> fmt::Result {
    let help = "Always 1. Its labels name the cluster and the epoch of the state.";
    let mut family = out.encode_descriptor("store_epoch_info", help, None, Gauge)?;
    let Some(epoch) = epoch else { return Ok(()) };
    // Not `cluster`, which many installations of Prometheus add to each series.
    let labels = [
        label("cluster_id", cluster.unwrap_or_default()),
        ("epoch", epoch.to_string()),
    ];
    family
        .encode_family(&labels.as_slice())?
        .encode_gauge(&1_u64)
}

fn encode_differences(out: &mut DescriptorEncoder<'_>, members: &[MemberStats]) -> fmt::Result {
    let help = "A table in which a member differs from the others.";
    let mut family = out.encode_descriptor("raft_member_differs", help, None, Gauge)?;
    for member in members {
        for table in member.differing_tables.iter().flatten() {
            let labels = [("member", member.id.to_string()), label("table", table)];
            family
                .encode_family(&labels.as_slice())?
                .encode_gauge(&1_u64)?;
        }
    }
    Ok(())
}

fn encode_commands(
    out: &mut DescriptorEncoder<'_>,
    all: &CommandStats,
    by_name: &ByName,
) -> fmt::Result {
    encode(out, COMMANDS, [(None, all.clone())])?;
    encode(out, RECEIPT, all.oldest_receipt_age.map(|age| (None, age)))?;
    let help = "Calls on this member that have ended.";
    let mut family = out.encode_descriptor("command_calls", help, None, Counter)?;
    for (name, stats) in by_name {
        for (outcome, calls) in [
            ("applied", stats.applied),
            ("refused", stats.refused),
            ("id_reused", stats.id_reused),
            ("failed", stats.failed),
            ("unavailable", stats.unavailable),
            ("unknown", stats.unknown),
            ("cancelled", stats.cancelled),
            ("over_quota", stats.over_quota),
        ] {
            let labels = [label("command", name), label("outcome", outcome)];
            family
                .encode_family(&labels.as_slice())?
                .encode_counter::<NoLabelSet, _, u64>(&calls, None)?;
        }
    }
    let help = "Duration of the calls on this member, with their retries.";
    let mut family = out.encode_descriptor("command_duration_seconds", help, None, Histogram)?;
    for (name, stats) in by_name {
        let labels = [label("command", name)];
        encode_durations(
            family.encode_family(&labels.as_slice())?,
            &stats.durations,
            stats.duration_sum,
        )?;
    }
    Ok(())
}

fn encode_reconcilers(
    out: &mut DescriptorEncoder<'_>,
    reconcilers: &BTreeMap<String, ReconcilerStats>,
) -> fmt::Result {
    let labelled = || {
        reconcilers
            .iter()
            .map(|(name, stats)| (Some(label("reconciler", name)), stats.clone()))
    };
    encode(out, RECONCILER, labelled())?;
    if reconcilers.is_empty() {
        return Ok(());
    }
    let help = "Duration of the runs that have ended.";
    let mut family =
        out.encode_descriptor("reconciler_run_duration_seconds", help, None, Histogram)?;
    for (label, stats) in labelled() {
        encode_durations(
            family.encode_family(&label.as_slice())?,
            &stats.durations,
            stats.duration_sum,
        )?;
    }
    Ok(())
}

fn encode_durations(
    mut out: MetricEncoder<'_>,
    buckets: &[(Duration, u64)],
    sum: Duration,
) -> fmt::Result {
    let seconds = |bound| match bound {
        Duration::MAX => f64::INFINITY,
        bound => bound.as_secs_f64(),
    };
    let buckets: Vec<_> = buckets
        .iter()
        .map(|(bound, count)| (seconds(*bound), *count))
        .collect();
    let count = buckets.iter().map(|(_, count)| count).sum();
    out.encode_histogram::<NoLabelSet>(sum.as_secs_f64(), count, &buckets, None)
}

fn encode<T>(
    out: &mut DescriptorEncoder<'_>,
    metrics: &[Metric<T>],
    sources: impl IntoIterator<Item = (Option<Label>, T)>,
) -> fmt::Result {
    let sources: Vec<_> = sources.into_iter().collect();
    for (name, kind, help, read) in metrics.iter().filter(|_| !sources.is_empty()) {
        let mut family = out.encode_descriptor(name, help, None, *kind)?;
        for (label, source) in &sources {
            let write = |out: &mut MetricEncoder<'_>| match kind {
                Counter => out.encode_counter::<NoLabelSet, _, u64>(&read(source), None),
                _ => out.encode_gauge(&read(source)),
            };
            match label {
                Some(_) => write(&mut family.encode_family(&label.as_slice())?)?,
                None => write(&mut family)?,
            }
        }
    }
    Ok(())
}
