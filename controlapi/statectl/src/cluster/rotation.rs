//! `statectl cluster rotate-root`, and how far a rotation is.

use std::fmt;
use std::time::Duration;

use controlapi_rpc::rotation::uses_next_root;
use store_objects::pairing::is_demoted_manager;
use store_objects::wire::node_status::State;
use store_objects::wire::{Cluster, Node};
use tokio::time::{Instant, sleep};

use super::DEFAULT;
use crate::connect::Client;
use crate::detach::Detach;
use crate::edit::edit;
use crate::error::Error;
use crate::kind::{Kind as _, Requests as _, name_or_id};
use crate::resolve::resolve;
use crate::selection::Selection;
use crate::session::Session;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long to wait for the next node. An engine needs a few seconds.
const SILENCE_MAX: Duration = Duration::from_mins(1);
/// Number of nodes that a message names.
const NAMES_MAX: usize = 20;

/// Starts a rotation unless one is under way, and waits for its end.
pub(super) async fn rotate_root(session: &mut Session<'_>, detach: Detach) -> Result<(), Error> {
    let cluster = resolve::<Cluster>(&mut session.client, DEFAULT).await?;
    let (id, root) = (
        cluster.id.clone(),
        cluster.root_ca.clone().unwrap_or_default(),
    );
    if root.root_rotation.is_none() {
        let edited = edit(&mut session.client, cluster, None, |spec| {
            spec.ca_config.get_or_insert_default().force_rotate =
                root.last_forced_rotation.wrapping_add(1);
            Ok(())
        });
        let edited = edited.await?;
        session.print_edited(edited)?;
    }
    let (mut noted, mut since) = (String::new(), Instant::now());
    loop {
        let cluster = Cluster::get(&mut session.client, &id).await?;
        let Some(progress) = Progress::of(&mut session.client, &cluster).await? else {
            return session.note("the cluster has a new root, and new join tokens");
        };
        let text = format!("root rotation: {progress}");
        let is_blocked = !progress.awaited.is_empty()
            && progress.awaited.iter().all(|node| obstacle(node).is_some());
        if detach.waits() && (is_blocked || since.elapsed() > SILENCE_MAX) {
            return Err(Error::NotConverged(format!(
                "{text}; it ends by itself when these return, or are removed with `statectl node rm`. `statectl cluster certificate` gives an \
                 operator a new certificate"
            )));
        }
        if text != noted {
            session.note(&text)?;
            (noted, since) = (text, Instant::now());
        }
        if !detach.waits() {
            return Ok(());
        }
        sleep(LOOK_EVERY).await;
    }
}

/// How far a rotation is.
pub(super) struct Progress {
    nodes: usize,
    /// The nodes without a certificate of the next root. Those that need an operator come first.
    awaited: Vec<Node>,
}

impl Progress {
    /// Returns `None` if no rotation is under way.
    pub(super) async fn of(client: &mut Client, cluster: &Cluster) -> Result<Option<Self>, Error> {
        let Some(next) = cluster
            .root_ca
            .as_ref()
            .and_then(|root| root.root_rotation.as_ref())
        else {
            return Ok(None);
        };
        let mut awaited = Node::list(client, &Selection::default()).await?;
        awaited.retain(|node| !is_demoted_manager(node));
        let nodes = awaited.len();
        awaited.retain(|node| !uses_next_root(node, next));
        awaited.sort_by_key(|node| obstacle(node).is_none());
        Ok(Some(Self { nodes, awaited }))
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}/{} nodes",
            self.nodes - self.awaited.len(),
            self.nodes
        )?;
        for (at, node) in self.awaited.iter().take(NAMES_MAX).enumerate() {
            write!(
                f,
                "{} {}{}",
                if at == 0 { "; waits for" } else { "," },
                name_or_id(node),
                obstacle(node).unwrap_or_default()
            )?;
        }
        match self.awaited.len().saturating_sub(NAMES_MAX) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

/// Returns why a node does not renew its certificate.
fn obstacle(node: &Node) -> Option<&'static str> {
    if node.description.is_none() {
        return Some(" (an operator, or never connected)");
    }
    node.status
        .as_ref()
        .filter(|status| status.state() == State::Down)
        .map(|_| " (DOWN)")
}
