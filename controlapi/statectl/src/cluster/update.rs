//! `statectl cluster update`: changes only the settings that have a flag.

use store_objects::wire::external_ca::CaProtocol;
use store_objects::wire::{Cluster, ClusterSpec, ExternalCa};

use super::DEFAULT;
use crate::autolock;
use crate::edit::edit;
use crate::error::Error;
use crate::logs::LogFlags;
use crate::resolve::resolve;
use crate::session::Session;
use crate::time;

/// Arguments of `update`.
#[derive(Debug, clap::Args)]
pub(crate) struct Update {
    /// Name or ID of the cluster, or the first characters of its ID
    #[arg(default_value = DEFAULT)]
    cluster: String,
    /// Update only if the cluster still has this version. Default: update the newest version
    #[arg(long, value_name = "VERSION")]
    if_version: Option<u64>,
    /// Validity of new certificates of nodes
    #[arg(long, value_name = "TIME", value_parser = time::parse_span)]
    cert_expiry: Option<prost_types::Duration>,
    /// URL of an external certificate authority that uses the CFSSL protocol. Replaces all others; an empty value removes
    /// them
    #[arg(long = "external-ca", value_name = "URL")]
    external_cas: Vec<String>,
    /// Number of ended tasks to keep per slot; a negative number keeps all
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    task_history: Option<i64>,
    /// Interval between heartbeats of nodes
    #[arg(long, value_name = "TIME", value_parser = time::parse_span)]
    heartbeat_period: Option<prost_types::Duration>,
    /// Whether managers encrypt their state, and need an unlock key after a restart. Turning it on prints the key
    #[arg(long, value_name = "true|false")]
    autolock: Option<bool>,
    #[command(flatten)]
    logs: LogFlags,
}

impl Update {
    pub(super) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let cluster = resolve::<Cluster>(&mut session.client, &self.cluster).await?;
        let turns_on = self.autolock == Some(true) && !autolock::is_set(&cluster);
        let change = |spec: &mut ClusterSpec| {
            self.apply(spec);
            Ok(())
        };
        let edited = edit(&mut session.client, cluster, self.if_version, change).await;
        if turns_on && edited.is_err() {
            session.note(autolock::UNSEEN_KEY)?;
        }
        session.print_edited(edited?)?;
        if turns_on {
            autolock::announce(session).await?;
        }
        if self.autolock.is_some() {
            autolock::check(session).await?;
        }
        Ok(())
    }

    fn apply(&self, spec: &mut ClusterSpec) {
        if self.cert_expiry.is_some() {
            spec.ca_config.get_or_insert_default().node_cert_expiry = self.cert_expiry;
        }
        if !self.external_cas.is_empty() {
            let authority = |url: &String| ExternalCa {
                protocol: CaProtocol::Cfssl.into(),
                url: url.clone(),
                ..ExternalCa::default()
            };
            let urls = self.external_cas.iter().filter(|url| !url.is_empty());
            spec.ca_config.get_or_insert_default().external_cas = urls.map(authority).collect();
        }
        if let Some(limit) = self.task_history {
            spec.orchestration
                .get_or_insert_default()
                .task_history_retention_limit = limit;
        }
        if self.heartbeat_period.is_some() {
            spec.dispatcher.get_or_insert_default().heartbeat_period = self.heartbeat_period;
        }
        if let Some(autolock) = self.autolock {
            spec.encryption_config
                .get_or_insert_default()
                .auto_lock_managers = autolock;
        }
        self.logs
            .apply(&mut spec.task_defaults.get_or_insert_default().log_driver);
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::sample;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        update: Update,
    }

    #[test]
    fn settings_without_a_flag_stay() {
        let before = sample::cluster().spec.unwrap();
        let line = Line::parse_from(["update", "--task-history", "-1", "--log-driver", ""]);
        let mut after = before.clone();
        line.update.apply(&mut after);

        let mut expected = before;
        expected
            .orchestration
            .get_or_insert_default()
            .task_history_retention_limit = -1;
        expected.task_defaults.get_or_insert_default().log_driver = None;
        assert_eq!(after, expected);

        let line = Line::parse_from([
            "update",
            "--external-ca",
            "https://a",
            "--external-ca",
            "https://b",
        ]);
        line.update.apply(&mut after);
        let urls = |spec: &ClusterSpec| -> Vec<String> {
            let authorities = spec.ca_config.iter().flat_map(|ca| &ca.external_cas);
            authorities.map(|authority| authority.url.clone()).collect()
        };
        assert_eq!(urls(&after), ["https://a", "https://b"]);
        let line = Line::parse_from(["update", "--external-ca", ""]);
        line.update.apply(&mut after);
        assert!(urls(&after).is_empty());
    }
}
